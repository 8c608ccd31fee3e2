"""Values, constants and hooks: each keeps its meaning, or is refused with advice that works."""

import logging
import operator
import re
import string
import struct
import uuid
from collections import Counter, OrderedDict, defaultdict
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from random import Random
from types import MappingProxyType
from typing import ClassVar, Final, NamedTuple

import attrs
import msgspec
import pydantic
import pytest
import structlog
from packaging.version import Version

from tests.typed_raft.objects.local_objects import Table, holder_of
from typed_raft import Convert, Map, Replicated, SortedMap, Timer, command, query
from typed_raft.objects.worker.loading import digest_of


def test_counter_counts_as_in_plain_python():
    holder, inside = holder_of(Counter[str])
    for _ in range(3):
        inside(lambda it: it.rows.setdefault(1, Counter()).update({"ä": 2}))
    assert (type(holder.rows[1]), holder.rows[1]["ä"], holder.rows[1]["b"]) == (Counter, 6, 0)


@pytest.mark.parametrize("value", [Counter(a=1), defaultdict(int, a=1), OrderedDict(a=1)])
def test_subclass_of_dict_is_refused_as_a_value_and_an_argument_but_not_as_a_result(value):
    class Sales(Replicated):
        @query
        def report(self) -> list[dict[str, int]]:
            return [value]

    table = Table(Map[int, list[dict[str, int]]])
    for store in table.set, table.object.put:
        with pytest.raises(TypeError, match=rf"the {type(value).__name__} would be read back .*write dict\(value\)"):
            store(1, [value])
        store(1, [dict(value)])
    assert Sales.local().report() == [{"a": 1}]


def test_equal_subclass_is_refused_in_place_of_a_nested_collection():
    table = Table(Map[int, list[dict[str, dict[str, int]]]]).set(1, [{"a": {}}])
    with pytest.raises(TypeError, match=r"the Counter would be read back .*write dict\(value\)"):
        table(lambda it: it.rows[1][0].update(a=Counter()))
    table(lambda it: it.rows[1][0].update(a={}))


def test_nested_collection_with_another_spelling_is_read_without_a_write_and_keeps_its_refusal():
    table = Table(Map[int, list[dict[str, float]]]).set(1, [])
    table.stored["1"] = '[{"a":1}]'
    assert repr(table(lambda it: it.rows[1])) == repr(table.object.rows[1]) == "[{'a': 1.0}]"
    assert table.stored == {"1": '[{"a":1}]'}
    with pytest.raises(TypeError, match="the OrderedDict would be read back"):
        table(lambda it: it.rows[1].append(OrderedDict(it.rows[1].pop())))
    table(lambda it: it.rows[1][0].update(a=2))
    assert table.stored == {"1": '[{"a":2.0}]'}


@pytest.mark.parametrize(
    ("annotation", "make"),
    [
        (date, lambda cls: cls(2027, 1, 2)),
        (date | None, lambda cls: cls(2027, 1, 2)),
        (tuple[int, date], lambda cls: (1, cls(2027, 1, 2))),
        (dict[date, int], lambda cls: {cls(2027, 1, 2): 1}),
        (set[date], lambda cls: {cls(2027, 1, 2)}),
        (tuple[datetime, date], lambda cls: (datetime(2027, 1, 2, tzinfo=UTC), cls(2027, 1, 2))),
    ],
)
def test_equal_subclass_is_refused_in_place_of_a_nested_date(annotation, make):
    table = Table(Map[int, list[annotation]]).set(1, [make(date)] * 3)
    with pytest.raises(TypeError, match="the Holiday would be read back as a date"):
        table(lambda it: it.rows[1].__setitem__(1, make(type("Holiday", (date,), {}))))


@pytest.mark.parametrize("cls", [list, set, tuple])
def test_equal_subclass_is_refused_between_collections_of_the_declared_class(cls):
    table = Table(Map[int, list[list[cls[int]]]]).set(1, [[cls([1])] * 3])
    with pytest.raises(TypeError, match=f"the Own would be read back as a {cls.__name__}"):
        table(lambda it: it.rows[1][0].__setitem__(1, type("Own", (cls,), {})([1])))


