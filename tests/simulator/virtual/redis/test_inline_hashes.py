"""The fuzzer reaches inline hashes and their conversion, in new clusters and after an upgrade."""

from itertools import count, islice

import pytest

from kvstore.keyspace.inline_collections import is_inline
from kvstore.keyspace.records import HASH, KEY, collection_id_of
from simulator.explore.generation.generator import generate_scenario
from simulator.virtual import simulate
from simulator.virtual.world.records import Records

pytestmark = pytest.mark.sweep


def runs(*, is_upgraded: bool):
    for seed in count():
        config = generate_scenario(seed)
        if config.redis and config.redis.inline_hashes and config.is_upgraded == is_upgraded:
            yield simulate(config, seed)


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_fuzzer_converts_an_inline_hash_within_a_few_scenarios(is_upgraded, monkeypatch) -> None:
    logged, apply = [], Records.apply
    monkeypatch.setattr(Records, "apply", lambda self, changes: (logged.extend(changes), apply(self, changes)))
    for played in islice(runs(is_upgraded=is_upgraded), 5):
        assert not played.findings
        hashes = [content for name, content in logged if name.startswith(KEY) and content and content[0] == HASH]
        inline = {collection_id_of(content) for content in hashes if is_inline(content)}
        if any(collection_id_of(content) in inline for content in hashes if not is_inline(content)):
            return
        logged.clear()
    pytest.fail("no hash was converted")
