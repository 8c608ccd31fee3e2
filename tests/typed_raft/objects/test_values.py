"""Types that applications have, values in exceptions, and mistakes that would lose a change."""

import functools
import pydoc
import subprocess
import sys
import types
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta, tzinfo
from decimal import Decimal
from enum import IntEnum
from typing import Annotated, Any, Generic, Literal, TypeVar
from zoneinfo import ZoneInfo

import msgspec
import pydantic
import pytest

import typed_raft
from tests.layout import ROOT
from tests.typed_raft.objects.classes import Bank, Card, Cash, Lab, Row
from tests.typed_raft.objects.generated_types import Level, Size
from typed_raft import Map, ObjectError, RemoteError, Replicated, command, query
from typed_raft.objects.values.codec import Codec
from typed_raft.objects.values.keys import KeyCodec

BERLIN = ZoneInfo("Europe/Berlin")
T = TypeVar("T")


class Customer(pydantic.BaseModel, extra="allow"):
    name: str = pydantic.Field(alias="Name")
    age: int = pydantic.Field(0, ge=0)
    site: pydantic.HttpUrl | None = None
    since: pydantic.AwareDatetime | None = None
    friends: "list[Customer]" = []


@pydantic.dataclasses.dataclass
class Positive:
    number: pydantic.PositiveInt


@dataclass
class Box(Generic[T]):
    content: list[T]
    size: int = field(init=False)

    def __post_init__(self):
        self.size = len(self.content)


class Crm(Replicated):
    customers: Map[str, Customer]

    @command
    def put(self, customer: Customer) -> Customer:
        self.customers[customer.name] = customer
        return customer

    @command
    def set_age(self, name: str, age: int) -> None:
        self.customers[name].age = age


def test_pydantic_model_keeps_its_fields_extras_and_unset_fields_and_is_validated():
    crm = Crm.local()
    since = datetime(2027, 1, 1, tzinfo=BERLIN)
    ann = Customer(Name="ann", site="https://example.org/", since=since, friends=[Customer(Name="bob")], note=[1])
    for copy in crm.put(ann), crm.customers["ann"]:
        assert (copy, copy.since.tzinfo, copy.model_fields_set) == (ann, BERLIN, ann.model_fields_set)
    with pytest.raises(TypeError, match="greater than or equal to 0"):
        crm.set_age("ann", -1)
    assert crm.customers["ann"].age == 0


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (Box[datetime], Box([datetime(2027, 1, 1, tzinfo=BERLIN)])),
        (Box[Cash | Card], Box([Card(Decimal(1)), Cash(Decimal(1))])),
        (dict[datetime, int], {datetime(2027, 1, 1, tzinfo=BERLIN): 1}),
        (pydantic.RootModel[list[int]], pydantic.RootModel[list[int]]([1])),
        (Positive, Positive(1)),
    ],
)
def test_value_of_a_generic_or_pydantic_type_reads_back_the_same(annotation, value):
    codec = Codec(annotation, "x")
    assert repr(codec.decode(codec.encode_checked(value))) == repr(value)


class Summer(tzinfo):
    def utcoffset(self, moment):
        return moment and timedelta(hours=1 + (3 < moment.month < 11))


class Labelled(dict):
    def __init__(self, label):
        self.label = label


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (datetime, datetime(2027, 1, 1, tzinfo=Summer())),
        (Any, Counter("a")),
        (dict[str, Any], {"level": Level.LOW}),
        (Box[Any] | None, Box([(1, 2)])),
        (Level, IntEnum("Other", {"ONE": Level.LOW.value}).ONE),
        (dict[str, int], Labelled("sales")),
        (Any, (1, 2)),
        (Any, datetime(2027, 1, 1, tzinfo=BERLIN)),
        (Annotated[list[datetime], msgspec.Meta(min_length=1)], []),
    ],
)
def test_value_that_would_lose_its_type_or_meaning_is_refused(annotation, value):
    with pytest.raises(TypeError, match=r"^x (cannot be stored as it is|does not match)"):
        Codec(annotation, "x").encode_checked(value)


@dataclass
class Tagged:
    tags: Sequence[str] = ()
    extra: Any = None


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (list[int], (1,), [1]),
        (Sequence[int] | None, (1,), [1]),
        (Tagged, Tagged(), Tagged([])),
        (tuple[list[int], Any], ((1,), [1]), ([1], [1])),
        (Counter[str], {"a": 1}, Counter("a")),
        (Mapping[int, Any], {Level.LOW: []}, {Level.LOW.value: []}),
        (int, Level.LOW, Level.LOW.value),
        (Size, "s", Size.SMALL),
        (frozenset[int], {1}, frozenset({1})),
        (Decimal, 1.5, Decimal("1.5")),
    ],
)
def test_equal_value_becomes_the_declared_type(annotation, value, expected):
    class Holder(Replicated):
        default: annotation = value
        rows: Map[int, annotation]

        @command
        def store(self, given: annotation) -> annotation:
            self.rows[1], self.rows[2] = value, given
            return value

    holder = Holder.local()
    assert repr([holder.store(value), holder.default, holder.rows[1], holder.rows[2]]) == repr([expected] * 4)


def test_key_may_be_a_union_of_literals():
    assert KeyCodec(Literal["a"] | Literal["b"], "x").name_of("b") == "b"  # as aliases give it


