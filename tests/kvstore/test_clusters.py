"""Redis clients see linearizable data, and no command is executed twice, whatever happens to the nodes."""

import pytest

from messages.wire import ForwardReplies
from tests.kvstore.random_clients import check_history, run_clients
from tests.kvstore.stage import Client, Stage
from tests.sizes import sized


@pytest.mark.parametrize("seed", range(sized(3)))
def test_every_node_of_a_cluster_serves_clients(seed) -> None:
    stage = Stage(seed)
    counts, history = run_clients(stage)
    check_history(stage, counts, history)
    assert set(counts) == {"set OK", "get OK", "incr OK"}
    assert counts.total() > 1500


@pytest.mark.parametrize("seed", range(sized(8)))
def test_no_write_is_lost_or_duplicated_when_the_leader_crashes(seed) -> None:
    """The leader dies after it has committed an `INCR` of another node's client, and before its reply leaves."""
    stage = Stage(seed)
    transmit, unsent = stage.cluster.sent, []

    def transmit_or_crash(node, message, datagram) -> None:
        if isinstance(message, ForwardReplies) and stage.cluster.now >= 6.0 and not unsent:
            unsent.extend(int(reply[1:]) for _, reply in message.answers if reply.startswith(":"))
            node.is_dead = bool(unsent)
        if not node.is_dead:
            transmit(node, message, datagram)

    stage.cluster.sent = transmit_or_crash
    counts, history = run_clients(stage)
    check_history(stage, counts, history)
    assert unsent, "the leader did not crash between a commit and its reply"
    assert set(unsent) <= {value for client in stage.clients_to_break for value in client.increments}
    assert counts["set OK"] > 300


@pytest.mark.parametrize("seed", range(sized(8)))
def test_history_is_linearizable_under_message_loss_duplication_and_partitions(seed) -> None:
    stage = Stage(seed)
    cluster = stage.cluster
    cluster.loss, cluster.duplication, cluster.delay_max_s = 0.05, 0.05, 0.02

    def cut() -> None:
        name = stage.leader().name
        cluster.cut = {pair for other in cluster.nodes if other != name for pair in ((name, other), (other, name))}

    def heal() -> None:
        cluster.cut, cluster.loss, cluster.duplication = set(), 0.0, 0.0

    for second in (4.0, 8.0):
        cluster.at(second, cut)
        cluster.at(second + 2.5, heal)
    for number in range(20):
        cluster.at(4 + number * 0.37, lambda: stage.random.choice(stage.clients_to_break).breaks())
    counts, history = run_clients(stage)
    check_history(stage, counts, history)
    assert counts["set OK"] > 50


@pytest.mark.parametrize("seed", range(sized(8)))
def test_no_write_is_duplicated_when_leaders_pause_and_resume(seed) -> None:
    """The old leader learns in one message that its last entry was committed and that another node leads."""
    stage = Stage(seed)
    stage.cluster.delay_max_s = 0.02

    def stop() -> None:
        stage.leader().paused_until = stage.cluster.now + stage.random.uniform(0.3, 2.0)

    for number in range(5):
        stage.cluster.at(4 + 1.6 * number, stop)
    counts, history = run_clients(stage)
    check_history(stage, counts, history)
    assert counts["set OK"] > 150


def test_request_lost_on_its_way_to_the_leader_is_resent() -> None:
    """Otherwise the leader would wait for it, and accept no later request of that gateway in its term."""
    stage = Stage(1)
    cluster = stage.cluster
    client = Client(stage, "c", until_s=8.0)

    def begin() -> None:
        leader = stage.leader().name
        cluster.cut = {(other, leader) for other in cluster.nodes if other != leader}
        cluster.at(cluster.now + 0.1, cluster.cut.clear)
        stage.cluster.nodes[leader].is_dead = True  # for a moment, so that the client goes elsewhere
        client.begin()
        stage.cluster.nodes[leader].is_dead = False

    cluster.at(3.0, begin)
    cluster.run(10.0)
    assert client.counts["get OK"] > 20
    assert not [name for name in client.counts if name.endswith("UNKNOWN")]


@pytest.mark.parametrize("seed", range(sized(4)))
def test_lost_reply_is_resent_even_though_later_replies_arrive(seed) -> None:
    stage = Stage(seed)
    cluster, sent, lost = stage.cluster, stage.cluster.sent, []

    def lose(node, message, datagram) -> None:
        if isinstance(message, ForwardReplies) and message.answers and cluster.now > 5 and len(lost) < 5:
            lost.append(message)
        else:
            sent(node, message, datagram)

    cluster.sent = lose
    counts, history = run_clients(stage)
    check_history(stage, counts, history)
    assert len(lost) == 5
    assert set(counts) == {"set OK", "get OK", "incr OK"}
