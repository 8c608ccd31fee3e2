"""Runs that must be identical in any process, and a program that runs them all.

`python -m tests.simulator.virtual.cases DIRECTORY` writes the trails of each into `DIRECTORY/<case>/`, and beside it,
as `<case>.txt`, what came of it: for comparing what processes, and copies of the code, make of the same seed.
"""

import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Final, TypeAlias

from actors.settings import Settings
from actors.storage import MemoryStorage
from actors.wiring import Replica
from messages.entry import Entry
from messages.ids import NodeId
from simulator.run.run import Run
from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import Duplicate, Heal, LateTimers, PartHard, PartStar, Reorder, Restart, Slow
from simulator.virtual import simulate
from simulator.virtual.factory import RecordedFactory
from simulator.virtual.runner import ClusterChecks
from simulator.virtual.world.monitored_storage import MonitoredStorage
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

Case: TypeAlias = Callable[[Path], str]
"""A function that runs one case, with trails in a directory, and returns its result as text."""

SEED: Final = 11


def small(virtual: Virtual) -> Config:
    """A short run with some faults."""
    return Config(
        lifetime=3,
        replicas=3,
        requests=30,
        mix=0.4,
        start_wait=3.0,
        shared_keys=2,
        drops=0.15,
        virtual=virtual,
        extra_events=(
            Duplicate(time=0.1),
            Reorder(time=0.2),
            Slow(time=0.3),
            LateTimers(time=0.5),
            PartHard(time=0.7),
            PartStar(time=1.5),
            Heal(time=2.5),
        ),
    )


FORGETFUL: Final = Config(
    lifetime=4,
    replicas=3,
    requests=40,
    mix=0.3,
    start_wait=3.0,
    end_wait=10,
    extra_events=tuple(
        Restart(time=0.5 + 0.35 * number, replica=("leader", "follower")[number % 2], after_s=0.05)
        for number in range(6)
    ),
    environment={"RAFT_START_WAIT_MS": "0"},
)
"""Replicas that restart with amnesia soon enough to vote again, which violates Raft's rules for most seeds."""


class FullStorage(MonitoredStorage):
    """A storage with a limited number of entries."""

    def __init__(self, node: Node, room: int) -> None:
        super().__init__(node, MemoryStorage())
        self._room: Final = room

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Keep entries, if there is room."""
        if self.last_index() + len(entries) > self._room:
            raise OSError("no space left on device")
        super().append(entries)


class ShortOfSpace(RecordedFactory):
    """The replicas' storages are nearly full."""

    def wire(self, node: Node, replica: Replica) -> None:
        """Build the actors around such a storage."""
        super().wire(node, replace(replica, storage=FullStorage(node, 5)))


def full(trails: Path) -> str:
    """Run with a storage that raises, and return the findings."""
    config = Config(lifetime=3, replicas=3, requests=30, mix=0.0, start_wait=3.0)
    run = Run(config, SEED)
    factory = ShortOfSpace(tuple(NodeId(name) for name in run.cluster.replicas), Settings(), SEED, trails)
    world = World(run, Settings(), factory, Random(f"{SEED}/world"))
    ClusterChecks(world)
    world.play()
    factory.close()
    return repr((world.monitor.findings, world.steps, world.now, factory.events()))


def whole(config: Config) -> Case:
    """Return a case that runs normally."""
    return lambda trails: repr(simulate(config, SEED, scenario="case", trails=trails))


CASES: Final[dict[str, Case]] = {
    "plain": whole(small(Virtual())),
    "synced": whole(small(Virtual(storage="synced"))),
    "extreme-clocks": whole(small(Virtual(clocks="extreme"))),
    "haste": whole(small(Virtual(haste=0.3))),
    "forgetful": whole(FORGETFUL),
    "full": full,
}
BREAKING: Final = frozenset({"forgetful", "full"})
"""The cases that violate a rule."""


def main(directory: Path) -> None:
    """Run all cases."""
    for name, case in CASES.items():
        directory.joinpath(f"{name}.txt").write_text(case(directory / name), encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
