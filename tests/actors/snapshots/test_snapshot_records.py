"""The encoding of snapshot records: each kind has its own names, and is read back as it was written."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from actors.snapshots.records import (
    AppliedWrite,
    remembered_mid,
    term_record,
    terms_in,
    value_name,
    values_in,
    writes_in,
    writes_record,
)
from messages.ids import LARGEST_INTEGER, ClientId, LogIndex, Term
from messages.snapshot import Record
from tests.actors.samples import CLIENT, index

_WRITES = st.lists(
    st.tuples(st.integers(1, LARGEST_INTEGER).map(LogIndex), st.just(CLIENT), st.text(max_size=33)), min_size=1
)


def test_each_snapshot_record_parser_reads_only_its_own_kind() -> None:
    write: AppliedWrite = (index(7), CLIENT, "m")
    records: tuple[Record, ...] = (term_record(index(1), Term(3)), (value_name("k"), "v"), writes_record([write]))
    assert list(terms_in(records)) == [(1, 3)]
    assert list(values_in(records)) == [("k", "v")]
    assert list(writes_in(records)) == [(records[2][0], (write,))]


def test_snapshot_record_names_sort_in_index_order() -> None:
    """SQLite returns records by name, so terms and writes come in log order."""
    indexes = [1, 9, 10, 99, 10**9, LARGEST_INTEGER]
    names = [term_record(index(each), Term(1))[0] for each in indexes]
    assert names == sorted(names)


@given(st.text(max_size=20), st.text(max_size=20))
def test_key_that_looks_like_another_snapshot_record_is_still_a_key(key: str, value: str) -> None:
    for looks_like in (key, "t/" + key, "w/" + key, "v/" + key):
        record = (value_name(looks_like), value)
        assert list(values_in([record])) == [(looks_like, value)]
        assert [*terms_in([record]), *writes_in([record])] == []


@given(_WRITES)
def test_applied_writes_survive_a_round_trip_through_a_snapshot_record(writes: list[AppliedWrite]) -> None:
    ((_, read),) = writes_in([writes_record(writes)])
    assert list(read) == writes


@pytest.mark.parametrize("record", [("t/", "1"), ("t/one", "1"), ("t/0000000000000001", ""), ("t/1", "one")])
def test_malformed_term_record_of_a_snapshot_raises_value_error(record: Record) -> None:
    with pytest.raises(ValueError, match="invalid literal"):
        list(terms_in([record]))


@pytest.mark.parametrize("content", ["", "x", "[", "{}", "[1]", "[[1]]", '[["1","0015","m"]]', '[[1,"0015","m",[]]]'])
def test_malformed_deduplication_record_of_a_snapshot_raises_value_error(content: str) -> None:
    with pytest.raises(ValueError, match=r"JSON|Expected|truncated"):
        list(writes_in([("w/0000000000000001", content)]))


# --- remembered MIDs ---------------------------------------------------------------------------------------------


@given(st.text(max_size=32))
def test_message_id_of_usual_length_is_stored_unchanged_in_a_deduplication_record(mid: str) -> None:
    assert remembered_mid(mid) == mid


@given(st.text(min_size=33, max_size=80))
def test_deduplication_record_stores_a_long_message_id_as_a_digest_that_no_short_id_equals(mid: str) -> None:
    assert len(remembered_mid(mid)) == 33


@given(st.text(max_size=80), st.text(max_size=80))
def test_different_message_ids_are_stored_as_different_values_in_a_deduplication_record(one: str, other: str) -> None:
    assert (remembered_mid(one) == remembered_mid(other)) == (one == other)


def test_deduplication_record_distinguishes_a_digest_from_a_message_id_that_looks_like_one() -> None:
    digest = remembered_mid("x" * 40)
    assert remembered_mid(digest) != digest


def test_deduplication_record_is_named_after_the_index_of_its_first_write() -> None:
    name, _ = writes_record([(index(12), ClientId("0015"), "a"), (index(15), ClientId("0015"), "b")])
    assert name == "w/0000000000000012"
