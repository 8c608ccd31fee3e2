"""The second version of a class, with three migrations. `test_migrated_shop.py` has the first version."""

from dataclasses import dataclass
from decimal import Decimal

from typed_raft import Convert, Map, Rename, Replicated, ToMap


@dataclass
class Order:
    """An order, whose total was in euros."""

    cents: int  # was `total: Decimal`


def to_cents(total: Decimal) -> int:
    """Convert a stored total."""
    return int(total * 100)


class Shop(
    Replicated,
    migrations=[
        Convert("orders.*.total", to_cents, affects=[]),
        Rename("orders.*.total", "cents"),
        ToMap("stock"),
    ],
):
    """The orders and the stock of one shop."""

    orders: Map[int, Order]
    stock: Map[str, int]  # was `dict[str, int] = {}`
