"""A machine whose request has fields of many types."""

from dataclasses import dataclass, field
from enum import Enum
from typing import Literal


class Colour(Enum):
    RED = "rot"
    GREEN = "grün"


@dataclass
class Label:
    colour: Colour
    code: bytes


@dataclass
class Depot:
    shipped: int = 0


@dataclass
class Ship:
    content: bytes = b""
    colour: Colour | None = Colour.RED
    size: Literal[1, 2] = 1
    is_urgent: bool = False
    weight: float | None = None
    note: str | None = ""
    labels: list[Label] = field(default_factory=list)
    seals: dict[Colour, tuple[bytes, int]] = field(default_factory=dict)

    def apply(self, depot: Depot) -> str:
        depot.shipped += 1
        return f"{self.content.decode(errors='replace')}; {self.colour}; {self.size}"
