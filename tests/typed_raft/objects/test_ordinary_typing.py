"""Ordinary typing works, or its error names the field and the construct, and its advice works."""

from collections import defaultdict, deque
from dataclasses import dataclass
from decimal import Decimal
from typing import Annotated, Generic, Literal, Self, TypeVar

import pydantic
import pytest
from typing_extensions import TypedDict

from tests.typed_raft.objects.local_objects import Table, holder_of
from tests.typed_raft.objects.seeded_families import load
from typed_raft import Map, ObjectError

T = TypeVar("T")


@dataclass
class Box(Generic[T]):
    value: T


class Page(pydantic.BaseModel, Generic[T]):
    items: list[T]


def round_trip(annotation, value):
    holder, inside = holder_of(annotation)
    inside(lambda self: self.rows.update({1: value}))
    return holder.rows[1]


def test_generic_dataclass_may_be_built_with_its_type_argument():
    assert round_trip(Box[int], Box[int](1)) == Box(1)


@pytest.mark.parametrize("annotation", [Page[int], Page[int] | None, Page[int] | Box[int]])
def test_generic_model_without_its_type_argument_is_refused_with_the_right_spelling(annotation):
    with pytest.raises(TypeError, match=r"Holder\.rows .* write Page\[int\]\(\.\.\.\) instead of Page\(\.\.\.\)"):
        round_trip(annotation, Page(items=[1]))
    assert round_trip(annotation, Page[int](items=[1])).items == [1]


def test_typed_dict_has_the_type_argument_of_its_base():
    class Priced(TypedDict, Generic[T]):
        price: T

    class Item(Priced[Decimal]):
        name: str

    item = {"price": Decimal("1.50"), "name": "tea"}
    assert round_trip(Item, item) == item


def test_typed_dicts_that_differ_only_in_a_tag_are_named():
    paid, refunded = (TypedDict(name, {"kind": Literal[name], "sum": int}) for name in ("Paid", "Refunded"))
    with pytest.raises(TypeError, match=r"Holder\.rows .* TypedDict in a union, and they fit Paid and Refunded"):
        round_trip(paid | refunded, {"kind": "Paid", "sum": 1})


@pytest.mark.parametrize("base", [pydantic.BaseModel, object])
def test_self_in_a_record_stands_for_its_class(base):
    class Node(base):
        parent: Self | None = None

    cls = dataclass(Node) if base is object else Node
    assert round_trip(cls, cls(parent=cls())) == cls(parent=cls())


ENTITY = """
import json
from dataclasses import dataclass
from decimal import Decimal
type Json = int | list[Json]
@dataclass
class Entity[Id, {parameter}]:
    id: Id
@dataclass
class Order(Entity[{arguments}]):
    pass
"""


@pytest.mark.parametrize(
    ("parameter", "argument"),
    [
        ("T", "'OnlyForMypy'"),
        ("T", "'json.only_for_mypy.Repository'"),
        ("T", "Json"),
        ("T", "tuple[int, *tuple[str, ...]]"),
        ("**P", "[int]"),
    ],
)
def test_type_argument_of_a_base_need_not_be_storable_if_no_field_uses_it(parameter, argument):
    order = load(ENTITY.format(parameter=parameter, arguments=f"Decimal, {argument}")).Order
    assert round_trip(order, order(Decimal("1.5"))) == order(Decimal("1.5"))


@pytest.mark.parametrize(("argument", "text"), [("'OnlyForMypy'", "is not defined"), ("Json", "contains itself")])
def test_type_argument_of_a_base_is_refused_if_a_field_uses_it(argument, text):
    with pytest.raises(TypeError, match=text):
        holder_of(load(ENTITY.format(parameter="T", arguments=f"{argument}, int")).Order)


def test_alias_that_contains_itself_is_named():
    with pytest.raises(TypeError, match=r"Holder\.rows .* one of its type aliases contains itself: write Any"):
        holder_of(load("type Json = int | list[Json] | dict[str, Json]").Json)


def test_defaultdict_in_a_model_comes_back_with_the_factory_of_its_annotation():
    class Scores(pydantic.BaseModel):
        plain: defaultdict[str, int]
        declared: defaultdict[str, Annotated[int, pydantic.Field(default_factory=lambda: 5)]]

    with pytest.raises(TypeError, match="would lose its factory"):
        round_trip(Scores, Scores(plain=defaultdict(lambda: 5), declared=defaultdict(lambda: 5)))
    scores = round_trip(Scores, Scores(plain=defaultdict(int), declared=defaultdict(lambda: 5)))
    assert (scores.plain["ann"], scores.declared["ann"]) == (0, 5)


@pytest.mark.parametrize("is_model", [False, True])
def test_only_a_model_in_a_deque_stays_readable_when_its_constraint_tightens(is_model):
    def version(number):
        class Row(pydantic.BaseModel if is_model else object):
            n: number

        row = Row if is_model else dataclass(Row)
        return row, pydantic.create_model("Queue", rows=(deque[row], ...))

    row, queue = version(int)
    old = Table(Map[int, queue]).set(1, queue(rows=deque([row(n=-1)])))
    new = Table(Map[int, version(pydantic.PositiveInt)[1]], old)
    if is_model:
        assert new(lambda table: table.rows[1].rows[0].n) == -1
    else:
        with pytest.raises(ObjectError, match="greater than 0"):
            new(lambda table: table.rows[1])
