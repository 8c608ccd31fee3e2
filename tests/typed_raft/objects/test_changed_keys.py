"""After a Map's key type has changed, a call is refused only if it could miss an entry."""

from contextlib import suppress
from enum import IntEnum, StrEnum
from random import Random

import pytest

from tests.kvstore.single_leader import call
from tests.typed_raft.objects.in_process import ClockedStore
from tests.typed_raft.objects.local_objects import Table, hashes
from typed_raft import Map, ObjectError, Replicated, SortedMap, ToMap, command, query
from typed_raft.objects.values.keys import KeyCodec

KEY = "object:Shelf:main"
SIZE = 1200
"""More entries than fit on a page."""

Trial, Pro = StrEnum("Plan", {"FREE": "free", "TRIAL": "prüfen"}), StrEnum("Plan", "FREE PRO")
HIDDEN = "keys of a former type"


@pytest.mark.parametrize("seed", range(10))
def test_lookup_is_refused_if_and_only_if_it_misses_and_the_other_member_has_an_entry(seed):
    random, model = Random(seed), {}
    plans = (
        (Trial, Pro) if seed % 2 else (IntEnum("Plan", {"FREE": 1, "TRIAL": 2}), IntEnum("Plan", {"FREE": 1, "PRO": 3}))
    )
    first = Table(Map[tuple[int, plans[0]], int])
    tables = first, Table(Map[tuple[int, plans[1]], int], first)
    for step in range(80):
        side, user = random.randrange(2), random.randrange(3)
        table, key = tables[side], (user, random.choice(list(plans[side])))
        twin = None if key[1].name == "FREE" else (user, list(plans[1 - side])[1])
        if twin in model:
            with pytest.raises(ObjectError, match=HIDDEN):
                table.set(key, step)
        elif random.random() < 0.4:
            assert table(lambda t, key=key: t.rows.pop(key, None)) == model.pop(key, None)
        else:
            assert table.object.rows.get(key) == model.get(key)
            table.set(key, step)
            model[key] = step
        assert len(table.object.rows) == len(model)


def test_changed_enum_reads_no_keys(monkeypatch):
    old = Table(Map[tuple[int, Trial], int]).set((1, Trial.FREE), 1)
    monkeypatch.setattr(KeyCodec, "key_of", lambda *_: pytest.fail("a key was read"))
    assert Table(Map[tuple[int, Pro], int], old).set((1, Pro.PRO), 2).object.rows[1, Pro.PRO] == 2


def test_sorted_map_is_refused_while_a_respelled_member_has_an_entry_that_may_belong_first():
    before, after = IntEnum("Priority", {"USUAL": 1, "URGENT": 9}), IntEnum("Priority", {"TOP": 0, "USUAL": 1})
    old = Table(SortedMap[tuple[before, int], int]).set((before.USUAL, 0), 1).set((before.URGENT, 0), 2)
    new = Table(SortedMap[tuple[after, int], int], old)
    new.write_another_field()
    for first in lambda t: t.rows.popitem(0), lambda t: next(iter(t.rows)):
        with pytest.raises(ObjectError, match=HIDDEN):
            new(first)
    old(lambda t: t.rows.pop((before.URGENT, 0)))
    assert new(lambda t: t.rows.popitem(0)) == ((after.USUAL, 0), 1)


def test_sorted_map_is_refused_too_if_its_member_was_respelled_while_it_was_a_map():
    old = Table(SortedMap[Trial, int]).set(Trial.FREE, 1).set(Trial.TRIAL, 2)
    Table(Map[Pro, int], old).write_another_field()
    with pytest.raises(ObjectError, match=HIDDEN):
        Table(SortedMap[Pro, int], old)(lambda t: t.rows.peekitem(0))


@pytest.fixture
def beyond_the_scan(monkeypatch):
    """Treat all keys like those of a large SortedMap that the check of its keys does not reach."""
    monkeypatch.setattr("typed_raft.objects.execution.hashes.Hash.scan", lambda _: iter(()))


def test_range_of_a_new_member_is_refused_only_if_the_lost_one_has_entries_there(beyond_the_scan):
    old = Table(SortedMap[tuple[int, Trial, int], int]).set((1, Trial.FREE, 0), 1).set((2, Trial.TRIAL, 7), 1)
    new = Table(SortedMap[tuple[int, Pro, int], int], old).set((3, Pro.PRO, 7), 1)
    with pytest.raises(ObjectError, match=HIDDEN):
        new.set((2, Pro.PRO, 7), 1)
    assert new(lambda t: list(t.rows.irange((3, Pro.PRO, 5), (3, Pro.PRO, 9)))) == [(3, Pro.PRO, 7)]
    with pytest.raises(ObjectError, match=HIDDEN):
        new(lambda t: list(t.rows.irange((2, Pro.PRO, 5), (2, Pro.PRO, 9))))


def test_range_around_a_respelled_member_is_refused_if_the_lost_one_has_an_entry(beyond_the_scan):
    before, after = StrEnum("Rank", "LOW TOP USUAL"), StrEnum("Rank", "LOW MID TOP")
    old = Table(SortedMap[tuple[int, before], int]).set((0, before.LOW), 1).set((1, before.USUAL), 1)
    new = Table(SortedMap[tuple[int, after], int], old)
    assert new(lambda t: list(t.rows.irange((0, after.LOW), (0, after.TOP)))) == [(0, after.LOW)]
    with pytest.raises(ObjectError, match=HIDDEN):
        new(lambda t: list(t.rows.irange((1, after.LOW), (1, after.TOP))))


