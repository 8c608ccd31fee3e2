"""The class that the campaign `object-migration` starts with."""

from dataclasses import dataclass

from typed_raft import Map, Replicated, command


@dataclass
class Item:
    """An item with a price in euros."""

    price: int
    sold: int = 0


class Shop(Replicated):
    """Items by number."""

    items: Map[int, Item]

    @command
    def fill(self, first: int, end: int) -> None:
        """Add items whose prices are their numbers."""
        self.items.update((number, Item(number)) for number in range(first, end))

    @command
    def sell(self, number: int) -> None:
        """Count a sale."""
        self.items[number].sold += 1
