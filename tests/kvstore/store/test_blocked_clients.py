"""Who waits for something to take is served in the order of asking, once, and not any more once he has gone."""

from kvstore.gateway.actor import BLOCKED_REPORT_INTERVAL_S, REPLY_TIMEOUT_S
from kvstore.store.blocked_requests import GATEWAY_TIMEOUT_S
from messages.batch import Answered
from messages.call import Call
from messages.entry import Entry
from messages.forwarding import Asked
from messages.gateway import Connected, Disconnected, Received, Serving, Settled, Traffic
from messages.ids import Instant, Term
from messages.timer import Rang
from messages.wire import Answers, Forward
from tests.actors.probes import FakeTimer, Wire
from tests.kvstore.alone import NOW_MS, Leader
from tests.kvstore.gateway.test_actor import LEADER, ME, Door, gateway_of


class Nodes:
    """Nodes that pass on what their clients ask of one leader."""

    def __init__(self) -> None:
        self.leader = Leader()
        self._asked: dict[str, int] = {}

    def ask(self, node: str, *words: str, at: float = 1.0, ends: int | None = None) -> dict[tuple[str, int], str]:
        """Ask for one thing; what each node is told then, by its number."""
        number = self._asked[node] = self._asked.get(node, 0) + 1
        call = Call(db=0, protocol=2, arguments=words or ("TIME",))
        asked = Asked(connection=number, call=call) if ends is None else Asked(connection=0, call=call, ends=ends)
        return self.say(node, at, number, (asked,))

    def say(self, node, at, first, asked, **more) -> dict[tuple[str, int], str]:
        names = {"src": node, "dst": "0001", "leader": "0001", "asker": node, "settled": first - 1}
        forward = Forward(**(names | more), term=1, first=first, asked=asked)
        self.leader.led.take([forward], Instant(at), NOW_MS)
        self.leader.commit()
        told: dict[tuple[str, int], str] = {}
        for message in self.leader.wire.take():
            for number, text in message.answers:  # a gateway believes the first that says anything
                told[message.dst, number] = told.get((message.dst, number)) or text
        return told


def given(key: str, word: str) -> str:
    return f"*2\r\n${len(key)}\r\n{key}\r\n${len(word)}\r\n{word}\r\n"


def test_those_who_wait_are_served_in_the_order_of_asking_by_the_same_entry() -> None:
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


def test_however_many_wait_no_entry_grows_beyond_its_bound_by_more_than_one_of_them(monkeypatch) -> None:
    """An entry that no frame holds is never committed, and nothing behind it."""
    monkeypatch.setattr("kvstore.store.leader.BATCH_BYTES", 15_000)
    nodes = Nodes()
    nodes.ask("0003", "RPUSH", "staged", *["x" * 10_000] * 9)
    for _ in range(9):
        nodes.ask("0002", "BLMOVE", "l", "work", "LEFT", "RIGHT", "0")
    assert len(nodes.ask("0003", "RENAME", "staged", "l")) == 10
    assert [len(entry.batch.answers) for entry in nodes.leader.entries[1:]] == [3, 2, 2, 2, 1]


def test_who_waits_no_longer_takes_nothing() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    assert nodes.ask("0002", ends=1) == {("0002", 2): "*-1\r\n"}
    assert nodes.ask("0003", "RPUSH", "l", "a") == {("0003", 1): ":1\r\n"}
    assert nodes.ask("0003", "LLEN", "l") == {("0003", 2): ":1\r\n"}


def test_who_waits_is_served_once_when_other_members_take_the_place_of_an_entry() -> None:
    """Then all that was worked out for it is worked out anew."""
    nodes = Nodes()
    for number in (1, 2):
        nodes.ask("0002", "BLPOP", f"l{number}", "0")
    leader = nodes.leader
    names = {"src": "0002", "dst": "0001", "leader": "0001", "asker": "0002", "settled": 2}
    calls = (("RPUSH", "l1", "a"), ("TIME",))
    asked = tuple(Asked(connection=9, call=Call(db=0, protocol=2, arguments=words)) for words in calls)
    asked = (asked[0], Asked(connection=0, call=asked[1].call, ends=2))
    leader.led.take([Forward(**names, term=1, first=3, asked=asked)], Instant(1.0), NOW_MS)
    leader.consensus.take()
    leader.records.apply(Entry(term=1))
    leader.led.overtaken(leader.records.last_applied)
    leader.led.applied(leader.records.last_applied)
    leader.commit()
    told = dict(answer for message in leader.wire.take() for answer in message.answers)
    assert told == {1: given("l1", "a"), 3: ":1\r\n", 4: "*-1\r\n"}
    assert nodes.ask("0003", "LLEN", "l1") == {("0003", 1): ":0\r\n"}


def test_who_was_given_something_is_not_told_that_time_was_over() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.ask("0003", "RPUSH", "l", "a")
    assert nodes.ask("0002", ends=1) == {("0002", 2): ""}


def test_an_answer_that_was_lost_is_told_again_until_nobody_waits_for_it() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.ask("0002", "TIME")
    nodes.ask("0003", "RPUSH", "l", "a")
    assert nodes.say("0002", 1.0, 3, (), waiting=(1,))["0002", 1] == given("l", "a")
    assert nodes.say("0002", 1.0, 3, (), waiting=(1,))["0002", 1] == given("l", "a")
    assert ("0002", 1) not in nodes.say("0002", 1.0, 3, (), waiting=())
    assert "UNKNOWN" in nodes.say("0002", 1.0, 3, (), waiting=(1,))["0002", 1]


