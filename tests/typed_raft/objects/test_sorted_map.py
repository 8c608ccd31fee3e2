"""SortedMap: the order of its keys, its ranges against sortedcontainers, their cost, and the change from a Map."""

import copy
import math
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import StrEnum
from itertools import islice, pairwise
from random import Random
from typing import Any, Literal, NamedTuple
from unittest.mock import patch
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from sortedcontainers import SortedDict

import typed_raft
from tests.sizes import sized
from tests.typed_raft.objects.classes import Lab
from tests.typed_raft.objects.generated_types import Level, Size, exactly
from typed_raft import Map, ObjectError, Remove, Rename, Replicated, SortedMap, ToMap, command, query
from typed_raft.objects.caller.local_store import Memory
from typed_raft.objects.execution import order_index
from typed_raft.objects.values.sort_keys import sort_key

generated = settings(max_examples=sized(1000), deadline=None, suppress_health_check=list(HealthCheck))


class Grade(StrEnum):
    GOOD = "b"
    BEST = "a"


class Seat(NamedTuple):
    row: int
    letter: str


_OFFSETS = st.integers(-1439, 1439).map(lambda minutes: timezone(timedelta(minutes=minutes)))
_FLOATS = st.floats(allow_nan=False, allow_infinity=False) | st.sampled_from([0.0, -0.0, 1.0, 0.1])
_DECIMALS = st.decimals(allow_nan=False) | st.sampled_from([*map(Decimal, ("-0", "1", "1.00", "0.1", "1E+30"))])
_NOON = datetime(2027, 1, 1, 12, tzinfo=UTC)
_LEAVES = [
    (int, st.integers() | st.integers(-11, 11)),
    (bool, st.booleans()),
    (float, _FLOATS),
    (Decimal, _DECIMALS),
    (int | float, st.integers(-2, 2) | _FLOATS),
    (str, st.text() | st.text("\0\1\2a\xff\uffff\U00010000", max_size=3)),
    (bytes, st.lists(st.sampled_from(b"\0\1\2\xff"), max_size=3).map(bytes)),
    (UUID, st.uuids()),
    (date, st.dates()),
    (datetime, st.datetimes()),
    (datetime, st.datetimes(timezones=_OFFSETS) | (_OFFSETS | st.just(ZoneInfo("Asia/Tokyo"))).map(_NOON.astimezone)),
    (time, st.times()),
    (time, st.times(timezones=_OFFSETS)),
    (timedelta, st.timedeltas()),
    (Level, st.sampled_from(Level)),
    (Grade, st.sampled_from(Grade)),
    (Literal["b", "a"], st.sampled_from("ab")),
    (Seat, st.builds(Seat, st.integers(0, 2), st.sampled_from("ab"))),
]
KEY_TYPES = st.recursive(
    st.sampled_from(_LEAVES),
    lambda inner: (
        inner.map(lambda each: (tuple[each[0], ...], st.lists(each[1], max_size=3).map(tuple)))
        | st.tuples(inner, inner).map(lambda two: (tuple[two[0][0], two[1][0]], st.tuples(two[0][1], two[1][1])))
    ),
    max_leaves=3,
)


@pytest.mark.sweep
@generated
@given(KEY_TYPES.map(lambda each: each[1]) | st.just(st.floats(allow_nan=False) | _DECIMALS | st.integers()), st.data())
def test_sort_keys_have_the_order_and_equality_of_python_and_none_is_a_prefix(values, data):
    keys = sorted(data.draw(st.lists(values, min_size=2, max_size=8)))
    for (low, first), (high, second) in pairwise((key, sort_key(key)) for key in keys):
        assert (first == second, first < second, second.startswith(first)) == (low == high, low < high, low == high)


