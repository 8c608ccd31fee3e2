"""Rough clients do no harm to the proxy or to each other, and transcripts show a change in what the proxy does."""

from collections import Counter

import pytest

from tests.conversations.kinds import PLAYS
from tests.conversations.rough import play
from tests.conversations.transcripts import transcript
from tests.sizes import sized

pytestmark = pytest.mark.sweep


def counts_without_a_finding(seeds: int) -> Counter:
    results = {seed: play(seed) for seed in range(seeds)}
    findings = {seed: result.finding for seed, result in results.items() if result.finding}
    assert findings == {}, "python -m tests.conversations --rough --first SEED --seeds 1 --story"
    return sum((result.counts for result in results.values()), Counter())


def test_rough_clients_get_true_replies_and_are_freed() -> None:
    assert counts_without_a_finding(30)


@pytest.mark.repeat
def test_more_seeds_hold_too_and_reach_every_situation() -> None:
    counts = counts_without_a_finding(sized(2000, sample=150))
    reached = (
        "client.evicted",
        "client.failed",
        "client.rejected",
        "client.timed_out",
        "departed clients that gave way",
    )
    assert [name for name in reached if not counts[f"rough: {name}"]] == []


@pytest.mark.parametrize("kind", ["outages", "rough"])
@pytest.mark.repeat
def test_transcripts_are_determined_by_the_seed_and_show_a_harmless_change(monkeypatch, kind) -> None:
    def transcripts() -> list[list]:
        found = []
        for seed in range(4):
            with transcript() as lines:
                assert not PLAYS[kind](seed).finding
            found.append(lines)
        return found

    before = transcripts()
    assert transcripts() == before
    monkeypatch.setattr("typed_raft.proxy.client.LOGIN_SLICE_BYTES", 7)
    assert transcripts() != before
