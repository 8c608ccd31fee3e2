"""A replica's simulated process: its clock and disk, and its behaviour on pauses, disk waits and crashes."""

from collections.abc import Callable, Mapping
from typing import Final

from actors.runtime.logical_clock import LogicalClock
from actors.state_machine import StateMachine
from kvstore.store.actor import Store
from messages.ids import Instant, LogIndex, NodeId
from messages.log_store import Append, Flush, SaveHardState
from simulator.virtual.world.disk import Disk
from simulator.virtual.world.disk_storage import DiskStorage
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.schedule import AnyMailbox

COMMIT_S: Final = 0.02
"""Maximum duration of a disk transaction in seconds; the median is an eighth of this, and the mean a quarter."""


class Process:
    """The clock, disk and life cycle of a simulated process; the subclass `Node` adds the actors.

    `clock_start` is the monotonic clock's reading at the start of the run, and `clock_rate` its speed. `back_s` is the
    number of seconds by which the machine's wall clock is behind.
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
        self.paused_at = self.resumed_at = 0.0
        """The run time at which the process last resumed from a pause."""
        self.timers_held_until = 0.0
        """The run time before which none of the process's timers fires."""
        self.hands_over_until = 0.0
        """The run time by which a requested leadership transfer must have ended; 0 once its outcome is reported."""
        self.gives_snapshot = False
        """True once the node's snapshot has been read for sending to a follower."""
        self.disk: Final = disk
        self.entries_found = 0 if disk is None else len(disk.entries)
        """The number of log entries on disk at start; reset to 0 by the first snapshot that the process saves."""
        self._clock_start = clock_start
        self._clock_rate = clock_rate
        self._stopped_clock: Instant | None = None
        """The frozen reading of the monotonic clock during a pause that stops the clock; otherwise None."""
        self._parked: list[AnyMailbox] = []
        self._hung: list[AnyMailbox] = []
        self._to_do: list[Callable[[], None]] = []

    @property
    def has_disk(self) -> bool:
        """True if the process has a disk, so that its state survives a restart."""
        return self.disk is not None

    @property
    def syncs(self) -> bool:
        """True if writes to its in-memory storage count as durable only after a sync."""
        return self.world.syncs

    @property
    def last_applied(self) -> LogIndex:
        """The last log index that its state machine has applied."""
        return self.state_machine.last_applied

    # --- clocks ------------------------------------------------------------------------------------------------

    def now(self) -> Instant:
        """Read the process's monotonic clock, which has an arbitrary origin and a small rate error."""
        if self._stopped_clock is not None:
            return self._stopped_clock
        return Instant(self._clock_start + self.world.now * self._clock_rate)

    def date_s(self) -> float:
        """Read the machine's wall clock, in seconds since the start of the run."""
        return self.world.now - self._back_s

    def time_of(self, due: Instant) -> float:
        """Return the run time in seconds at which the monotonic clock will read `due`."""
        return (due - self._clock_start) / self._clock_rate

    # --- life cycle --------------------------------------------------------------------------------------------

    def pause(self, *, stops_clock: bool = False) -> None:
        """Pause the process until `resume`. With `stops_clock`, its monotonic clock stops too, as in a paused VM."""
        if not self.is_paused:
            self.is_paused, self.paused_at = True, self.world.now
        if stops_clock:
            self._stopped_clock = self.now()

    def park(self, mailbox: AnyMailbox) -> None:
        """Set aside a mailbox that was scheduled during a pause, until `resume`."""
        self._parked.append(mailbox)

    def is_hung(self, mailbox: AnyMailbox) -> bool:
        """Return True if the disk hangs, and then set the mailbox aside until `unhang`."""
        if self.disk is None or not self.disk.hangs:
            return False
        self._hung.append(mailbox)
        return True

    def begins_commit(self, mailbox: AnyMailbox, draw: Callable[[], float]) -> bool:
        """Return True if the actor is about to sync, and then delay it (once per sync) by setting `wakes_at`.

        The writes are not durable during the delay; after a crash, either all of them survive or none.
        """
        if mailbox.is_rested or not mailbox.begins_with(Flush) or not self.storage.needs_sync():
            return False
        mailbox.wakes_at = self.world.now + draw() ** 3 * COMMIT_S
        return True

    @property
    def state(self) -> Mapping[str, str]:
        """The applied state: values by key for the plain state machine, or records by name for the Redis store."""
        machine = self.state_machine
        return machine.values if isinstance(machine, StateMachine) else dict(machine.records.keyspace.records())

    @property
    def has_hung_writes(self) -> bool:
        """True if an append or a term and vote update is blocked by the hanging disk."""
        return any(mailbox.holds(kind) for mailbox in self._hung[:1] for kind in (Append, SaveHardState))

    def unhang(self) -> None:
        """Reschedule the actors that were blocked by the hanging disk."""
        self.world.ready.extend(self._hung)
        self._hung.clear()

    def crash(self, draw: Callable[[], float]) -> None:
        """Simulate a kill: the unsynced writes reach the disk either completely or not at all."""
        if self.disk is not None:
            self.disk.crash(self.storage.unfinished(), draw)

    def when_resumed(self, task: Callable[[], None]) -> None:
        """Defer `task` until the process resumes."""
        self._to_do.append(task)

    def later(self, seconds: float, task: Callable[[], None]) -> None:
        """Run `task` in this process after `seconds`, or after a pause that covers that time."""
        self.world.at(self.world.now + seconds, self._run, task)

    def _run(self, task: Callable[[], None]) -> None:
        if self.is_paused:
            self.when_resumed(lambda: self._run(task))
        elif not self.is_dead:
            task()

    def resume(self) -> None:
        """End the pause: reschedule the parked mailboxes and run the deferred tasks."""
        self.is_paused = False
        self.resumed_at = self.world.now
        self.world.ready.extend(self._parked)
        self._parked.clear()
        to_do, self._to_do = self._to_do, []
        for task in to_do:
            task()
