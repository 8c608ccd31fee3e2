"""A shop whose orders are sorted, whose reservations expire by themselves, and whose customers wait without polling.

Serve it with `typed-raft start data --objects shop`. test_shop.py shows its use.
"""

from dataclasses import dataclass
from datetime import timedelta
from itertools import islice

from typed_raft import Replicated, SortedMap, Timer, command, query


@dataclass
class Order:
    """An order is reserved, and then paid or released."""

    item: str
    state: str
    timer: Timer


class Shop(Replicated):
    """The orders by number."""

    orders: SortedMap[int, Order]

    @command
    def reserve(self, number: int, item: str, hold: timedelta = timedelta(minutes=15)) -> None:
        """Hold an item until it is paid, or `hold` has passed."""
        timer = self.call_later(hold, self.release, number)
        if number in self.orders:
            raise ValueError(f"order {number} exists")  # this also undoes the timer
        self.orders[number] = Order(item, "reserved", timer)

    @command
    def pay(self, number: int) -> None:
        """Complete an order that is still reserved."""
        order = self.orders[number]
        if not self.cancel_timer(order.timer):
            raise ValueError(f"order {number} is {order.state}")
        order.state = "paid"

    @command
    def release(self, number: int) -> None:
        """End a reservation. Its timer calls this."""
        self.orders[number].state = "released"

    @query
    def newest(self, count: int) -> list[int]:
        """Return the highest order numbers, without reading the other orders."""
        return list(islice(self.orders.irange(reverse=True), count))

    @query
    def state(self, number: int) -> str:
        """Return the state of an order. `shop.state.watch(number)` yields it whenever it changes."""
        return self.orders[number].state if number in self.orders else "unknown"
