"""No process starts on a damaged disk, and the other replicas are not affected."""

from random import Random
from typing import Final

from actors.settings import Settings
from messages.ids import NodeId
from simulator.network.cluster import State
from simulator.report.report import make_report
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.scenarios.events import DiskFlip, DiskMisdirect, RestartAll
from simulator.virtual import simulate
from simulator.virtual.factory import WiredFactory
from simulator.virtual.runner import ClusterChecks
from simulator.virtual.world.disk_rows import STATE
from simulator.virtual.world.world import World
from tests.simulator.stage import broken
from tests.simulator.virtual.stage import FIRST, SECOND, as_the_run_sees

SEED: Final = 5
BLAMED: Final = {"no replica died by itself", "every replica said hello"}


def asked(*events: DiskFlip | RestartAll) -> Config:
    """Forty requests to three durable replicas."""
    return Config(
        lifetime=4, replicas=3, requests=40, mix=0.2, shared_keys=3, start_wait=3.0, durable=True, extra_events=events
    )


def beginning(config: Config) -> World:
    """A world in which nothing has happened yet."""
    run = Run(config, SEED)
    factory = WiredFactory(tuple(NodeId(name) for name in run.cluster.replicas), Settings(), SEED)
    made = World(run, Settings(), factory, Random(f"{SEED}/world"))
    ClusterChecks(made)
    return made


def flip_state(started: World) -> None:
    """Damage the term and vote, which even an empty disk has."""
    disk = started.machines.disks[FIRST]
    disk.damage.flip(STATE, disk.content(STATE), 0.5)


def test_simulated_disk_damage_to_a_missing_row_type_hits_the_hard_state() -> None:
    """Before anything was written, there is no record."""
    started = beginning(asked())
    started.machines.inject_disk_fault(FIRST, DiskFlip(time=0, replica="0000", row="record"))
    started.machines.inject_disk_fault(SECOND, DiskMisdirect(time=0, replica="0001", row="entry"))
    assert started.machines.damaged == {"state": 2}
    assert all(list(started.machines.disks[name].damage.found()) == [STATE] for name in (FIRST, SECOND))


def test_simulated_process_refuses_to_start_on_a_damaged_disk_and_gives_the_reason() -> None:
    started = beginning(asked())
    flip_state(started)
    seen = as_the_run_sees(started, FIRST)
    seen.may_fail = True
    started.play()
    assert FIRST not in started.machines.nodes
    assert (seen.state, seen.exit and seen.exit.code) == (State.KILLED, 2)
    (entry,) = (each.text for each in started.run.journal.entries if "ended itself" in each.text)
    sentence = (
        "0000 ended itself: the disk 0000-1 is damaged: the row of the term and the vote is not as it was written"
    )
    assert entry.split(";")[0] == sentence
    assert not BLAMED & broken(make_report(started.run, "", ""))


def test_simulator_counts_a_refusal_to_start_without_injected_disk_damage_as_a_crash() -> None:
    started = beginning(asked())
    flip_state(started)
    started.play()
    assert as_the_run_sees(started, FIRST).state is State.DIED
    assert broken(make_report(started.run, "", "")) >= BLAMED


def test_simulated_restart_of_all_replicas_leaves_only_the_one_with_a_damaged_disk_down() -> None:
    played = simulate(asked(DiskFlip(time=1, replica="0001"), RestartAll(time=1.001, after_s=0.1)), SEED)
    assert played.findings == ()
    states = {replica.name: replica.state for replica in played.report.replicas}
    assert states == {"0000": "ended", "0001": "killed", "0002": "ended"}
