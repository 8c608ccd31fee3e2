"""Bases, mixins and type arguments mean what they mean in plain Python, and a likely mistake is refused."""

import re
import types
import typing
from collections import deque
from dataclasses import dataclass
from typing import Any, ClassVar, Final, Generic, Protocol, TypeVar

import pytest
from typing_extensions import TypedDict

from tests.sizes import sized
from tests.typed_raft.objects.local_objects import hashes
from tests.typed_raft.objects.seeded_families import load
from tests.typed_raft.objects.seeded_hierarchies import NAMES, hierarchy
from typed_raft import Convert, Map, ObjectError, Replicated, command, query
from typed_raft.objects.replicated import schema_of

T = TypeVar("T")


@dataclass
class User:
    name: str


class Repository(Replicated, Generic[T]):
    rows: Map[str, T]

    @command
    def put(self, key: str, row: T) -> None:
        self.rows[key] = row

    @query
    def get(self, key: str) -> T:
        return self.rows[key]


def item_type(cls):
    """Return the type that the bases of a plain class give to the `T` of the hierarchy's root; None without one."""

    def through(base):
        origin, arguments = typing.get_origin(base) or base, typing.get_args(base)
        if origin.__name__ == "C0":
            yield from arguments
        for inner in (
            each for parent in vars(origin).get("__orig_bases__", origin.__bases__) for each in through(parent)
        ):
            is_open = inner is T or getattr(inner, "__parameters__", ())
            yield inner if not (is_open and arguments) else arguments[0] if inner is T else inner[arguments[0]]

    return {each for each in through(cls) if each is not T} or {T}


@pytest.mark.sweep
def test_generated_hierarchies_have_the_defaults_and_types_of_plain_python():
    compared = 0
    for seed in range(sized(600)):
        source = hierarchy(seed).replace('T = TypeVar("T")\n', "")
        try:
            plain = load(source, T=T, Replicated=type("Replicated", (), {})).Last
        except TypeError:  # no order of the bases exists
            continue
        cls = load(source, T=T, Replicated=Replicated).Last
        made, hints = cls.local(), typing.get_type_hints(plain)
        assert [getattr(made, n, None) for n in NAMES] == [getattr(plain, n, None) for n in NAMES], source
        types = {name: field.values.type.annotation for name, field in schema_of(cls).fields.items()}
        assert types.pop("rows") in [
            list[each][typing.Any] if list[each].__parameters__ else list[each] for each in item_type(plain)
        ], source
        assert types == {name: hints[name] for name in "abcd" if name in hints}, source
        compared += 1
    assert compared >= sized(500)


def test_type_argument_of_a_base_checks_its_fields_and_methods():
    class Lists(Repository[list[T]]): ...

    class Stock(Repository[int]): ...

    class Teams(Lists[User]): ...

    with pytest.raises(TypeError, match=r"Argument 'row' of Stock\.put"):
        Stock.local().put("tea", "five")
    (teams := Teams.local()).put("a", [User("ann")])
    assert teams.get("a") == teams.rows["a"] == [User("ann")]


def test_values_from_before_the_argument_was_checked_can_be_read_changed_and_corrected(caplog):
    class Log(Repository[T]):
        lines: list[T] = []  # noqa: RUF012  # every object gets a copy

        @command
        def add(self, line: T, *, replaces: bool = False) -> None:
            self.lines = [*self.lines[: 0 if replaces else None], line]

    class Numbers(Log[int]): ...

    old = Log.local()  # `T` is `Any`, as it was for every subclass in 1.0.0
    old.put("tea", "five"), old.put("rice", 2), old.add("one")
    (new := Numbers.local(data_of=old)).add(2)
    assert (new.get("tea"), dict(new.rows), new.lines) == ("five", {"tea": "five", "rice": 2}, ["one", 2])
    assert "Numbers.rows contradicts the type argument" in caplog.text
    new.put("tea", 5), new.add(3, replaces=True), new.migrate_object()
    assert (new.get("tea"), new.lines) == (old.get("tea"), old.lines) == (5, [3])


def test_value_that_does_not_fit_is_an_error_in_an_object_that_always_had_the_argument():
    class Stock(Repository[int]): ...

    (stock := Stock.local()).put("tea", 5)
    hashes(stock)["rows"]["tea"] = '"five"'
    with pytest.raises(ObjectError, match="does not match its annotation"):
        stock.get("tea")


