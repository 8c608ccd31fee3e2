"""Rough clients do no harm to the proxy or to each other, and transcripts show a change in what the proxy does."""

from collections import Counter

import pytest

from tests.conversations.kinds import PLAYS
from tests.conversations.rough import play
from tests.conversations.transcripts import transcript
from tests.sizes import sized

pytestmark = pytest.mark.sweep


def test_rough_clients_get_true_replies_and_are_freed() -> None:
    results = {seed: play(seed) for seed in range(sized(2000, sample=150))}
    findings = {seed: result.finding for seed, result in results.items() if result.finding}
    assert findings == {}, "python -m tests.conversations --rough --first SEED --seeds 1 --story"
    counts = sum((result.counts for result in results.values()), Counter())
    reached = (
        "client.evicted",
        "client.failed",
        "client.rejected",
        "client.timed_out",
        "departed clients that gave way",
    )
    assert [name for name in reached if not counts[f"rough: {name}"]] == []


@pytest.mark.parametrize("kind", ["outages", "rough"])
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
