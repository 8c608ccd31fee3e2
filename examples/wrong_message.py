"""A deliberate type error: `mypy examples/wrong_message.py` rejects a message that the receiver does not handle."""

from messages.address import Address
from messages.election_timer import ElectionTimerMessage
from messages.ids import LogIndex
from messages.log_store import Truncate


def send(timer: Address[ElectionTimerMessage]) -> None:
    """Send the election timer a message that is meant for the log store."""
    timer.tell(Truncate(after=LogIndex(1)))
