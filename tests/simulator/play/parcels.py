"""A machine whose request has fields of many types."""

from collections import Counter, deque
from dataclasses import dataclass, field
from decimal import Decimal
from enum import Enum, IntFlag
from typing import Annotated, Literal

from msgspec import Meta


class Colour(Enum):
    RED = "rot"
    GREEN = "grün"


class Care(IntFlag):
    DRY = 1
    COLD = 2


@dataclass
class Label:
    colour: Colour
    code: bytes


@dataclass
class Sticker(Label):
    text: bytes


@dataclass
class Stamp:
    ink: Colour


type Box = bytes | list[Box]


@dataclass
class Insure:
    price: Decimal = Decimal(0)
    days: Annotated[int, Meta(ge=1)] = 1
    mark: Label | Stamp | None = None
    route: deque[Colour] = field(default_factory=deque)
    stock: Counter[Colour] = field(default_factory=Counter)
    boxes: list[Box] = field(default_factory=list)

    def apply(self, depot: Depot) -> Decimal:
        depot.insured += self.price
        return depot.insured


@dataclass
class Depot:
    shipped: int = 0
    insured: Decimal = Decimal(0)


@dataclass
class Ship:
    content: bytes = b""
    colour: Colour | None = Colour.RED
    size: Literal[1, 2] = 1
    care: Care = Care.DRY
    is_urgent: bool = False
    weight: float | None = None
    note: str | None = ""
    labels: list[Label] = field(default_factory=list)
    seals: dict[Colour, tuple[bytes, int]] = field(default_factory=dict)

    def apply(self, depot: Depot) -> str:
        depot.shipped += 1
        return f"{self.content.decode(errors='replace')}; {self.colour}; {self.size}"
