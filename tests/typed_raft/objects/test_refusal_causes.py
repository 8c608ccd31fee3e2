"""A refusal names what is wrong with the value, not what the decoder finds in its JSON."""

import math
from dataclasses import dataclass, make_dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Any

import attrs
import msgspec
import pydantic
import pytest

from tests.typed_raft.objects.local_objects import Table
from typed_raft import Map


@dataclass
class Quota:
    limit: float


class Model(pydantic.BaseModel):
    limit: float


@attrs.define
class Account:
    _total: int


@attrs.define
class Cart:
    limit: float
    _items: list[int] = attrs.Factory(list)


@dataclass
class Seat:
    row: int

    def __post_init__(self):
        assert self.row > 0


class Berth(msgspec.Struct):
    row: int

    def __post_init__(self):
        assert self.row > 0


@pytest.mark.parametrize(
    ("annotation", "value", "cause"),
    [
        (float, math.inf, "the float inf is not finite"),
        (float | None, -math.inf, "the float -inf is not finite"),
        (Any, {"größe": [math.nan]}, "the float nan at `größe.0` is not finite"),
        (Quota, Quota(math.inf), "the float inf at `limit` is not finite"),
        (Model, Model(limit=math.inf), "the float inf at `limit` is not finite"),
        (Account, Account(1), "Account._total is a private field of an attrs class.*name it total"),
        (list[Cart], [Cart(1.0), Cart(1.0, [2])], "Cart._items is a private field"),
        (Cart, Cart("1"), "Expected `float`, got `str`"),
        (dict[float, int], {math.inf: "1"}, "Expected `int`, got `str`"),
    ],
)
def test_field_and_argument_are_refused_with_the_real_cause(annotation, value, cause):
    table = Table(Map[int, annotation])
    for store in table.set, table.object.put:
        with pytest.raises(TypeError, match=cause):
            store(1, value)
    assert not table.stored


def test_change_that_leaves_the_json_as_it_is_names_the_private_field():
    table = Table(Map[int, Cart]).set(1, Cart(1.0))
    with pytest.raises(TypeError, match=r"Cart\._items is a private field"):
        table(lambda it: it.rows[1]._items.append(2))


def test_decimal_holds_infinity_as_the_refusal_advises():
    assert Table(Map[int, Decimal]).set(1, Decimal("Infinity")).object.rows[1] == math.inf


@pytest.mark.parametrize("cls", [Seat, Berth])
def test_failed_assert_is_quoted_and_a_stored_record_that_fails_it_can_be_corrected(cls):
    old = Table(Map[int, unchecked := make_dataclass(cls.__name__, [("row", int)])]).set(1, unchecked(0))
    table, cause = Table(Map[int, cls], old), r"does not match its annotation: `assert self.row > 0` failed in __post_"
    with pytest.raises(AssertionError, match=cause):
        table.object.put(2, table.object.rows[1])
    table(lambda it: setattr(it.rows[1], "row", 1))
    with pytest.raises(AssertionError, match=cause):
        table(lambda it: setattr(it.rows[1], "row", -1))
    assert table.object.rows[1] == cls(1)


def test_fixed_offset_loses_only_its_name():
    when = datetime(2027, 1, 2, tzinfo=timezone(timedelta(hours=1), "CET"))
    stored = Table(Map[int, datetime]).set(1, when).object.rows[1]
    assert (stored.isoformat(), stored.tzname()) == (when.isoformat(), "UTC+01:00")
