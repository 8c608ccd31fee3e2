"""A replicated object with every kind of field and timer, for nodes that have no classes."""

from dataclasses import dataclass, field
from datetime import timedelta

from typed_raft import Convert, Map, Rename, Replicated, SortedMap, command


@dataclass
class Order:
    customer: str
    items: list[str]
    state: str = "reserved"


def to_cents(euros: float) -> int:
    return int(100 * euros)


class OldShop(Replicated):
    euros: dict[str, float] = field(default_factory=dict)

    @command
    def begin(self) -> None:
        self.euros["tée"] = 2.5


class Shop(Replicated, migrations=[Convert("euros.*", to_cents), Rename("euros", "prices")]):
    prices: dict[str, int] = field(default_factory=dict)
    orders: SortedMap[int, Order]
    stock: Map[str, int]

    @command
    def fill(self, count: int) -> None:
        for number in range(count):
            self.orders[number] = Order(f"Customer {number}", ["green tea, 250 g", "teapot of cast iron", "two cups"])
            self.stock[f"thé*{number}"] = number
        self.call_later(timedelta(days=365), self.release, 0)
        self.call_later(timedelta(0), self.release, -1)

    @command
    def release(self, number: int) -> None:
        raise KeyError(number)


def store_shop(client, name: str, orders: int) -> None:
    """Copy a local shop with one pending and one failed timer into a cluster."""
    (old := OldShop.local()).begin()
    (shop := Shop.local(data_of=old)).fill(orders)
    shop.migrate_object()
    memory = shop._replicated_access.connection.store
    list(memory.store.advance(3_600_000, memory))
    with client.pipeline() as pipeline:
        for suffix, entries in memory.hashes.items():
            key = f"object:Shop:{name}/{suffix}".removesuffix("/")
            stored = {name.encode("latin-1"): value.encode("latin-1") for name, value in entries.items()}
            if suffix.endswith(("$order", "$due")):
                pipeline.zadd(key, stored)
            else:
                pipeline.hset(key, mapping=stored)
        pipeline.execute()
