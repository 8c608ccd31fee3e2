"""Cluster clients send READONLY to the master too, and expect current data from it."""

import pytest

from messages.kvstore.topology import TopologyChanged
from tests.kvstore.scripted_client import ScriptedClient, counting, reading
from tests.kvstore.stage import Stage, followers
from tests.server.topologies import CUT_OFF, HEALTHY, REPLICA

MASTER = HEALTHY


class Scene:
    """A writer at the leader, and a READONLY client at a follower whose topology the test sets."""

    def __init__(self, topology, *, writes: float = 0.0) -> None:
        self.stage = stage = Stage(1)
        stage.cluster.run(3.0)
        self.name = followers(stage)[0]
        self.change(topology)
        self.writer = ScriptedClient(stage, stage.leader().name, counting)
        self.reader = ScriptedClient(stage, self.name, reading(stage, writes=writes))
        self.writer.begin()
        self.reader.begin()

    def change(self, topology) -> None:
        self.stage.gateways[self.name].tell(TopologyChanged(topology=topology, lost=(), returned=(), dismissal="none"))

    def reads(self, seconds: float) -> list:
        """The successful reads that begin in the next `seconds`."""
        began = self.stage.cluster.now
        self.stage.cluster.run(seconds)
        return [each for each in self.reader.answered("GET") if each.at > began]

    def stale_reads(self) -> int:
        reads, writes = self.reads(1.5), self.writer.answered("INCR")
        assert len(reads) > 20
        return sum(any(w.returned_at < read.at and w.number > read.number for w in writes) for read in reads)


def test_readonly_client_gets_stale_reads_at_a_replica_and_current_ones_once_it_is_the_master() -> None:
    scene = Scene(REPLICA)
    assert scene.stale_reads() > 0
    scene.change(MASTER)
    assert scene.stale_reads() == 0


def test_readonly_client_of_the_master_keeps_current_reads_when_another_node_becomes_master() -> None:
    scene = Scene(MASTER)
    assert scene.stale_reads() == 0
    scene.change(REPLICA)
    assert scene.stale_reads() == 0


@pytest.mark.parametrize(("writes", "is_served"), [(0.0, True), (0.1, False)])
def test_master_without_a_majority_serves_stale_reads_only_to_clients_that_never_wrote(
    writes: float, is_served: bool
) -> None:
    scene = Scene(MASTER, writes=writes)
    scene.reads(1.5)
    scene.reader.next_words = lambda: [("GET", "count")]
    scene.reads(0.5)
    scene.change(CUT_OFF)
    scene.reads(0.1)
    cluster = scene.stage.cluster
    cluster.cut = {pair for other in cluster.nodes for pair in ((scene.name, other), (other, scene.name))}
    assert bool(scene.reads(2.0)) is is_served
