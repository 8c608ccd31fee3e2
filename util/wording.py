"""Phrases that the messages of all commands share."""


def counted(count: int, noun: str) -> str:
    """Format a count with its noun, such as `1 key` or `1,200 keys`."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def reason_of(error: OSError) -> str:
    """Return the OS error text in lower case, for use inside a sentence."""
    return (error.strerror or str(error)).lower()
