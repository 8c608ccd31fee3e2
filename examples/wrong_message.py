"""A deliberate type error: `mypy examples/wrong_message.py` rejects a message that the receiver does not handle."""

from typed_raft.actors import Address
from typed_raft.messages import ElectionTimerMessage, LogIndex, Truncate


def send(timer: Address[ElectionTimerMessage]) -> None:
    """Send the election timer a message that is meant for the log store."""
    timer.tell(Truncate(after=LogIndex(1)))
