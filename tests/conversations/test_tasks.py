"""Tasks that share the connections of one client get true replies, and their generated runs find planted faults."""

from collections import Counter, deque

import pytest

from client_failover.sharing.pool import Pool
from client_failover.sharing.shared import SharedConnection
from tests.conversations.tasks import play
from tests.sizes import sized
from typed_raft.client.places import Claim
from typed_raft.client.sharing import TaskCalls

pytestmark = pytest.mark.sweep


def counts_without_a_finding(seeds: int) -> Counter:
    results = {seed: play(seed) for seed in range(seeds)}
    findings = {seed: result.finding for seed, result in results.items() if result.finding}
    assert findings == {}, "python -m tests.conversations --tasks --first SEED --seeds 1 --story"
    return sum((result.counts for result in results.values()), Counter())


def test_each_request_of_concurrent_tasks_executes_once_despite_failovers_and_cancellations() -> None:
    assert counts_without_a_finding(8)


@pytest.mark.repeat
def test_more_seeds_hold_too_and_reach_every_situation() -> None:
    counts = counts_without_a_finding(sized(2000, sample=25))
    reached = ("runs of several tasks", "recoveries of a shared run", "cancelled", "cancelled before it was sent")
    assert [name for name in reached if not counts[f"tasks: {name}"]] == []


def test_run_of_tasks_is_determined_by_its_seed() -> None:
    assert play(3) == play(3)


def _mix_up_tasks(self, shares):
    self._owners = deque(reversed(shares))
    return [share.requests[0] for share in shares]


def _time_out_in_the_queue(self):
    self._event, self._limit_s = self._new_event(), self._timeout_s


def _assume_no_execution(self):
    self.queue.set_in_flight(None)
    return iter(())


@pytest.mark.parametrize(
    ("owner", "name", "wrong"),
    [
        (SharedConnection, "interleave", _mix_up_tasks),
        (SharedConnection, "_recover", _assume_no_execution),
        (Pool, "discard", lambda *_: None),
        (Pool, "discard", lambda self, _: self.abandon()),
        (TaskCalls, "_result", lambda _, share: share.replies[0] if share.replies else None),
        (Claim, "prepare_to_wait", _time_out_in_the_queue),
    ],
    ids=[
        "mixes up replies",
        "repeats a run",
        "sends when cancelled",
        "cancels all",
        "sends a doubtful write again",
        "takes a queue for an outage",
    ],
)
@pytest.mark.repeat
def test_runs_of_tasks_find_a_planted_fault(monkeypatch, owner, name, wrong) -> None:
    monkeypatch.setattr(owner, name, wrong)
    assert any(play(seed).finding for seed in range(200))
