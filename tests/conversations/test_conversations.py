"""Generated conversations have no findings, reach what they are meant to reach, and do find planted faults."""

from collections import Counter, deque
from pathlib import Path

import pytest

from client_failover import feed_position
from client_failover.connection import ResumableConnection
from client_failover.link import Link
from client_failover.sharing.shared import SharedConnection
from client_failover.tracking import Tracking
from kvstore.commands.sessions import lifecycle
from kvstore.commands.table import GROUPS
from tests.conversations.exceptions import AVOIDED, EXCEPTIONS
from tests.conversations.play import play
from tests.sizes import sized
from typed_raft.proxy.graceful_stop import GracefulStop
from typed_raft.proxy.lifecycle import Event

SEEDS = range(sized(2000, sample=60))


def counts_without_a_finding(seeds: range) -> Counter:
    findings, counts = {}, Counter()
    for seed in seeds:
        result = play(seed)
        counts += result.counts
        if result.finding:
            findings[seed] = result.finding
    assert findings == {}, "python -m tests.conversations --first SEED --seeds 1 --story"
    return counts


@pytest.mark.sweep
def test_clients_of_a_failing_cluster_get_the_replies_of_one_healthy_node() -> None:
    assert counts_without_a_finding(SEEDS[:15])


@pytest.mark.sweep
@pytest.mark.repeat
def test_more_conversations_hold_too_and_reach_all_command_groups_faults_and_limits() -> None:
    counts = counts_without_a_finding(SEEDS)
    unused = [group for group, commands in GROUPS.items() if not any(counts[f"command: {x.name}"] for x in commands)]
    faults = [name for name in counts if name.startswith("fault: ")]
    assert (unused, len(faults)) == ([], 9)
    assert all(counts[name] for name in ("flood", "sessions at their limit", "operator: UNBLOCK", "operator: KILL"))
    assert counts["invalidation"]
    shared = ("runs of several clients", "writes of several clients in doubt", "requests handed back")
    assert [name for name in shared if not counts[f"shared: {name}"]] == []
    busy = ("restarts of the proxy", "timeouts", "abandoned writes that had not been sent")
    assert [name for name in busy if not counts[f"busy: {name}"]] == []
    assert counts["ended early"] <= len(SEEDS) / 20


@pytest.mark.sweep
def test_conversation_is_determined_by_its_seed() -> None:
    assert play(3) == play(3)


def _mix_up_clients(self, shares):
    self._owners = deque(share for share in reversed(shares) for _ in share.requests)
    return [request for share in shares for request in share.requests]


def _assume_no_execution(self):
    self.queue.set_in_flight(None)
    return iter(())


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("owner", "name", "wrong"),
    [
        (ResumableConnection, "_on_notice", lambda *_: None),
        (Link, "_on_stall", lambda _: None),
        (Tracking, "drop_cache", lambda self, now: setattr(self, "_confirmed_at", now)),
        (SharedConnection, "interleave", _mix_up_clients),
        (SharedConnection, "_recover", _assume_no_execution),
        (ResumableConnection, "withdraw", lambda _: None),
        (GracefulStop, "event", lambda _: Event.END),
        (feed_position, "resolved", lambda request, _: request),
        (lifecycle, "is_at_limit", lambda _, total, limit: total >= limit),
    ],
)
@pytest.mark.repeat
def test_conversations_find_a_planted_fault(monkeypatch, owner, name, wrong) -> None:
    monkeypatch.setattr(owner, name, wrong)
    assert any(play(seed).finding for seed in range(500))


def test_every_exception_of_the_conversations_is_documented() -> None:
    page = (Path(__file__).parents[2] / "docs/proxy.md").read_text()
    assert [name for name in (*EXCEPTIONS, *AVOIDED) if f"\n| {name} |" not in page] == []
