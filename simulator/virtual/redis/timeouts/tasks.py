"""The requests of clients that time out. All but resends have keys of their own, which show their effects."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from random import Random
from typing import Final

from client_failover.sharing.proxied import ALONE_AFTER_ERRORS
from messages.ids import NodeId
from simulator.virtual.redis.timeouts.supervisor import steps_in
from simulator.virtual.redis.workloads.random_commands import Command

PATIENT_S: Final = 90.0
"""The timeout of a client that outwaits every stall."""

_WORK: Final = "for _ = 1, ARGV[1] do end "
_COUNT: Final = "redis.call('incr', KEYS[#KEYS] .. ':runs') "
_POP: Final = "redis.call('rpop', KEYS[#KEYS])"
_FETCHES: Final = (
    f"local job = {_POP} {_COUNT}{_WORK}return job",
    f"local job = tonumber({_POP}) {_COUNT}{_WORK}return ARGV[1] == '0' and job or {{job}}",
    f"for _ = 1, 12 do redis.call('ping') end {_COUNT}{_WORK}return {_POP}",
)
"""The second returns a bare number only if it has no work. After a long script, that is not data."""
_COPY_S: Final = 0.4
"""Seconds of work of the copies that share their first key. That is more than a throttled call gets."""
_RELEASES: Final = tuple(f"redis.call('del', KEYS[1]) {_COUNT}{_WORK}return {each}" for each in ("1", "'OK'", "nil"))
_REPORT: Final = f"{_WORK}return 1"
_ENDLESS_S: Final = 1000.0


class Kind(Enum):
    """The purpose of a task. Its key holds one job, which stands for the lock in a release."""

    POP = auto()
    FETCH = auto()
    RELEASE = auto()
    MOVE = auto()
    """A pipeline that moves the job to a second list, and then deletes the first, and sets another key."""
    REPORT = auto()
    """A call of a script that all such tasks share, and that is throttled if some of them never end."""
    RESEND = auto()
    """One of several identical releases. Some arrive after the clients of others have left, and so are resends."""


@dataclass(slots=True, kw_only=True, eq=False)
class Task:
    """One client's request, and what became of it. Times are seconds of the run."""

    number: int
    kind: Kind
    starts_at: float
    timeout_s: float
    work_s: float
    is_proxied: bool
    is_connected: bool
    """True if the client connects, and has its login confirmed, at the start of the run."""
    variant: int
    copy_of: int = 0
    """The number of the task whose key it shares, if any."""
    place: NodeId | None = None
    """The node to which its client connects, if that is not a random one."""
    replies: list[object] = field(default_factory=list)
    attempts: int = 0
    left_at: float = math.inf
    has_timed_out: bool = False
    has_unread_error: bool = False
    """True if a command failed after its client had left, other than by a withdrawal."""
    removed_at: float = math.inf
    """The time at which the deletion of its key was committed."""
    run: tuple[float, list[Task]] | None = None
    """The time at which the proxy last sent it, and all tasks of that request."""

    @property
    def key(self) -> str:
        """The name of its list."""
        return f"task:{self.copy_of or self.number}:"

    @property
    def retries(self) -> bool:
        """True if it is sent again at once. Some endless scripts are, until their loop has a session of its own."""
        return self.work_s >= _ENDLESS_S and self.variant == 0 and self.attempts <= ALONE_AFTER_ERRORS + 3

    def commands(self, unit_s: float) -> tuple[Command, ...]:
        """Return its pipeline."""
        steps, done = str(steps_in(self.work_s, unit_s)), ("SET", f"{self.key}:done", "1")
        if self.kind is Kind.POP:
            return (("RPOP", self.key),)
        if self.kind is Kind.MOVE:
            return ("RPOPLPUSH", self.key, f"{self.key}:moved"), ("DEL", self.key), done
        if self.kind is Kind.REPORT and self.work_s == _COPY_S:
            copy: Command = ("EVAL", f"{_COUNT}{_REPORT}", "2", "copies", self.key, steps)
            return (copy,) if self.timeout_s == PATIENT_S else (("MULTI",), copy, done, ("EXEC",))
        if self.kind is Kind.REPORT:  # all calls differ in the same words, so they share one budget
            return (("EVAL", _REPORT, "1", "reports", steps.zfill(12), self.key),)
        if self.work_s == _COPY_S:
            return (("EVAL", _FETCHES[0], "2", "fetches", self.key, steps),)
        return (("EVAL", (_FETCHES if self.kind is Kind.FETCH else _RELEASES)[self.variant], "1", self.key, steps),)


