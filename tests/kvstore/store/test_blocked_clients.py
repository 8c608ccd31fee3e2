"""Blocked clients are served once, in order of arrival, and never after they have disconnected."""

from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.gateway.forwarder import BLOCKED_REPORT_INTERVAL_S
from kvstore.store.blocked_requests import GATEWAY_TIMEOUT_S
from messages.entry import Entry
from messages.ids import Instant, Term
from messages.kvstore.batch import StoredReply
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.gateway import Disconnected, RepliesCommitted, Traffic
from messages.wire import Forward
from tests.kvstore.gateway.single_gateway import OneNode
from tests.kvstore.single_leader import NOW_MS
from tests.kvstore.store.gateways import Nodes


def given(key: str, word: str) -> str:
    return f"*2\r\n${len(key)}\r\n{key}\r\n${len(word)}\r\n{word}\r\n"


def test_blocked_clients_are_served_in_arrival_order_by_the_entry_of_the_push() -> None:
    nodes = Nodes()
    assert nodes.ask("0002", "BLPOP", "l", "0") == {("0002", 1): ""}
    assert nodes.ask("0003", "BLPOP", "l", "0") == {("0003", 1): ""}
    assert nodes.ask("0002", "RPUSH", "l", "a", "b", "c") == {
        ("0002", 2): ":3\r\n",
        ("0002", 1): given("l", "a"),
        ("0003", 1): given("l", "b"),
    }
    (entry,) = nodes.leader.entries
    assert [(each.asker, each.number) for each in entry.batch.answers] == [("0002", 2), ("0002", 1), ("0003", 1)]
    assert nodes.ask("0002", "LRANGE", "l", "0", "-1") == {("0002", 3): "*1\r\n$1\r\nc\r\n"}


def test_serving_many_blocked_clients_exceeds_the_entry_size_limit_by_at_most_one(monkeypatch) -> None:
    """An entry that fits into no frame could never commit, and would block all later ones."""
    for module in "leader", "request_batch":
        monkeypatch.setattr(f"kvstore.store.{module}.BATCH_BYTES", 15_000)
    nodes = Nodes()
    nodes.ask("0003", "RPUSH", "staged", *["x" * 10_000] * 9)
    for _ in range(9):
        nodes.ask("0002", "BLMOVE", "l", "work", "LEFT", "RIGHT", "0")
    assert len(nodes.ask("0003", "RENAME", "staged", "l")) == 10
    assert [len(entry.batch.answers) for entry in nodes.leader.entries[1:]] == [3, 2, 2, 2, 1]


def test_timed_out_blocked_client_pops_no_element() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    assert nodes.ask("0002", ends=1) == {("0002", 2): "*-1\r\n"}
    assert nodes.ask("0003", "RPUSH", "l", "a") == {("0003", 1): ":1\r\n"}
    assert nodes.ask("0003", "LLEN", "l") == {("0003", 2): ":1\r\n"}


def test_blocked_client_is_served_once_when_a_membership_change_displaces_the_batch() -> None:
    """The displaced batch is executed again."""
    nodes = Nodes()
    for number in (1, 2):
        nodes.ask("0002", "BLPOP", f"l{number}", "0")
    leader = nodes.leader
    names = {"src": "0002", "dst": "0001", "leader": "0001", "asker": "0002", "settled": 2}
    calls = (("RPUSH", "l1", "a"), ("TIME",))
    asked = tuple(ForwardedRequest(connection=9, call=Call(db=0, protocol=2, arguments=words)) for words in calls)
    asked = (asked[0], ForwardedRequest(connection=0, call=asked[1].call, ends=2))
    leader.led.accept([Forward(**names, term=1, first=3, asked=asked)], Instant(1.0), NOW_MS)
    leader.consensus.take()
    leader.records.apply(Entry(term=1))
    leader.led.overtaken(leader.records.last_applied)
    leader.led.applied(leader.records.last_applied)
    leader.commit()
    told = dict(answer for message in leader.wire.take() for answer in message.answers)
    assert told == {1: given("l1", "a"), 3: ":1\r\n", 4: "*-1\r\n"}
    assert nodes.ask("0003", "LLEN", "l1") == {("0003", 1): ":0\r\n"}


def test_blocked_client_that_was_served_gets_no_timeout_reply() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.ask("0003", "RPUSH", "l", "a")
    assert nodes.ask("0002", ends=1) == {("0002", 2): ""}


