"""What a connection asked and was answered becomes a history; and what no server may answer is reported."""

from __future__ import annotations

import hiredis
import pytest

from linearizability import CHANGED, Request
from simulator.virtual.redis import scripts
from simulator.virtual.redis.order import TAKES_EFFECT_IN_ORDER, ProgramOrder
from simulator.virtual.redis.transcript import EXPLAINED, IN_ORDER, SERVED, STAYS_KNOWN, Transcript

OK = b"OK"
QUEUED = b"QUEUED"


class Told:
    """A connection that asks all commands at 1 s, one after the other, and is answered at 2 s."""

    def __init__(
        self,
        done_at: dict[str, float] | None = None,
        *,
        steady_since: float = 9.0,
        known: dict[str, float] | None = None,
    ) -> None:
        self.history: list[Request] = []
        self.reports: list[str] = []
        order = ProgramOrder("c", done_at or {}, self._report)
        self.transcript = Transcript(
            "c", order, self.history.append, self._report, lambda at: steady_since < at, known or {}
        )

    def _report(self, rule: str, _sentence: str) -> None:
        self.reports.append(rule)

    def asks(self, *commands: str) -> Told:
        for command in commands:
            self.transcript.asked(tuple(command.split()), 1.0)
        return self

    def hears(self, *answers: object) -> Told:
        for answer in answers:
            self.transcript.answered(answer, 2.0)
        return self

    @property
    def seen(self) -> list[tuple[object, object, bool]]:
        """What was asked, what was answered, and whether that is known."""
        return [(request.asked, request.answered, request.returned_at is not None) for request in self.history]


def error(text: str) -> Exception:
    return hiredis.ReplyError(text)


def test_each_command_on_data_is_a_request() -> None:
    told = Told().asks("GET k", "ECHO a", "INCR c").hears(b"v", b"a", 3)
    assert told.seen == [(("GET", "k"), b"v", True), (("INCR", "c"), 3, True)]
    assert told.reports == []


def test_a_transaction_is_one_request_and_what_was_read_from_a_watched_key_is_part_of_it() -> None:
    told = Told().asks("WATCH k", "GET k", "MULTI", "SET k w", "INCR c", "EXEC")
    told.hears(OK, b"v", OK, QUEUED, QUEUED, [OK, 1])
    assert told.seen[1:] == [((("GET", "k"), ("SET", "k", "w"), ("INCR", "c")), (b"v", OK, 1), True)]
    assert told.reports == []


def test_a_refused_transaction_says_that_the_key_has_changed() -> None:
    told = Told({"v": 0.5}).asks("WATCH k", "GET k", "MULTI", "SET k w", "EXEC").hears(OK, b"v", OK, QUEUED, None)
    assert told.seen[1:] == [((CHANGED, "k", b"v"), None, True)]


def test_it_says_nothing_where_the_key_may_have_changed_before_it_was_read() -> None:
    told = Told({"v": 1.5}).asks("WATCH k", "GET k", "MULTI", "SET k w", "EXEC").hears(OK, b"v", OK, QUEUED, None)
    assert len(told.seen) == 1


def test_what_is_discarded_is_no_request() -> None:
    assert Told().asks("MULTI", "INCR c", "DISCARD", "GET k").hears(OK, QUEUED, OK, None).seen == [
        (("GET", "k"), None, True)
    ]


def test_of_what_was_not_done_nothing_is_said_and_of_what_nobody_knows_no_answer() -> None:
    told = Told().asks("INCR a", "INCR b", "MULTI", "INCR c", "EXEC", "MULTI", "INCR d", "EXEC")
    told.hears(error("UNAVAILABLE x"), error("UNKNOWN x"), OK, QUEUED, error("UNKNOWN x"), OK, QUEUED)
    told.hears(error("UNAVAILABLE x"))
    assert told.seen == [(("INCR", "b"), None, False), ((("INCR", "c"),), None, False)]
    assert told.reports == []


def test_when_a_connection_breaks_all_that_was_asked_may_have_been_done() -> None:
    told = Told().asks("INCR a", "MULTI", "INCR b", "EXEC", "INCR c", "MULTI", "INCR d").hears(1)
    told.transcript.broken()
    assert told.seen[1:] == [((("INCR", "b"),), None, False), (("INCR", "c"), None, False)]
    assert not told.transcript.is_waiting


