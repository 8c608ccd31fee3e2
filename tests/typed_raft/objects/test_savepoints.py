"""Nested commands that raise: the cost of their savepoints, and the ways in which a caller holds values."""

import itertools
from collections.abc import Collection
from contextlib import suppress
from functools import cached_property
from typing import Annotated

import pydantic
import pytest

from typed_raft import Map, ObjectError, Replicated, command
from typed_raft.objects.savepoints import Savepoint


class Stock(Replicated):
    shelves: Map[int, list[int]]
    totals: dict[str, int] = {"a": 1, "b": 2, "c": 3}  # noqa: RUF012  # every object gets a copy

    @command
    def add(self, shelf: int) -> None:
        self.shelves.setdefault(shelf, []).append(1)
        if shelf % 2:
            raise AttributeError(shelf)

    @command
    def add_each(self, count: int) -> None:
        for shelf in range(count):
            with suppress(AttributeError):
                self.add(shelf)

    def add_twice(self):
        self.add(0)
        self.add(0)

    @command
    def add_without_catching(self) -> None:
        self.add_twice()

    @property
    def odd(self):
        return self.add(1)

    @command
    def probe(self) -> bool:
        return hasattr(self, "odd")

    @cached_property
    def first(self):
        return self.shelves[0]

    @command
    def spoil(self, name: str) -> None:
        self.first.append(2)
        self.totals[name] = self.totals["new"] = 0
        raise ValueError(name)

    @command
    def spoil_each(self) -> list[str]:
        self.first.append(1)
        del self.totals["a"]
        names = []
        for name in self.totals:
            with suppress(ValueError):
                self.spoil(name)
            names.append(name)
        return names


@pytest.fixture
def recorded(monkeypatch):
    """The number of objects that each savepoint has recorded."""
    counts = []
    for name in "release", "roll_back":
        end = getattr(Savepoint, name)
        monkeypatch.setattr(Savepoint, name, lambda self, end=end: (counts.append(len(self._recorded)), end(self)))
    return counts


def test_savepoint_does_not_grow_with_the_values_that_the_call_has_used_before(recorded):
    (stock := Stock.local()).add_each(200)
    stock.add_each(200)
    assert dict(stock.shelves) == {shelf: [1, 1] for shelf in range(0, 200, 2)}
    assert (len(recorded), max(recorded)) == (400, 2)


def test_no_savepoint_is_taken_if_no_caller_can_catch(recorded):
    (stock := Stock.local()).add_without_catching()
    assert (stock.shelves[0], recorded) == ([1, 1], [])


def test_call_fails_if_a_built_in_function_suppresses_the_exception_of_a_nested_command():
    stock = Stock.local()
    with pytest.raises(ObjectError, match=r"Stock\.add raised an exception that a built-in function"):
        stock.probe()
    assert not stock.shelves


def test_rollback_restores_a_cached_value_and_does_not_disturb_an_iteration():
    (stock := Stock.local()).add(0)
    assert (stock.spoil_each(), stock.totals, stock.shelves[0]) == (["b", "c"], {"b": 2, "c": 3}, [1, 1])


class Money:
    def __init__(self, cents):
        self.cents = getattr(cents, "cents", cents)

    def __eq__(self, other):
        return self.cents == other.cents

    __hash__ = None


class Purse(pydantic.BaseModel):
    money: Annotated[Money, pydantic.PlainValidator(Money), pydantic.PlainSerializer(lambda money: money.cents)]


class Club(Replicated):
    purses: dict[str, Purse] = {"ann": Purse(money=5)}  # noqa: RUF012  # every object gets a copy

    @command
    def charge(self, purses: Collection[Purse]) -> None:
        for purse in purses:
            purse.money.cents -= 1
        raise ValueError

    @command
    def try_charging(self) -> None:
        with suppress(ValueError):
            self.charge(self.purses.values())


def test_rollback_reaches_through_a_view_of_a_dict_and_into_a_class_that_a_model_serializes():
    (club := Club.local()).try_charging()
    assert club.purses["ann"].money.cents == 5


class Slotted:
    __slots__ = ("held",)

    def __init__(self, held):
        self.held = held


class Plain:
    __init__ = Slotted.__init__


class Listed(list):
    __init__ = Slotted.__init__


class Store(Replicated):
    shelves: Map[int, list[int]]

    @command
    def spoil(self, shelves: Collection[list[int]]) -> None:
        for shelf in shelves() if callable(shelves) else getattr(shelves, "held", shelves):
            shelf.append(2)
        raise ValueError

    @command
    def spoil_through(self, argument: str) -> None:
        held = [self.shelves.setdefault(0, [1])]
        with suppress(ValueError):
            self.spoil(eval(argument, globals() | {"held": held, "chain": itertools.chain}))


@pytest.mark.parametrize(
    "argument",
    [
        "(each for each in held)",
        "lambda: held",
        *(f"{name}(held)" for name in ("iter", "chain", "Plain", "Slotted", "Listed")),
    ],
)
def test_rollback_reaches_the_values_behind_a_generator_a_closure_or_a_plain_object(argument):
    (store := Store.local()).spoil_through(argument)
    store.spoil_through(argument)
    assert store.shelves[0] == [1]
