"""What one key has, as it is committed: fields with what they hold, members, some with a score, or elements."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice
from typing import Final, TypeAlias

from kvstore.keyspace import scan_cursor
from kvstore.keyspace.lazy_free import SortedDrain
from kvstore.keyspace.sorted_index import SortedIndex, SortKey

MEMBER_BYTES: Final = 140
COLLECTION_BYTES: Final = 500
"""What a member needs in memory beside its text, and what a key needs that has any, about."""
RANK_BYTES: Final = 70
"""What its place in an order needs beside its text."""

_BITS: Final = 4
_CHILDREN: Final = 2**_BITS
_TOP_SHIFT: Final = 32 - _BITS
_LEAF_MAX: Final = 512
_LEAF_AGAIN: Final = 128


class _Branch:
    """Members by the next bits of their places."""

    __slots__ = ("children", "count")

    def __init__(self, leaf: dict[str, str], shift: int) -> None:
        self.count = len(leaf)
        self.children: list[_Node] = [{} for _ in range(_CHILDREN)]
        for name, content in leaf.items():
            child = self.children[(scan_cursor.scan_position(name) >> shift) % _CHILDREN]
            assert isinstance(child, dict), "they were made a moment ago"
            child[name] = content


_Node: TypeAlias = dict[str, str] | _Branch

_NO_ORDER: Final = SortedIndex()


class CommittedCollection:
    """Changed one by one, each at about the same cost, however many there are.

    Few lie in one dictionary. Where one becomes large, its members go into sixteen, by the bits of their places: so no
    step ever takes in all of them, be it to add one, to go through them in order, or to pick one by its number.

    Where members have ranks, these are in `order`, too.
    """

    __slots__ = ("_rank", "_root", "bytes", "keys", "order")

    def __init__(self, rank: SortKey | None = None) -> None:
        self.keys = 0
        """So many keys refer to them."""
        self.bytes = COLLECTION_BYTES
        """What they need in memory, about."""
        self._root: _Node = {}
        self._rank: Final = rank
        self.order: Final = _NO_ORDER if rank is None else SortedIndex()

    @property
    def count(self) -> int:
        """How many there are."""
        return _count(self._root)

    def get(self, name: str) -> str | None:
        """What a member holds; None when there is none of that name."""
        node, at, shift = self._root, 0, _TOP_SHIFT
        if isinstance(node, _Branch):
            at = scan_cursor.scan_position(name)
        while isinstance(node, _Branch):
            node = node.children[(at >> shift) % _CHILDREN]
            shift -= _BITS
        return node.get(name)

    def _leaf(self, at: int) -> tuple[list[_Branch], dict[str, str]]:
        """The dictionary for a place, and the way to it."""
        way: list[_Branch] = []
        node, shift = self._root, _TOP_SHIFT
        while isinstance(node, _Branch):
            way.append(node)
            node = node.children[(at >> shift) % _CHILDREN]
            shift -= _BITS
        return way, node

    def put(self, name: str, content: str | None) -> None:
        """Change a member, or remove it."""
        at = scan_cursor.scan_position(name) if isinstance(self._root, _Branch) else 0
        way, leaf = self._leaf(at)
        old = leaf.get(name)
        if old is not None:
            self.bytes -= len(name) + len(old) + MEMBER_BYTES
        if content is not None:
            leaf[name] = content
            self.bytes += len(name) + len(content) + MEMBER_BYTES
        elif old is not None:
            del leaf[name]
        if self._rank is not None:
            self._put_in_order(self._rank, name, old, content)
        difference = (content is not None) - (old is not None)
        if difference:
            for branch in way:
                branch.count += difference
            self._fit(way, leaf, at)

    def _put_in_order(self, rank: SortKey, name: str, old: str | None, content: str | None) -> None:
        before = None if old is None else rank(name, old)
        after = None if content is None else rank(name, content)
        if before == after:
            return
        if before is not None:
            self.order.remove(before)
            self.bytes -= len(name) + RANK_BYTES
        if after is not None:
            self.order.add(after)
            self.bytes += len(name) + RANK_BYTES

    def _fit(self, way: list[_Branch], leaf: dict[str, str], at: int) -> None:
        """Divide a dictionary that has become large, and put together what has become small."""
        shift = _TOP_SHIFT - _BITS * len(way)
        if len(leaf) > _LEAF_MAX and shift >= 0:
            self._replace(way, at, _Branch(leaf, shift))
        small = next((depth for depth, branch in enumerate(way) if branch.count <= _LEAF_AGAIN), None)
        if small is not None:
            together = {name: content for part in _leaves(way[small]) for name, content in part.items()}
            self._replace(way[:small], at, together)

    def _replace(self, way: list[_Branch], at: int, node: _Node) -> None:
        if way:
            way[-1].children[(at >> (_TOP_SHIFT - _BITS * (len(way) - 1))) % _CHILDREN] = node
        else:
            self._root = node

    def items(self) -> Iterator[tuple[str, str]]:
        """All members, and what they hold; nothing may change meanwhile."""
        return chain.from_iterable(leaf.items() for leaf in _leaves(self._root))

    def scan(self, start: int, count: int) -> tuple[list[str], int]:
        """The names from the place `start` on, at least `count` if there are so many; and the place behind them."""
        if start >= scan_cursor.SCAN_POSITIONS:
            return [], scan_cursor.SCAN_POSITIONS
        return scan_cursor.scan(_leaves_from(self._root, start, _TOP_SHIFT), start, count)

    def at(self, number: int) -> str:
        """The member with that number, from 0; the numbers stay as long as nothing changes."""
        node = self._root
        while isinstance(node, _Branch):
            for child in node.children:
                size = _count(child)
                if number < size:
                    node = child
                    break
                number -= size
        return next(islice(node, number, None))

    def to_garbage(self, prefix: str) -> CollectionGarbage:
        """What is to be removed of them, when no key refers to them; `prefix` begins the names of their records."""
        return CollectionGarbage(prefix, self._root, self.order)


class CollectionGarbage:
    """Members that nobody sees any more, taken apart in pieces: to forget very many at once takes long."""

    def __init__(self, prefix: str, root: _Node, order: SortedIndex) -> None:
        self._prefix: Final = prefix
        self._names: Final = SortedDrain(_leaves(root))
        self._order: Final = order

    def take(self, limit: int) -> list[str]:
        """Names of records that are removed with this, up to `limit`; none while they are put in order."""
        taken = [self._prefix + name for name in self._names.take(limit)]
        self._order.forget(len(taken))
        return taken

    @property
    def is_drained(self) -> bool:
        """Whether all were taken."""
        return self._names.is_drained


def _count(node: _Node) -> int:
    return node.count if isinstance(node, _Branch) else len(node)


def _leaves(node: _Node) -> Iterator[dict[str, str]]:
    """All dictionaries below a node, in the order of their places."""
    if isinstance(node, _Branch):
        for child in node.children:
            yield from _leaves(child)
    elif node:
        yield node


def _leaves_from(node: _Node, start: int, shift: int) -> Iterator[dict[str, str]]:
    """The same without those that lie before a place."""
    if isinstance(node, _Branch):
        first = (start >> shift) % _CHILDREN
        yield from _leaves_from(node.children[first], start, shift - _BITS)
        for child in node.children[first + 1 :]:
            yield from _leaves(child)
    elif node:
        yield node
