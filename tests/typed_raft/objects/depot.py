"""Two versions of a class that has a SortedMap, timers and queries, for the tests of features in combination."""

from dataclasses import dataclass
from itertools import islice

from typed_raft import Convert, Map, Rename, Replicated, SortedMap, Timer, command, query


@dataclass
class Order:
    euros: int
    reminders: int = 0


class Reminders(Replicated):
    timers: Map[int, Timer]

    @command
    def remind_later(self, numbers: list[int], seconds: float) -> None:
        for number in numbers:
            self.timers[number] = self.call_later(seconds, self.remind, number)

    @command
    def cancel(self, number: int) -> bool:
        return self.cancel_timer(self.timers[number])

    @command
    def remind(self, number: int) -> None:
        self.orders[key_of(number)].reminders += 1

    @command
    def remove(self, number: int) -> None:
        del self.orders[key_of(number)]

    @query
    def reminded(self) -> dict[int, int]:
        return {number: order.reminders for (_, number), order in self.orders.items() if order.reminders}

    @query
    def last(self, count: int) -> list[int]:
        return [number for _, number in islice(reversed(self.orders), count)]


class Depot(Reminders):
    orders: SortedMap[tuple[str, int], Order]

    @command
    def add(self, first: int, count: int) -> None:
        self.orders.update({key_of(number): Order(number) for number in range(first, first + count)})

    @query
    def price(self, number: int) -> int:
        return self.orders[key_of(number)].euros


@dataclass
class NewOrder:
    cents: int
    reminders: int = 0


def to_cents(euros: int) -> int:
    return 100 * euros


class NewDepot(
    Reminders, stored_as="Depot", migrations=[Convert("orders.*.euros", to_cents), Rename("orders.*.euros", "cents")]
):
    orders: SortedMap[tuple[str, int], NewOrder]

    @query
    def price(self, number: int) -> int:
        return self.orders[key_of(number)].cents

    @query
    def total(self) -> int:
        return sum(order.cents for order in self.orders.values())


def key_of(number: int) -> tuple[str, int]:
    return "Zoë\0", number
