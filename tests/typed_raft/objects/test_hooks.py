"""Hooks of records run at each read, and leave what is stored as it is."""

from dataclasses import dataclass, replace
from datetime import date
from typing import Annotated

import pydantic
import pytest

from tests.typed_raft.objects.local_objects import Table
from typed_raft import Map


def test_model_may_use_methods_of_built_in_types_as_validators_and_serializers():
    class User(pydantic.BaseModel):
        email: Annotated[str, pydantic.BeforeValidator(str.strip), pydantic.AfterValidator(str.lower)]
        born: Annotated[date, pydantic.PlainSerializer(date.isoformat)]

    (table := Table(Map[int, User])).object.put(1, User(email=" Zoë@X ", born=date(2000, 1, 2)))
    assert table.object.rows[1].email == "zoë@x"


def test_extra_field_of_a_model_keeps_its_stored_value():
    class Event(pydantic.BaseModel, extra="allow"):
        @pydantic.model_validator(mode="after")
        def stamp(self):
            self.rate = rate
            return self

    rate = 19
    table = Table(Map[int, Event]).set(1, Event())
    rate = 21
    assert table.object.rows[1].rate == 19


def test_argument_that_its_hook_would_change_is_refused_with_advice():
    @dataclass
    class Invoice:
        net: int
        gross: int = 0

        def __post_init__(self):
            self.gross = self.net + rate

    rate = 19
    shop = Table(Map[int, Invoice]).set(1, Invoice(100)).object
    rate = 21
    with pytest.raises(TypeError, match=r"119 would be read back as 121.*a copy from replace"):
        shop.put(2, shop.rows[1])
    shop.put(2, replace(shop.rows[1]))
    assert (shop.rows[1].gross, shop.rows[2].gross) == (119, 121)
