"""The location of an observation: a line of a trail, or a step of a run in virtual time."""

from typing import Protocol


class Place(Protocol):
    """A location that can be shown in a violation report and packed into one integer by the ledger."""

    @property
    def file(self) -> str:
        """The trail file's name, or a label for the run if it writes no trail."""

    @property
    def line(self) -> int:
        """The line number in the file, or the step number of the run."""

    @property
    def place(self) -> str:
        """The location as shown to the user, such as `0001.jsonl:17`."""
