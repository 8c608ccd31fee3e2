"""Model of what a log entry's changes do to the Redis store's records, sharing no code with the store (Raft §7).

Entries contain record changes, so the model needs no knowledge of commands. Flushing a database starts a new
generation, stored in the record `g/DATABASE`. Key records (`k/DATABASE.GENERATION/KEY`) of older generations are
garbage.

The key record of a collection or a stream (its content starts with `h`, `u`, `z`, `l` or `x`) ends with a collection
id, under which its elements are stored (`m/DATABASE.GENERATION/ID/MEMBER`). Elements whose id no key refers to are
garbage too. The expiry times of a hash's fields are stored under its id with the prefix `f`. For small collections, see
`inline_model`.

An entry may change a large string by an edit (`eVERSION:EXPIRY:BASE:OFFSET+LENGTH,...:TEXTS`), so the latest content of
each large string is kept. It may delete many records by one change (`d/PREFIX`), whose content is a hexadecimal bitmap
over the sorted names with that prefix.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from audit.rules.model.inline_model import InlineModel

type Change = tuple[str, str | None]

KEY: Final = "k/"
MEMBER: Final = "m/"
GENERATION: Final = "g/"
SCRIPT: Final = "l/"
FUNCTIONS: Final = "f/"
USER: Final = "a/"
SETTING: Final = "o/"
SESSION: Final = "s/"
MESSAGE: Final = "p/"
"""Prefix of published messages, which are delivered to subscribers but not stored."""

COLLECTION_TYPES: Final = ("h", "u", "z", "l", "x")
_BULK: Final = "d/"
_BITMAP: Final = re.compile(r"(?:[0-9a-f]{2})+")
_EDIT: Final = "e"
_EDIT_FORMAT: Final = re.compile(r"e(?P<head>\d+:\d*:)(?P<base>\d+):(?P<ranges>(?:\d{1,9}\+\d{1,9}(?:,|(?=:)))*):")
_EDITED_MIN: Final = 32 * 1024
"""Minimum length of a record that a log entry may change by a partial update (an edit) instead of replacing it."""


class LoggedChanges:
    """Translates the changes of each committed entry, in the order of the log, into those of whole stored records."""

    def __init__(self) -> None:
        self._large: Final[dict[str, str]] = {}
        self._inline: Final = InlineModel()

    def commit(self, logged: Iterable[Change], names_with: Callable[[str], Iterable[str]]) -> list[Change]:
        """Return the entry's changes of stored records. `names_with` gives the names with a prefix before the entry."""
        return [
            (name, self._whole(name, content) if name.startswith(KEY) else content)
            for name, content in self._inline.commit(_by_name(logged, names_with))
            if not name.startswith(MESSAGE)
        ]

    def _whole(self, name: str, content: str | None) -> str | None:
        """Return the full content of a key's record after a change, which may be an edit of a large string.

        An edit of an unknown value is returned unchanged, so it matches no valid record.
        """
        old = self._large.pop(name, None)
        if content is not None and old is not None and content.startswith(_EDIT):
            content = _edited(old, content)
        if content is not None and len(content) >= _EDITED_MIN:
            self._large[name] = content
        return content


def collection_id(content: str) -> str | None:
    """Return the id under which the elements of a key's record are stored; None if the record holds the whole value."""
    return content.rpartition(":")[2] if content.startswith(COLLECTION_TYPES) and not content.endswith("}") else None


def is_garbage(name: str, has_key: Callable[[str], bool], generation_in: Callable[[str], str | None]) -> bool:
    """Return True if the record's database was flushed, or no key has its collection.

    `has_key` takes a collection id. `generation_in` takes the name of a database's record, and gives its content.
    """
    if not name.startswith((KEY, MEMBER)):
        return False
    _, place, rest = name.split("/", 2)
    if name.startswith(MEMBER) and not has_key(rest.partition("/")[0].removeprefix("f")):
        return True
    db, _, generation = place.partition(".")
    return generation != (generation_in(GENERATION + db) or "0")


def _by_name(changes: Iterable[Change], names_with: Callable[[str], Iterable[str]]) -> Iterator[Change]:
    """Yield an entry's changes, with a bulk deletion as single ones. If malformed, it matches no valid record."""
    for name, content in changes:
        if name.startswith(_BULK) and content and _BITMAP.fullmatch(content):
            names = sorted(names_with(name.removeprefix(_BULK)))
            bits = "".join(f"{byte:08b}"[::-1] for byte in bytes.fromhex(content))
            yield from ((each, None) for each, bit in zip(names, bits, strict=False) if bit == "1")
        else:
            yield name, content


def _edited(record: str, edit: str) -> str:
    """Apply the partial update `edit` to a string's record and return the new record.

    Return `edit` itself if it is malformed or refers to another version of the record.
    """
    found = _EDIT_FORMAT.match(edit)
    if found is None or not record.startswith(f"s{found['base']}:"):
        return edit
    text, at = record.split(":", 2)[2], found.end()
    for each in filter(None, found["ranges"].split(",")):
        offset, length = map(int, each.split("+"))
        text = text[:offset] + edit[at : at + length] + text[offset + length :]
        at += length
    return f"s{found['head']}{text}"
