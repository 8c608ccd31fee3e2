"""The digest of the applied state, by which replicas compare their data.

The leader appends marker entries: one to begin, one for each slice of the data, and one to end. A replica hashes its
next slice when it applies a marker. So all replicas read each slice at the same log index, and writes need no tracking.

A marker deletes a setting that never exists, so it has no effect on the data. Any change to the
result, such as another order of the walk or a new kind of record, needs another `MARKER`.
"""

from collections.abc import Iterator
from hashlib import sha256
from itertools import chain, filterfalse
from typing import Final

from kvstore.keyspace.ancestry import ANCESTORS
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import FILE_PASSWORD, KEY, SETTING
from kvstore.keyspace.walk import canonical_names, take_slice
from messages.ids import LogIndex
from messages.kvstore.integrity import DigestComputed
from messages.kvstore.store import AdvanceDigest

_LEFT_OUT: Final = frozenset({ANCESTORS, FILE_PASSWORD})
"""Records that are not compared. `INFO` shows the digest, which must not help to guess the password."""

MARKER: Final = f"{SETTING}digest/"
_BEGIN: Final = f"{MARKER}begin"
_END: Final = f"{MARKER}end"

_PIECE: Final = 1_000_000
"""Maximum number of characters that are hashed at once, so that a large value is not copied."""


class StateDigest:
    """Computes the digests of one keyspace. A replica that has not applied the first marker ignores the others."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace: Final = keyspace
        self._names: Iterator[str] | None = None
        self._first = LogIndex(0)
        self._hash = b""
        self._has_read_all = False
        self._hashed_keys = 0

    @property
    def percent(self) -> int | None:
        """The share of the keys that the running comparison has reached; None if none is running."""
        return min(99, 100 * self._hashed_keys // max(1, self._keyspace.key_count)) if self.is_running else None

    @property
    def is_running(self) -> bool:
        """True between the first marker of a comparison and its last."""
        return self._names is not None

    def next_marker(self, slice_records: int) -> str:
        """Return the name of the marker that the leader appends next."""
        if not self.is_running:
            return _BEGIN
        return _END if self._has_read_all else f"{MARKER}{slice_records}"

    def apply(self, marker: str, index: LogIndex) -> DigestComputed | None:
        """Apply the marker in the entry `index`. Return the digest if it ends a comparison."""
        if marker == _BEGIN:
            # Each node writes the ancestors in its own `restore`, and older data has none.
            self._names = filterfalse(_LEFT_OUT.__contains__, canonical_names(self._keyspace))
            self._first, self._hash, self._has_read_all, self._hashed_keys = index, b"", False, 0
        elif self._names is not None and marker == _END:
            self._names = None
            return DigestComputed(first=self._first, last=index, digest=self._hash[:16].hex())
        elif self._names is not None:
            records, self._has_read_all = take_slice(self._keyspace, self._names, int(marker.removeprefix(MARKER)))
            self._hashed_keys += sum([name.startswith(KEY) for name, _ in records])
            texts = [*chain.from_iterable(records)]
            lengths = [*map(len, texts)]
            running = sha256(self._hash + f"{self._has_read_all} {lengths}".encode())
            for text in texts if max(lengths, default=0) > _PIECE else ("".join(texts),):
                for start in range(0, len(text), _PIECE):
                    running.update(text[start : start + _PIECE].encode("latin-1", "backslashreplace"))
            self._hash = running.digest()
        return None


class DigestMarkers:
    """The leader's pending markers: `step` gets the next entry, `extra_slices` only those that nothing else needs."""

    def __init__(self, digest: StateDigest) -> None:
        self._digest: Final = digest
        self.step: AdvanceDigest | None = None
        self.extra_slices: list[int] = []

    def request(self, step: AdvanceDigest) -> None:
        """Replace the markers by those of `step`."""
        self.step, self.extra_slices = step, [step.slice_records] * step.extra_slices

    def take(self) -> str | None:
        """Remove and return the requested marker; None if there is none, or it may not begin a comparison."""
        step, self.step = self.step, None
        if step is None or not (step.may_begin or self._digest.is_running):
            return None
        return self._digest.next_marker(step.slice_records)

    def take_extra(self) -> str:
        """Remove and return an extra marker."""
        return self._digest.next_marker(self.extra_slices.pop())
