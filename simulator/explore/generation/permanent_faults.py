"""Faults that remain after the final healing: a minority stays partitioned, paused or dead.

A majority can still communicate, so it must satisfy all liveness checks, and the minority must not disrupt it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from random import Random
from typing import Final

from simulator.explore.generation.sampling import one_of
from simulator.scenarios.events import (
    AnyEvent,
    CutLink,
    KillLeader,
    KillNonLeader,
    PartEasy,
    PartHard,
    PartLeader,
    PartOneway,
    Pause,
)

_KINDS: Final = {"nothing": 10, "oneway": 4, "link": 3, "split": 3, "pause": 1, "kill": 2, "kill and oneway": 2}
_SPLITS: Final[Mapping[type[PartEasy | PartHard | PartLeader], int]] = {PartEasy: 1, PartHard: 1, PartLeader: 2}
_KILLS: Final[Mapping[type[KillLeader | KillNonLeader], int]] = {KillLeader: 3, KillNonLeader: 1}


def permanent_faults(rng: Random, at: float, spare: int) -> Iterator[AnyEvent]:
    """Generate the faults that start at `at` and never end. `spare` is the number of live replicas beyond a
    majority.
    """
    kind = one_of(rng, _KINDS)
    if spare < 1 or kind == "nothing":
        return
    match kind:
        case "oneway":
            for _ in range(rng.randint(1, min(spare, 2))):
                yield _oneway(rng, at, one_of(rng, {"leader": 1, "follower": 2}))
        case "link":
            yield CutLink(time=at, a="leader", b="follower", both=rng.random() < 0.7)
        case "split":
            yield one_of(rng, _SPLITS)(time=at)
        case "pause":
            yield Pause(time=at, replica=one_of(rng, {"leader": 2, "follower": 1}))
        case _:
            if spare > 1 and kind == "kill and oneway":
                yield _oneway(rng, at, "follower")
            yield one_of(rng, _KILLS)(time=at)


def _oneway(rng: Random, at: float, replica: str) -> PartOneway:
    return PartOneway(time=at, replica=replica, direction=one_of(rng, {"send_only": 3, "receive_only": 1}))
