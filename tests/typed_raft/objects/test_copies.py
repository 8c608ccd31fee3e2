"""The collections in a field that is read from outside refuse changes, and otherwise act as plain ones."""

import copy
import dataclasses
import json
import pickle
from collections import defaultdict
from typing import Any, NamedTuple

import msgspec
import pydantic
import pytest
import yaml

from tests.typed_raft.objects.local_objects import Table
from typed_raft import Map, ObjectError, Replicated, command, query


class Pair(NamedTuple):
    numbers: list[int]


class Frozen(msgspec.Struct, frozen=True):
    numbers: list[int]


class Model(pydantic.BaseModel, frozen=True):
    numbers: list[int]


@dataclasses.dataclass(frozen=True)
class Order:
    pair: Pair
    frozen: Frozen
    model: Model
    tags: set[str]


ORDER = Order(Pair([1]), Frozen([2]), Model(numbers=[3]), {"neu"})
PLAIN = {"größen": [2, 1, {"a": []}]}


class Cart(Replicated):
    plain: Any = PLAIN
    orders: Map[int, Order]

    @command
    def put(self, order: Order, plain: Any) -> None:
        self.orders[1], self.plain = order, plain

    @query
    def get(self) -> Order:
        return self.orders[1]

    def add_tag(self) -> None:
        (order := self.orders[1]).tags.add("alt")
        self.put(order, self.plain)


@pytest.fixture
def cart():
    (made := Cart.local()).put(ORDER, PLAIN)
    return made


@pytest.mark.parametrize(("plain", "other"), [([2, 1], [3]), ({1: 1, 2: 2}, {3: 3}), ({1, 2}, {2, 3})])
def test_each_method_that_changes_a_plain_collection_is_refused(plain, other):
    body = {"__annotations__": {"value": dict[int, int] if isinstance(plain, dict) else type(plain)[int]}}
    value, refused = type("Holder", (Replicated,), body | {"value": plain}).local().value, 0
    for name in set(dir(plain)) - {"__init__"}:
        for arguments in (), (0,), (1,), (0, 5), (other,):
            try:
                getattr(changed := copy.copy(plain), name)(*arguments)
            except TypeError, ValueError, LookupError, AttributeError:
                continue
            if changed != plain:
                refused += 1
                with pytest.raises(ObjectError, match="make it in a method with @command"):
                    getattr(value, name)(*arguments)
    assert (value, refused >= 8) == (plain, True)


def test_collections_inside_records_refuse_changes_however_a_map_is_read(cart):
    for order in cart.orders[1], dict(cart.orders)[1], *cart.orders.values():
        for inner in order.pair.numbers, order.frozen.numbers, order.model.numbers, order.tags, cart.plain["größen"][2]:
            with pytest.raises(ObjectError, match="would not be saved"):
                inner.clear()


def test_lists_in_a_defaultdict_and_in_extra_fields_refuse_changes():
    class Index(pydantic.BaseModel, extra="allow"):
        pages: defaultdict[str, list[int]]

    index = Table(Map[int, Index]).set(1, Index(pages={"tee": [1]}, notes=[2])).object.rows[1]
    for inner in index.pages["tee"], index.notes:
        with pytest.raises(ObjectError, match="would not be saved"):
            inner.append(3)


def test_value_compares_prints_and_serializes_as_a_plain_one(cart):
    for function in repr, json.dumps, yaml.safe_dump, msgspec.json.encode:
        assert function(cart.plain) == function(PLAIN)
    for function in repr, dataclasses.asdict, lambda it: it.model.model_dump_json():
        assert function(cart.orders[1]) == function(ORDER)
    assert (cart.plain, cart.orders[1]) == (PLAIN, ORDER)


def test_copies_and_results_can_be_changed(cart):
    order = cart.orders[1]
    for own in copy.deepcopy(order), pickle.loads(pickle.dumps(order)), cart.get():
        own.tags.add("alt")
    for own in copy.copy(order.pair.numbers), order.pair.numbers.copy(), order.pair.numbers[:]:
        own.append(2)
    assert cart.orders[1] == ORDER


def test_value_passes_as_an_argument_and_a_helper_may_change_one_that_it_saves(cart):
    cart.put(cart.orders[1], cart.plain)
    cart.add_tag()
    assert (cart.orders[1].tags, cart.plain) == ({"neu", "alt"}, PLAIN)