def test_clients_of_a_node_that_is_not_heard_are_passed_over_until_it_is() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    later = 1.0 + GATEWAY_TIMEOUT_S + 0.1
    nodes.ask("0003", "BLPOP", "l", "0", at=later)
    assert nodes.ask("0003", "RPUSH", "l", "a", "b", at=later)["0003", 1] == given("l", "a")
    assert nodes.say("0002", later, 2, (), waiting=(1,))["0002", 1] == given("l", "b")


def test_clients_of_a_node_that_has_disconnected_are_skipped_at_once() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.leader.led.skip_blocked_of("0002")
    assert nodes.ask("0003", "RPUSH", "l", "a") == {("0003", 1): ":1\r\n"}
    assert nodes.say("0002", 1.1, 2, (), waiting=(1,))["0002", 1] == given("l", "a")


def test_who_finds_nothing_when_his_node_is_heard_again_waits_on() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    later = 1.0 + GATEWAY_TIMEOUT_S + 0.1
    assert nodes.say("0002", later, 2, (), waiting=(1,)) == {("0002", 1): ""}
    assert nodes.ask("0003", "RPUSH", "l", "a", at=later)["0002", 1] == given("l", "a")
    assert nodes.say("0002", later, 2, (), waiting=()) == {}, "nothing of it is kept"


def test_who_has_gone_meanwhile_takes_nothing_when_his_node_is_heard_again() -> None:
    nodes = Nodes()
    nodes.ask("0002", "BLPOP", "l", "0")
    nodes.ask("0002", "BLPOP", "l", "0")
    later = 1.0 + GATEWAY_TIMEOUT_S + 0.1
    nodes.ask("0003", "RPUSH", "l", "a", "b", at=later)
    ends = Asked(connection=0, call=Call(db=0, protocol=2, arguments=("TIME",)), ends=1)
    assert nodes.say("0002", later, 4, (), waiting=(2,)) == {}, "what came before that is still missing"
    assert nodes.say("0002", later, 3, (ends,)) == {("0002", 3): "*-1\r\n", ("0002", 2): given("l", "a")}
    assert nodes.ask("0003", "LLEN", "l", at=later) == {("0003", 2): ":1\r\n"}


class OneNode:
    """A gateway whose leader the test speaks for."""

    def __init__(self) -> None:
        self.wire, self.door, self.timer = Wire(), Door(), FakeTimer()
        self.gateway = gateway_of(self.wire, self.timer, self.door)
        self.lead(1)

    def lead(self, term: int) -> None:
        self.gateway.on_receive(Serving(term=Term(term), leader=LEADER, is_certain=True))

    def receive(self, data: bytes, at: float = 0.0) -> None:
        events = (Connected(connection=1, address=""), Received(connection=1, data=data))
        self.gateway.on_receive(Traffic(events=events, at=Instant(at)))

    def answer(self, number: int, text: str, term: int = 1) -> None:
        names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p"}
        self.gateway.on_receive(Answers(**names, term=term, taken=number, answers=((number, text),)))

    def ring(self, at: float) -> None:
        self.gateway.on_receive(Rang(epoch=self.timer.epoch, at=Instant(at)))

    @property
    def asked(self) -> list[tuple[tuple[str, ...], object]]:
        return [(asked.call.arguments, asked.ends) for each in self.wire.only(Forward) for asked in each.asked]


def test_a_client_waits_as_long_as_it_has_said_and_hears_then_what_the_leader_says() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 60\r\nPING\r\n")
    node.answer(1, "")
    node.wire.take()
    node.ring(REPLY_TIMEOUT_S + 1)
    assert node.asked == []
    node.ring(60.0)
    assert [ends for _, ends in node.asked] == [1]
    assert node.door.sent == {}
    node.answer(2, "*-1\r\n")
    assert node.door.sent == {1: b"*-1\r\n+PONG\r\n"}


def test_a_client_that_waits_is_passed_on_to_the_next_leader_unless_the_log_says_what_it_was_given() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 60\r\n")
    node.answer(1, "")
    node.wire.take()
    node.lead(2)
    assert node.asked == [(("BLPOP", "l", "60"), node.asked[0][1])]
    node.answer(1, "", term=2)
    node.gateway.on_receive(Settled(term=Term(2), answered=(Answered(asker="p", number=1, answer="*2\r\n"),)))
    node.wire.take()
    node.lead(3)
    assert node.asked == []
    assert node.door.sent == {1: b"*2\r\n"}


def test_the_leader_hears_at_once_that_a_client_has_gone() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 0\r\n")
    node.answer(1, "")
    node.wire.take()
    node.gateway.on_receive(Traffic(events=(Disconnected(connection=1),), at=Instant(1.0)))
    assert [ends for _, ends in node.asked] == [1]


def test_the_leader_is_told_now_and_then_who_waits() -> None:
    node = OneNode()
    node.receive(b"BLPOP l 0\r\n")
    node.answer(1, "")
    node.wire.take()
    node.ring(BLOCKED_REPORT_INTERVAL_S + 0.1)
    assert [each.waiting for each in node.wire.only(Forward)] == [(1,)]


def test_cached_replies_are_repeated_on_request_but_not_for_a_selective_acknowledgement() -> None:
    nodes = Nodes()
    reply = nodes.ask("0002", "GET", "k", at=1.0)
    assert list(reply) == [("0002", 1)]
    assert nodes.say("0002", 2.0, 2, (), settled=0, unanswered=(1,)) == {}
    assert nodes.say("0002", 3.0, 1, ()) == reply
