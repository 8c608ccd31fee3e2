"""Texts in order: which is the thousandth, and how many come before another, however many there are.

What has an order of its own: the members of sorted sets, by their scores, and the elements of lists.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable
from itertools import islice
from struct import Struct
from typing import Final, TypeAlias

from kvstore.keyspace.records import LIST, SORTED_SET

_PIECE_MAX: Final = 1024
_PIECE_MIN: Final = 128


class SortedIndex:
    """Texts, each once, in pieces of up to a thousand: whoever adds or removes one moves no others.

    A `view` has the same texts, and changes by itself: it copies a piece when it first changes something in it. It
    holds until the order that it was made of changes.
    """

    __slots__ = ("_lasts", "_own", "_pieces", "count")

    def __init__(self) -> None:
        self.count = 0
        """How many there are."""
        self._pieces: list[list[str]] = []
        self._lasts: list[str] = []
        """The last text of each piece."""
        self._own: set[int] | None = None
        """For a view, which pieces are its own, by identity."""

    @classmethod
    def of(cls, texts: list[str]) -> SortedIndex:
        """An order of texts that are already sorted and distinct."""
        made = cls()
        made.count = len(texts)
        made._pieces = [texts[at : at + _PIECE_MAX] for at in range(0, len(texts), _PIECE_MAX)]
        made._lasts = [piece[-1] for piece in made._pieces]
        return made

    def view(self) -> SortedIndex:
        """The same for whoever tries changes out."""
        made = SortedIndex()
        made.count, made._own = self.count, set()
        made._pieces, made._lasts = self._pieces.copy(), self._lasts.copy()
        return made

    def add(self, text: str) -> None:
        """Put in a text that is not there."""
        self.count += 1
        if not self._pieces:
            self._insert(0, [text])
            return
        at = min(bisect_left(self._lasts, text), len(self._pieces) - 1)
        piece = self._changing(at)
        insort(piece, text)
        self._lasts[at] = piece[-1]
        if len(piece) > _PIECE_MAX:
            self._divide(at, piece)

    def remove(self, text: str) -> None:
        """Take out a text that is there."""
        self.count -= 1
        at = bisect_left(self._lasts, text)
        piece = self._changing(at)
        del piece[bisect_left(piece, text)]
        if piece:
            self._lasts[at] = piece[-1]
        if len(piece) < _PIECE_MIN:
            self._join(at, piece)

    def _changing(self, at: int) -> list[str]:
        """The piece there, which may be changed."""
        piece = self._pieces[at]
        if self._own is not None and id(piece) not in self._own:
            piece = self._pieces[at] = piece.copy()
            self._own.add(id(piece))
        return piece

    def _insert(self, at: int, piece: list[str]) -> None:
        self._pieces.insert(at, piece)
        self._lasts.insert(at, piece[-1])
        if self._own is not None:
            self._own.add(id(piece))

    def _drop(self, at: int) -> None:
        """Another list may have its identity then."""
        piece = self._pieces.pop(at)
        del self._lasts[at]
        if self._own is not None:
            self._own.discard(id(piece))

    def _divide(self, at: int, piece: list[str]) -> None:
        half = piece[_PIECE_MAX // 2 :]
        del piece[_PIECE_MAX // 2 :]
        self._lasts[at] = piece[-1]
        self._insert(at + 1, half)

    def _join(self, at: int, piece: list[str]) -> None:
        """Put what is left of a piece behind the one before it, if there is one; nothing needs no piece."""
        if at and piece:
            before = self._changing(at - 1)
            before += piece
            self._lasts[at - 1] = before[-1]
            self._drop(at)
            if len(before) > _PIECE_MAX:
                self._divide(at - 1, before)
        elif not piece:
            self._drop(at)

    def before(self, text: str) -> int:
        """How many come before a text, which need not be there."""
        at = bisect_left(self._lasts, text)
        if at == len(self._pieces):
            return self.count
        return sum(map(len, islice(self._pieces, at))) + bisect_left(self._pieces[at], text)

    def between(self, start: int, end: int) -> list[str]:
        """Those with the numbers from `start` on, the first being 0, up to `end`, which is not among them."""
        end = min(end, self.count)
        if start >= end:
            return []
        at, number = self._find(start)
        found = self._pieces[at][number : number + end - start]
        while len(found) < end - start:
            at += 1
            found += self._pieces[at][: end - start - len(found)]
        return found

    def _find(self, number: int) -> tuple[int, int]:
        """In which piece a number is, and where; found from the nearer end, where queues grow and are used up."""
        if 2 * number < self.count:
            for at, piece in enumerate(self._pieces):
                if number < len(piece):
                    return at, number
                number -= len(piece)
        left = self.count - number
        for at in range(len(self._pieces) - 1, -1, -1):
            left -= len(self._pieces[at])
            if left <= 0:
                return at, -left
        raise IndexError(number)

    def forget(self, count: int) -> None:
        """Let go of so many at least, if there are; what is left tells nothing any more."""
        while self._pieces and count > 0:
            count -= len(self._pieces.pop())


SortKey: TypeAlias = Callable[[str, str], str]
"""From a member's name and what it holds to a text, which comes before those of all members behind it."""

SCORE_LENGTH: Final = 8
"""So many characters stand before the name in the rank of a member with a score."""
MAX_SUFFIX: Final = "\uffff"
"""What begins with a text and ends with this comes behind all else that begins so."""

_NUMBER: Final = Struct(">d")
_BITS: Final = Struct(">Q")
_SIGN: Final = 1 << 63
_ALL: Final = (1 << 64) - 1


def encode_score(score: float) -> str:
    """What the ranks of all members with a score begin with: its bits, so that a greater score is a greater text."""
    bits: int = _BITS.unpack(_NUMBER.pack(score))[0]
    return _BITS.pack(bits ^ (_ALL if bits & _SIGN else _SIGN)).decode("latin-1")


def _by_score(name: str, content: str) -> str:
    return encode_score(float(content)) + name


def _by_name(name: str, content: str) -> str:  # noqa: ARG001 - as all ranks
    return name


_RANKS: Final[dict[str, SortKey]] = {SORTED_SET: _by_score, LIST: _by_name}


def sort_key_of(collection_id: str) -> SortKey | None:
    """How what belongs to an owner is put in order; None where it is in none."""
    return _RANKS.get(collection_id[:1])
