"""Inline collections: the key's record of a small collection holds its members, as JSON after the collection ID.

Hashes, sets, sorted sets and lists begin inline. Streams never do. The JSON has
the names and contents that the member records would have (see `records.py`).

| Where | Content of the key's record | Meaning |
|---|---|---|
| Memory, snapshots, backups | `h7::5.0{"name":"Ann","age":"3"}` | all members |
| A log entry | `h8::5.0{"age":"4","name":null}` | the members that the entry sets or removes |
| A log entry | `h9::5.0` | the collection is converted: each member becomes a record, for good |

So the log holds only what was written, as it does for other collections, and the change feed reports the same for both
forms. `stored_changes` adds the other members when an entry is applied. The leader alone chooses the form, so the
bounds are not part of the format. The number in an ID begins with the index of the entry that created the collection.

A collection is converted when it outgrows the bounds, gets a TTL on a field or becomes part of a replicated object, and
in rare cases that would make a log entry too large. Commands see both forms through `CollectionHandle`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import json

from kvstore.keyspace.records import (
    EDIT,
    HASH,
    KEY,
    LIST,
    MEMBER,
    SET,
    SORTED_SET,
    collection_id_of,
    member_of,
    version_in,
)
from messages.snapshot import Change

MEMBERS_MAX: Final = 24
BYTES_MAX: Final = 600
"""Maximum members, and bytes of their JSON. Each read decodes the whole collection, and each write encodes it."""

TYPES: Final = frozenset({HASH, SET, SORTED_SET, LIST})
"""The type codes of the collections that are inline while they are small."""

_encode: Final = json.Encoder().encode
_decode: Final = json.Decoder(dict[str, str]).decode
_decode_written: Final = json.Decoder(dict[str, str | None]).decode


def is_inline(content: str) -> bool:
    """Return True if a key's record is that of an inline collection."""
    return content[-1] == "}" and content[0] in TYPES


def updated_if_small(members: Mapping[str, str], written: Mapping[str, str | None]) -> dict[str, str] | None:
    """Return the members after some are set or removed (None), or None if that exceeds the bounds."""
    if len(written) > MEMBERS_MAX + len(members):  # at most the present members are removed
        return None
    result = {**members}
    for name, value in written.items():
        if len(name) + len(value or "") > BYTES_MAX:  # encoding megabytes would block the process
            return None
        if value is None:
            result.pop(name, None)
        else:
            result[name] = value
    return result if len(result) <= MEMBERS_MAX and len(_encode(result)) <= BYTES_MAX else None


def encode(members: Mapping[str, str | None]) -> str:
    """Return the JSON of members, as it follows the collection ID."""
    return _encode(members).decode()


def written_in(logged: str) -> dict[str, str | None]:
    """Return the members that the logged record of an inline collection, or its data, sets or removes (None)."""
    return _decode_written(logged[logged.index("{") :])


def members_in(stored: str | None, logged: str = "{}") -> dict[str, str]:
    """Return the members of a stored record, with the writes of a logged one. `stored` is None for a new collection."""
    members = _decode(stored[stored.index("{") :]) if stored else {}
    if logged[-2] != "{":
        for name, value in written_in(logged).items():
            if value is None:
                members.pop(name, None)
            else:
                members[name] = value
    return members


def merged(stored: str | None, logged: str) -> str:
    """Return the stored record that results from a logged one. `stored` is None for a new collection."""
    if stored is None and ":null" not in logged:
        return logged
    if stored is not None and logged[-2] == "{":
        return logged[:-2] + stored[stored.index("{") :]
    return logged[: logged.index("{")] + encode(members_in(stored, logged))


def replaced_by(changes: Iterable[Change], stored: Callable[[str], str | None]) -> dict[str, str]:
    """Return the stored records of the inline collections whose keys an entry changes, by ID, which survives RENAME."""
    return {
        collection_id_of(old): old
        for name, content in changes
        if name[0] == KEY[0] and not (content and content[0] == EDIT) and (old := stored(name)) and is_inline(old)
    }


def stored_changes(changes: Sequence[Change], stored: Callable[[str], str | None]) -> Sequence[Change]:
    """Return an entry's changes with whole inline collections, and with all member records of those that it converts.

    `stored` returns a key's record before the entry, and may be slow. Bulk deletions must have been unpacked.
    """
    result: list[Change] | None = None
    converted: list[Change] = []
    renamed: dict[str, str] | None = None
    for at, (name, content) in enumerate(changes):
        if name[0] != KEY[0] or not content or content[0] not in TYPES:
            continue
        collection_id = collection_id_of(content)
        if collection_id.partition(".")[0].removeprefix(content[0]) == version_in(content):  # this entry creates it
            old = None
        elif not ((old := stored(name)) and old[0] == content[0] and collection_id_of(old) == collection_id):
            renamed = replaced_by(changes, stored) if renamed is None else renamed
            old = renamed.get(collection_id)
        if content[-1] == "}":
            result = result or list(changes)
            result[at] = name, merged(old, content)
        elif old and old[-1] == "}":
            prefix = f"{MEMBER}{name.split('/', 2)[1]}/{collection_id}/"
            converted += [(prefix + member, value) for member, value in members_in(old).items()]
    return [*converted, *(result or changes)] if converted else result or changes


def written_members(changes: Iterable[Change]) -> Iterator[tuple[str, str, str | None]]:
    """Yield the collection ID, name and value (None if removed) of each member that an entry writes, in either form."""
    for name, content in changes:
        if name.startswith(MEMBER):
            yield *member_of(name), content
        elif content and is_inline(content) and name.startswith(KEY):
            collection_id = collection_id_of(content)
            yield from ((collection_id, *each) for each in written_in(content).items())
