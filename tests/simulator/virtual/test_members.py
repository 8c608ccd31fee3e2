"""Members replaced while whole clusters run in virtual time: two become three, and then one of the two is gone."""

from collections import Counter
from dataclasses import replace
from typing import Final

import pytest
from structlog.typing import EventDict

from actors.wiring import Replica
from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from audit.timeline.filter import actor_of
from messages.members import ReplaceMembers
from simulator.scenarios.config import Config
from simulator.scenarios.events import KillNonLeader
from simulator.virtual import runner, simulate
from simulator.virtual.factory import RecordedFactory, WiredFactory
from simulator.virtual.world.node import Node
from tests.simulator.virtual.stage import FIRST, NAMES, SECOND, THIRD

SEEDS: Final = (1, 2)
"""Seeds with which one of the two initial members is killed."""
JOINS_AFTER_S: Final = 0.5
"""A leader has been elected by this time."""


def founding(node: Node, replica: Replica) -> Replica:
    """The two initial members know only each other at first."""
    if node.name == THIRD:
        return replica
    return replace(replica, peers=(SECOND if node.name == FIRST else FIRST,))


def join(factory: WiredFactory, node: Node, record: EventDict) -> None:
    """Soon after one of the two was elected, both are told that there is a third."""
    if record.get("role") != "leader" or factory.events().get("members.replaced"):
        return

    def tell(_: object) -> None:
        for founder in (node.world.machines.nodes[name] for name in (FIRST, SECOND)):
            message = ReplaceMembers(members=NAMES, at=founder.now())
            founder._mailboxes["consensus"].tell(message)

    node.world.at(node.world.now + JOINS_AFTER_S, tell, None)


class Founders(WiredFactory):
    def wire(self, node, replica):
        super().wire(node, founding(node, replica))

    def heard(self, node, record):
        super().heard(node, record)
        join(self, node, record)


class RecordedFounders(RecordedFactory):
    def wire(self, node, replica):
        super().wire(node, founding(node, replica))

    def heard(self, node, record):
        super().heard(node, record)
        join(self, node, record)


def config(*, durable: bool) -> Config:
    return Config(
        lifetime=8.0,
        replicas=3,
        requests=80,
        mix=0.2,
        shared_keys=10,
        durable=durable,
        events=(KillNonLeader(time=4.0),),
    )


@pytest.fixture(autouse=True)
def _founded_by_two(monkeypatch) -> None:
    monkeypatch.setattr(runner, "WiredFactory", Founders)
    monkeypatch.setattr(runner, "RecordedFactory", RecordedFounders)


@pytest.mark.parametrize("durable", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_joined_node_replaces_a_lost_initial_member(seed, durable) -> None:
    run = simulate(config(durable=durable), seed)
    assert run.findings == ()
    assert run.events["members.replaced"] == 2
    killed = [replica.name for replica in run.report.replicas if replica.state == "killed"]
    assert killed in ([FIRST], [SECOND])


def test_recorded_simulation_replays_with_the_replicators_of_members_added_later(tmp_path) -> None:
    assert simulate(config(durable=True), SEEDS[0], trails=tmp_path).findings == ()
    trails = read(tmp_path).nodes
    assert [check_replay(trail).divergence for trail in trails] == [None] * len(NAMES)
    by_actor = Counter(actor_of(located.record) for trail in trails for located in trail.records)
    assert by_actor[f"replicator/{THIRD}"] > 0