def table(annotation, data_of=None, **keywords):
    """Return a local object whose methods `do` and `look` apply a function to its field."""
    inbox = []

    def run(self) -> None:
        inbox.append(inbox.pop()(self.rows))

    def send(method, function):
        inbox[:] = [function]
        method()
        return inbox.pop()

    body = {"__annotations__": {"rows": annotation}, "change": command(run), "read": query(run)}
    body |= {"do": lambda self, each: send(self.change, each), "look": lambda self, each: send(self.read, each)}
    body |= {"rows": {}} if annotation.__origin__ is dict else {}
    return type("Table", (Replicated,), body, **keywords).local(data_of=data_of)


def hashes_of(local):
    return local._replicated_access.connection.store.hashes


@pytest.mark.sweep
@settings(generated, max_examples=sized(400))
@given(KEY_TYPES, st.data())
def test_keys_of_any_type_come_back_the_same_and_in_order_and_equal_keys_are_one(key_type, data):
    annotation, values = key_type
    keys, rows, model = data.draw(st.lists(values, max_size=8)), table(SortedMap[annotation, int]), SortedDict()
    for number, key in enumerate(keys):
        rows.do(lambda each, key=key, number=number: each.update({key: number}))
        model[key] = number
    assert exactly(list(rows.rows.items())) == exactly(list(model.items()))
    bounds = data.draw(st.tuples(st.none() | values, st.none() | values, st.tuples(st.booleans(), st.booleans())))
    assert exactly(list(rows.rows.irange(*bounds, reverse=True))) == exactly(list(model.irange(*bounds, reverse=True)))
    rows.do(lambda each: [each.pop(key, None) for key in reversed(keys)])
    assert not any(hashes_of(rows).get(field) for field in ("rows", "rows/$order"))


_KEY = st.integers(0, 70)
_RANGE = st.tuples(st.none() | _KEY, st.none() | _KEY, st.tuples(st.booleans(), st.booleans()), st.booleans())
_STATEMENTS = st.one_of(
    st.builds("self.ranks[{}] = {}".format, _KEY, _KEY),
    st.builds("self.ranks.update(dict.fromkeys(range({}, {}, {}), 0))".format, _KEY, _KEY, st.integers(1, 3)),
    st.builds("result.append(self.ranks.pop({}, None))".format, _KEY),
    st.builds("result.append(list(islice(self.ranks.irange{}, {})))".format, _RANGE, _KEY),
    st.builds("for key in list(islice(self.ranks.irange{}, {})): del self.ranks[key]".format, _RANGE, _KEY),
    st.builds("result += self.ranks.{}item({})".format, st.sampled_from(["peek", "pop"]), st.integers(-2, 1)),
    st.builds("result += self.ranks.{}item({})".format, st.sampled_from(["peek", "pop"]), st.integers(-40, 40)),
    st.sampled_from(["self.ranks.clear()", "result.append([len(self.ranks), *reversed(self.ranks)])", "1 / 0"]),
)


@pytest.mark.processes
@pytest.mark.sweep
@settings(generated, max_examples=sized(100))
@given(st.lists(st.lists(_STATEMENTS, min_size=1, max_size=8), min_size=2, max_size=6))
def test_calls_give_the_same_results_on_a_sorted_dict_in_memory_and_on_a_node(cluster, calls):
    def outcome(run, code):
        try:
            return run(code)
        except (LookupError, ZeroDivisionError) as error:
            return type(error)

    with typed_raft.connect(cluster.addresses) as store:
        plain, others = type("Plain", (), {"ranks": SortedDict()})(), (Lab.local(), Lab.open(store, "sorted"))
        others[1].delete_object()
        assert store.keys("object:Lab:sorted*") == []
        for statements in [["self.ranks.update(dict.fromkeys(range(0, 70, 2), 1))"], *calls]:
            code, before = "\n".join(["result = []", *statements]), copy.copy(plain.ranks)
            expected = outcome(lambda code: Lab._run(plain, code), code)
            plain.ranks = before if isinstance(expected, type) else plain.ranks
            assert [outcome(each.do, code) for each in others] == [expected] * 2
        for each in others:
            assert list(dict(each.ranks).items()) == list(plain.ranks.items())
            assert list(each.ranks.irange(3, reverse=True)) == list(plain.ranks.irange(3, reverse=True))


