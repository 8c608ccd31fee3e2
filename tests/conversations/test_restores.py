"""Running clients never split between restored copies, and their generated runs find a client that does not compare."""

import pytest

from client_failover.nodes import NodeList
from tests.conversations.restores import play
from tests.sizes import sized

pytestmark = pytest.mark.sweep


def test_clients_choose_the_same_copy_or_none() -> None:
    results = {seed: play(seed) for seed in range(sized(100))}
    findings = {seed: result.finding for seed, result in results.items() if result.finding}
    assert findings == {}, "python -m tests.conversations --restores --first SEED --seeds 1 --story"
    assert any(result.counts["restores: clients that refused"] for result in results.values())


@pytest.mark.repeat
def test_runs_find_a_client_that_ignores_another_copy(monkeypatch) -> None:
    note = NodeList.note_survey
    monkeypatch.setattr(NodeList, "note_survey", lambda self, other, _, *rest: note(self, other, None, *rest))
    assert any("split" in play(seed).finding for seed in range(100))
