"""Faults of durable replicas: power cuts, and disks that are full, hang, report errors or are corrupted.

A crash is dangerous if the replica forgets a vote or an acknowledgement that it has already sent. So crashes come close
together, mostly within milliseconds of a write, and replicas return before or after the next election.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.context import FaultContext, gap_s, pick_replica, short_s
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.events import (
    AnyEvent,
    DiskError,
    DiskFlip,
    DiskFull,
    DiskHang,
    DiskMisdirect,
    DiskRow,
    Heal,
    Restart,
    RestartAll,
    Wipe,
)

_AFTER_S: Final = (0.02, 2.0)
_FAILING_SHARE: Final = 0.4
"""Share of durable scenarios that also have disk failures."""
_KINDS: Final = {"full": 6, "hang": 6, "error": 2, "wipe": 3, "flip": 6, "misdirect": 4}
_PERMANENT: Final = frozenset({"error", "wipe", "flip", "misdirect"})
_ROWS: Final[dict[DiskRow, int]] = {"any": 2, "entry": 3, "record": 4, "state": 1}


def disks(rng: Random, context: FaultContext, spare: int) -> Iterator[AnyEvent]:
    """Generate restarts of one replica or of all at once, and sometimes disk failures.

    At most `spare` disks fail permanently.
    """
    at = rng.uniform(0, context.lifetime / 2)
    for _ in range(one_of(rng, {1: 1, 3: 2, 6: 3, 12: 2})):
        yield _restart(rng, context, milliseconds(at))
        at += gap_s(rng, context)
    if rng.random() < _FAILING_SHARE:
        yield from _failing(rng, context, spare)


def _restart(rng: Random, context: FaultContext, at: float) -> AnyEvent:
    after_s = milliseconds(log_uniform(rng, *_AFTER_S))
    if rng.random() < 0.25:
        return RestartAll(time=at, after_s=after_s)
    return Restart(time=at, replica=pick_replica(rng, context), after_s=after_s)


def _lost(rng: Random, context: FaultContext, at: float) -> Wipe:
    return Wipe(time=at, replica=pick_replica(rng, context), after_s=milliseconds(log_uniform(rng, *_AFTER_S)))


def _failing(rng: Random, context: FaultContext, spare: int) -> Iterator[AnyEvent]:
    """Generate disk failures. Full and hanging disks recover at the next healing; the other kinds are permanent."""
    for _ in range(rng.randint(1, 3)):
        at = milliseconds(rng.uniform(0, context.lifetime))
        kind = one_of(rng, _KINDS)
        if kind in _PERMANENT:
            spare -= 1
            if spare >= 0:
                yield from _permanent_failure(rng, context, at, kind)
            continue
        failing = DiskFull if kind == "full" else DiskHang
        yield failing(time=at, replica=pick_replica(rng, context))
        if rng.random() < 0.5:
            yield Heal(time=milliseconds(at + short_s(rng, context)))


def _permanent_failure(rng: Random, context: FaultContext, at: float, kind: str) -> Iterator[AnyEvent]:
    """Generate a permanent disk failure. Corruption is detected when the row is read or the replica restarts."""
    match kind:
        case "wipe":
            yield _lost(rng, context, at)
        case "error":
            yield DiskError(time=at, replica=pick_replica(rng, context))
        case _:
            damage = DiskFlip if kind == "flip" else DiskMisdirect
            replica = pick_replica(rng, context)
            yield damage(time=at, replica=replica, row=one_of(rng, _ROWS))
            if rng.random() < 0.5:
                yield Restart(time=milliseconds(at + log_uniform(rng, 0.001, 0.5)), replica=replica, after_s=0.05)
