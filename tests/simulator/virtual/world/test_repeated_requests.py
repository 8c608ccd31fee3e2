"""The reply check for a repeated request: it takes effect once, and may be answered once per copy."""

import pytest

from audit.rules.invariants import Rule
from audit.rules.model.state_model import DEDUPLICATION_WINDOW
from messages.entry import no_op
from messages.ids import Term
from simulator.clients.requests import Attempt, Transmission
from simulator.scenarios.ids import NodeId
from simulator.virtual.world.reply_check import COMMITTED_ONCE, NOTHING_REFUSED, READS_SEE_COMMITS
from tests.simulator.virtual.world.reply_stage import LEADER, Stage, fail, ok, redirect


def twice(stage: Stage, attempt: Attempt, at: float = 0.0) -> Attempt:
    """Send the request a second time, to the leader."""
    attempt.transmissions.append(Transmission(replica=NodeId(LEADER), sent_at=at))
    return attempt


def test_simulator_allows_a_put_that_was_sent_twice_to_be_committed_and_answered_twice() -> None:
    stage = Stage()
    put = twice(stage, stage.asks("put"))
    for index in (1, 2):
        stage.commits(put, index)
        stage.answers.answered(ok(put))
    stage.answers.check_promised()
    stage.answers.conclude()
    assert stage.found == []


def test_simulator_flags_put_sent_twice_but_committed_three_times() -> None:
    stage = Stage()
    put = twice(stage, stage.asks("put"))
    for index in (1, 2, 3):
        stage.commits(put, index)
        stage.answers.answered(ok(put))
    assert stage.found == [COMMITTED_ONCE, Rule.ONE_REPLY]


def test_simulator_requires_the_second_entry_of_a_resent_put_to_have_no_effect() -> None:
    stage = Stage()
    put = twice(stage, stage.asks("put"))
    stage.commits(put, 1)
    stage.commits(stage.asks("put"), 2)
    newer = stage.held
    stage.commits(put, 3)
    assert list(stage.answers.values.values()) == [newer]
    stage.reads(stage.asks("get", at=1.0), 3, value=newer)
    assert stage.found == []
    stage.reads(stage.asks("get", at=1.0), 3, value=put.request.value)
    assert stage.found == [READS_SEE_COMMITS]


@pytest.mark.parametrize(("behind", "is_again"), [(DEDUPLICATION_WINDOW, False), (DEDUPLICATION_WINDOW + 1, True)])
def test_simulator_expects_a_resent_put_to_apply_again_after_the_deduplication_window(
    behind: int, *, is_again: bool
) -> None:
    stage = Stage()
    put = twice(stage, stage.asks("put"))
    stage.commits(put, 1)
    stage.commits(stage.asks("put"), 2)
    newer = stage.held
    for index in range(3, behind + 1):
        stage.answers.committed(0.0, index, no_op(Term(1)))
    stage.commits(put, 1 + behind)
    assert list(stage.answers.values.values()) == [put.request.value if is_again else newer]


def test_simulator_allows_a_resent_put_to_commit_if_only_one_copy_was_redirected() -> None:
    stage = Stage()
    put = twice(stage, stage.asks("put"))
    stage.answers.answered(redirect(put))
    stage.commits(put, 1)
    stage.answers.answered(ok(put))
    assert stage.found == []


def test_simulator_flags_commit_of_a_put_redirected_twice() -> None:
    stage = Stage()
    put = twice(stage, stage.asks("put"))
    stage.answers.answered(redirect(put))
    stage.answers.answered(redirect(put))
    stage.commits(put, 1)
    assert stage.found == [Rule.REJECTED_NOT_APPLIED]


def test_simulator_requires_a_resent_read_to_see_the_commits_before_it_was_sent_to_that_replica() -> None:
    stage = Stage()
    stage.commits(stage.asks("put"), 1, at=1.0)
    get = twice(stage, stage.asks("get", at=2.0), at=3.0)
    stage.commits(stage.asks("put"), 2, at=2.5)
    get.transmissions[0].replica = NodeId("0001")
    stage.reads(get, 1)
    assert stage.found == [READS_SEE_COMMITS], "it was asked there at 3.0"


def test_simulator_allows_a_refusal_if_resent_requests_may_exceed_the_request_limit() -> None:
    stage = Stage(bound=1)
    put = stage.asks("put")
    stage.answers.answered(fail(put))
    assert stage.found == [NOTHING_REFUSED]
    stage.found.clear()
    put = stage.asks("put")
    stage.run.clients.repeated_at[NodeId(LEADER)] += 2
    stage.answers.answered(fail(put))
    assert stage.found == []
