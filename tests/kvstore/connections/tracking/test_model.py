"""Caching clients on a failing cluster, against a model: no cache holds a value for long after it was overwritten.

Writers increment counters, so a cached number is stale from the moment at which a greater one is acknowledged.
"""

from collections import Counter, deque
from random import Random

import pytest

from client_failover.frames import ReplySplitter
from client_failover.nodes import NodeList
from client_failover.tracking import Tracking
from kvstore.gateway.invalidation import RecentChanges
from tests.conversations.faults import Faults
from tests.conversations.stage import AsyncClient, ConversationStage
from tests.kvstore.connections.tracking.talk import decoded
from tests.sizes import sized

KEYS = ("k0", "k1", "k2", "k3")
MODES = ("", "NOLOOP", "OPTIN", "OPTOUT", "BCAST", "BCAST NOLOOP PREFIX k")
STALE_MAX_S = 1.0
FAULTS = 5


class CachingClient(AsyncClient):
    """An application that pipelines random reads and writes, and caches what it reads."""

    def __init__(self, stage, nodes, rng: Random, mode: str, acknowledged: dict[str, list]) -> None:
        super().__init__(stage, nodes)
        self._rng, self.mode, self._acknowledged = rng, mode, acknowledged
        self.values: dict[str, tuple[int, float]] = {}
        """By key, the cached number and the time at which it was cached."""
        self._expected = deque()
        self._send(("HELLO 3", None), (f"CLIENT TRACKING ON {mode}", None))

    def _send(self, *steps) -> None:
        self._expected.extend(effect for _, effect in steps)
        self.submit(*(line for line, _ in steps))

    def act(self) -> None:
        if not self._expected and self.close_reason is None:
            self._send(*(step for _ in range(self._rng.choice((1, 1, 3))) for step in self._operation()))

    def _operation(self) -> list:
        rng, key = self._rng, self._rng.choice(KEYS)
        caching = [("CLIENT CACHING YES", None)] * (self.mode == "OPTIN")

        def store(value) -> None:
            self.values[key] = int(value or 0), self._stage.cluster.now

        def acknowledge(value) -> None:
            self._acknowledged[key].append((self._stage.cluster.now, value))
            if "NOLOOP" in self.mode:
                self.values.pop(key, None)

        script = f"EVAL \"redis.call('incr', 'calls'); return redis.call('get', '{key}')\" 0"
        queued = [("MULTI", None), (f"GET {key}", None), ("INCR calls", None)]
        choices = (
            [*caching, (f"GET {key}", store)],
            [*caching, (script, store)],
            [*caching, *queued, ("EXEC", lambda replies: store(replies[0]))],
            [(f"INCR {key}", acknowledge)],
            [("CLIENT CACHING NO", None)] * (self.mode == "OPTOUT") + [(f"STRLEN {key}", None)],
        )
        return rng.choices(choices, (6, 1, 1, 2, 1))[0]

    def stale_keys(self) -> list[str]:
        """Return the keys whose cached values have been overwritten for too long."""
        long_ago = self._stage.cluster.now - STALE_MAX_S
        return [
            key
            for key, (value, since) in self.values.items()
            if since < long_ago and any(at < long_ago and newer > value for at, newer in self._acknowledged[key])
        ]

    def deliver(self, data: bytes) -> None:
        for frame in ReplySplitter().feed(data):
            (reply,) = decoded([frame])
            if frame[:1] == b">":
                for key in reply[1] or KEYS:
                    self.values.pop(key, None)
            elif (effect := self._expected.popleft()) is not None and frame[:1] != b"-":
                effect(reply)

    def close(self, reason: str) -> None:
        super().close(reason)
        self.values.clear()


def stale_value(seed: int, counts: Counter) -> str:
    """Play one history, and describe the first value that stays in a cache for too long, if any."""
    rng, stage, story = Random(seed), ConversationStage(seed, size=3), []
    cluster, acknowledged = stage.cluster, {key: [] for key in KEYS}
    cluster.delay_max_s, cluster.loss = rng.choice(((0.001, 0.0), (0.02, 0.0), (0.02, 0.03)))
    faults, names = Faults(stage, rng, story, counts), sorted(cluster.nodes)
    clients = [
        CachingClient(stage, NodeList((name, 7001) for name in rng.sample(names, 3)), rng, mode, acknowledged)
        for mode in rng.sample(MODES, 4)
    ]
    stage.run_until(lambda: not any(client.core.requests for client in clients))

    def run(seconds: float, activity: float) -> str:
        for _ in range(round(seconds / 0.02)):
            for client in clients:
                if rng.random() < activity:
                    client.act()
                counts["cached"] += len(client.values)
                if stale := client.stale_keys():
                    return f"{client.mode!r} has old values of {stale} at {cluster.now:.2f}: {story}"
            cluster.run(0.02)
        return ""

    for _ in range(FAULTS):
        cluster.at(cluster.now + 0.3 + rng.random() / 50, faults.inject, clients)
        if found := run(rng.choice((0.32, 0.6)), 0.8) or run(1.5, rng.choice((0.0, 0.0, 0.03))):
            return found
        if found := run(max(faults.until - cluster.now, 0) + 1, 0.0):
            return found
    return ""


@pytest.mark.sweep
def test_no_cache_holds_an_overwritten_value_for_more_than_a_second() -> None:
    counts = Counter()
    findings = {seed: found for seed in range(sized(200, sample=8)) if (found := stale_value(seed, counts))}
    assert findings == {}
    assert counts["cached"] > 5000


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("owner", "name", "wrong"),
    [(RecentChanges, "has_changed", lambda *_: False), (Tracking, "note_detached", lambda *_: None)],
)
@pytest.mark.repeat
def test_model_finds_a_planted_fault(monkeypatch, owner, name: str, wrong) -> None:
    monkeypatch.setattr(owner, name, wrong)
    assert any(stale_value(seed, Counter()) for seed in range(100))
