"""Models of client libraries come to no harm in long outages, and do notice planted faults."""

from collections import Counter

import pytest

from client_failover.sharing.proxied import ProxiedConnection
from client_failover.sharing.refusal import Refusal
from client_failover.state import ConnectionState
from tests.conversations.outages import play
from tests.sizes import sized

pytestmark = pytest.mark.sweep


def counts_without_a_finding(seeds: int) -> Counter:
    results = {seed: play(seed) for seed in range(seeds)}
    findings = {seed: result.finding for seed, result in results.items() if result.finding}
    assert findings == {}, "python -m tests.conversations --outages --first SEED --seeds 1 --story"
    return sum((result.counts for result in results.values()), Counter())


def test_nothing_executes_twice_or_without_its_watch_and_no_job_is_lost() -> None:
    assert counts_without_a_finding(20)


@pytest.mark.repeat
def test_more_seeds_hold_too_and_reach_every_situation() -> None:
    counts = counts_without_a_finding(sized(2000, sample=100))
    reached = ("LOADING", "UNAVAILABLE", "UNKNOWN", "EXECABORT", "timeouts", "pops that were put back")
    reached += ("keys that returned with their expiry", "errors before the first contact")
    assert [name for name in reached if not counts[f"libraries: {name}"]] == []


def _always_invite(self, state, reason, *, invites_resend, init=Refusal.__init__, **options):
    del invites_resend
    init(self, state, reason, invites_resend=True, **options)


@pytest.mark.parametrize(
    ("owner", "name", "wrong", "finding"),
    [
        (ProxiedConnection, "note_departure", lambda *_: None, "a job was lost"),
        (ConnectionState, "note_refused_watch", lambda _: None, "without its WATCH"),
        (Refusal, "__init__", _always_invite, "executed 2 times"),
    ],
)
@pytest.mark.repeat
def test_property_finds_a_planted_fault(monkeypatch, owner, name, wrong, finding) -> None:
    monkeypatch.setattr(owner, name, wrong)
    assert any(finding in play(seed).finding for seed in range(500))
