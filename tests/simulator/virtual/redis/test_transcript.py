"""A connection's requests and replies become a history, and impossible replies are reported."""

import hiredis
import pytest

from linearizability import CHANGED, Request
from simulator.virtual.redis import scripts
from simulator.virtual.redis.order import TAKES_EFFECT_IN_ORDER, ProgramOrder
from simulator.virtual.redis.transcript import EXPLAINED, GUARDED, IN_ORDER, SERVED, STAYS_KNOWN, Transcript

OK = b"OK"
QUEUED = b"QUEUED"


class Exchange:
    """A connection that sends all commands at 1 s, in order, and gets the replies at 2 s."""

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

    def asks(self, *commands: str) -> Exchange:
        for command in commands:
            self.transcript.asked(tuple(command.split()), 1.0)
        return self

    def hears(self, *answers: object) -> Exchange:
        for answer in answers:
            self.transcript.answered(answer, 2.0)
        return self

    @property
    def seen(self) -> list[tuple[object, object, bool]]:
        """The requests, their replies, and whether each outcome is known."""
        return [(request.asked, request.answered, request.returned_at is not None) for request in self.history]


def error(text: str) -> Exception:
    return hiredis.ReplyError(text)


def test_simulated_client_history_records_each_data_command_as_a_request() -> None:
    exchange = Exchange().asks("GET k", "ECHO a", "INCR c").hears(b"v", b"a", 3)
    assert exchange.seen == [(("GET", "k"), b"v", True), (("INCR", "c"), 3, True)]
    assert exchange.reports == []


def test_simulated_client_history_records_a_transaction_and_its_watched_reads_as_one_request() -> None:
    exchange = Exchange().asks("WATCH k", "GET k", "MULTI", "SET k w", "INCR c", "EXEC")
    exchange.hears(OK, b"v", OK, QUEUED, QUEUED, [OK, 1])
    assert exchange.seen[1:] == [((("GET", "k"), ("SET", "k", "w"), ("INCR", "c")), (b"v", OK, 1), True)]
    assert exchange.reports == []


def test_simulated_client_history_records_an_aborted_transaction_as_a_change_of_the_watched_key() -> None:
    exchange = (
        Exchange({"v": 0.5}).asks("WATCH k", "GET k", "MULTI", "SET k w", "EXEC").hears(OK, b"v", OK, QUEUED, None)
    )
    assert exchange.seen[1:] == [((CHANGED, "k", b"v"), None, True)]


def test_simulated_client_history_omits_an_aborted_transaction_if_the_key_may_have_changed_earlier() -> None:
    exchange = (
        Exchange({"v": 1.5}).asks("WATCH k", "GET k", "MULTI", "SET k w", "EXEC").hears(OK, b"v", OK, QUEUED, None)
    )
    assert len(exchange.seen) == 1


def test_simulated_client_history_omits_a_discarded_transaction() -> None:
    assert Exchange().asks("MULTI", "INCR c", "DISCARD", "GET k").hears(OK, QUEUED, OK, None).seen == [
        (("GET", "k"), None, True)
    ]


def test_simulated_client_history_omits_unavailable_requests_and_leaves_unknown_ones_open() -> None:
    exchange = Exchange().asks("INCR a", "INCR b", "MULTI", "INCR c", "EXEC", "MULTI", "INCR d", "EXEC")
    exchange.hears(error("UNAVAILABLE x"), error("UNKNOWN x"), OK, QUEUED, error("UNKNOWN x"), OK, QUEUED)
    exchange.hears(error("UNAVAILABLE x"))
    assert exchange.seen == [(("INCR", "b"), None, False), ((("INCR", "c"),), None, False)]
    assert exchange.reports == []


def test_simulated_client_history_leaves_all_pending_requests_of_a_broken_connection_unknown() -> None:
    exchange = Exchange().asks("INCR a", "MULTI", "INCR b", "EXEC", "INCR c", "MULTI", "INCR d").hears(1)
    exchange.transcript.broken()
    assert exchange.seen[1:] == [((("INCR", "b"),), None, False), (("INCR", "c"), None, False)]
    assert not exchange.transcript.is_waiting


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
def test_simulator_reports_reply_out_of_order_or_of_the_wrong_shape(commands, answers) -> None:
    assert set(Exchange().asks(*commands).hears(*answers).reports) == {IN_ORDER}


