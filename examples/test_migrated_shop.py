"""A test of migrations, which opens the data of the old class with the new one."""

from dataclasses import dataclass, field
from decimal import Decimal

from migrated_shop import Order, Shop

from typed_raft import Map, Replicated, command


@dataclass
class OldOrder:
    """An order of the first version."""

    total: Decimal


class OldShop(Replicated):
    """The first version of the shop."""

    orders: Map[int, OldOrder]
    stock: dict[str, int] = field(default_factory=dict)

    @command
    def fill(self) -> None:
        """Store some data in the old form."""
        self.orders[1] = OldOrder(Decimal("2.50"))
        self.stock["tea"] = 7


def test_orders_and_stock_are_kept() -> None:
    """Each read converts old values, and `migrate_object` saves them."""
    old = OldShop.local()
    old.fill()
    shop = Shop.local(data_of=old)
    assert (shop.orders[1], shop.stock["tea"]) == (Order(250), 7)
    assert shop.migrate_object() == 2  # the number of values that it converted and saved
