"""Expiry keeps pace with the writes that cause it, however rarely the leader's timer fires."""

import pytest

from kvstore.store.key_expiry import EXPIRED_MAX
from messages.ids import Instant
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.single_leader import Leader, call

WRITES = 3 * EXPIRED_MAX


def set_keys(step: int):
    return [call("SET", f"{step}:{number}", "1", "PX", "1000") for number in range(WRITES)]


def set_fields(step: int):
    pairs = [word for number in range(WRITES) for word in (f"{step}:{number}", "1")]
    return [call("HSET", "h", "kept", "1"), call("HSETEX", "h", "PX", "1000", "FIELDS", str(WRITES), *pairs)]


def set_keys_with_long_names(step: int):
    return [call("SET", f"{step}:{number}".ljust(60_000), "1", "PX", "1000") for number in range(60)]


@pytest.mark.parametrize("batch_bytes", [8_000_000, 20_000], ids=["small batches", "full batches"])
@pytest.mark.parametrize("writes", [set_keys, set_fields, set_keys_with_long_names])
@pytest.mark.sweep
def test_memory_use_levels_off_under_steady_writes_with_a_ttl(writes, batch_bytes, monkeypatch) -> None:
    for module in "leader", "request_batch":
        monkeypatch.setattr(f"kvstore.store.{module}.BATCH_BYTES", batch_bytes)
    leader, used = Leader(), []
    leader.led.usable = VersionEnabled(version=NEWEST)
    for step in range(8):
        leader.now_ms = 2000 * step
        leader.led.tick(Instant(1.0), leader.now_ms)
        assert not any(reply.startswith("-") for reply in leader.ask(*writes(step)))
        used.append(leader.records.keyspace.bytes)
    assert used[-1] < 2 * used[0]
