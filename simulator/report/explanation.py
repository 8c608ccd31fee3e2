"""Explanation of a failed check, as it appears in the report."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Explanation:
    """The events that led to a failed check, in time order, with a likely cause.

    `check` is the name of that check.
    """

    check: str
    events: tuple[str, ...]
    """One line per event, prefixed with the seconds since the first request."""
    guess: str
    """The usual cause of this symptom; empty if there is none."""

    @property
    def lines(self) -> tuple[str, ...]:
        """Display lines: the events, followed by the likely cause, labelled as a hint."""
        return (*self.events, f"Hint: {self.guess}") if self.guess else self.events
