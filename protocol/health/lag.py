"""A member's lag: the number of log entries that it lacks."""


def lag_of(reached: int, last: int) -> int | None:
    """Return the number of entries after index `reached`, up to `last`; None if that is unknown.

    Index 0 is no position in the log. A leader has it for a peer that has not replied yet, and the log of a restored
    cluster begins billions of indexes after it.
    """
    return max(0, last - reached) if reached and last else None


def lag_text(lag: int | None) -> str:
    """Format a lag for a table."""
    return "unknown" if lag is None else str(lag)
