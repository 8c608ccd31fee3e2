"""What one key has, as a command sees it: what is committed, under what its batch has changed before it."""

from collections.abc import Iterator
from itertools import islice
from random import Random
from typing import Final

from kvstore.keyspace.collection import CommittedCollection
from kvstore.keyspace.scan_cursor import SCAN_POSITIONS, scan_position
from kvstore.keyspace.sorted_index import SortedIndex, SortKey

AT_ONCE: Final = 512
AT_ONCE_BYTES: Final = 160_000
"""So few, and so little, are gone through in one step, whatever COUNT says, as Redis does with what is in one piece."""

_FEW: Final = 16
"""If more than one of so many is drawn, it is quicker to look at all of them."""
_TRIES: Final = 64

_NOTHING: Final = CommittedCollection()


class CollectionView:
    """Fields, members or elements by name, with what they hold. Only `change` changes it."""

    def __init__(self, committed: CommittedCollection | None = None, rank: SortKey | None = None) -> None:
        self._committed: Final = _NOTHING if committed is None else committed
        self._changes: Final[dict[str, str | None]] = {}
        self._new: Final[dict[str, None]] = {}
        """Those that are there now, and not among the committed."""
        self._gone = 0
        """So many of the committed are there no more."""
        self._rank: Final = rank
        self._order: SortedIndex | None = None
        """Once something has changed that has an order."""

    @property
    def count(self) -> int:
        """How many there are."""
        return self._committed.count - self._gone + len(self._new)

    def get(self, name: str) -> str | None:
        """What is there under that name; None when there is nothing."""
        return self._changes[name] if name in self._changes else self._committed.get(name)

    @property
    def order(self) -> SortedIndex:
        """The ranks of all, where they have any."""
        return self._committed.order if self._order is None else self._order

    def change(self, name: str, content: str | None) -> None:
        """A command has changed this."""
        if self._rank is not None:
            self._put_in_order(self._rank, name, content)
        is_there = content is not None
        if self._committed.get(name) is not None:
            self._gone += (self._changes.get(name, "") is not None) - is_there
        elif is_there:
            self._new[name] = None
        else:
            self._new.pop(name, None)
        self._changes[name] = content

    def _put_in_order(self, rank: SortKey, name: str, content: str | None) -> None:
        if self._order is None:
            self._order = self._committed.order.view()
        old = self.get(name)
        before = None if old is None else rank(name, old)
        after = None if content is None else rank(name, content)
        if before == after:
            return
        if before is not None:
            self._order.remove(before)
        if after is not None:
            self._order.add(after)

    def items(self) -> Iterator[tuple[str, str]]:
        """All of them; nothing may change meanwhile."""
        changes = self._changes
        if not changes:
            yield from self._committed.items()
            return
        for name, committed in self._committed.items():
            content = changes.get(name, committed)
            if content is not None:
                yield name, content
        for name in self._new:
            content = changes[name]
            assert content is not None, "it is there now"
            yield name, content

    def __iter__(self) -> Iterator[str]:
        """The names alone."""
        return (name for name, _ in self.items())

    def scan(self, start: int, count: int) -> tuple[list[str], int]:
        """About `count` names from a place in the order on, and the next place, or 0; all at once, if they are few."""
        if self.count <= AT_ONCE and self._committed.bytes <= AT_ONCE_BYTES:
            return list(self), 0
        names, end = self._committed.scan(start, count)
        new = [name for name in self._new if start <= scan_position(name) < end]
        return [*(name for name in names if self.get(name) is not None), *new], end % SCAN_POSITIONS

    # --- by chance ---------------------------------------------------------------------------------------------

    def draw(self, random: Random) -> str:
        """One of them, each as likely as any other; there is one at least."""
        tries = max(_TRIES, self._committed.count // _FEW)
        for _ in range(tries):
            number = random.randrange(self._committed.count + len(self._new))
            if number >= self._committed.count:
                return next(islice(self._new, number - self._committed.count, None))
            name = self._committed.at(number)
            if self.get(name) is not None:
                return name
        return random.choice(list(self))

    def sample(self, random: Random, size: int) -> list[str]:
        """So many different ones, or all if there are no more."""
        if size >= self.count:
            return list(self)
        if size * _FEW > self.count:
            return random.sample(list(self), size)
        found: dict[str, None] = {}
        while len(found) < size:
            found[self.draw(random)] = None
        return list(found)

    def draws(self, random: Random, size: int) -> list[str]:
        """So many, of which some may be the same; there is one at least."""
        if size * _FEW > self.count:
            return random.choices(list(self), k=size)
        return [self.draw(random) for _ in range(size)]
