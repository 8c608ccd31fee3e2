"""The reply check: each rule flags its violation and nothing else."""

from __future__ import annotations

from typing import Final, Literal

import pytest

from audit.rules.invariants import Rule
from messages.entry import Entry, Write, no_op
from messages.ids import ClientId, LogIndex, NodeId, RequestId, Term
from messages.wire import Fail, Get, GetOk, PutOk, Redirect
from simulator.clients.requests import Attempt, Outcome
from simulator.network.cluster import State
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.virtual.world.reply_check import COMMITTED_ONCE, NOTHING_REFUSED, READS_SEE_COMMITS, ReplyCheck

LEADER: Final = NodeId("0000")


class Stage:
    """A run with pending requests, and the findings about their replies; `bound` is the limit of open requests."""

    def __init__(self, *, bound: int = 20_000) -> None:
        self.run: Final = Run(Config(lifetime=5, replicas=3, requests=10, shared_keys=1), seed=1)
        for replica in self.run.cluster.replicas.values():
            replica.state = State.UP
        self.found: Final[list[str]] = []
        self.sentences: Final[list[str]] = []
        self.held = ""
        """What the only key holds, as far as the log is committed."""
        self.answers: Final = ReplyCheck(self.run, self._report, open_max=bound)

    def _report(self, rule: str, sentence: str) -> None:
        self.found.append(rule)
        self.sentences.append(sentence)

    def asks(self, kind: Literal["get", "put"], at: float = 0.0) -> Attempt:
        """A client asks something."""
        self.run.clients.ask(at, kind)
        return list(self.run.clients.attempts())[-1]

    def commits(self, attempt: Attempt, index: int, *, at: float = 0.0, value: str | None = None) -> None:
        """The put of an attempt is committed."""
        request = attempt.request
        write = Write(
            client=ClientId(request.client),
            MID=RequestId(attempt.mid),
            key=request.key,
            value=request.value if value is None else value,
        )
        self.held = write.value
        self.answers.committed(at, index, Entry(term=Term(1), write=write))

    def reads(self, attempt: Attempt, applied: int, value: str | None = None) -> None:
        """Serve a get at this applied index, with the key's current value or with `value`."""
        get = Get(
            src=ClientId(attempt.request.client),
            dst=LEADER,
            leader=LEADER,
            MID=RequestId(attempt.mid),
            key=attempt.request.key,
        )
        ok = GetOk(src=LEADER, dst=get.src, leader=LEADER, MID=get.MID, value=self.held if value is None else value)
        self.answers.read(ok, LogIndex(applied))


def ok(attempt: Attempt) -> PutOk:
    return PutOk(src=LEADER, dst=ClientId(attempt.request.client), leader=LEADER, MID=RequestId(attempt.mid))


def redirect(attempt: Attempt) -> Redirect:
    return Redirect(src=LEADER, dst=ClientId(attempt.request.client), leader=LEADER, MID=RequestId(attempt.mid))


def fail(attempt: Attempt) -> Fail:
    return Fail(src=LEADER, dst=ClientId(attempt.request.client), leader=LEADER, MID=RequestId(attempt.mid))


def test_simulator_accepts_put_acknowledged_when_committed() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.answers.committed(0.0, 1, no_op(Term(1)))
    stage.answers.answered(ok(put))
    stage.commits(put, 2)
    stage.answers.check_promised()
    stage.answers.conclude()
    assert stage.found == []


def test_simulator_reports_an_acknowledged_put_that_is_uncommitted_at_the_end_of_the_step() -> None:
    stage = Stage()
    stage.answers.answered(ok(stage.asks("put")))
    stage.answers.check_promised()
    assert stage.found == [Rule.OK_MEANS_COMMITTED]


def test_simulator_reports_at_the_end_an_acknowledged_put_that_never_committed() -> None:
    stage = Stage()
    put = stage.asks("put")
    put.outcome = Outcome.OK
    stage.answers.conclude()
    assert stage.found == [Rule.OK_MEANS_COMMITTED]


def test_simulator_flags_commit_of_a_redirected_put() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.answers.answered(redirect(put))
    stage.commits(put, 1)
    assert stage.found == [Rule.REJECTED_NOT_APPLIED]


def test_simulator_flags_redirect_of_a_committed_put() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.commits(put, 1)
    stage.answers.answered(redirect(put))
    assert stage.found == [Rule.REJECTED_NOT_APPLIED]


def test_simulator_flags_two_replies_to_one_request() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.commits(put, 1)
    stage.answers.answered(ok(put))
    stage.answers.answered(ok(put))
    assert stage.found == [Rule.ONE_REPLY]


def test_simulator_flags_put_committed_twice() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.commits(put, 1)
    stage.commits(put, 2)
    assert stage.found == [COMMITTED_ONCE]


def test_simulator_flags_commit_of_an_unrequested_write() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.commits(put, 1, value="another")
    assert stage.found == [Rule.WRITES_REQUESTED]


@pytest.mark.parametrize(("applied", "found"), [(1, [READS_SEE_COMMITS]), (2, [])])
def test_simulator_requires_a_read_to_see_what_was_committed_before_it_was_sent(applied: int, found: list[str]) -> None:
    stage = Stage()
    for index in (1, 2):
        stage.commits(stage.asks("put"), index, at=1.0)
    stage.reads(stage.asks("get", at=2.0), applied)
    assert stage.found == found


def test_simulator_does_not_require_a_read_to_see_what_was_committed_after_it_was_sent() -> None:
    stage = Stage()
    get = stage.asks("get", at=1.0)
    stage.commits(stage.asks("put", at=1.0), 1, at=1.0)
    stage.reads(get, 0)
    assert stage.found == []


def test_simulator_flags_up_to_date_read_that_returns_an_overwritten_value() -> None:
    stage = Stage()
    stage.commits(stage.asks("put"), 1, at=1.0)
    before = stage.held
    stage.commits(stage.asks("put"), 2, at=1.0)
    stage.reads(stage.asks("get", at=2.0), 2, value=before)
    assert stage.found == [READS_SEE_COMMITS]


def test_simulator_flags_refusal_below_the_request_limit() -> None:
    stage = Stage()
    stage.answers.answered(fail(stage.asks("put")))
    assert stage.found == [NOTHING_REFUSED]


def test_simulator_allows_a_refusal_above_the_request_limit() -> None:
    stage = Stage(bound=2)
    for replica in list(stage.run.cluster.replicas.values())[1:]:
        replica.state = State.KILLED
    attempts = [stage.asks("put") for _ in range(3)]
    stage.answers.answered(fail(attempts[-1]))
    assert stage.found == []


def test_simulator_names_the_request_when_it_reports_a_wrong_reply() -> None:
    stage = Stage()
    put = stage.asks("put")
    stage.answers.answered(ok(put))
    stage.answers.check_promised()
    assert put.mid in stage.sentences[0]
