"""A compact index of every log entry that any replica has written; a log may have a million entries."""

from array import array
from dataclasses import dataclass
from typing import Final

from audit.rules.model.place import Place

_LINE_BITS: Final = 40


@dataclass(frozen=True, slots=True, kw_only=True)
class Known:
    """An entry as first observed: its fingerprint, the term of the entry before, and the trail line that shows it."""

    fingerprint: int
    previous_term: int
    place: str


class PlaceTable:
    """Encoder of trail locations (file and line) as single integers, to save memory."""

    def __init__(self) -> None:
        self._files: Final[dict[str, int]] = {}
        self._names: Final[list[str]] = []

    def number(self, place: Place) -> int:
        """Encode the file and line of `place` as one integer."""
        file = self._files.get(place.file)
        if file is None:
            file = self._files[place.file] = len(self._names)
            self._names.append(place.file)
        return file << _LINE_BITS | place.line

    def place(self, number: int) -> str:
        """Decode an integer from `number` to `file:line`."""
        return f"{self._names[number >> _LINE_BITS]}:{number & (1 << _LINE_BITS) - 1}"


class Ledger:
    """All entries ever written, by index and term. The first at each index is kept in arrays, any others in a dict.

    The arrays start at the first observed entry, since a log may start after a snapshot (Raft §7). Entries before that
    index, or after a gap, also go into the dict.

    A fingerprint is Python's 64-bit hash of an entry. The chance of a collision is negligible.
    """

    def __init__(self, places: PlaceTable) -> None:
        self._places: Final = places
        self._base = 0
        """The log index just before the first element of the arrays."""
        self._terms: Final = array("q")
        self._previous_terms: Final = array("q")
        self._fingerprints: Final = array("q")
        self._lines: Final = array("q")
        self._others: Final[dict[tuple[int, int], tuple[int, int, int]]] = {}

    def write(self, index: int, term: int, previous_term: int, fingerprint: int, line: int) -> Known | None:
        """Record an entry if it is new. If a different entry is known for (index, term), return that one."""
        if not self._terms:
            self._base = index - 1
        place = index - self._base - 1
        if place == len(self._terms) and (index, term) not in self._others:
            self._terms.append(term)
            self._previous_terms.append(previous_term)
            self._fingerprints.append(fingerprint)
            self._lines.append(line)
            return None
        if 0 <= place < len(self._terms) and self._terms[place] == term:
            if self._fingerprints[place] == fingerprint and self._previous_terms[place] == previous_term:
                return None
            return self.known(index, term)
        other = self._others.setdefault((index, term), (fingerprint, previous_term, line))
        return None if other[:2] == (fingerprint, previous_term) else self.known(index, term)

    def known(self, index: int, term: int) -> Known | None:
        """Return the entry of `term` at `index`, or None if no replica has written one."""
        place = index - self._base - 1
        if 0 <= place < len(self._terms) and self._terms[place] == term:
            fingerprint, previous, line = self._fingerprints[place], self._previous_terms[place], self._lines[place]
        elif (index, term) in self._others:
            fingerprint, previous, line = self._others[index, term]
        else:
            return None
        return Known(fingerprint=fingerprint, previous_term=previous, place=self._places.place(line))