def test_range_is_refused_if_the_respelled_member_is_the_whole_key(beyond_the_scan):
    before, after = StrEnum("Rank", "LOW TOP USUAL"), StrEnum("Rank", "LOW MID TOP")
    new = Table(SortedMap[after, int], Table(SortedMap[before, int]).set(before.LOW, 1).set(before.USUAL, 1))
    assert new(lambda t: list(t.rows.irange(None, after.LOW))) == [after.LOW]
    with pytest.raises(ObjectError, match=HIDDEN):
        new(lambda t: list(t.rows.irange(None, after.MID)))


def stock_of(key, old):
    class Stock(Replicated, migrations=[ToMap("stock")]):
        stock: Map[key, int]

        @command
        def add(self, item: key) -> None:
            self.stock[item] = self.stock.get(item, 0) + 1

        @command
        def clear(self, *, fails: bool = False) -> None:
            self.stock.clear()
            if fails:
                raise ValueError

        @command
        def try_to_clear(self) -> None:
            with suppress(ValueError):
                self.clear(fails=True)

    return Stock.local(data_of=old.object)


def test_former_dict_works_if_no_entry_has_the_lost_member():
    old = Table(Map[int, int], stock=dict[Trial, int])
    old(lambda t: t.stock.update({Trial.FREE: 1}))
    (new := stock_of(Pro, old)).migrate_object()
    for each in Pro:
        new.add(each)
    assert dict(new.stock) == {Pro.FREE: 2, Pro.PRO: 1}


def test_former_dict_with_keys_of_another_type_can_be_cleared_and_that_can_be_undone():
    old = Table(Map[int, int], stock=dict[str, int])
    old(lambda t: t.stock.update(tea=1))
    for _ in range(3):  # the first failure runs without a savepoint
        (new := stock_of(int, old)).try_to_clear()
    assert dict(stock_of(str, old).stock) == {"tea": 1}
    new.clear()
    new.add(5)
    assert dict(new.stock) == {5: 1}


CHANGES = [
    (Trial, Trial.TRIAL, Pro, Pro.PRO),
    (int, 1, str, "1"),
    (tuple[int, int], (1, 2), tuple[int, int, int], (1, 2, 0)),
    (IntEnum("Plan", "A B"), 1, IntEnum("Plan", "B A"), 2),
]


@pytest.mark.parametrize(("old_kind", "new_kind"), [(Map, Map), (SortedMap, SortedMap), (SortedMap, Map)])
@pytest.mark.parametrize(("before", "old_key", "after", "new_key"), CHANGES)
def test_clear_works_whatever_keys_are_stored(old_kind, new_kind, before, old_key, after, new_key):
    old = Table(old_kind[before, int]).set(old_key, 50)
    new = Table(new_kind[after, int], old)
    with pytest.raises(ObjectError):
        new.set(new_key, 1)

    def refill(t):
        (rows := t.rows).clear()
        rows[new_key] = 1
        return dict(rows), dict(t.rows), list(reversed(rows)) if new_kind is SortedMap else [new_key]

    assert new(refill) == ({new_key: 1}, {new_key: 1}, [new_key])
    assert dict(new.object.rows) == {new_key: 1}
    assert len(hashes(new.object).get("rows/$order", ())) <= 1
    with pytest.raises(ObjectError):
        old.object.rows.get(old_key)


def shelf_of(key):
    class Shelf(Replicated):
        rows: Map[key, int]

        @command
        def remove(self, number: int) -> None:
            self.rows.pop((number, 0), None)

        @query
        def has(self, number: int) -> bool:
            return (number, 0) in self.rows

    return Shelf


def shelf_with_former_triples():
    """Return a store and an object whose record has triples as keys, although they are all pairs by now."""
    store = ClockedStore(new := shelf_of(tuple[int, int]))
    store.execute_command("HSET", f"{KEY}/rows", *(word for n in range(SIZE) for word in (f"[{n},0]", 1)))
    record = hashes(Table(Map[tuple[int, int, int], int]).set((1, 2, 3), 1).object)[""]["$schema"]
    store.execute_command("HSET", KEY, "$schema", record)
    return store, new.open(store, "main")


def test_keys_of_a_changed_tuple_are_read_once_by_queries_and_commands(monkeypatch):
    (_, shelf), checked = shelf_with_former_triples(), []
    monkeypatch.setattr(KeyCodec, "is_reachable", lambda _, name: not checked.append(name))
    assert (shelf.has(7), shelf.has(SIZE)) == (True, False)
    for number in SIZE, 7, 8:  # the first writes nothing
        shelf.remove(number)
    assert (shelf.has(7), len(checked)) == (False, SIZE)


def test_query_notices_a_second_change_in_the_same_log_entry():
    store, _ = shelf_with_former_triples()
    writes = (call("HSET", f"{KEY}/rows", key, "1") for key in ("[-1,1]", "[-1,0,0]"))
    has = call("OCALL_RO", KEY, "has", "[-1]")
    entries = len(store.leader.entries)
    store.leader.take(next(writes), has, next(writes), has)
    store.leader.commit()
    _, first, _, second = (reply for message in store.leader.wire.take() for _, reply in message.answers)
    assert "false" in first
    assert "keys of a former type" in second
    assert len(store.leader.entries) == entries + 1
