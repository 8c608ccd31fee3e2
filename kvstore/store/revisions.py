"""Past values of large strings for the change feed, stored as a base record plus deltas (edits) instead of in full."""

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
        """Return the key's stored record at this revision, by applying its edits to the base record."""
        return apply_edits(self.base, self.edits[: self.length])


class Revisions:
    """For each key, its latest chain of edits: a base record and the deltas that follow it.

    A chain is extended only while the log entry that began it is in the change feed buffer. The size of the base record
    counts towards that entry. Later revisions keep the base in memory after the entry is dropped, so the buffer may
    hold up to twice its limit.
    """

    def __init__(self) -> None:
        self._chains: Final[dict[str, Revision]] = {}

    def add(self, name: str, old: str, edit: str) -> Revision:
        """Return the revision that `edit` makes of the record `old`. Its `length` is 1 if it begins a chain."""
        last = self._chains.get(name)
        if last is None or last.length >= CHAIN_EDITS_MAX or version_in(last.edits[-1]) != base_of(edit):
            last = Revision(old, [], 0)
        last.edits.append(edit)
        revision = self._chains[name] = last._replace(length=last.length + 1)
        return revision

    def drop(self, name: str, revision: Revision) -> None:
        """Stop extending the chain of edits that `revision` belongs to: its entry has left the feed's buffer."""
        if name in self._chains and self._chains[name].edits is revision.edits:
            del self._chains[name]

    def clear(self) -> None:
        """Forget all chains of edits, so that the next edit of each key starts from a new base record."""
        self._chains.clear()
