"""A collection behaves as a dictionary while it grows and shrinks, and a scan skips no member."""

from collections import Counter
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.keyspace import collection
from kvstore.keyspace.collection import CommittedCollection
from kvstore.keyspace.collection_view import FULL_SCAN_MEMBERS_MAX, CollectionView
from kvstore.keyspace.records import HASH, LIST, SORTED_SET
from kvstore.keyspace.sorted_index import sort_key_of
from tests.sizes import sized

NAMES = st.integers(0, 60).map(str)
SCORES = st.sampled_from(["1", "-2.5", "30"])
CHANGES = st.lists(st.tuples(NAMES, st.none() | st.sampled_from(["", "x"])), max_size=150)


@pytest.fixture(autouse=True)
def small_dictionaries(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lower the limits, so that a few members make a tree of several levels."""
    monkeypatch.setattr(collection, "_LEAF_MAX", 4)
    monkeypatch.setattr(collection, "_MERGE_MAX", 2)


def made(changes: list[tuple[str, str | None]]) -> tuple[CommittedCollection, dict[str, str]]:
    """Apply the same changes to a collection and to a dictionary, and return both."""
    tree, known = CommittedCollection(), {}
    for name, content in changes:
        tree.put(name, content)
        if content is None:
            known.pop(name, None)
        else:
            known[name] = content
    return tree, known


@settings(max_examples=sized(200), deadline=None)
@given(changes=CHANGES)
def test_collection_has_the_same_members_as_a_dict_after_the_same_changes(
    changes: list[tuple[str, str | None]],
) -> None:
    tree, known = made(changes)
    assert dict(tree.items()) == known
    assert tree.count == len(known)
    assert {tree.at(number) for number in range(tree.count)} == set(known)
    assert all(tree.get(str(number)) == known.get(str(number)) for number in range(61))
    size = sum(len(name) + len(text) + collection.MEMBER_BYTES for name, text in known.items())
    assert tree.bytes == collection.COLLECTION_BYTES + size
    left_over = tree.to_garbage("m/")
    pieces = [left_over.take(7) for _ in range(len(known) // 7 + 1)]
    assert [len(piece) for piece in pieces[:-1]] == [7] * (len(pieces) - 1)
    assert sorted(name for piece in pieces for name in piece) == sorted(f"m/{name}" for name in known)
    assert left_over.take(1) == []


@settings(max_examples=sized(200), deadline=None)
@given(
    before=st.lists(st.tuples(NAMES, st.none() | SCORES), max_size=100),
    written=st.dictionaries(NAMES, SCORES),
    type_=st.sampled_from([HASH, LIST, SORTED_SET]),
)
def test_bulk_write_has_the_same_result_as_single_writes(before, written, type_):
    """The order of the members must be the same too, because replies in recorded trails depend on it."""
    single, bulk = CommittedCollection(sort_key_of(type_)), CommittedCollection(sort_key_of(type_))
    for each in single, bulk:
        for name, content in before:
            each.put(name, content)
    assert bulk.put_all(written) == sum(single.put(name, content) for name, content in written.items())
    assert list(bulk.items()) == list(single.items())
    assert (bulk.count, bulk.bytes) == (single.count, single.bytes)
    assert [bulk.at(number) for number in range(bulk.count)] == [name for name, _ in single.items()]
    assert bulk.order.between(0, 99) == single.order.between(0, 99)


def test_collection_scan_returns_members_with_the_same_hash_in_one_step(monkeypatch: pytest.MonkeyPatch) -> None:
    """`plumless` and `buckeroo` have the same hash, so no cursor can separate them."""
    monkeypatch.setattr(collection, "_LEAF_MAX", 1)
    tree, known = made([("plumless", ""), ("buckeroo", ""), ("other", "")])
    assert dict(tree.items()) == known
    cursor, steps = 0, []
    while cursor < 2**32:
        found, cursor = tree.scan(cursor, 1)
        steps.append(set(found))
    assert {"plumless", "buckeroo"} in steps


@settings(max_examples=sized(100), deadline=None)
@given(before=CHANGES, meanwhile=st.lists(CHANGES, min_size=1, max_size=8), count=st.integers(1, 9))
def test_collection_scan_returns_every_member_that_is_present_throughout(
    before: list[tuple[str, str | None]], meanwhile: list[list[tuple[str, str | None]]], count: int
) -> None:
    tree, steady = made([(f"steady{name}", content) for name, content in before])
    found, cursor, turn = set[str](), 0, 0
    while cursor < 2**32:
        names, cursor = tree.scan(cursor, count)
        found.update(names)
        for name, content in meanwhile[turn % len(meanwhile)]:
            tree.put(name, content)
        turn += 1
    assert set(steady) <= found


@settings(max_examples=sized(200), deadline=None)
@given(committed=CHANGES, changes=CHANGES, seed=st.integers(0, 9))
def test_collection_view_includes_the_changes_of_its_batch(
    committed: list[tuple[str, str | None]], changes: list[tuple[str, str | None]], seed: int
) -> None:
    tree, known = made(committed)
    seen = CollectionView(tree)
    for name, content in changes:
        seen.update([(name, content)])
        known[name] = content
    known = {name: content for name, content in known.items() if content is not None}
    assert dict(seen.items()) == known
    assert seen.count == len(known)
    random = Random(seed)
    for size in (0, 1, 3, len(known), 99):
        drawn = seen.sample(random, size)
        assert len(drawn) == len(set(drawn)) == min(size, len(known))
        assert set(drawn) <= set(known)
    if known:
        assert set(seen.choices(random, 5)) <= set(known)


def test_random_member_is_chosen_uniformly() -> None:
    """This covers committed members and those added by the batch; a removed member is never chosen."""
    tree, _ = made([(str(number), "") for number in range(20)])
    seen = CollectionView(tree)
    for number in range(10):
        seen.update([(str(number), None)])
        seen.update([(f"new{number}", "")])
    random = Random(1)
    drawn = Counter(seen.choice(random) for _ in range(20_000))
    assert len(drawn) == 20
    assert all(850 < count < 1150 for count in drawn.values())


def test_random_member_is_the_only_one_left_after_the_batch_removed_all_others() -> None:
    tree, _ = made([(str(number), "") for number in range(1000)])
    seen = CollectionView(tree)
    for number in range(999):
        seen.update([(str(number), None)])
    assert seen.choice(Random(1)) == "999"


def test_small_collection_is_scanned_in_one_step_and_a_large_one_in_several() -> None:
    few, _ = made([(str(number), "") for number in range(FULL_SCAN_MEMBERS_MAX)])
    assert CollectionView(few).scan(0, 1)[1] == 0
    few.put("one more", "")
    names, cursor = CollectionView(few).scan(0, 1)
    assert len(names) < FULL_SCAN_MEMBERS_MAX
    assert cursor


def test_small_collection_with_large_values_is_scanned_in_several_steps() -> None:
    """A single step could exceed the size of a reply."""
    long, _ = made([(str(number), "x" * 50_000) for number in range(10)])
    assert len(CollectionView(long).scan(0, 2)[0]) == 2


@settings(max_examples=sized(200), deadline=None)
@given(changes=st.lists(st.tuples(NAMES, st.none() | SCORES), min_size=40), type_=st.sampled_from([LIST, SORTED_SET]))
def test_order_is_right_before_and_after_a_collection_gets_its_index(changes, type_):
    members = CommittedCollection(sort_key := sort_key_of(type_))
    for name, content in changes:
        members.put(name, content)
        assert members.order.between(0, 99) == sorted(sort_key(*member) for member in members.items())
        assert members.count <= collection._UNINDEXED_MAX or members.order is members.order


def test_few_large_members_are_not_sorted_for_each_read():
    members = CommittedCollection(sort_key_of(SORTED_SET))
    members.put("job" * 10_000, "1")
    assert members.order is members.order
