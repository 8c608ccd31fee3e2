"""The expiry index against a model. Its order is part of the leader's log entries, so replay depends on it."""

from random import Random

import pytest

from kvstore.keyspace import expiry_index
from kvstore.keyspace.expiry_index import ExpiryIndex
from tests.sizes import sized


@pytest.mark.parametrize("seed", range(sized(100)))
def test_expired_names_come_by_second_and_then_latest_first(seed: int, monkeypatch) -> None:
    random, index, model, now_ms = Random(seed), ExpiryIndex(), {}, 255_000
    monkeypatch.setattr(expiry_index, "_SPAN_NAMES_MAX", random.choice((2, 8, 4096)))
    monkeypatch.setattr(expiry_index, "_STALE_SECONDS_MAX", random.choice((0, 1000)))
    spread_ms = random.choice((3_000, 300_000, 3_000_000))
    for _ in range(1500):
        if (name := str(random.randrange(80))) in model:
            index.remove(name, model.pop(name))
        if random.random() < 0.8:
            model[name] = now_ms + random.randrange(-2000, spread_ms)
            index.add(name, model[name])
        if random.random() < 0.1:
            now_ms, limit = now_ms + random.randrange(-500, spread_ms // 4), random.randrange(30)
            due = [name for name in reversed(model) if model[name] // 1000 < now_ms // 1000]
            found = index.expired(now_ms, limit)
            assert found == sorted(due, key=lambda name: model[name] // 1000)[:limit]
            for name in found[: random.randrange(30)]:
                index.remove(name, model.pop(name))
        assert index.count == len(model)
