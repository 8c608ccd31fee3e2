"""A client leaves a frozen node early, on the word of another node."""

from types import SimpleNamespace

import pytest

from client_failover.link import SILENCE_S
from client_failover.witnesses import AFTER_REQUEST_S, Question, Witnesses
from kvstore.connections.node_port import StubNode
from messages.kvstore.gateway import Received
from messages.kvstore.topology import NodeAddress, Topology, TopologyChanged
from tests.client_failover.application import Application, SessionStage

A, B, C = ("a", 1), ("b", 1), ("c", 1)


class Cluster:
    """A cluster whose nodes know each other's addresses, and an application whose witnesses give `answer`."""

    def __init__(self) -> None:
        self.stage = stage = SessionStage()
        addresses = {name: NodeAddress(node=name, host=name, port=7001) for name in stage.cluster.nodes}
        for name, me in addresses.items():
            others = tuple(each for each in addresses.values() if each is not me)
            topology = Topology(cluster="c", me=me, others=others, quorum=2, master=me, trouble="")
            stage.gateways[name].tell(TopologyChanged(topology=topology, lost=(), returned=(), dismissal="none"))
        self.answer, self.questions = b":1\r\n", []
        self.application: Application = stage.application(ask=self._ask)
        assert self.application.call("INCR n") == 1
        self.first = self.application.node.name

    def _ask(self, question: Question) -> None:
        application, cluster = self.application, self.stage.cluster
        self.questions.append(question)

        def reply() -> None:
            application.nodes.witnesses.note_reply(question, self.answer, cluster.now)
            application._event(application.core.tick)

        cluster.at(cluster.now + 0.001, reply)

    def seconds_for(self, request: str, reply: object) -> float:
        began = self.stage.cluster.now
        assert self.application.call(request) == reply
        return self.stage.cluster.now - began


@pytest.mark.parametrize("fault", ["holds_requests", "drops_replies"])
def test_write_at_a_node_that_is_down_executes_once_at_another_after_the_first_answer(fault: str) -> None:
    cluster = Cluster()
    application = cluster.application
    setattr(application, fault, True)
    cluster.stage.cluster.at(cluster.stage.cluster.now + 0.4, lambda: setattr(application, "drops_replies", False))
    assert cluster.seconds_for("INCR n", 2) < AFTER_REQUEST_S[1]
    application.release_held()
    assert application.call("GET n") == "2"
    (question,) = cluster.questions
    assert cluster.first not in {application.node.name, question.witness[0]}


@pytest.mark.parametrize("answer", [b":0\r\n", b"", b"-ERR unknown subcommand 'DOWN'\r\n"])
def test_client_waits_out_the_silence_unless_a_witness_says_that_the_node_is_down(answer: bytes) -> None:
    cluster = Cluster()
    cluster.answer, cluster.application.holds_requests = answer, True
    assert cluster.seconds_for("INCR n", 2) >= SILENCE_S


@pytest.mark.parametrize("is_frozen", [False, True])
def test_late_answer_makes_a_new_request_leave_only_if_its_node_does_not_reply_at_once(is_frozen: bool) -> None:
    cluster = Cluster()
    application, clock = cluster.application, cluster.stage.cluster
    application.holds_requests = True
    clock.at(clock.now + 0.001, lambda: cluster._ask(Question(application.core.link.address, B, b"")))
    if not is_frozen:
        clock.at(clock.now + 0.01, application.release_held)
    assert cluster.seconds_for("INCR n", 2) < AFTER_REQUEST_S[0] / 2
    assert (application.node.name != cluster.first) == is_frozen


@pytest.mark.parametrize(("timeout_ms", "leaves_s"), [(150, 0.15), (500, 0.5), (2000, 0.5)])
def test_client_asks_a_witness_after_its_nodes_election_timeout_if_that_is_short(timeout_ms, leaves_s, monkeypatch):
    monkeypatch.setattr(StubNode, "config", lambda _: {"election-timeout": str(timeout_ms)})
    cluster = Cluster()
    cluster.application.holds_requests = True
    assert leaves_s <= cluster.seconds_for("INCR n", 2) < leaves_s + 0.1


