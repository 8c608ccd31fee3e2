"""The reply check: each rule flags its violation and nothing else."""

import pytest

from audit.rules.invariants import Rule
from messages.entry import no_op
from messages.ids import Term
from simulator.clients.requests import Outcome
from simulator.network.cluster import State
from simulator.virtual.world.reply_check import COMMITTED_ONCE, NOTHING_REFUSED, READS_SEE_COMMITS
from tests.simulator.virtual.world.reply_stage import Stage, fail, ok, redirect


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