def filled(annotation, count):
    rows = table(annotation)
    rows.do(lambda each: each.update(dict.fromkeys(range(count), 0)))
    return rows


def reads_of(call):
    """Return the number of reads that a call makes, and of the entries that they return."""
    found, read = [], Memory._read
    with patch.object(Memory, "_read", lambda *given: found.append(read(*given)) or found[-1]):
        call()
    return len(found), sum(len(each.entries) for each in found)


def test_first_entries_cost_the_same_reads_in_a_large_map():
    small, large = filled(SortedMap[int, int], 100), filled(SortedMap[int, int], 3000)
    costs = [reads_of(lambda t=each: t.look(lambda rows: list(islice(rows.items(), 10)))) for each in (small, large)]
    assert costs[0] == costs[1] <= (3, 20)


def test_draining_a_queue_in_one_call_reads_each_entry_once():
    queue = filled(SortedMap[int, int], 800)
    assert reads_of(lambda: queue.do(lambda rows: [rows.popitem(0) for _ in range(800)]))[1] < 820
    assert len(queue.rows) == 0


def test_entry_in_the_middle_costs_the_same_reads_in_a_large_map():
    small, large = filled(SortedMap[int, int], 100), filled(SortedMap[int, int], 3000)
    costs = [reads_of(lambda t=each: t.rows.peekitem(len(t.rows) // 2)) for each in (small, large)]
    assert costs[0] == costs[1]


@pytest.mark.parametrize("index", [20, 60, -60])
def test_position_near_an_end_needs_no_read_for_each_change_of_the_call(index):
    def pop_many(rows):
        return [rows.popitem(index) for _ in range(400)]

    rows, found = filled(SortedMap[int, int], 500), []
    assert reads_of(lambda: found.extend(rows.do(pop_many)))[0] < 100
    assert found == pop_many(SortedDict.fromkeys(range(500), 0))


@pytest.mark.parametrize("has_index", [True, False])
@pytest.mark.parametrize("seed", range(5))
def test_positions_count_the_changes_of_the_same_call(seed, has_index):
    def change(rows):
        random, found = Random(seed), []
        for _ in range(random.choice([3, 60])):
            key = random.randrange(-20, 400)
            rows.pop(key, None) if random.random() < 0.4 else rows.update({key + random.choice([0, 0.5]): 1})
            found.append(random.choice([rows.peekitem, rows.popitem])(random.randrange(-len(rows), len(rows))))
        return found

    rows, model = filled(SortedMap[int | float, int], 300), SortedDict.fromkeys(range(300), 0)
    if not has_index:
        del hashes_of(rows)["rows/$order"]
    for _ in range(2):
        assert rows.do(change) == change(model)
    for index in len(model), ~len(model):
        with pytest.raises(IndexError):
            rows.rows.peekitem(index)


def test_draining_a_map_while_adding_to_it_reads_each_entry_once():
    def drain(rows):
        popped = []
        while rows:
            popped.append(key := rows.popitem()[0])
            if key < 1600:
                rows[key + 800] = 0
        return popped

    rows, found = filled(Map[int, int], 800), []
    assert reads_of(lambda: found.extend(rows.do(drain)))[1] <= 2400 + 10  # a new key is looked up too
    assert (sorted(found), len(rows.rows)) == (list(range(2400)), 0)
    with pytest.raises(KeyError, match="empty"):
        rows.do(lambda each: each.popitem())


def test_popitem_finds_the_entries_that_a_failed_nested_command_has_popped():
    class Jobs(Replicated):
        rows: Map[int, int]

        @command
        def fail(self) -> None:
            for _ in range(4):
                self.rows.popitem()
            raise ValueError

        @command
        def drain(self, added: int) -> list[int]:
            self.rows[added] = 0
            with suppress(ValueError):
                self.fail()
            return sorted(self.rows.popitem()[0] for _ in range(len(self.rows)))

        @command
        def fill(self) -> None:
            self.rows.update(dict.fromkeys(range(5), 0))

    (jobs := Jobs.local()).fill()
    assert jobs.drain(5) == list(range(6))


def test_popitem_skips_the_entries_that_a_failed_nested_command_has_added():
    class Jobs(Replicated):
        rows: Map[int, int]

        @command
        def pop_all_and_fail(self) -> None:
            while self.rows:
                self.rows.popitem()
            raise ValueError

        @command
        def replace_and_fail(self) -> None:
            self.rows.clear()
            self.rows.update({1: 0, 2: 0})
            with suppress(ValueError):
                self.pop_all_and_fail()
            self.rows.popitem()
            raise ValueError

        @command
        def add(self, key: int) -> None:
            self.rows[key] = 0

        @command
        def take(self) -> int:
            with suppress(ValueError):
                self.replace_and_fail()
            return self.rows.popitem()[0]

    (jobs := Jobs.local()).add(7)
    assert jobs.take() == 7


def test_iteration_skips_keys_that_are_deleted_or_added_meanwhile():
    def walk(rows):
        for key in rows:
            rows.pop(key + 1, None)
            rows[key + 1000] = 0
            yield key

    assert filled(SortedMap[int, int], 40).do(lambda rows: list(walk(rows))) == list(range(0, 40, 2))


def test_bounds_may_be_other_numbers_and_shorter_tuples():
    rows = table(SortedMap[tuple[str, int], int])
    rows.do(lambda each: each.update(dict.fromkeys([("a", 1), ("b", 1), ("b", 2), ("ba", 0)], 0)))
    assert list(rows.rows.irange(("b",), ("b", math.inf))) == [("b", 1), ("b", 2)]
    assert list(rows.rows.irange(("b", 1.5))) == [("b", 2), ("ba", 0)]
    assert (rows.rows.peekitem(), rows.rows.peekitem(0)) == ((("ba", 0), 0), (("a", 1), 0))
    with pytest.raises(ObjectError, match="only be changed inside a method"):
        rows.rows.popitem()


def test_keys_and_bounds_that_python_cannot_compare_are_refused():
    rows, naive = table(SortedMap[tuple[int, datetime], int]), _NOON.replace(tzinfo=None)
    rows.do(lambda each: each.update({(1, _NOON): 0}))
    for bound in (2, naive), ("1",), 1, [1], (1, _NOON.date()):
        with pytest.raises(TypeError, match="cannot be compared"):
            rows.look(lambda each, bound=bound: each.irange(maximum=bound))
    with pytest.raises(TypeError, match="cannot be compared"):
        rows.do(lambda each: each.update({(2, naive): 0}))
    with pytest.raises(ValueError, match="NaN"):
        rows.rows.irange((math.nan,))


def test_times_in_the_repeated_hour_are_ordered_by_their_instants():
    rows, first = table(SortedMap[datetime, int]), datetime(2027, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
    keys = [first, first.replace(minute=10, fold=1), first.replace(fold=1)]
    rows.do(lambda each: [each.update({key: 0}) for key in keys])
    assert exactly(list(rows.rows)) == exactly(keys)


@pytest.mark.parametrize("key", [Size, int | None, int | str, list[int], frozenset[int], Any, Literal[1, "a"]])
def test_key_type_without_an_order_is_refused(key):
    with pytest.raises(TypeError, match=r"A key of Table\.rows must have an order"):
        table(SortedMap[key, int])


def test_map_without_an_index_is_sorted_by_each_call_which_saves_only_its_own_changes():
    new = table(SortedMap[int, int], filled(Map[int, int], 3000))
    new.do(lambda rows: (rows.popitem(0), rows.update({-5: 1}), rows.popitem()))
    assert (list(new.rows), len(hashes_of(new)["rows/$order"])) == ([-5, *range(1, 2999)], 1)
    new.migrate_object()
    assert len(hashes_of(new)["rows/$order"]) == 2999


def test_caller_with_a_sorted_map_builds_the_index_while_the_leader_still_has_a_map(monkeypatch):
    monkeypatch.setattr(order_index, "SORTED_MAX", order_index.REBUILT_MAX)
    old = filled(Map[int, int], 1100)
    new = table(SortedMap[int, int], old)
    type(new).open(old._replicated_access.connection.store, "local").migrate_object()
    old.do(lambda rows: (rows.pop(0), rows.update({-4: 1})))
    assert list(new.rows) == [-4, *range(1, 1100)]


def test_large_map_refuses_ranges_until_it_is_migrated_and_can_be_changed_meanwhile(monkeypatch):
    monkeypatch.setattr(order_index, "SORTED_MAX", order_index.REBUILT_MAX)
    old = filled(Map[int, int], order_index.REBUILT_MAX + 100)
    new = table(SortedMap[int, int], old)
    new.do(lambda rows: (rows.pop(0), rows.update({-5: 1})))
    with pytest.raises(ObjectError, match=r"index of Table\.rows of 'local' is incomplete: run migrate_object"):
        new.rows.peekitem()
    new.migrate_object()
    old.do(lambda rows: (rows.pop(1), rows.update({-4: 1})))  # as a leader with the older class
    assert list(new.rows) == [-5, -4, *range(2, order_index.REBUILT_MAX + 100)]


def test_small_map_is_sorted_at_once_and_gets_its_index_before_it_grows_large():
    new = table(SortedMap[int, int], filled(Map[int, int], 20))
    assert list(new.rows) == list(range(20))
    new.do(lambda rows: rows.update(dict.fromkeys(range(20, order_index.REBUILT_MAX + 1), 0)))
    assert new.rows.peekitem(0) == (0, 0)


@pytest.mark.parametrize("count", [20, order_index.REBUILT_MAX + 1])
def test_index_is_repaired_after_direct_writes_to_the_hash(count, monkeypatch):
    monkeypatch.setattr(order_index, "SORTED_MAX", order_index.REBUILT_MAX)
    rows = filled(SortedMap[int, int], count)
    hashes_of(rows)["rows"]["-1"] = hashes_of(rows)["rows"].pop("0")
    if count > order_index.REBUILT_MAX:
        with pytest.raises(ObjectError, match="incomplete"):
            rows.rows.peekitem(0)
        rows.migrate_object()
    assert list(rows.rows) == [-1, *range(1, count)]


def test_index_follows_a_renamed_field_and_goes_with_a_removed_one():
    old = filled(SortedMap[int, int], 3)
    renamed = type(
        "Table", (Replicated,), {"__annotations__": {"new": SortedMap[int, int]}}, migrations=[Rename("rows", "new")]
    )
    assert list(reversed(renamed.local(data_of=old).new)) == [2, 1, 0]
    type("Table", (Replicated,), {}, migrations=[Remove("rows")]).local(data_of=old).migrate_object()
    assert [field for field, entries in hashes_of(old).items() if entries] == [""]


def test_dict_becomes_a_sorted_map_with_work_in_proportion_to_its_size():
    def rewritten_share(count):
        new, sizes = table(SortedMap[int, int], filled(dict[int, int], count), migrations=[ToMap("rows")]), []
        while rest := hashes_of(new)[""].get("rows"):
            sizes.append(len(rest))
            new.do(lambda rows: rows.update({0: len(sizes)}))
        new.migrate_object()
        assert list(new.rows) == list(range(count))
        return sum(sizes) / sizes[0]

    with patch("typed_raft.objects.execution.hashes._MOVED_MIN", 10):
        assert rewritten_share(3000) < 40
