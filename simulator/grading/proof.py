"""The evidence with which a situation passes."""

from collections.abc import Sequence
from dataclasses import dataclass

from simulator.grading.history import Request
from simulator.grading.messages import Message
from simulator.grading.outcomes import NotReachedError


@dataclass(frozen=True, slots=True)
class Proof:
    """A claim of correct behaviour, and the requests or messages that show it. Without any, it is not reached."""

    claim: str
    seen: Sequence[Request | Message]

    def __post_init__(self) -> None:
        if not self.seen:
            raise NotReachedError(f"it was not seen that {self.claim}")