def test_lost_reply_to_a_blocked_client_is_resent_while_the_gateway_reports_it_blocked() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.ask("0002", "TIME")
    nodes.ask("0003", "RPUSH", "l", "a")
    assert nodes.say("0002", 1.0, 3, (), waiting=(1,))["0002", 1] == given("l", "a")
    assert nodes.say("0002", 1.0, 3, (), waiting=(1,))["0002", 1] == given("l", "a")
    assert ("0002", 1) not in nodes.say("0002", 1.0, 3, (), waiting=())
    assert "UNKNOWN" in nodes.say("0002", 1.0, 3, (), waiting=(1,))["0002", 1]


def test_blocked_clients_of_an_unreachable_node_are_skipped_until_it_is_reachable() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    later = 1.0 + GATEWAY_TIMEOUT_S + 0.1
    nodes.ask("0003", "BLPOP", "l", "0", at=later)
    assert nodes.ask("0003", "RPUSH", "l", "a", "b", at=later)["0003", 1] == given("l", "a")
    assert nodes.say("0002", later, 2, (), waiting=(1,))["0002", 1] == given("l", "b")


def test_blocked_clients_of_a_disconnected_node_are_skipped_at_once() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.leader.led.skip_blocked_of("0002")
    assert nodes.ask("0003", "RPUSH", "l", "a") == {("0003", 1): ":1\r\n"}
    assert nodes.say("0002", 1.1, 2, (), waiting=(1,))["0002", 1] == given("l", "a")


def test_client_stays_blocked_if_the_list_is_empty_when_its_node_is_reachable_again() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    later = 1.0 + GATEWAY_TIMEOUT_S + 0.1
    assert nodes.say("0002", later, 2, (), waiting=(1,)) == {("0002", 1): ""}
    assert nodes.ask("0003", "RPUSH", "l", "a", at=later)["0002", 1] == given("l", "a")
    assert nodes.say("0002", later, 2, (), waiting=()) == {}, "the leader should have dropped the blocked request"


def test_client_that_left_while_its_node_was_unreachable_pops_no_element() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.ask("0002", "BLPOP", "l", "0")
    later = 1.0 + GATEWAY_TIMEOUT_S + 0.1
    nodes.ask("0003", "RPUSH", "l", "a", "b", at=later)
    ends = ForwardedRequest(connection=0, call=Call(db=0, protocol=2, arguments=("TIME",)), ends=1)
    assert nodes.say("0002", later, 4, (), waiting=(2,)) == {}, "no reply is due while an earlier request is missing"
    assert nodes.say("0002", later, 3, (ends,)) == {("0002", 3): "*-1\r\n", ("0002", 2): given("l", "a")}
    assert nodes.ask("0003", "LLEN", "l", at=later) == {("0003", 2): ":1\r\n"}


def test_gateway_cancels_a_blocking_command_at_its_timeout_and_relays_the_leaders_reply() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 60\r\nPING\r\n")
    node.answer(1, "")
    node.wire.take()
    node.ring(REPLY_TIMEOUT_S + 1)
    assert node.asked == []
    node.ring(60.0)
    assert [ends for _, ends in node.asked] == [1]
    assert node.connections.sent == {}
    node.answer(2, "*-1\r\n")
    assert node.connections.sent == {1: b"*-1\r\n+PONG\r\n"}


def test_blocking_command_is_resent_to_the_next_leader_unless_the_log_has_its_reply() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 60\r\n")
    node.answer(1, "")
    node.wire.take()
    node.lead(2)
    assert node.asked == [(("BLPOP", "l", "60"), node.asked[0][1])]
    node.answer(1, "", term=2)
    node.gateway.on_receive(
        RepliesCommitted(term=Term(2), answered=(StoredReply(asker="p", number=1, answer="*2\r\n"),))
    )
    node.wire.take()
    node.lead(3)
    assert node.asked == []
    assert node.connections.sent == {1: b"*2\r\n"}


def test_gateway_reports_the_disconnect_of_a_blocked_client_at_once() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 0\r\n")
    node.answer(1, "")
    node.wire.take()
    node.gateway.on_receive(Traffic(events=(Disconnected(connection=1),), at=Instant(1.0)))
    assert [ends for _, ends in node.asked] == [1]


def test_gateway_periodically_reports_its_blocked_clients_to_the_leader() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 0\r\n")
    node.answer(1, "")
    node.wire.take()
    node.ring(BLOCKED_REPORT_INTERVAL_S + 0.1)
    assert [each.waiting for each in node.wire.only(Forward)] == [(1,)]


def test_leader_resends_cached_replies_for_a_repeated_request_but_not_for_a_selective_acknowledgement() -> None:
    nodes = Nodes()
    reply = nodes.ask("0002", "GET", "k", at=1.0)
    assert list(reply) == [("0002", 1)]
    assert nodes.say("0002", 2.0, 2, (), settled=0, unanswered=(1,)) == {}
    assert nodes.say("0002", 3.0, 1, ()) == reply
