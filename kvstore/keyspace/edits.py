"""Edits: changes that describe a large string by its difference from the previous version, to keep log entries small.

An edit has the name of the key's record. Its content is `e<version>:<expiry>:<base>:<ranges>:<texts>`, such as
`e18::12:5+2,40000+3:hiend`: take version 12 of the string, write `hi` at offset 5 and `end` at offset 40,000, and store
the result as version 18 without a TTL. The ranges ascend, do not overlap, and leave no gap after the old end.

Edits exist only in the log, from data version 11 on. The keyspace, snapshots and backups hold whole records.
"""

from collections.abc import Iterable, Iterator
from typing import Final, TypeAlias

from kvstore.keyspace.records import EDIT, STRING, data_start, version_in

EDITED_BYTES_MIN: Final = 32 * 1024
"""Minimum length of a string that is changed by edits. A shorter one is logged whole."""
_COMPARED_BYTES: Final = 64 * 1024
"""Length of the parts in which strings are compared. The copy of a part stays in the processor's cache."""

Range: TypeAlias = tuple[int, int]
"""The start (inclusive) and end (exclusive) of a part of a string."""


def edit_between(old: str, new: str, written: Iterable[Range]) -> str | None:
    """Return the edit that turns the key record `old` into `new`, or None if `new` should be logged whole.

    Both must be strings that are equal outside the ranges `written` and an appended part. This is checked, so a range
    that was rolled back, or a value that was replaced since, does no harm.
    """
    old_at, new_at = data_start(old), data_start(new)
    old_length, new_length = len(old) - old_at, len(new) - new_at
    if old[0] != STRING or new[0] != STRING or not EDITED_BYTES_MIN <= old_length <= new_length:
        return None
    ranges: list[Range] = []
    done = 0
    for start, end in sorted((*(each for each in written if each[0] < old_length), (old_length, new_length))):
        for at in range(done, start, _COMPARED_BYTES):
            if not new.startswith(old[old_at + at : old_at + min(at + _COMPARED_BYTES, start)], new_at + at):
                return None
        first, last = max(start, done), min(end, new_length)
        if first < last:
            ranges.append((first, last))
        done = max(done, last)
    places = ",".join(f"{start}+{end - start}" for start, end in ranges)
    texts = "".join(new[new_at + start : new_at + end] for start, end in ranges)
    edit = f"{EDIT}{new[1:new_at]}{version_in(old)}:{places}:{texts}"
    return edit if len(edit) < len(new) else None


def base_of(edit: str) -> str:
    """Return the version of the record that an edit applies to."""
    start = data_start(edit)
    return edit[start : edit.index(":", start)]


def apply_edit(old: str | None, edit: str) -> str:
    """Return the key record that results from an edit; raise `ValueError` unless `old` is the edit's base."""
    if old is None or old[0] != STRING or version_in(old) != base_of(edit):
        raise ValueError(f"the edit of version {base_of(edit)} of a string does not match the stored record")
    old_at, done = data_start(old), 0
    parts = [_head(edit)]
    for start, text in _pieces(edit):
        parts += old[old_at + done : old_at + start], text
        done = start + len(text)
    parts.append(old[old_at + done :])
    return "".join(parts)


def apply_edits(old: str, edits: list[str]) -> str:
    """Return the key record that results from one or more consecutive edits, without copying the string for each."""
    data = bytearray(old[data_start(old) :], "latin-1")
    for edit in edits:
        for start, text in _pieces(edit):
            data[start : start + len(text)] = text.encode("latin-1")
    return _head(edits[-1]) + data.decode("latin-1")


def _head(edit: str) -> str:
    """Return the type, version and expiry time of the record that results from an edit."""
    return STRING + edit[1 : data_start(edit)]


def _pieces(edit: str) -> Iterator[tuple[int, str]]:
    """Yield the offset and text of each range that an edit writes."""
    *_, places, texts = edit.split(":", 4)
    at = 0
    for place in places.split(",") if places else ():
        start, length = map(int, place.split("+"))
        yield start, texts[at : at + length]
        at += length
