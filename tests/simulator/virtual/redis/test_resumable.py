"""Simulated clients on the real client core: the faults reach them, and their trails pass the audit."""

from collections import Counter

import pytest
from msgspec.structs import replace

from audit.reading.directory import read
from audit.rules.verify import HELD, verify
from client_failover.connection import ResumableConnection
from simulator.scenarios.built_in import SCENARIOS
from simulator.scenarios.loading import ConfigError, parse
from simulator.virtual import simulate
from simulator.virtual.redis.resumable.application_socket import NO_ERROR

CONFIG = SCENARIOS["exactly-once"].config


def test_built_in_session_scenario_makes_clients_fail_over_and_fetch_lost_replies(monkeypatch) -> None:
    seen, received = Counter(), ResumableConnection.received

    def count(core, data, now) -> None:
        recovered = core.counts["recovered"]
        seen.update(notice for notice in (b"MOVE", b"ALIVE", b"REPLAY") if b"+NOTICE " + notice in data)
        received(core, data, now)
        seen["recovered"] += core.counts["recovered"] - recovered

    monkeypatch.setattr(ResumableConnection, "received", count)
    assert simulate(CONFIG, 1).findings == ()
    assert set(+seen) == {b"MOVE", b"ALIVE", b"REPLAY", "recovered"}


def test_simulator_flags_a_session_client_that_gives_up_before_its_timeout(monkeypatch) -> None:
    init = ResumableConnection.__init__
    monkeypatch.setattr(ResumableConnection, "__init__", lambda *arguments, **_: init(*arguments, timeout_s=0.2))
    assert simulate(CONFIG, 1).findings[0].rule == NO_ERROR


@pytest.mark.sweep
def test_audit_trail_with_client_sessions_in_its_snapshots_passes_verification(tmp_path) -> None:
    config = replace(CONFIG, lifetime=3, requests=20, extra_events=CONFIG.extra_events[:1])
    assert simulate(config, 1, trails=tmp_path).findings == ()
    assert verify(read(tmp_path)).code == HELD


def test_scenario_with_session_clients_requires_durable_replicas() -> None:
    with pytest.raises(ConfigError, match=r"`redis\.resumable` requires `durable`"):
        parse(b'{"lifetime": 5, "replicas": 3, "requests": 20, "redis": {"resumable": 50}}', "x.json")
