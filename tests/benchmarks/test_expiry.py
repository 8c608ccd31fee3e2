"""The benchmark `expiry` works on a machine of any speed."""

from types import SimpleNamespace

import pytest

from benchmarks import expiry


@pytest.mark.parametrize("keys_a_second", [20_000, 9_000, 500])
def test_keys_are_loaded_before_the_baseline_begins(keys_a_second, monkeypatch):
    now_s, expiries_ms = [1000.0], []

    def load_keys(_node, expires_at_ms, keys):
        now_s.append(len(keys) / keys_a_second)
        expiries_ms.append(expires_at_ms)

    monkeypatch.setattr(expiry, "load_keys", load_keys)
    monkeypatch.setattr(expiry, "time", SimpleNamespace(time=lambda: sum(now_s), monotonic=lambda: sum(now_s)))
    due_s = expiry.load_in_time(None, 1_000_000)
    assert sum(now_s) < due_s - expiry.BEFORE_S
    assert expiries_ms[-expiry.LOADERS :] == [1000 * due_s] * expiry.LOADERS
    assert len(expiries_ms) == expiry.LOADERS * (1 if keys_a_second > expiry.KEYS_A_SECOND else 2)
