"""Stored values that cannot be built, changes in place that JSON does not show, and reads from outside."""

import math
import threading
from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from functools import cached_property
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

import attrs
import msgspec
import pydantic
import pytest
from hypothesis import HealthCheck, assume, given, settings
from hypothesis import strategies as st

from tests.sizes import sized
from tests.typed_raft.objects.generated_types import TYPES, exactly
from tests.typed_raft.objects.local_objects import holder_of
from typed_raft import Map, ObjectError, Replicated, SortedMap, command, query

generated = settings(max_examples=sized(200), deadline=None, suppress_health_check=list(HealthCheck))
FAILURES = {}
"""The exception that building a record raises, by its number."""


def fail_if_listed(self, *_):
    if self.number in FAILURES:
        raise FAILURES[self.number]("listed")


@dataclass
class AsDataclass:
    number: int
    __post_init__ = fail_if_listed


@attrs.define
class AsAttrs:
    number: int = attrs.field(validator=fail_if_listed)


class AsStruct(msgspec.Struct):
    number: int
    __post_init__ = fail_if_listed


class AsModel(pydantic.BaseModel):
    number: int

    def model_post_init(self, _context, /):
        fail_if_listed(self)


def outcome(function, *arguments):
    try:
        return exactly(function(*arguments))
    except Exception as error:  # noqa: BLE001  # compared with the model's
        return type(error)


READS = {
    "item": lambda rows, key: rows[key],
    "get": lambda rows, key: rows.get(key),
    "in": lambda rows, key: key in rows,
    "in keys": lambda rows, key: key in rows.keys(),  # noqa: SIM118  # the test's subject
    "len": lambda rows, _: len(rows),
    "keys": lambda rows, _: sorted(rows),
    "items": lambda rows, _: sorted(rows.items(), key=lambda each: each[0]),
    "values": lambda rows, _: len(list(rows.values())),
    "dict": lambda rows, _: len(dict(rows)),
}


@pytest.mark.sweep
@generated
@given(
    st.sampled_from([AsDataclass, AsAttrs, AsStruct, AsModel]),
    st.sampled_from([KeyError, AttributeError, IndexError, StopIteration, AssertionError, ValueError, OSError]),
    st.lists(st.tuples(st.sampled_from([*READS, "replace", "delete", "setdefault", "pop"]), st.integers(0, 3))),
)
def test_value_whose_constructor_raises_is_an_error_and_can_be_replaced_or_deleted(cls, error, steps):
    assume(error is not ValueError or cls is AsModel)  # a record that a check has come to reject stays readable
    FAILURES.clear()
    holder, inside = holder_of(cls)
    plain = {key: cls(number=key) for key in range(3)}
    inside(lambda self: self.rows.update(plain))
    FAILURES.update({0: error, 1: error})
    for name, key in steps:
        broken = {key for key, each in plain.items() if each.number in FAILURES}
        change = {
            "replace": lambda rows, key: rows.update({key: cls(number=9)}),
            "delete": lambda rows, key: rows.__delitem__(key),
            "setdefault": lambda rows, key: rows.setdefault(key, cls(number=9)),
            "pop": lambda rows, key: rows.pop(key, None),
        }
        action = (READS | change)[name]
        builds = broken if name in {"items", "values", "dict"} else broken & {key}
        is_refused = builds and name not in {"in", "in keys", "len", "keys", "replace", "delete"}
        expected = ObjectError if is_refused else outcome(action, plain, key)
        assert outcome(inside, lambda self, action=action, key=key: action(self.rows, key)) == expected
        if name in READS:
            assert outcome(action, holder.rows, key) == expected


@pytest.mark.sweep
@generated
@given(TYPES, st.sampled_from([Map, SortedMap]), st.data())
def test_read_from_outside_gives_what_it_gives_inside_and_on_a_dict(typed, kind, data):
    plain = data.draw(st.dictionaries(st.integers(0, 2), typed.values))
    holder, inside = holder_of(typed.annotation, kind)
    inside(lambda self: self.rows.update(plain))
    for read in READS.values():
        expected = outcome(read, plain, 1)
        assert outcome(read, holder.rows, 1) == expected
        assert outcome(inside, lambda self, read=read: read(self.rows, 1)) == expected


