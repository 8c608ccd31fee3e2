"""Chains of releases keep every value as a plain model does, and `rehearse` foretells each deployment."""

from collections import Counter

import pytest

from tests.sizes import sized
from tests.typed_raft.objects import sweeping
from tests.typed_raft.objects.release_oracle import Chain
from tests.typed_raft.objects.seeded_releases import CHANGES, HOLDERS, STYLES

pytestmark = pytest.mark.sweep

CHAINS = sized(2000, sample=60)
EVENTS = (
    *(*CHANGES, *HOLDERS, *STYLES),
    *("release without commands", "timer across a deployment", "timer run", "union after a migration"),
    *(
        "Convert of a default",
        "changed default in a value",
        "changed default in a timer",
        "deployed without its Remove",
    ),
    *("advice: former_default", "advice: Remove"),
    *("rollback after writes", "rollback without writes", "rollback refused", "rollback of a union with a timer"),
    *(f"planned value: {kind}" for kind in ("converted", "dropped", "filled", "hidden", "renamed")),
    *(f"planned timer: {kind}" for kind in ("converted", "dropped", "filled", "renamed")),
)


def test_each_value_equals_the_models_and_the_plan_equals_the_changes(monkeypatch):
    seen = Counter()
    for seed in sweeping.seeds(CHAINS, monkeypatch):
        chain = Chain(seed)
        try:
            chain.run()
        except Exception as error:
            error.add_note("\n".join(map(str, [f"Seed {seed}:", *chain.story])))
            raise
        seen += chain.seen
    assert seen["deployment"] >= 2 * CHAINS
    assert [each for each in EVENTS if seen[each] < CHAINS / 100] == []
