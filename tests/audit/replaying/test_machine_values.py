"""The state of a user's machine, as `audit state` and `audit diff` show it."""

import math
from collections import Counter, deque
from dataclasses import dataclass, field
from decimal import Decimal

import pytest

from actors.machine_state import MachineState
from actors.snapshots.records import Image
from audit.replaying.inspection import state_of


@dataclass(frozen=True)
class Open:
    by: str


@dataclass(frozen=True)
class Closed:
    by: str


@dataclass
class Shop:
    logo: bytes = b""
    files: dict[str, bytes] = field(default_factory=dict)
    prices: list[Decimal] = field(default_factory=list)
    recent: deque[bytes] = field(default_factory=deque)
    sold: Counter[str] = field(default_factory=Counter)
    limit: float = 0.0
    door: Open | Closed | None = None
    first: Open | None = None


@dataclass(frozen=True)
class Logo:
    def query(self, shop: Shop) -> bytes:
        return shop.logo


@pytest.mark.parametrize(
    ("name", "value", "shown"),
    [
        ("logo", b"a\xff", r"b'a\xff'"),
        ("files", {"Tür": b"x"}, {"Tür": "b'x'"}),
        ("prices", [Decimal("1.50")], ["Decimal('1.50')"]),
        ("recent", deque([b"x"]), ["b'x'"]),
        ("recent", deque([b"x"], 2), ["b'x'"]),
        ("sold", Counter(é=2), {"é": 2}),
        ("limit", math.inf, "inf"),
        ("door", Open("Zoë"), {"$type": "Open", "by": "Zoë"}),
        ("door", Closed("Zoë"), {"$type": "Closed", "by": "Zoë"}),
        ("first", Open("Zoë"), {"by": "Zoë"}),
        ("limit", Open("Zoë"), "Open(by='Zoë')"),  # a bug has stored it
    ],
)
def test_every_value_is_shown(name, value, shown):
    state = MachineState(Shop, 0, Image())
    setattr(state.value, name, value)
    assert state_of(state)["value"][name] == shown