def test_simulator_reports_unexpected_error_reply() -> None:
    assert Exchange().asks("INCR c").hears(error("ERR internal error")).reports == [EXPLAINED]


def test_simulator_reports_an_unavailable_or_unknown_error_under_a_stable_leader() -> None:
    for answer in ("UNAVAILABLE x", "UNKNOWN x"):
        assert Exchange(steady_since=0.5).asks("INCR c").hears(error(answer)).reports == [SERVED]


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
def test_simulator_reports_reply_that_violates_the_connection_order(
    commands: tuple[str, ...], answers: tuple[object, ...]
) -> None:
    exchange = Exchange({"old": 0.5}).asks(*commands).hears(*answers)
    assert exchange.reports == [TAKES_EFFECT_IN_ORDER]


def test_simulator_allows_a_connection_to_read_a_later_write_of_another_client() -> None:
    exchange = Exchange({"old": 0.5}).asks("SET k a", "GET k", "GET k").hears(OK, b"other", b"a")
    assert exchange.reports == []


BOTH = " ".join(scripts.together(scripts.TOGETHER, [("SET", "k", "v"), ("INCR", "c")]))
IN_VAIN = " ".join(scripts.together(scripts.ABORTED, [("SET", "k", "v")]))
FAILING = " ".join(scripts.together(scripts.FAILING, [("SET", "k", "v"), ("MGET", "k", "l")]))
IF_SAME = " ".join(scripts.call(scripts.IF_SAME, "k", "v", "SET", "k", "w"))


def test_simulated_client_history_records_a_script_as_one_request() -> None:
    exchange = Exchange().asks(BOTH, IF_SAME, IF_SAME).hears([OK, 3], OK, None)
    assert exchange.seen == [
        ((("SET", "k", "v"), ("INCR", "c")), (OK, 3), True),
        ((("GET", "k"), ("SET", "k", "w")), (b"v", OK), True),
        ((CHANGED, "k", "v"), None, True),
    ]
    assert exchange.reports == []


def test_simulator_assumes_that_a_script_with_an_unknown_outcome_may_have_run_unless_it_is_aborted() -> None:
    exchange = Exchange().asks(BOTH, IF_SAME, IN_VAIN)
    exchange.hears(error("UNKNOWN x"), error("UNKNOWN x"), error("UNKNOWN x"))
    assert exchange.seen == [((("SET", "k", "v"), ("INCR", "c")), None, False), (("SET", "k", "w"), None, False)]


def test_simulator_reports_success_reply_to_a_script_that_must_fail() -> None:
    exchange = Exchange().asks(IN_VAIN, IN_VAIN, FAILING).hears(error("ERR script changed nothing"), [OK], [OK, []])
    assert exchange.seen == []
    assert exchange.reports == [EXPLAINED, EXPLAINED]


def test_simulated_client_history_records_the_commands_of_a_failed_script_with_their_replies() -> None:
    exchange = Exchange().asks(FAILING).hears(error('FAILED [{"ok":"OK"},["v",false]] script: 1f, on @user_script:8.'))
    assert exchange.seen == [((("SET", "k", "v"), ("MGET", "k", "l")), (OK, (b"v", None)), True)]
    assert exchange.reports == []


@pytest.mark.parametrize(("since", "reports"), [(0.5, [STAYS_KNOWN]), (1.5, [])])
def test_simulator_allows_a_noscript_error_only_until_the_script_has_run(since: float, reports: list[str]) -> None:
    exchange = Exchange(known={scripts.TOGETHER: since}).asks(BOTH).hears(error("NOSCRIPT x"))
    assert (exchange.seen, exchange.reports) == ([], reports)


@pytest.mark.parametrize(
    ("watch", "exec_", "reports"),
    [
        (hiredis.ReplyError("UNAVAILABLE no leader"), hiredis.ReplyError("EXECABORT discarded"), []),
        (hiredis.ReplyError("UNAVAILABLE no leader"), [1], [GUARDED]),
        (OK, hiredis.ReplyError("EXECABORT discarded"), [EXPLAINED]),
    ],
)
def test_simulator_expects_exec_to_be_refused_exactly_after_a_failed_watch(watch, exec_, reports) -> None:
    transaction = ("MULTI", "INCR a", "EXEC")
    exchange = Exchange().asks("WATCH a", *transaction, *transaction).hears(watch, OK, QUEUED, exec_, OK, QUEUED, [2])
    assert exchange.reports == reports
