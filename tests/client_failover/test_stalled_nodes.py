"""Clients leave a node that replies but cannot serve, and stay at one that merely has to wait."""

from random import Random

import pytest

from messages.kvstore.gateway import NodeBusy
from tests.client_failover.virtual_proxy import Setup
from tests.conversations import progress
from tests.conversations.stage import ConversationStage


@pytest.mark.parametrize("role", progress.ROLES)
@pytest.mark.parametrize("stall", progress.STALLS)
def test_client_of_a_stalled_node_is_served_in_time(stall: str, role: str) -> None:
    assert progress.Episode(ConversationStage(1, size=3), Random(stall + role)).play(stall, [role]) == ""


@pytest.mark.parametrize("is_reported", [False, True])
def test_slow_command_and_blocked_client_stay_at_their_node(is_reported: bool) -> None:
    setup, held = Setup(), []
    writer, worker = setup.clients(2, "SET a 1")
    worker.submit("BLPOP jobs 0")
    setup.run(5)
    store = setup.stage.leader()._mailboxes["store"]
    handle, store._handle = store._handle, held.append
    writer.submit("RPUSH jobs one")
    for _ in range(10 if is_reported else 3):
        if is_reported:
            setup.stage.gateways[writer.node.name].tell(NodeBusy(at=writer.node.now()))
        setup.run(1)
    assert writer.frames == []
    store._handle = handle
    for message in held:
        handle(message)
    assert (writer.take(1), worker.take(1)[0][:2], setup.proxy.hub.counts["failovers"]) == ([b":1\r\n"], b"*2", 0)


def test_long_election_moves_no_client() -> None:
    setup = Setup()
    (worker,) = setup.clients(1)
    worker.submit("BLPOP jobs 6")
    setup.run(0.5)
    for node in setup.stage.cluster.nodes.values():
        setup.stage.cluster.isolate(node)
    setup.run(2)
    setup.stage.cluster.cut.clear()
    assert (worker.take(1), setup.proxy.hub.counts["failovers"]) == ([b"*-1\r\n"], 0)
