"""A replica's process in virtual time: its clock, its disk, and how it stands still, waits and ends."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from actors.logical_clock import LogicalClock
from actors.state_machine import StateMachine
from kvstore.store.actor import Store
from messages.ids import Instant, LogIndex, NodeId
from messages.log_store import Append, Flush, SaveHardState
from simulator.virtual.world.disk import Disk
from simulator.virtual.world.disk_storage import DiskStorage
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.schedule import AnyMailbox

_COMMIT_S: Final = 0.02
"""So long a transaction takes at most; an eighth of that in the median, and a quarter on average."""


class Process:
    """Its clock, its disk, its life; the actors in it are those of `Node`.

    `clock_start` and `clock_rate` say what its own clock shows when the run begins, and how fast it is; `back_s`, how
    far the time of day has gone back on its machine.
    """

    state_machine: StateMachine | Store
    storage: DiskStorage

    def __init__(
        self,
        world: Environment,
        name: NodeId,
        incarnation: int,
        *,
        clock_start: float,
        clock_rate: float,
        disk: Disk | None = None,
        back_s: float = 0.0,
    ) -> None:
        self.world: Final = world
        self._back_s: Final = back_s
        self.name: Final = name
        self.incarnation: Final = incarnation
        self.clock: Final = LogicalClock() if disk is None else disk.begin_clock(self.date_s())
        self.is_dead = False
        self.is_paused = False
        self.resumed_at = 0.0
        """When it last went on after a pause."""
        self.hands_over_until = 0.0
        """By when it will have said what came of it that it was told to hand over what it leads."""
        self.gives_snapshot = False
        """Whether its snapshot was read, to be sent to somebody."""
        self.disk: Final = disk
        self.entries_found = 0 if disk is None else len(disk.entries)
        """So many its disk held when it began, if it has taken no snapshot since then."""
        self._clock_start = clock_start
        self._clock_rate = clock_rate
        self._stopped_clock: Instant | None = None
        """The reading of its clock during a pause that stops it."""
        self._parked: list[AnyMailbox] = []
        self._hung: list[AnyMailbox] = []
        self._to_do: list[Callable[[], None]] = []

    @property
    def has_disk(self) -> bool:
        """Whether anything outlives it."""
        return self.disk is not None

    @property
    def syncs(self) -> bool:
        """Whether its memory is durable only when it says so."""
        return self.world.syncs

    @property
    def last_applied(self) -> LogIndex:
        """How far its state machine is."""
        return self.state_machine.last_applied

    # --- its clock ---------------------------------------------------------------------------------------------

    def now(self) -> Instant:
        """What its own clock says: it began anywhere, and goes a little wrong."""
        if self._stopped_clock is not None:
            return self._stopped_clock
        return Instant(self._clock_start + self.world.now * self._clock_rate)

    def date_s(self) -> float:
        """The time of day on its machine, in seconds of the run."""
        return self.world.now - self._back_s

    def time_of(self, due: Instant) -> float:
        """When its clock will say `due`, in seconds of the run."""
        return (due - self._clock_start) / self._clock_rate

    # --- its life ----------------------------------------------------------------------------------------------

    def pause(self, *, stops_clock: bool = False) -> None:
        """Stop until `resume`. With `stops_clock` the monotonic clock leaves the pause out, as in a paused VM."""
        self.is_paused = True
        if stops_clock:
            self._stopped_clock = self.now()

    def park(self, mailbox: AnyMailbox) -> None:
        """It stands still, and this actor would have been next."""
        self._parked.append(mailbox)

    def is_hung(self, mailbox: AnyMailbox) -> bool:
        """Whether this actor waits for a disk that hangs; it is kept until that is over."""
        if self.disk is None or not self.disk.hangs:
            return False
        self._hung.append(mailbox)
        return True

    def begins_commit(self, mailbox: AnyMailbox, draw: Callable[[], float]) -> bool:
        """Whether this actor is about to write to the disk, and waits for it, once for each time; until `wakes_at`.

        Meanwhile nothing of it is durable, and if the process ends, all of it may be, or nothing.
        """
        if mailbox.is_rested or not mailbox.begins_with(Flush) or not self.storage.needs_sync():
            return False
        mailbox.wakes_at = self.world.now + draw() ** 3 * _COMMIT_S
        return True

    @property
    def state(self) -> Mapping[str, str]:
        """What it has made of the log: values by key, or records by name."""
        machine = self.state_machine
        return machine.values if isinstance(machine, StateMachine) else dict(machine.records.keyspace.records())

    @property
    def has_hung_writes(self) -> bool:
        """Whether anything waits for the disk that is to be written, and reported."""
        return any(mailbox.holds(kind) for mailbox in self._hung[:1] for kind in (Append, SaveHardState))

    def unhang(self) -> None:
        """The disk answers again."""
        self.world.ready.extend(self._hung)
        self._hung.clear()

    def crash(self, draw: Callable[[], float]) -> None:
        """It is ended from outside: of what was written and not synced, all may be on the disk, or nothing."""
        if self.disk is not None:
            self.disk.crash(self.storage.unfinished(), draw)

    def when_resumed(self, task: Callable[[], None]) -> None:
        """Do this when it goes on."""
        self._to_do.append(task)

    def resume(self) -> None:
        """Go on as if nothing had been."""
        self.is_paused = False
        self.resumed_at = self.world.now
        self.world.ready.extend(self._parked)
        self._parked.clear()
        to_do, self._to_do = self._to_do, []
        for task in to_do:
            task()