def test_result_has_a_zone_only_for_a_caller_that_asks_for_it():
    class Calendar(Replicated):
        days: list[datetime] = [datetime(2027, 3, 27, 9, tzinfo=BERLIN)]  # noqa: RUF012  # every object gets a copy

    calendar = Calendar.local()
    plain = calendar._replicated_access.connection.store.execute_command("OCALL_RO", b"", b"days", b"{}")
    assert (plain, calendar.days[0].tzinfo) == (b'["2027-03-27T09:00:00+01:00"]', BERLIN)


def test_json_of_zones_and_unions_is_as_documented():
    assert Codec(datetime, "x").encode(datetime(2027, 3, 27, 9, tzinfo=BERLIN)) == (
        b'"2027-03-27T09:00:00+01:00[Europe/Berlin]"'
    )
    assert Codec(Cash | Card, "x").encode(Card(Decimal(1))) == b'{"$type":"Card","amount":"1"}'
    with pytest.raises(TypeError, match=r"Expected `\$type` with one of Cash, Card"):
        Codec(Cash | Card, "x").decode(b'{"amount":"1"}')
    with pytest.raises(TypeError, match="Unknown time zone 'Mars'"):
        Codec(datetime, "x").decode(b'"2027-03-27T09:00:00+01:00[Mars]"')


@dataclass(frozen=True, slots=True)
class FrozenError(Exception):
    amount: Decimal


def raised_by(error):
    class Thrower(Replicated):
        @query
        def throw(self) -> None:
            raise error

    try:
        Thrower.local().throw()
    except Exception as caught:  # noqa: BLE001  # the test's subject
        return caught


def test_exception_keeps_its_slots_and_built_in_attributes():
    assert raised_by(FrozenError(Decimal("1.50"))).amount == Decimal("1.50")
    assert str(raised_by(FileNotFoundError(2, "No such file", "a.txt"))) == "[Errno 2] No such file: 'a.txt'"
    assert raised_by(StopIteration(Size.SMALL)).value is Size.SMALL


def test_exception_with_a_value_that_cannot_be_sent_is_also_a_remote_error():
    error = raised_by(ValueError(range(3)))
    assert isinstance(error, ValueError)
    assert isinstance(error, RemoteError)
    assert str(error) == "<not sent: range(0, 3)>"


def logged(method):
    @functools.wraps(method)
    def wrapper(*arguments, **keywords):
        return method(*arguments, **keywords)

    return wrapper


class Mixin:
    def reserve(self):
        self.rows[1].taken.append("ann")


class Forgetful(Mixin, Lab):
    def enqueue(self):
        self.queue.append(Row())

    def raise_prices(self):
        for row in self.rows.values():
            row.price = 1.0

    def read_and_put(self):
        row = self.rows[1]
        row.price = 2.0
        self.put(1, row)
        return len(self.queue)

    def save_a_part(self):
        row = self.rows[1]
        row.taken.append("ann")
        self.put(1, Row(taken=row.taken))

    @logged
    @command
    def above(self) -> None: ...

    @command
    @logged
    def below(self, step: int) -> int:
        self.enqueue()
        return step


@pytest.mark.parametrize("name", ["enqueue", "raise_prices", "reserve"])
def test_method_without_command_raises_if_it_changes_a_value_in_place(name):
    (lab := Forgetful.local()).put(1, Row())
    with pytest.raises(ObjectError, match=f"Forgetful.{name} changed a copy .* mark it with @command"):
        getattr(lab, name)()


def test_method_without_command_may_read_call_commands_and_help_a_command():
    (lab := Forgetful.local()).put(1, Row())
    assert (lab.below(3), lab.read_and_put(), lab.rows[1].price) == (3, 1, 2.0)
    lab.save_a_part()
    assert lab.rows[1].taken == ["ann"]


def test_decorator_above_command_is_explained():
    with pytest.raises(TypeError, match="Put @command or @query first"):
        Forgetful.local().above()


@pytest.mark.parametrize("copy", [dict, lambda view: {**view}, lambda view: dict(view.items())])
def test_copy_of_a_map_is_one_query_and_later_lookups_are_current(copy, monkeypatch):
    bank, sent = Bank.local(), []
    bank.deposit("ann")
    bank.deposit("bob")
    view, memory = bank.balances, bank._replicated_access.connection.store
    execute = memory.execute_command
    monkeypatch.setattr(memory, "execute_command", lambda *words, **_: sent.append(words) or execute(*words))
    assert (copy(view), len(sent)) == ({"ann": 1, "bob": 1}, 1)
    keys = list(view.keys())
    bank.deposit("ann")
    assert {key: view[key] for key in keys} == {"ann": 2, "bob": 1}


def test_class_may_name_a_later_class_without_quotes(monkeypatch):
    monkeypatch.setitem(sys.modules, "later", module := types.ModuleType("later"))
    source = """
class Table(Replicated):
    rows: Map[str, Row]
    def helper(self) -> Row: ...
    @command
    def put(self, row: Row) -> Row:
        return self.rows.setdefault("a", row)
@dataclass
class Row:
    inner: Row | None = None
"""
    vars(module).update(Replicated=Replicated, Map=Map, command=command, dataclass=dataclass)
    exec(source, vars(module))
    assert module.Table.local().put(module.Row(module.Row())) == module.Row(module.Row())


@pytest.mark.processes
def test_command_is_the_decorator_also_after_the_module_of_that_name_was_imported():
    program = "import typed_raft.command; print(type(typed_raft.command).__name__); typed_raft.command.main(['-h'])"
    assert subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True).startswith("function\nusage:")
    assert "Mark a method" in pydoc.render_doc(typed_raft.command)
