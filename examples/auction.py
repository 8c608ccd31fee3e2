"""An auction whose bids are an index: a `SortedMap` with tuples as keys.

python auction.py   # prints [(120, 'bob'), (100, 'cem')]
"""

from itertools import islice

from typed_raft import Replicated, SortedMap, command, query


class Auction(Replicated):
    """The bids for one item, by amount and name."""

    bids: SortedMap[tuple[int, str], None]

    @command
    def bid(self, name: str, amount: int) -> None:
        """Record a bid."""
        self.bids[amount, name] = None

    @query
    def highest(self, count: int) -> list[tuple[int, str]]:
        """Return the highest bids, and read no others."""
        return list(islice(self.bids.irange(reverse=True), count))


if __name__ == "__main__":
    auction = Auction.local()
    for name, amount in ("ann", 90), ("bob", 120), ("cem", 100):
        auction.bid(name, amount)
    print(auction.highest(2))