def random_tasks(rng: Random, count: int, begin: float, lifetime: float) -> Iterator[Task]:
    """Generate tasks in groups that start at once, and so share a batch or a request of the proxy."""
    number, has_reports = 100, rng.random() < 0.25
    while number < 100 + count:
        at, is_proxied, timeout_s = begin + rng.uniform(0, lifetime), rng.random() < 0.5, rng.choice((4.0, 5.0))
        for _ in range(rng.choice((1, 2, 4))):
            kind = rng.choices(list(Kind)[:-1], (3, 4, 4, 1, 12 * has_reports))[0]
            is_long = kind in {Kind.FETCH, Kind.RELEASE} and rng.random() < 10 / count / (1 + 4 * has_reports)
            work_s = rng.choice((rng.uniform(1.2, 6.5), rng.uniform(4.6, 6.5))) if is_long else 0.0
            own_s = rng.choices((timeout_s, PATIENT_S, 1.2), (4, 2, 2 * (kind is Kind.POP)))[0]
            number += 1
            task = Task(
                number=number,
                kind=kind,
                starts_at=at,
                timeout_s=own_s,
                work_s=_ENDLESS_S + number if kind is Kind.REPORT and rng.random() < 0.75 else work_s,
                is_proxied=is_proxied,
                is_connected=is_proxied or rng.random() < 0.7,
                variant=rng.randrange(len(_FETCHES)),
            )
            yield task
            if kind is Kind.RELEASE and work_s > 5 and task.variant == 0:
                yield from _copies_behind(task, count)
            elif work_s > 4.5 and count % 5 == 0:  # only some scenarios, so that the others keep their known seeds
                yield from _resends_behind(task, count)


def _copies_behind(stall: Task, count: int) -> Iterator[Task]:
    """Generate the copies of a script that its client resends during a stall. It waits only for the last."""
    kind = Kind.FETCH if stall.number % 2 else Kind.REPORT
    for at, timeout_s in enumerate((4.0, 4.0, 4.0, PATIENT_S), 1):
        copy = replace(stall, kind=kind, work_s=_COPY_S, is_proxied=False, is_connected=True, replies=[])
        yield replace(
            copy, number=stall.number + 10 * count * at, starts_at=stall.starts_at + at / 10, timeout_s=timeout_s
        )


def _resends_behind(stall: Task, count: int) -> Iterator[Task]:
    """Generate four identical calls during a stall, and up to two more after their timeouts.

    The client of the first, of the fourth or of none of the four waits for its reply. All calls, those from the
    third or the fifth on, or none come on new connections.
    """
    patient, connected = (0, 3, None)[stall.number % 3], (6, 4, 2 * (stall.number % 2))[stall.number // 9 % 3]
    for at in range(4 + stall.number // 3 % 3):
        yield replace(
            stall,
            number=stall.number + 10 * count * (at + 1),
            copy_of=stall.number + 10 * count,
            kind=Kind.RESEND,
            starts_at=stall.starts_at + (at + 1) / 10 + (4.0 if at >= 4 else 0.0),
            timeout_s=PATIENT_S if at == patient or at >= 4 else 4.0,
            work_s=0.0,
            is_proxied=False,
            is_connected=at < connected,
            replies=[],
        )