def test_default_that_contradicts_the_argument_is_refused():
    class Cell(Replicated, Generic[T]):
        value: T = None

    with pytest.raises(TypeError, match=r"default of Number\.value.*derive from Cell\[Any\]"):

        class Number(Cell[int]): ...

    class Optional(Cell[int | None]): ...

    assert Optional.local().value is None


def test_type_argument_may_name_a_class_that_is_defined_later():
    source = "class Users(Repository['Late']): ...\n@dataclass\nclass Late:\n    name: str\n"
    module = load(source, Repository=Repository, dataclass=dataclass)
    (users := module.Users.local()).put("a", module.Late("ann"))
    assert users.get("a") == module.Late("ann")


def test_type_parameter_in_the_class_statement_is_found_from_postponed_annotations():
    source = """from __future__ import annotations
from typed_raft import Replicated, command
class Stack[V](Replicated):
    items: list[V] = []
    @command
    def push(self, item: V) -> None: self.items.append(item)
class Numbers(Stack[int]): ...
"""
    with pytest.raises(TypeError, match=r"Argument 'item' of Numbers\.push"):
        load(source).Numbers.local().push("five")


@pytest.mark.parametrize("argument", [type("Lock", (), {}), "Unknown"])
def test_type_argument_that_cannot_be_stored_is_refused(argument):
    with pytest.raises(TypeError, match=r"(Lock|Unknown).*derive from Repository.Any"):
        types.new_class("Rows", (Repository[argument],)).local()

    class Rows(Repository[Any]): ...

    (rows := Rows.local()).put("a", {"n": 1})
    assert rows.get("a") == {"n": 1}


def test_typed_dict_as_a_type_argument_is_checked():
    class Rows(Repository[TypedDict("Row", {"n": int})]): ...

    with pytest.raises(TypeError, match="Argument 'row'"):
        Rows.local().put("a", {"n": "five"})


def test_type_argument_that_only_helpers_use_need_not_be_storable():
    class Base(Replicated, Generic[T]):
        def helper(self, value: T) -> T:
            return value

    class Child(Base[type("Lock", (), {})]): ...

    assert Child.local().helper(1) == 1


def test_constant_of_a_later_base_is_not_hidden_by_an_inherited_field():
    class Account(Replicated):
        limit: int = 1

    class Audited(Account): ...

    class Fixed(Account):
        limit: ClassVar[int] = 7

    class Both(Audited, Fixed): ...

    assert (Both.local().limit, Both.limit, Audited.local().limit) == (7, 7, 1)


def test_protocol_as_a_base_and_a_query_named_like_a_type_work():
    class Named(Protocol):
        def list(self) -> "list[str]": ...

    class Names(Replicated, Named):
        names: "list[str]" = ["ann"]  # noqa: RUF012  # every object gets a copy

        @query
        def list(self) -> "list[str]":
            return self.names

    assert Names.local().list() == ["ann"]


def test_each_container_that_is_no_field_is_refused_with_both_cures():
    class Mixin:
        events = deque()  # noqa: RUF012  # the mistake

    with pytest.raises(TypeError) as raised:

        class Group(Replicated, Mixin):
            members: Final[set[str]] = set()
            CACHE = {}  # noqa: RUF012  # the mistake
            known: ClassVar[dict[str, int]] = {}
            roles: Final = ["admin"]
            nothing: Final = ()
            stored: list[str] = []  # noqa: RUF012  # every object gets a copy

    assert re.findall(r"(\w+): ClassVar", str(raised.value)) == ["events", "members", "CACHE", "roles"]
    assert "\n    members: set[...] = ...\n" in str(raised.value)


def test_subclass_with_another_function_for_a_conversion_of_its_base_is_refused_with_a_cure_that_works():
    def to_cents(euros: int) -> int:
        return 100 * euros

    def add_deposit(price: int) -> int:
        return price + 1

    class Old(Replicated):
        price: int = 0

        @command
        def set_price(self) -> None:
            self.price = 5

    cents, deposit = (Convert("price", each, affects=[]) for each in (to_cents, add_deposit))

    class Product(Old, migrations=[cents]): ...

    with pytest.raises(TypeError, match=r"\n    Convert\('price', to_cents, affects=\{\}\),\n"):

        class Bottle(Product, migrations=[deposit]): ...

    class Cured(Product, migrations=[deposit, cents]): ...

    (old := Old.local()).set_price()
    assert Cured.local(data_of=old).price == 600