def test_client_of_a_node_with_a_short_timeout_also_asks_at_the_usual_times(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(StubNode, "config", lambda _: {"election-timeout": "150"})
    cluster = Cluster()
    cluster.answer, cluster.application.holds_requests = b":0\r\n", True
    cluster.stage.cluster.at(cluster.stage.cluster.now + 0.4, lambda: setattr(cluster, "answer", b":1\r\n"))
    assert 0.5 <= cluster.seconds_for("INCR n", 2) < 0.6
    assert len(cluster.questions) == 4


def test_client_asks_a_node_that_was_silent_recently_if_all_others_were() -> None:
    cluster = Cluster()
    nodes = cluster.application.nodes
    for address in set(nodes.addresses) - {nodes.current}:
        nodes.note_silence(address, cluster.stage.cluster.now)
    cluster.application.holds_requests = True
    assert cluster.seconds_for("INCR n", 2) < AFTER_REQUEST_S[1]


def test_blocking_command_at_a_running_node_asks_no_witness() -> None:
    cluster = Cluster()
    assert cluster.seconds_for("BLPOP jobs 3", None) >= 3
    assert cluster.questions == []


def test_blocking_command_leaves_a_silent_node_early() -> None:
    cluster = Cluster()
    cluster.application.call("RPUSH jobs one")
    cluster.application.holds_requests = True
    assert cluster.seconds_for("BLPOP jobs 3", ["jobs", "one"]) < 1


def test_node_answers_without_a_login_and_only_about_members(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster()
    asked, down = cluster.stage.followers
    monkeypatch.setattr(StubNode, "is_down", lambda _, node: node == down)
    cluster.application.call("ACL SETUSER default >secret")
    heard: list[bytes] = []
    client = SimpleNamespace(latest=0.0, hears=lambda _, data: heard.append(data))
    connection = cluster.stage.connect(client, asked)
    hosts = (down, cluster.stage.leader().name, "elsewhere")
    requests = "".join(f"SESSION DOWN {host} 7001\r\n" for host in hosts)
    cluster.stage.tell(asked, Received(connection=connection, data=requests.encode()))
    cluster.stage.run_until(lambda: heard)
    assert b"".join(heard) == b":1\r\n:0\r\n:0\r\n"


def test_node_tells_its_cluster_although_no_leader_can_confirm_its_users() -> None:
    stage = Cluster().stage
    asked, heard = stage.followers[0], []
    stage.cluster.isolate(stage.cluster.nodes[asked])
    connection = stage.connect(SimpleNamespace(latest=0.0, hears=lambda _, data: heard.append(data)), asked)
    stage.tell(asked, Received(connection=connection, data=b"SESSION CLUSTER\r\n"))
    stage.run_until(lambda: heard)
    assert heard == [b"$1\r\nc\r\n"]


def test_connections_share_one_question_and_its_answer() -> None:
    witnesses = Witnesses()
    witnesses._advertised[A] = A
    question = witnesses.question(A, (A, B, C), now=10.0)
    assert question is not None
    assert witnesses.question(A, (A, B, C), now=10.05) is None
    witnesses.note_reply(question, b":1\r\n", now=10.1)
    assert witnesses.is_down(A, since=9.0, now=10.2)
    assert not witnesses.is_down(A, since=10.15, now=10.2)
    assert not witnesses.is_down(A, since=9.0, now=11.0)


def test_witness_is_neither_the_same_node_under_another_address_nor_one_that_did_not_answer() -> None:
    witnesses, alias = Witnesses(), ("localhost", 1)
    witnesses._advertised[alias] = A
    first = witnesses.question(alias, (alias, A, B, C), now=10.0)
    assert first is not None
    witnesses.note_reply(first, b"", now=10.1)
    second = witnesses.question(alias, (alias, A, B, C), now=10.2)
    assert second is not None
    assert (first.witness, second.witness) == (B, C)
    assert second.request.endswith(b"$1\r\na\r\n$1\r\n1\r\n")