def test_equal_subclass_is_refused_in_a_new_field_of_a_record_and_as_its_default():
    def day(factory):
        return make_dataclass("Day", [("name", str), ("sold", dict[str, int], field(default_factory=factory))])

    old = Table(Map[int, first := make_dataclass("Day", [("name", str)])]).set(1, first("Monday"))
    with pytest.raises(TypeError, match="the Counter would be read back"):
        Table(Map[int, day(dict)], old)(lambda it: setattr(it.rows[1], "sold", Counter()))
    with pytest.raises(TypeError, match="the Counter would be read back"):
        Table(Map[int, day(Counter)], old)(lambda it: it.rows[1].name)
    assert Table(Map[int, day(Counter)], old).object.rows[1].sold == {}


def test_memoryview_is_stored_as_bytes():
    assert Table(Map[int, bytes]).set(1, memoryview(b"a")).object.rows[1] == b"a"


def test_field_or_method_hides_no_type_from_the_other_annotations():
    class Diary(Replicated):
        date: date | None = None

        @query
        def list(self) -> list[date]:
            return [self.date]

        @command
        def move(self, to: date) -> list[date]:
            self.date = to
            return self.list()

    assert Diary.local().move(date(2027, 1, 2)) == [date(2027, 1, 2)]


@dataclass(frozen=True)
class Box:
    content: object


@dataclass(unsafe_hash=True)
class Totals:
    sold: int = 0


class Amount:
    """A value with a hash of its contents."""

    def __init__(self, **contents):
        vars(self).update(contents)

    def __eq__(self, other):
        return vars(self) == vars(other)

    def __hash__(self):
        return hash(tuple(vars(self)))


class SealedAmount(Amount):
    def __setattr__(self, name, value):
        raise AttributeError(name)


class AmountWithSetter(Amount):
    cents = property(lambda self: self._cents, lambda self, cents: vars(self).update(_cents=cents))


class AmountWithDefault(Amount):
    cents = 0


class AmountWithParts(Amount):
    parts = property(lambda self: self._parts)


class AmountWithCopies(Amount):
    parts = property(lambda self: list(self._parts))


class HashableDict(dict):
    def __hash__(self):
        return hash(frozenset(self.items()))


class Ticket:
    def __hash__(self):
        return id(self)


def with_constant(value, annotation=Final):
    return type("Show", (Replicated,), {"__annotations__": {"limit": annotation}, "limit": value})


@pytest.mark.parametrize(
    "value",
    [
        *(Totals(), Box([]), (Box(Totals()),), Random(1), MappingProxyType({1: []}), iter(())),
        *(Amount(cents=1), AmountWithSetter(_cents=1), SealedAmount(parts=[]), Ticket()),
        *(AmountWithDefault(), AmountWithParts(_parts=[]), HashableDict()),
    ],
)
def test_constant_that_can_change_is_refused_until_it_is_a_class_variable(value):
    with pytest.raises(TypeError, match=r"(?s)Show.limit would not be stored.*limit: ClassVar"):
        with_constant(value)
    assert with_constant(value, ClassVar).limit is value


@pytest.mark.parametrize(
    "value",
    [
        *(Box((1, "a")), re.compile("a"), Fraction(1, 3), MappingProxyType({1: 2}), len, int | None, ...),
        *(Decimal(1), Path("a"), struct.Struct("i"), string.Template("$a"), operator.itemgetter(1), msgspec.UNSET),
        *(logging.getLogger("a"), logging.LoggerAdapter(logging.getLogger("a")), structlog.get_logger()),
        *(pydantic.TypeAdapter(int), msgspec.json.Decoder(int), msgspec.json.Encoder()),
        *(Version("1.4"), msgspec.Meta(gt=0)),
        *(Amount(_cents=1), SealedAmount(cents=1), Box(Version("2")), AmountWithCopies(_parts=(1,))),
    ],
    ids=lambda value: type(value).__name__,
)
def test_immutable_constant_is_accepted(value):
    assert with_constant(value).local().limit is value


