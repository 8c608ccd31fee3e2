"""Past values of edited strings, which the change feed replies with but does not store one by one."""

from typing import Final, NamedTuple

from kvstore.keyspace.edits import apply_edits, base_of
from kvstore.keyspace.records import version_in

CHAIN_EDITS_MAX: Final = 256
"""Maximum number of edits that share one base record; this bounds the work of rebuilding a value."""


class Revision(NamedTuple):
    """One version of a string: the record `base` after the first `length` of `edits`, a list that revisions share."""

    base: str
    edits: list[str]
    length: int

    def content(self) -> str:
        """Rebuild the whole record."""
        return apply_edits(self.base, self.edits[: self.length])


class Revisions:
    """The latest chain of edits of each key, for as long as the entry that began the chain is buffered.

    That entry is charged for the base record. Later revisions keep the base alive after the entry is dropped, so the
    buffer may hold up to twice its limit.
    """

    def __init__(self) -> None:
        self._chains: Final[dict[str, Revision]] = {}

    def add(self, name: str, old: str, edit: str) -> Revision:
        """Return the revision that `edit` makes of the record `old`. Its `length` is 1 if it begins a chain."""
        last = self._chains.get(name)
        if last is None or last.length >= CHAIN_EDITS_MAX or version_in(last.edits[-1]) != base_of(edit):
            last = Revision(old, [], 0)
        last.edits.append(edit)
        made = self._chains[name] = last._replace(length=last.length + 1)
        return made

    def drop(self, name: str, revision: Revision) -> None:
        """End the chain of a revision that has left the buffer."""
        if name in self._chains and self._chains[name].edits is revision.edits:
            del self._chains[name]

    def clear(self) -> None:
        """End all chains."""
        self._chains.clear()