@pytest.mark.parametrize(
    ("commands", "answers"),
    [
        (("ECHO a", "ECHO b"), (b"b", b"a")),
        (("GET k",), (b"v", b"v")),
        (("MULTI", "INCR c"), (OK, 1)),
        (("MULTI", "INCR c", "EXEC"), (OK, QUEUED, [1, 2])),
        (("MULTI", "INCR c", "EXEC"), (OK, QUEUED, None)),
    ],
)
def test_answers_have_their_order_and_their_shape(commands: tuple[str, ...], answers: tuple[object, ...]) -> None:
    assert set(Told().asks(*commands).hears(*answers).reports) == {IN_ORDER}


def test_other_errors_are_one_too_many() -> None:
    assert Told().asks("INCR c").hears(error("ERR internal error")).reports == [EXPLAINED]


def test_nothing_is_given_up_while_the_same_node_leads() -> None:
    for answer in ("UNAVAILABLE x", "UNKNOWN x"):
        assert Told(steady_since=0.5).asks("INCR c").hears(error(answer)).reports == [SERVED]


# --- the order in which it takes effect ---


@pytest.mark.parametrize(
    ("commands", "answers"),
    [
        (("SET k new", "GET k"), (OK, b"old")),
        (("SET k a", "SET k b", "GET k"), (OK, OK, b"a")),
        (("GET k", "SET k a"), (b"a", OK)),
        (("INCR c", "GET c"), (5, b"4")),
        (("INCR c", "INCR c"), (5, 5 - 1)),
    ],
)
def test_a_connection_sees_what_it_did_before_and_nothing_that_it_does_later(
    commands: tuple[str, ...], answers: tuple[object, ...]
) -> None:
    told = Told({"old": 0.5}).asks(*commands).hears(*answers)
    assert told.reports == [TAKES_EFFECT_IN_ORDER]


def test_it_may_see_what_somebody_else_has_written_since() -> None:
    told = Told({"old": 0.5}).asks("SET k a", "GET k", "GET k").hears(OK, b"other", b"a")
    assert told.reports == []


BOTH = " ".join(scripts.together(scripts.TOGETHER, [("SET", "k", "v"), ("INCR", "c")]))
IN_VAIN = " ".join(scripts.together(scripts.FAILING, [("SET", "k", "v")]))
IF_SAME = " ".join(scripts.call(scripts.IF_SAME, "k", "v", "SET", "k", "w"))


def test_a_script_is_one_request_like_a_transaction() -> None:
    told = Told().asks(BOTH, IF_SAME, IF_SAME).hears([OK, 3], OK, None)
    assert told.seen == [
        ((("SET", "k", "v"), ("INCR", "c")), (OK, 3), True),
        ((("GET", "k"), ("SET", "k", "w")), (b"v", OK), True),
        ((CHANGED, "k", "v"), None, True),
    ]
    assert told.reports == []


def test_of_a_script_that_was_lost_all_may_have_been_done_but_for_one_that_fails() -> None:
    told = Told().asks(BOTH, IF_SAME, IN_VAIN)
    told.hears(error("UNKNOWN x"), error("UNKNOWN x"), error("UNKNOWN x"))
    assert told.seen == [((("SET", "k", "v"), ("INCR", "c")), None, False), (("SET", "k", "w"), None, False)]


def test_a_script_that_fails_is_to_say_so() -> None:
    told = Told().asks(IN_VAIN, IN_VAIN).hears(error("ERR user_script:9: in vain"), [OK])
    assert told.seen == []
    assert told.reports == [EXPLAINED]


@pytest.mark.parametrize(("since", "reports"), [(0.5, [STAYS_KNOWN]), (1.5, [])])
def test_a_script_may_be_unknown_only_until_it_was_run(since: float, reports: list[str]) -> None:
    told = Told(known={scripts.TOGETHER: since}).asks(BOTH).hears(error("NOSCRIPT x"))
    assert (told.seen, told.reports) == ([], reports)
