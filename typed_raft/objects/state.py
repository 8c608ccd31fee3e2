"""The state of an object during one call: values are read on first use, and the changed ones become the writes."""

from collections.abc import Iterator, Mapping
from typing import Final

import msgspec

from kvstore.objects import PLAIN_FIELDS, Found, Read, Reader, Write
from typed_raft.objects.codec import Codec, KeyCodec, UnknownFields
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.map import Map
from typed_raft.objects.schema import Field

_ABSENT: Final = object()


class _Entry:
    """A plain field or a Map's entry. `unchanged` is the JSON that needs no write: that of the value as it was read."""

    __slots__ = ("codec", "is_stored", "unchanged", "value")

    def __init__(self, codec: Codec, value: object, unchanged: bytes | None, *, is_stored: bool) -> None:
        self.codec, self.value, self.unchanged, self.is_stored = codec, value, unchanged, is_stored


class _Hash:
    """One hash of the object: the stored entries that were read, and the values that the method has seen or set."""

    def __init__(self, state: "State", field: str) -> None:
        self._state: Final = state
        self.field: Final = field
        self.stored: Final[dict[str, str | None]] = {}
        self.entries: Final[dict[str, _Entry]] = {}
        self.stored_count: int | None = None
        self.is_cleared = False

    def read(self, names: tuple[str, ...] = (), cursor: int | None = None) -> Found:
        self._state.check_running()
        found = Found(0, dict.fromkeys(names)) if self.is_cleared else self._state.read(Read(self.field, names, cursor))
        if found.count is None:
            raise ObjectError(
                f"The key of {self._state.label} {self.field or 'itself'} holds no hash: delete that key."
            )
        self.stored_count = found.count
        self.stored.update(each for each in found.entries.items() if cursor is None or each[1] is not None)
        return found

    def entry(self, name: str, codec: Codec, default: bytes | None = None) -> _Entry:
        entry = self.entries.get(name)
        if entry is None:
            if name not in self.stored:
                self.read((name,))
            text = self.stored[name]
            stored = default if text is None else text.encode("latin-1")
            value = _ABSENT if stored is None else codec.decode(stored)
            unchanged = None if stored is None else codec.encode(value)
            if codec.records and stored is not None and unchanged is not None:
                self._state.note_loaded(value, unchanged, stored)
            entry = self.entries[name] = _Entry(codec, value, unchanged, is_stored=text is not None)
        return entry


