"""`used_memory` follows what real data takes. The sizing rule's factor of 2.5 must cover two copies."""

import tracemalloc

import pytest

from kvstore.keyspace.keyspace import Keyspace
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.harness import real_data
from tests.kvstore.single_leader import Leader, call

KEYS = 1000


def latin_1(word: str | bytes | int) -> str:
    return (word if isinstance(word, bytes) else str(word).encode()).decode("latin-1")


@pytest.mark.parametrize("shape", real_data.SHAPES)
def test_keys_take_at_most_a_tenth_more_than_is_counted(shape: str, monkeypatch) -> None:
    monkeypatch.setattr(real_data, "MONTH_S", 10 * KEYS)  # the density of TTLs and of shards in a large store
    monkeypatch.setattr("kvstore.keyspace.database._SHIFT", 29)
    leader = Leader()
    leader.led.usable = VersionEnabled(version=NEWEST)
    leader.take(*(call(*map(latin_1, real_data.SHAPES[shape](number))) for number in range(KEYS)))
    leader.ask(call("DBSIZE"))
    stored = [[text.encode("latin-1") for text in record] for record in sorted(leader.records.keyspace.records())]
    keyspace = Keyspace()
    keyspace.put([("k/0.0/first", "s1::")])
    tracemalloc.start()
    try:
        for start in range(0, len(stored), 100):
            keyspace.put((latin_1(name), latin_1(content)) for name, content in stored[start : start + 100])
        taken = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert keyspace.key_count == KEYS + 1
    assert taken <= 1.1 * keyspace.bytes
