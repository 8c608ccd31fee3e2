"""An order book with bugs that a test can switch on, and the invariants that they break."""

from dataclasses import dataclass, field
from enum import Enum
from random import Random

PLANTED = []


class Side(Enum):
    BUY = "buy"
    SELL = "sell"


@dataclass
class Order:
    side: Side
    price: int
    left: int
    filled: int = 0


@dataclass
class Book:
    orders: dict[int, Order] = field(default_factory=dict)
    last_id: int = 0
    volume: int = 0
    amendments: int = 0


@dataclass(frozen=True)
class Place:
    side: Side
    price: int
    amount: int
    tags: tuple[str, ...] = ("żółw",)

    def apply(self, book: Book) -> int:
        order, sign = Order(self.side, self.price, self.amount), 1 if self.side is Side.BUY else -1
        matches = [at for at, each in book.orders.items() if each.side != self.side]
        matches = [at for at in matches if sign * (self.price - book.orders[at].price) >= 0]
        for at in matches[: 3 if "three matches" in PLANTED else None]:
            other = book.orders[at]
            traded = min(order.left, other.left)
            order.left, other.left, other.filled = order.left - traded, other.left - traded, other.filled + traded
            book.volume -= traded
            if not other.left:
                del book.orders[at]
        book.last_id += 1
        if order.left:
            book.orders[book.last_id] = order
            book.volume = (book.volume + order.left) % (64 if "overflow" in PLANTED else 2**64)
        return book.last_id


@dataclass(frozen=True)
class Cancel:
    id: int

    def apply(self, book: Book) -> None:
        if self.id not in book.orders:
            raise ValueError("no such order")
        order = book.orders.pop(self.id)
        book.volume -= order.left + order.filled * ("cancel after a fill" in PLANTED)
        book.last_id -= "reused id" in PLANTED


@dataclass(frozen=True)
class Halve:
    id: int

    def apply(self, book: Book) -> None:
        if (order := book.orders.get(self.id)) is None or order.left < 2:
            raise ValueError("no such order, or too small")
        book.amendments += 1
        book.volume -= order.left // 2 * ("fifth amendment" not in PLANTED or book.amendments != 5)
        order.left -= order.left // 2


@dataclass(frozen=True)
class Best:
    def query(self, book: Book) -> int:
        return min(each.price for each in book.orders.values())


def volume_is_the_sum(book):
    return book.volume == sum(each.left for each in book.orders.values())


def prices_do_not_cross(book):
    bids, asks = ([each.price for each in book.orders.values() if each.side is side] for side in Side)
    if bids and asks and max(bids) >= min(asks):
        raise AssertionError("crossed")


def any_request(random: Random, book: Book):
    if book.orders and random.random() < 0.3:
        return random.choice([Cancel, Halve])(random.choice(list(book.orders)))
    place = Place(random.choice(list(Side)), random.randint(1, 9), random.randint(1, 20))
    return Best() if random.random() < 0.1 else place
