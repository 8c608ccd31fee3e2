"""A sorted index behaves as a sorted list while it grows and shrinks, and a view of it changes independently."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvstore.execution.scores import format_score
from kvstore.keyspace import sorted_index
from kvstore.keyspace.collection import CommittedCollection
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import SORTED_SET
from kvstore.keyspace.sorted_index import MAX_SUFFIX, SortedIndex, encode_score, sort_key_of

TEXTS = st.lists(st.text("ab\xff", max_size=4), max_size=60)


@pytest.fixture(autouse=True)
def small_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lower the chunk size, so that a few items fill several chunks."""
    monkeypatch.setattr(sorted_index, "_CHUNK_MAX", 6)
    monkeypatch.setattr(sorted_index, "_CHUNK_MIN", 3)
    monkeypatch.setattr(sorted_index, "_MERGED_MIN", 3)
    monkeypatch.setattr(sorted_index, "_RUN_MAX", 20)


def toggled(made: SortedIndex, known: set[str], texts: list[str]) -> None:
    """Add each item that is absent, and remove each that is present."""
    for text in texts:
        (made.remove if text in known else made.add)(text)
        known ^= {text}


def is_in_order(made: SortedIndex, known: set[str]) -> bool:
    """Check that the index has the right rank for every known item."""
    texts = sorted(known)
    return (
        made.count == len(texts)
        and made.between(0, len(texts)) == texts
        and all(made.between(at, at + 2) == texts[at : at + 2] for at in range(len(texts) + 1))
        and all(made.count_before(text) == at for at, text in enumerate(texts))
        and made.count_before(MAX_SUFFIX) == len(texts)
    )


@given(texts=TEXTS, tried=TEXTS)
def test_sorted_index_ranks_match_a_sorted_list(texts: list[str], tried: list[str]) -> None:
    made, known = SortedIndex(), set[str]()
    toggled(made, known, texts)
    assert is_in_order(made, known)
    view, seen = made.view(), set(known)
    toggled(view, seen, tried)
    assert is_in_order(view, seen)
    assert is_in_order(made, known)


@given(texts=TEXTS, updates=st.lists(TEXTS, max_size=4))
def test_bulk_updates_of_a_view_keep_it_sorted_and_leave_the_index_unchanged(texts, updates):
    made, known = SortedIndex(), set(texts)
    made.update((), list(dict.fromkeys(texts)))
    view, seen = made.view(), set(known)
    for update in map(dict.fromkeys, updates):
        view.update([text for text in update if text in seen], [text for text in update if text not in seen])
        seen ^= set(update)
        assert is_in_order(view, seen)
        assert all(0 < len(chunk) <= sorted_index._CHUNK_MAX for chunk in view._chunks)
    assert is_in_order(made, known)


@given(scores=st.lists(st.floats(allow_nan=False), min_size=2, max_size=20))
def test_sorted_set_ranks_follow_the_order_of_scores(scores: list[float]) -> None:
    by_rank = sorted({score + 0.0 for score in scores}, key=encode_score)
    assert by_rank == sorted({score + 0.0 for score in scores})
    assert (
        encode_score(-math.inf)
        < encode_score(-1e-300)
        < encode_score(0.0)
        < encode_score(5e-324)
        < encode_score(math.inf)
    )


MEMBERS = st.lists(st.tuples(st.sampled_from("abcdefgh"), st.none() | st.sampled_from([-1.5, 0.0, 1.0, 3.0])))


@given(committed=MEMBERS, changes=MEMBERS)
def test_sorted_index_view_includes_the_changes_of_its_batch(
    committed: list[tuple[str, float | None]], changes: list[tuple[str, float | None]]
) -> None:
    rank = sort_key_of(SORTED_SET)
    members, known = CommittedCollection(rank), dict[str, float]()

    def change(place: CommittedCollection | CollectionView, name: str, score: float | None) -> None:
        content = None if score is None else format_score(score)
        if isinstance(place, CommittedCollection):
            place.put(name, content)
        else:
            place.update([(name, content)])
        known.pop(name, None)
        if score is not None:
            known[name] = score

    def ordered() -> list[str]:
        return sorted(known, key=lambda name: (known[name], name))

    for name, score in committed:
        change(members, name, score)
    before = ordered()
    there = CollectionView(members, rank)
    for name, score in changes:
        change(there, name, score)
    assert [text[8:] for text in there.order.between(0, 99)] == ordered()
    assert [text[8:] for text in members.order.between(0, 99)] == before


def test_sorted_index_is_freed_in_bounded_steps() -> None:
    made = SortedIndex()
    for number in range(100):
        made.add(f"{number:03}")
    pieces = len(made._chunks)
    made.forget(10)
    assert 0 < len(made._chunks) < pieces
    made.forget(100)
    assert made._chunks == []