class State:
    """The fields of one object for the duration of one call. `ahead` has entries that were read in advance."""

    def __init__(
        self, label: str, fields: Mapping[str, Field], read: Reader, ahead: Mapping[str, Found], *, is_query: bool
    ) -> None:
        self.label: Final = label
        self.read: Final = read
        self.is_running = True
        self._fields: Final = fields
        self._is_query: Final = is_query
        self._hashes: Final[dict[str, _Hash]] = {}
        self._maps: Final[dict[str, _CallMap]] = {}
        self._unknown: UnknownFields | None = None
        for field, found in ahead.items():
            if found.count is not None:
                self._hash(field).stored.update(found.entries)

    def _hash(self, field: str) -> _Hash:
        if field not in self._hashes:
            self._hashes[field] = _Hash(self, field)
        return self._hashes[field]

    def get(self, name: str) -> object:
        """Return the value of a field."""
        if name in self._maps:
            return self._maps[name]
        self.check_running()
        field = self._fields[name]
        if field.keys is None:
            return self._hash(PLAIN_FIELDS).entry(_name_of(name), field.values, field.default).value
        self._maps[name] = _CallMap(self, self._hash(_name_of(name)), field.keys, field.values)
        return self._maps[name]

    def set(self, name: str, value: object) -> None:
        """Assign a plain field."""
        self.check_writable()
        field = self._fields[name]
        if field.keys is not None:
            raise TypeError(f"{self.label}.{name} is a Map and cannot be assigned: use clear() and update().")
        entry = self._hash(PLAIN_FIELDS).entry(_name_of(name), field.values, field.default)
        entry.value = value
        if not entry.is_stored:  # even if it equals the default, which a later version of the class may change
            entry.unchanged = None

    def check_running(self) -> None:
        """Raise ObjectError if the call has ended, as it may have for a thread or a global variable."""
        if not self.is_running:
            raise ObjectError(f"The state of {self.label} was used after its call had ended.")

    def check_writable(self) -> None:
        """Raise ObjectError unless a command is running."""
        if self._is_query or not self.is_running:
            self.check_running()
            raise ObjectError(f"A query must not change the state of {self.label}: mark the method with @command.")

    def note_loaded(self, value: object, known: bytes, stored: bytes) -> None:
        """Look for unknown fields in a value that has just been decoded from `stored`, and encodes as `known`."""
        if self._unknown is None:
            self._unknown = UnknownFields()
        if not self._is_query:
            self._unknown.collect(value, msgspec.json.decode(known), msgspec.json.decode(stored))

    def writes(self) -> tuple[Write, ...]:
        """Return the call's changes. Raises TypeError or ObjectError if one cannot be saved without loss."""
        writes = []
        for each in self._hashes.values():
            changed: dict[str, str | None] = {}
            for name, entry in each.entries.items():
                if entry.value is _ABSENT:
                    if entry.is_stored:
                        changed[name] = None
                elif (encoded := self._encode_if_changed(entry, each.stored.get(name))) is not None:
                    changed[name] = encoded.decode("latin-1")
            if changed or each.is_cleared:
                self.check_writable()
                writes.append(Write(each.field, changed, each.is_cleared))
        if writes and self._unknown and (lost := self._unknown.describe(only_lost=True)):
            raise ObjectError(
                f"The call could lose {lost}, which the node's code of {self.label} lacks. Upgrade that code, or "
                "change the value in place instead of replacing it."
            )
        return tuple(writes)

    def _encode_if_changed(self, entry: _Entry, stored: str | None) -> bytes | None:
        codec = entry.codec
        known = codec.encode(entry.value)
        if known == entry.unchanged and not codec.records:  # a record's undeclared attribute does not show in JSON
            return None
        codec.check(entry.value, known)
        if self._unknown:
            whole = self._unknown.restore(entry.value, msgspec.json.decode(known))
            if whole != msgspec.json.decode(known):  # two values may differ only in their unknown fields
                is_same = stored is not None and whole == msgspec.json.decode(stored.encode("latin-1"))
                return None if is_same else msgspec.json.encode(whole)
        return None if known == entry.unchanged else known


def _name_of(field: str) -> str:
    return field if field.isascii() else field.encode().decode("latin-1")


class _CallMap(Map[object, object]):
    """A Map inside a method."""

    def __init__(self, state: State, hash_: _Hash, keys: KeyCodec, values: Codec) -> None:
        self._state: Final = state
        self._hash: Final = hash_
        self._keys: Final = keys
        self._values: Final = values
        self._growth = 0

    def _entry(self, key: object) -> _Entry:
        return self._hash.entry(self._keys.name_of(key), self._values)

    def __getitem__(self, key: object) -> object:
        if (value := self._entry(key).value) is _ABSENT:
            raise KeyError(key)
        return value

    def __contains__(self, key: object) -> bool:
        return self._entry(key).value is not _ABSENT

    def __setitem__(self, key: object, value: object) -> None:
        self._state.check_writable()
        entry = self._entry(key)
        self._growth += entry.value is _ABSENT
        entry.value = value

    def __delitem__(self, key: object) -> None:
        self._state.check_writable()
        entry = self._entry(key)
        if entry.value is _ABSENT:
            raise KeyError(key)
        entry.value = _ABSENT
        self._growth -= 1

    def __len__(self) -> int:
        count = self._hash.stored_count
        return ((self._hash.read().count or 0) if count is None else count) + self._growth

    def __iter__(self) -> Iterator[object]:
        """Iterate over the keys, a page at a time. Keys that are added meanwhile are left out."""
        entries = self._hash.entries
        added = [name for name, entry in entries.items() if not entry.is_stored and entry.value is not _ABSENT]
        yield from (self._keys.key_of(name) for name in added if name in entries and entries[name].value is not _ABSENT)
        cursor: int | None = 0
        while cursor is not None:
            page = self._hash.read(cursor=cursor)
            for name in page.entries:
                if not self._hash.is_cleared and (name not in entries or entries[name].value is not _ABSENT):
                    yield self._keys.key_of(name)
            cursor = page.cursor or None

    def __repr__(self) -> str:
        return f"<Map of {len(self)} entries>"

    def clear(self) -> None:
        """Delete all entries without reading them."""
        self._state.check_writable()
        self._hash.is_cleared, self._hash.stored_count, self._growth = True, 0, 0
        self._hash.stored.clear()
        self._hash.entries.clear()
