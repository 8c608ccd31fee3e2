"""The core of virtual time: the clock, the list of ready mailboxes and the queue of timed events."""

import heapq
from collections.abc import Callable
from itertools import count
from typing import Final, Protocol

from messages.ids import NodeId


class Schedulable(Protocol):
    """The interface of a simulated process that the scheduler needs."""

    @property
    def name(self) -> NodeId:
        """The id of the replica that the process runs."""

    @property
    def is_dead(self) -> bool:
        """True if the process has ended."""

    @property
    def is_paused(self) -> bool:
        """True if the process is paused."""

    def park(self, mailbox: AnyMailbox) -> None:
        """Set aside a mailbox that was scheduled during a pause, until the process resumes."""

    def is_hung(self, mailbox: AnyMailbox) -> bool:
        """Return True if the disk hangs, and then set the mailbox aside until the disk recovers."""

    def begins_commit(self, mailbox: AnyMailbox, draw: Callable[[], float]) -> bool:
        """Return True if the actor is about to sync, and then delay it by setting `wakes_at`."""


class AnyMailbox(Protocol):
    """The interface of a mailbox that the scheduler needs, independent of its message type."""

    name: str
    needs_disk: bool
    """True if the mailbox's actor writes to a disk, and so can be blocked by it."""
    wakes_at: float
    is_rested: bool

    @property
    def node(self) -> Schedulable:
        """The process that owns the mailbox."""

    @property
    def told(self) -> int:
        """The number of queued messages that came from actors, as opposed to the network."""

    def take(self) -> None:
        """Let the actor handle the oldest message."""

    def holds(self, kind: type[object]) -> bool:
        """Return True if a message of class `kind` is queued."""

    def begins_with(self, kind: type[object]) -> bool:
        """Return True if the oldest queued message is of class `kind`."""


class Schedule:
    """The virtual clock (seconds since the run began), the mailboxes with messages to handle, and the timed events."""

    def __init__(self) -> None:
        self.now = 0.0
        self.ready: Final[list[AnyMailbox]] = []
        self._events: Final[list[tuple[float, int, Callable[[object], None], object]]] = []
        self._order: Final = count()

    def at[T](self, time_s: float, event: Callable[[T], None], value: T) -> None:
        """Schedule the call `event(value)` for `time_s`, or for now if that time is past."""
        due = time_s if time_s > self.now else self.now
        heapq.heappush(self._events, (due, next(self._order), event, value))  # type: ignore[misc]  # they fit