def test_final_field_is_refused_until_it_is_an_ordinary_one():
    with pytest.raises(TypeError, match="declare it without Final"):
        with_constant(field(default_factory=uuid.uuid4), Final[uuid.UUID])
    assert type(with_constant(field(default_factory=uuid.uuid4), uuid.UUID).local().limit) is uuid.UUID


@dataclass
class Order:
    price: int
    id: uuid.UUID = field(init=False)
    total: int = field(init=False)

    def __post_init__(self):
        self.id, self.total = uuid.uuid4(), 2 * self.price


def test_argument_keeps_its_generated_id_but_cannot_bypass_a_computed_field():
    table, order = Table(Map[int, Order]), Order(5)
    table.object.put(1, order)
    assert table.object.rows[1] == order
    order.total = 0
    with pytest.raises(TypeError, match="run again on an argument"):
        table.object.put(1, order)


def test_caller_in_another_language_gets_a_generated_id():
    table, given = Table(Map[int, Order]), uuid.UUID(int=0)
    table.object._replicated_access.connection.store.run("put", f'[1,{{"price":5,"id":"{given}","total":0}}]')
    assert (table.object.rows[1].id != given, table.object.rows[1].total) == (True, 10)


@pytest.mark.parametrize("kind", ["dataclass", "struct", "attrs"])
def test_record_that_its_check_has_come_to_reject_is_read_and_moved_but_not_added(kind):
    clock = [0]

    def check(record, *_):
        if record.until <= clock[0]:
            raise ValueError("it must end in the future")

    body = {"__annotations__": {"until": int}, "__post_init__": check}
    cls = {
        "dataclass": lambda: dataclass(type("Hold", (), body)),
        "struct": lambda: msgspec.defstruct("Hold", [("until", int)], namespace={"__post_init__": check}),
        "attrs": lambda: attrs.define(type("Hold", (), {**body, "until": attrs.field(validator=check)}), on_setattr=[]),
    }[kind]()
    table = Table(Map[int, cls]).set(1, ended := cls(1)).set(2, cls(9))
    clock[0] = 1
    table(lambda it: it.rows.update({3: it.rows.pop(1)}))
    assert table.object.rows[3] == ended
    for add in lambda: table.object.put(4, ended), lambda: table(lambda it: setattr(it.rows[2], "until", 0)):
        with pytest.raises(TypeError, match="it must end in the future"):
            add()


def to_cents(euros: int) -> int:
    return 100 * euros


class Money(pydantic.BaseModel):
    amount: int


def test_convert_names_a_class_in_a_union_that_only_pydantic_decodes():
    class Bill(pydantic.BaseModel):
        total: Money
        tip: Money | pydantic.HttpUrl

    old = Table(Map[int, Bill]).set(1, Bill(total=Money(amount=50), tip=Money(amount=2)))
    migrations = [Convert("rows.*.total.amount", to_cents)]
    with pytest.raises(TypeError, match=re.escape("Convert('rows.*.tip.amount', to_cents)")):
        Table(Map[int, Bill], old, options={"migrations": migrations})
    migrations.append(Convert("rows.*.tip.amount", to_cents))
    assert Table(Map[int, Bill], old, options={"migrations": migrations}).object.rows[1].tip.amount == 200


class Price(NamedTuple):
    amount: int


class Euros(NamedTuple):
    amount: int


def test_converted_class_in_the_keys_of_a_map_needs_a_copy():
    def in_cents(old: Euros) -> Price:
        return Price(100 * old.amount)

    old = Table(SortedMap[Price, Price]).set(Price(1), Price(2))
    options = {"migrations": [Convert("rows.*", in_cents)]}
    with pytest.raises(TypeError, match="Declare those keys with a copy of that class"):
        Table(SortedMap[Price, Price], old, options=options)
    assert dict(Table(SortedMap[Euros, Price], old, options=options).object.rows) == {Euros(1): Price(200)}


def test_digest_of_a_class_covers_no_file_of_typed_raft():
    class Plain(Replicated):
        timer: int | None = None

    class Timed(Replicated):
        timer: Timer | None = None

    assert digest_of(Plain) == digest_of(Timed)
