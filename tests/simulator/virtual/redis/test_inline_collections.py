"""The fuzzer reaches inline sets, sorted sets and lists and their conversion, in new clusters and after an upgrade."""

from itertools import islice

import pytest

from kvstore.keyspace.inline_collections import TYPES, is_inline
from kvstore.keyspace.records import KEY, LIST, SET, SORTED_SET, collection_id_of
from messages.versions import FIRST
from simulator.explore.generation.added import FIRST_SEED
from simulator.explore.generation.generator import generate_scenario
from simulator.explore.generation.selection import seeds_of
from simulator.virtual import simulate
from simulator.virtual.world.records import IN_VERSION, Records

pytestmark = pytest.mark.sweep


def runs(*, is_upgraded: bool):
    for seed in seeds_of("inline_collections", FIRST_SEED):
        if (config := generate_scenario(seed)).is_upgraded == is_upgraded:
            yield simulate(config, seed)


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_fuzzer_converts_each_type_within_a_few_scenarios(is_upgraded, monkeypatch) -> None:
    logged, apply, converted = [], Records.apply, set()
    monkeypatch.setattr(Records, "apply", lambda self, changes: (logged.extend(changes), apply(self, changes)))
    for played in islice(runs(is_upgraded=is_upgraded), 6):
        assert not played.findings
        keys = [content for name, content in logged if name.startswith(KEY) and content and content[0] in TYPES]
        inline = {collection_id_of(content) for content in keys if is_inline(content)}
        converted |= {content[0] for content in keys if not is_inline(content) and collection_id_of(content) in inline}
        if converted >= {SET, SORTED_SET, LIST}:
            return
        logged.clear()
    pytest.fail(f"only {converted} were converted")


def test_monitor_reports_a_batch_below_the_lowest_data_version_for_writes(monkeypatch) -> None:
    monkeypatch.setattr("kvstore.store.leader.FLOOR", FIRST)
    finding = next(runs(is_upgraded=True)).findings[0]
    assert (finding.rule, "a batch at version 9" in finding.sentence) == (IN_VERSION, True)
