"""Actor mailboxes in virtual time: messages wait there until the scheduler picks the actor."""

from collections import deque
from typing import Final

from actors.runtime.interface import Handler, untagged
from simulator.virtual.world.process import Process


class Mailbox[M]:
    """An actor's address and its FIFO message queue.

    The mailbox appears in the world's ready list once per queued message. The actor handles nothing before `wakes_at`
    (seconds of the run), which models unfair thread scheduling. `is_rested` is true just after such a delay.
    """

    def __init__(self, node: Process, name: str, handle: Handler) -> None:
        self.node = node
        self.name = name
        self.needs_disk = name == "log_store" and node.has_disk
        self.wakes_at = 0.0
        self.is_rested = False
        self._handle: Final = handle
        self._waiting: Final[deque[M]] = deque()
        self._ready: Final = node.world.ready

    def tell(self, message: M, /) -> None:
        """Queue `message` and mark the actor as ready."""
        self._waiting.append(message)
        self._ready.append(self)

    @property
    def told(self) -> int:
        """The number of queued messages."""
        return len(self._waiting)

    def take(self) -> None:
        """Let the actor handle the oldest message."""
        self._handle(self._waiting.popleft())

    def holds(self, kind: type[object]) -> bool:
        """Return True if a message of class `kind` is queued."""
        return any(isinstance(untagged(each), kind) for each in self._waiting)

    def begins_with(self, kind: type[object]) -> bool:
        """Return True if the oldest queued message is of class `kind`."""
        return isinstance(untagged(self._waiting[0]), kind)


class MonitoredMailbox[M](Mailbox[M]):
    """The mailbox of a state machine, which shows each message to the invariant monitor when it is queued."""

    def tell(self, message: M, /) -> None:
        """Show `message` to the invariant monitor, and queue it."""
        self.node.world.monitor.told(self.node, untagged(message))
        super().tell(message)
