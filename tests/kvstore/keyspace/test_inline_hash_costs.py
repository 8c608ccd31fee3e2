"""The work and the memory that commands on inline hashes take."""

from unittest.mock import Mock

import pytest

from kvstore.keyspace import inline_hashes
from kvstore.keyspace.inline_hashes import FIELDS_MAX, stored_changes
from kvstore.work import WORK
from tests.kvstore.commands.batches import Store
from tests.kvstore.keyspace.test_inline_hashes import ROOM, has_inline, hset, numbered, run


def test_batch_does_not_decode_a_hash_for_each_write(monkeypatch) -> None:
    store = Store()
    run(store, hset("h", {"0": "5"}))
    monkeypatch.setattr(inline_hashes, "written_in", decode := Mock(wraps=inline_hashes.written_in))
    assert int(run(store, *(("HINCRBY", "h", str(number % 10), "1") for number in range(101)))) == 16
    assert decode.call_count < 5


def test_order_of_fields_is_the_same_before_and_after_the_commit() -> None:
    store = Store()
    run(store, hset("h", numbered(3)))
    assert run(store, ("HDEL", "h", "0"), ("HSET", "h", "0", "x"), ("HKEYS", "h")) == run(store, ("HKEYS", "h"))


def test_removing_an_empty_field_of_a_full_hash_frees_memory() -> None:
    store = Store()
    run(store, hset("h", {"f": "x" * (ROOM - len(',"g":""')), "g": ""}))
    assert has_inline(store)
    before = store.keyspace.bytes
    run(store, ("HDEL", "h", "g"))
    assert store.keyspace.bytes < before


@pytest.mark.parametrize("command", ["HSET h last 1", "HEXPIRE h 100 FIELDS 1 0"])
def test_conversion_counts_each_field_as_work(command) -> None:
    store = Store()
    run(store, hset("h", numbered(FIELDS_MAX)))
    before = WORK.units
    run(store, tuple(command.split()))
    assert WORK.units - before >= FIELDS_MAX


def test_entry_without_a_rename_reads_only_the_existing_hashes_that_it_writes() -> None:
    stored = Mock(wraps={"k/0.0/old": 'h1::1.0{"a":"1"}'}.get)
    others = [("k/0.0/new", 'h12::12.0{"c":"3"}'), ("k/0.0/text", "s12::x"), ("k/0.0/gone", None)]
    found = stored_changes([("k/0.0/old", 'h12::1.0{"b":"2"}'), *others], stored)
    assert found == [("k/0.0/old", 'h12::1.0{"a":"1","b":"2"}'), *others]
    stored.assert_called_once_with("k/0.0/old")
