"""A small request does no work in proportion to its collection, or to the earlier writes of its entry."""

import base64
from random import Random
from unittest.mock import Mock

import pytest

from kvstore.execution import hyperloglog
from kvstore.keyspace import collection_view, written_names
from kvstore.keyspace.collection import MEMBER_BYTES, CommittedCollection
from kvstore.keyspace.collection_view import CollectionView, InlineView
from kvstore.keyspace.records import HASH, LIST, SORTED_SET
from kvstore.keyspace.sorted_index import MAX_SUFFIX, sort_key_of
from kvstore.store.renamed_members import RenamedMembers
from protocol import scan_cursor
from protocol.scan_cursor import SCAN_POSITIONS, scan_position
from tests.kvstore.commands.batches import Store
from util.work import WORK

COLLIDING = ("plumless", "buckeroo")


def spy(monkeypatch, owner, name) -> Mock:
    monkeypatch.setattr(owner, name, found := Mock(wraps=getattr(owner, name)))
    return found


def committed(type_, members) -> CommittedCollection:
    collection = CommittedCollection(sort_key_of(type_))
    collection.put_all(members)
    return collection


def test_pfadd_decodes_no_other_register(monkeypatch) -> None:
    store = Store()
    store(("PFADD", "sparse", *map(str, range(500))), ("PFADD", "dense", *map(str, range(3000))))
    decoders = spy(monkeypatch, base64, "b64encode"), spy(monkeypatch, hyperloglog, "accumulate")
    assert ":1\r\n" in store(*(("PFADD", key, f"new {n}") for key in ("sparse", "dense") for n in range(9)))[9:]
    assert [each.call_count for each in decoders] == [0, 0]


@pytest.mark.parametrize("size", [50, 3000])
def test_repeated_pfcount_is_not_estimated_again_but_counts_as_the_same_work(size, monkeypatch) -> None:
    store, estimate, found = Store(), spy(monkeypatch, hyperloglog, "estimate"), []
    store.ask("PFADD", "a", *(f"counted {size} {n}" for n in range(size)))
    for _ in range(2):
        before = WORK.units
        found.append((store.ask("PFCOUNT", "a"), WORK.units - before))
    assert (found[0], estimate.call_count) == (found[1], 1)
    store.ask("PFADD", "a", *map(str, range(size)))
    assert int(store.ask("PFCOUNT", "a")[1:]) == pytest.approx(2 * size, rel=0.05)


def test_pfmerge_sets_only_the_registers_that_its_destination_lacks(monkeypatch) -> None:
    store = Store()
    store(("PFADD", "a", *map(str, range(500))), ("PFMERGE", "all", "a"), ("PFADD", "a", "new"))
    raised = []
    monkeypatch.setattr(hyperloglog.HyperLogLog, "_raise", lambda _, *given: raised.append(given))
    store.ask("PFMERGE", "all", "a")
    assert len(raised) == 1


@pytest.mark.parametrize("count", [1, 2, 7, 50])
@pytest.mark.parametrize("suffix", ["", "\xe9", "\n"])
def test_pages_of_a_large_shard_are_in_scan_order_and_hash_each_name_once(count, suffix, monkeypatch) -> None:
    shard = dict.fromkeys([*COLLIDING, *(f"{count} {n}{suffix}" for n in range(300))])
    expected, positions = (
        sorted(shard, key=lambda name: (scan_position(name), name)),
        spy(monkeypatch, scan_cursor, "crc32"),
    )
    start, pages = 0, []
    while start < SCAN_POSITIONS:
        names, start = scan_cursor.scan([shard], start, count)
        pages.append(names)
    assert [name for page in pages for name in page] == expected
    assert all(len(page) == count or page[-2:] == sorted(COLLIDING) for page in pages[:-1])
    assert any({*COLLIDING} <= {*page} for page in pages)
    assert positions.call_count == len(shard)


@pytest.mark.parametrize("seed", range(3))
def test_scans_picks_and_sizes_between_writes_equal_those_after_all_writes(seed) -> None:
    random, stored = Random(seed), committed(HASH, dict.fromkeys(map(str, range(600)), "v"))
    view, writes = CollectionView(stored), []
    for step in range(60):
        more = [(str(random.randrange(550, 700)), random.choice([None, "", "long"])) for _ in range(9)]
        writes += more
        view.update(more)
        (fresh := CollectionView(stored)).update(writes)
        start = random.randrange(SCAN_POSITIONS)
        one, other = ((each.scan(start, 99), each.choices(Random(step), 20), each.bytes) for each in (view, fresh))
        assert one == other
        assert view.content_bytes == sum(len(content) for _, content in view.items())


def test_scans_and_picks_between_writes_index_each_new_member_once(monkeypatch) -> None:
    view = CollectionView(committed(HASH, dict.fromkeys(map(str, range(600)), "")))
    positions, random = spy(monkeypatch, written_names, "scan_position"), Random(1)
    for number in range(200):
        view.update([(f"new {number}", "")])
        view.scan(0, 10)
        view.choice(random)
    assert positions.call_count == 200


@pytest.mark.parametrize("seed", range(3))
def test_inline_sorted_set_finds_the_ranks_of_an_index_without_building_one(seed, monkeypatch) -> None:
    random, names, scores = Random(seed), ["", "a", "ab", "\0", "\xff", "z"], ["-inf", "-1e-05", "0", "9", "10", "inf"]
    places = [(float(score), name) for score in scores for name in (*names, MAX_SUFFIX)]
    index_of = spy(monkeypatch, collection_view, "index_of")
    for _ in range(50):
        members = {name: random.choice(scores) for name in random.sample(names, random.randint(1, len(names)))}
        indexed, inline = CollectionView(committed(SORTED_SET, members)), InlineView(members, sort_key_of(SORTED_SET))
        assert [inline.count_before(*each) for each in places] == [indexed.count_before(*each) for each in places]
    assert index_of.call_count == 0


def test_inline_sorted_set_finds_its_first_and_last_member_without_sorting(monkeypatch) -> None:
    view = InlineView({"b": "9", "c": "10", "a": "9", "d": "10", "e": "9.5"}, sort_key_of(SORTED_SET))
    monkeypatch.setattr(collection_view, "sorted", None, raising=False)
    assert (view.ranked(0, 1), view.ranked(4, 5), view.ranked(4, 9)) == (["a"], ["d"], ["d"])


@pytest.mark.parametrize("type_", [HASH, LIST])
def test_renamed_members_are_a_copy_without_the_written_ones_and_know_their_size(type_) -> None:
    members = {f"{number:x}": "v" * (number % 5) for number in range(900)}
    collection = committed(type_, members | {"gone": "x", "1": "replaced"})
    collection.put("gone", None)
    collection.put("1", members["1"])
    renamed = RenamedMembers("m/0.0/7.0/", collection, ["3", "new"])
    collection.put("4", "later")
    expected = sorted((f"m/0.0/7.0/{name}", content) for name, content in members.items() if name != "3")
    assert (renamed.records, renamed.count) == (expected, len(expected))
    assert renamed.characters == sum(len(name) + len(content) + MEMBER_BYTES for name, content in expected)
