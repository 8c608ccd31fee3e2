"""Replies to a request that was sent twice."""

from collections.abc import Iterator

import msgspec
import pytest

from simulator.report.request_stats import count_requests
from simulator.scenarios.ids import NodeId
from tests.simulator.repeating import LONGEST_S, attempt_of, staged, to_two_replicas, twice
from tests.simulator.stage import Message, Stage, broken, config, play, requests_in

# --- what is answered ------------------------------------------------------------------------------------------


def answers(stage: Stage, *kinds: tuple[Message, str]) -> Stage:
    """Let each request's replica send the given reply."""
    for request, kind in kinds:
        stage.answer(request, kind)
    return stage


def test_simulator_does_not_count_two_replies_to_a_resent_request_as_duplicates() -> None:
    stage = staged()
    first, second = twice(stage)
    answers(stage, (first, "ok"), (second, "ok"))
    figures = count_requests(stage.run)
    assert (figures.ok, figures.duplicates, stage.run.violations.incorrect) == (1, 0, 0)


def test_simulator_counts_a_third_reply_to_a_resent_request_as_a_duplicate() -> None:
    stage = staged()
    first, second = twice(stage)
    answers(stage, (first, "ok"), (second, "ok"), (second, "ok"))
    assert (count_requests(stage.run).duplicates, stage.run.violations.incorrect) == (1, 0)


def test_simulator_counts_a_second_reply_before_any_resend_as_a_duplicate() -> None:
    stage = staged()
    first = stage.first_request()
    answers(stage, (first, "ok"), (first, "ok"))
    assert count_requests(stage.run).duplicates == 1


def test_simulator_counts_a_second_reply_from_the_same_replica_as_a_duplicate() -> None:
    stage, first, _ = to_two_replicas()
    answers(stage, (first, "ok"), (first, "ok"))
    assert count_requests(stage.run).duplicates == 1


def test_simulator_allows_a_put_redirected_by_one_replica_to_be_executed_by_the_other() -> None:
    stage, first, second = to_two_replicas()
    (elsewhere,) = requests_in(stage.answer(first, "redirect", leader=str(second["dst"])))
    assert elsewhere["MID"] != first["MID"]
    assert not attempt_of(stage, first).is_ruled_out
    stage.answer(second)
    operation = attempt_of(stage, first).operation()
    assert operation is not None
    assert operation.returned_at is not None
    assert stage.run.violations.incorrect == 0


def test_simulator_rules_out_the_value_of_a_put_redirected_by_both_replicas() -> None:
    stage, first, second = to_two_replicas()
    answers(stage, (first, "redirect"), (second, "redirect"))
    assert attempt_of(stage, first).is_ruled_out
    assert attempt_of(stage, first).operation() is None


def test_simulator_allows_put_with_one_unanswered_copy_to_still_take_effect() -> None:
    stage, first, _ = to_two_replicas()
    answers(stage, (first, "redirect"))
    operation = attempt_of(stage, first).operation()
    assert operation is not None
    assert operation.returned_at is None


def test_simulator_completes_a_resent_put_at_the_first_ok_from_any_replica() -> None:
    stage, first, second = to_two_replicas()
    stage.answer(second)
    done_at = stage.now
    stage.until(3.0)
    stage.answer(first)
    operation = attempt_of(stage, first).operation()
    assert operation is not None
    assert (operation.invoked_at, operation.returned_at) == (attempt_of(stage, first).sent_at, done_at)


@pytest.mark.parametrize("kind", ["redirect", "fail"])
def test_simulated_client_retries_a_resent_request_once_however_often_it_is_refused(kind: str) -> None:
    stage, first, second = to_two_replicas()
    assert len(requests_in(stage.answer(first, kind))) == 1
    assert requests_in(stage.answer(second, kind)) == []


def gets(stage: Stage) -> Iterator[Message]:
    """Yield every get of a run; each copy of a put is answered at once."""
    while stage.now < 10.0:
        for request in requests_in(stage.until(stage.now + 0.01 - 0.5)):
            if request["type"] == "get":
                yield request
            else:
                stage.answer(request)


def right_and(value: str) -> Stage:
    """A run whose first get is answered twice: correctly, and with `value`."""
    stage = staged(mix=0.5, requests=40)
    seen: dict[object, Message] = {}
    for request in gets(stage):
        if request["MID"] in seen:
            written = [each for each in stage.run.clients.requests if each.key == request["key"] and each.value]
            stage.answer(seen[request["MID"]], value=written[-1].value)
            stage.answer(request, value=value or written[-1].value)
            return stage
        seen[request["MID"]] = request
    raise AssertionError("the run had no get that was repeated")


def test_simulator_allows_a_resent_get_to_get_the_same_reply_twice() -> None:
    stage = right_and("")
    assert (stage.run.violations.incorrect, count_requests(stage.run).duplicates) == (0, 0)


def test_simulator_flags_a_wrong_second_reply_to_a_get() -> None:
    assert right_and("something else").run.violations.incorrect == 1


# --- what is waited for ----------------------------------------------------------------------------------------


def waiting_at(stage: Stage, request: Message) -> int:
    return stage.run.clients.waiting_at[NodeId(str(request["dst"]))]


def test_simulator_counts_a_request_sent_to_two_replicas_as_pending_at_both() -> None:
    stage, first, second = to_two_replicas()
    assert (waiting_at(stage, first), waiting_at(stage, second)) == (1, 1)
    stage.answer(first)
    assert (waiting_at(stage, first), waiting_at(stage, second)) == (0, 1)
    stage.answer(second)
    assert stage.run.clients.in_flight == 0


def to_one_replica() -> tuple[Stage, Message]:
    """A request that was sent twice to the same replica before it had answered."""
    for seed in range(40):
        stage = staged(seed=seed)
        first, second = twice(stage)
        if first["dst"] == second["dst"]:
            return stage, first
    raise AssertionError("some seed asks one replica twice")


def test_simulator_expects_one_reply_to_a_request_sent_twice_to_one_replica() -> None:
    """It may take both for one request."""
    stage, request = to_one_replica()
    assert waiting_at(stage, request) == 1
    stage.answer(request)
    assert (waiting_at(stage, request), stage.run.clients.in_flight) == (0, 0)
    stage.answer(request)
    assert (waiting_at(stage, request), stage.run.violations.incorrect) == (0, 0)


def test_simulator_counts_both_copies_of_a_request_in_a_replicas_peak_of_open_requests() -> None:
    stage, request = to_one_replica()
    assert stage.run.clients.open_max_at(NodeId(str(request["dst"]))) == 2


def test_simulator_counts_no_earlier_requests_as_pending_at_a_restarted_replica() -> None:
    stage, first, second = to_two_replicas()
    for request in (first, second):
        stage.run.clients.forget_waiting(NodeId(str(request["dst"])))
    assert stage.run.clients.in_flight == 0
    stage.answer(first)
    assert waiting_at(stage, first) == 0


def test_simulator_resends_no_request_when_all_replicas_are_dead() -> None:
    stage = staged()
    stage.first_request()
    for replica in stage.run.cluster.replicas.values():
        replica.state = type(replica.state).KILLED
    assert requests_in(stage.until(LONGEST_S)) == []


def test_correct_model_replicas_pass_a_simulation_with_resent_requests() -> None:
    asked = msgspec.structs.replace(config(requests=60, mix=0.5, lifetime=5.0), repeats=50.0)
    report = play(asked)
    assert broken(report) == set()
    assert report.requests.repeats > 15
