"""The class that the campaign `object-migration` ends with."""

from dataclasses import dataclass

from typed_raft import Convert, Map, Rename, Replicated, command


@dataclass
class Item:
    """An item with a price in cents."""

    cents: int
    sold: int = 0


def to_cents(euros: int) -> int:
    """Convert a price. A second conversion would show, because the type stays the same."""
    return 100 * euros


class Shop(Replicated, migrations=[Convert("items.*.price", to_cents), Rename("items.*.price", "cents")]):
    """Items by number."""

    items: Map[int, Item]

    @command
    def sell(self, number: int) -> None:
        """Count a sale."""
        self.items[number].sold += 1