def test_error_names_the_value_and_the_exception(monkeypatch):
    holder, inside = holder_of(AsDataclass)
    inside(lambda self: self.rows.update({7: AsDataclass(70)}))
    monkeypatch.setitem(FAILURES, 70, KeyError)
    with pytest.raises(ObjectError, match=r"Holder.rows\[7\] of 'local' cannot be read: building it raised KeyError"):
        holder.rows.get(7)


def test_key_error_in_the_callers_own_copy_does_not_look_like_a_missing_entry(monkeypatch):
    holder, inside = holder_of(AsDataclass)
    inside(lambda self: self.rows.update({7: AsDataclass(70)}))
    memory = holder._replicated_access.connection.store
    execute = memory.execute_command

    def fail_after_the_reply(*words, **_):
        reply = execute(*words)
        monkeypatch.setitem(FAILURES, 70, KeyError)
        return reply

    monkeypatch.setattr(memory, "execute_command", fail_after_the_reply)
    with pytest.raises(ObjectError, match=r"Holder\.rows cannot be read: building it raised KeyError"):
        holder.rows.get(7)


def test_default_factory_that_raises_does_not_look_like_a_missing_attribute():
    class Settings(Replicated):
        zone: str = field(default_factory=lambda: math.zone)

        @query
        def read(self) -> str:
            return getattr(self, "zone", "")

    with pytest.raises(ObjectError, match=r"Settings\.zone of 'local' cannot be read: .*AttributeError"):
        Settings.local().read()


def test_both_times_of_a_repeated_hour_are_read_from_outside():
    holder, inside = holder_of(int, SortedMap, datetime)
    times = [datetime(2027, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"), fold=fold) for fold in (0, 1)]
    inside(lambda self: self.rows.update(zip(times, (1, 2), strict=True)))
    assert (list(holder.rows.values()), [key.fold for key, _ in holder.rows.items()]) == ([1, 2], [0, 1])


@dataclass
class Account:
    amounts: list[int]
    extra: Any = None
    note = ""

    def __post_init__(self):
        self.lock = threading.Lock()

    @cached_property
    def greatest(self):
        return max(self.amounts)


@pytest.mark.parametrize(
    ("annotation", "value", "change"),
    [
        (Account, Account([1]), lambda account: setattr(account, "history", ["opened"])),
        (Account, Account([1]), lambda account: setattr(account, "note", "new")),
        (Account, Account([1], [1]), lambda account: setattr(account, "extra", (1,))),
        (list[float | None], [None], lambda numbers: numbers.__setitem__(0, math.nan)),
        (dict[str, Any], {"price": "1.5"}, lambda entries: entries.update(price=Decimal("1.5"))),
    ],
)
def test_change_in_place_that_json_does_not_show_is_refused(annotation, value, change):
    _, inside = holder_of(annotation)
    inside(lambda self: self.rows.update({1: value}))
    with pytest.raises(TypeError, match=r"cannot be stored as (it is|JSON: the float nan)"):
        inside(lambda self: change(self.rows[1]))


def test_lock_and_cached_property_of_a_record_do_not_prevent_a_change():
    holder, inside = holder_of(Account)
    inside(lambda self: self.rows.update({1: Account([1])}))
    inside(lambda self: self.rows[1].amounts.append(self.rows[1].greatest + 1))
    assert (holder.rows[1].amounts, holder.rows[1].greatest) == ([1, 2], 2)


def test_default_of_a_new_field_is_not_shared_and_has_its_declared_type():
    class Old(NamedTuple):
        number: int

    class New(NamedTuple):
        number: int
        tags: list[str] = []  # noqa: RUF012  # the test's subject
        price: Decimal = 0

    old, inside = holder_of(Old)
    inside(lambda self: self.rows.update({1: Old(1), 2: Old(2)}))

    class Holder(Replicated):
        rows: Map[int, New]

        @command
        def tag(self, key: int) -> str:
            self.rows[key].tags.append("sold")
            return repr(self.rows[key].price)

    new = Holder.local(data_of=old)

    assert new.tag(1) == repr(new.rows[2].price) == "Decimal('0')"
    assert (new.rows[1].tags, new.rows[2].tags) == (["sold"], [])
