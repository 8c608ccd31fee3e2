"""The stored values of an object in one call: each is read on first use, and the changed ones become the writes."""

from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence
from functools import partial
from typing import Final

import msgspec

from protocol.objects import DUE, ORDER_SUFFIX, PLAIN_FIELDS, TIMERS, Found, MethodCall, Reader, Write
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.execution.hashes import Hash, HashWithBacklog
from typed_raft.objects.execution.order_index import SORTED_MAX, OrderIndex
from typed_raft.objects.execution.savepoints import Savepoint
from typed_raft.objects.values.codec import Codec, with_either
from typed_raft.objects.values.depth import make_room_for
from typed_raft.objects.values.keys import KeyCodec
from typed_raft.objects.values.unknown import UnknownFields, added_keys, contains, loss_of
from typed_raft.objects.values.violations import Violation, take_known
from typed_raft.objects.versions.schema import Field, Form, Schema
from typed_raft.objects.versions.schema_record import RECORD, Placement, Plan, plan_for, stamped
from typed_raft.objects.versions.stored_values import Loaded, load
from util.latin1 import from_text, to_text
from util.secret_values import SECRET_KEY

ABSENT: Final = object()
_UNREAD: Final = object()
_SCANS_MAX: Final = 10_000


class Entry:
    """A plain field or a Map's entry. It is decoded only if the method reads it, so any value can be replaced."""

    __slots__ = ("is_assigned", "loaded", "may_inherit", "must_save", "name", "placement", "text", "value")

    def __init__(self, placement: Placement, name: str, text: str | None) -> None:
        self.placement, self.name, self.text = placement, name, text
        self.value = ABSENT if text is None and placement.field.keys is not None else _UNREAD
        self.loaded: Loaded | None = None
        self.must_save = self.is_assigned = False
        self.may_inherit = False
        """True once the value was read, until it is deleted: a new value then gets the fields of older versions."""

    @property
    def codec(self) -> Codec:
        """The codec with which the value was read."""
        return (self.loaded and self.loaded.general) or self.placement.field.values

    def codec_for_saving(self) -> Codec:
        """Return the codec for the present value. If the stored one contradicts a type argument, this one may too."""
        codec = self.placement.field.values
        if self.loaded is None or self.loaded.general is None:
            return codec
        return with_either(codec, self.loaded.general, lambda it: it.encode_checked(self.value))[0]

    def json_as_read(self, loaded: Loaded) -> bytes:
        """Return the JSON of the value as it was read. For one that was replaced, the spelling does not matter."""
        codec = self.codec
        return (
            codec.encode(codec.decode(loaded.known)) if codec.trusts_stored and not self.is_assigned else loaded.known
        )

    def make_room(self) -> None:
        """Make room on the stack for reading the value."""
        if self.text is not None and self.placement.field.values.traits.may_be_deep:
            make_room_for(self.text.encode("latin-1"))


def _may_have_unknown(loaded: Loaded, placement: Placement) -> bool:
    """Return False if a value certainly has no field that only another version of its class declares."""
    stored = loaded.stored
    if placement.undeclared and any(name.encode() in stored for name in placement.undeclared):
        return True
    return stored != loaded.known and bool(added_keys(msgspec.json.decode(stored), msgspec.json.decode(loaded.known)))


class Entries:
    """The entries of one object for the duration of one call. `ahead` has those that were read in advance."""

    savepoint: Savepoint | None = None
    """The savepoint of the innermost running command that has one."""
    kept_violations: Sequence[Violation] = ()
    """The violations of constraints that `writes` has found in the last invalid value."""
    _is_rehearsal = False

    def __init__(
        self, schema: Schema, call: MethodCall, read: Reader, ahead: Mapping[str, Found], *, is_query: bool
    ) -> None:
        self.schema: Final = schema
        self.call: Final = call
        self.name: Final = to_text(call.name)
        self.is_running = True
        self.hashes: Final[dict[str, Hash]] = {}
        self.entries: Final[dict[str, dict[str, Entry]]] = {}
        """The values that the method has seen or set, by the field of their hash and by name."""
        self._exposed: dict[Entry, None] = {}
        """The entries whose values the user's code may hold. It can reach the others only by reading them."""
        self._read: Final = read
        self._ahead: Final = ahead
        self._is_query: Final = is_query
        self._is_deleted = False
        self._plan: Plan | None = None
        self._indexes: Final[dict[str, OrderIndex]] = {}
        self._unknown: UnknownFields | None = None
        self._constrained: Final[list[Entry]] = []
        """The entries with constraints that the call has read."""
        self.plain: Final = self._hash(PLAIN_FIELDS)

    def _hash(self, field: str) -> Hash:
        if field not in self.hashes:
            self.hashes[field] = Hash(self.schema.label, field, self._read, self._ahead.get(field))
            self.entries[field] = {}
        return self.hashes[field]

    def keep(self, holder: object, *names: str) -> None:
        """Have the savepoint restore the present values of some attributes."""
        assert self.savepoint is not None
        self.savepoint.undo.extend([partial(setattr, holder, name, getattr(holder, name)) for name in names])

    @property
    def plan(self) -> Plan:
        """How the class reads and writes this object."""
        if self._plan is None:
            self._plan = plan_for(self.schema, self.plain.get(RECORD), self._holds)
        return self._plan

    def _holds(self, slot: str, form: Form | KeyCodec) -> bool | None:
        name = from_text(slot)
        if isinstance(form, KeyCodec):
            return self._has_unreachable_key(self._hash(name), form)
        return self.plain.get(name) is not None if form == "plain" else bool(self._hash(name).count(is_lenient=True))

    def _has_unreachable_key(self, hash_: Hash, keys: KeyCodec) -> bool | None:
        """Scan a Map. Only a write records the outcome in the object, so until then it is kept for each version."""
        if hash_.count() > SORTED_MAX:  # a call cannot read more within its time limit
            return None
        scans, version = self.schema.key_scans, hash_.version()
        if (found := scans.get((version, keys))) is None:
            found = not all(map(keys.is_reachable, hash_.scan()))
            if len(scans) >= _SCANS_MAX:
                scans.clear()
            if version:
                scans[version, keys] = found
        return found

    def accept_keys(self, field: Field) -> None:
        """Plan the object again, now that all keys of a large Map are known to have the declared type."""
        record = self.plain.get(RECORD)
        self._plan = Plan(self.schema, record, lambda slot, form: form is not field.keys and self._holds(slot, form))

    def placement(self, name: str) -> Placement:
        """Return the place of a field. Raises ObjectError if the class would hide or misread its data."""
        self.check_running()
        placement = self.plan.placements[name]
        if placement.problem:
            raise ObjectError(f"{self.schema.label}.{name} of {self.name!r} cannot be used: {placement.problem}.")
        return placement

    def hash_of(self, placement: Placement) -> Hash:
        """Return the hash that holds a field's entries."""
        if placement.field.keys is None:
            return self.plain
        found = self._hash(placement.slot)
        if placement.was_plain and not isinstance(found, HashWithBacklog):
            found = self.hashes[placement.slot] = HashWithBacklog(found, self.plain, placement)
        return found

    def index_of(self, placement: Placement) -> OrderIndex | None:
        """Return the index of a field that is or was a SortedMap."""
        if placement.has_index and placement.slot not in self._indexes and (keys := placement.field.keys) is not None:
            label, hash_ = f"{placement.field.label} of {self.name!r}", self.hash_of(placement)
            self._indexes[placement.slot] = OrderIndex(label, hash_, keys, self.check_running, is_query=self._is_query)
        return self._indexes.get(placement.slot)

    def entry(self, placement: Placement, hash_: Hash, name: str) -> Entry:
        """Return an entry, without decoding it."""
        entries = self.entries[hash_.field]
        if (entry := entries.get(name)) is None:
            self.check_running()
            entry = entries[name] = Entry(placement, name, hash_.get(name))
        return entry

    def value_of(self, entry: Entry) -> object:
        """Return the value of an entry, converted by the migrations that it lacks. Raises ObjectError."""
        if is_new := entry.value is _UNREAD:
            entry.make_room()
            self._read_value(entry)
        if self.savepoint is not None:
            self.savepoint.watch_entry(entry, entry.value, is_new=is_new)
        self._exposed[entry] = self._exposed.pop(entry, None)  # it moves to the end
        return entry.value

    def _read_value(self, entry: Entry) -> None:
        loaded = load(entry.placement, entry.name, entry.text, self.name, is_query=self._is_query)
        entry.value, entry.loaded, codec = loaded.value, loaded, loaded.general or entry.placement.field.values
        if codec.has_constraints:
            self._constrained.append(entry)
        entry.must_save = loaded.is_generated or (loaded.is_outdated and not self._is_query)
        if codec.traits.records and (entry.must_save or not self._is_query):
            self._collect_unknown(entry, loaded)

    def rehearse(self, placement: Placement, name: str, text: str | None) -> Entry:
        """Read one stored entry and its key, as a command would that uses no other."""
        self._is_rehearsal = True
        if (keys := placement.field.keys) is not None:
            keys.key_of(name)
        hash_ = self.plain if keys is None else self._hash(placement.slot)
        self.entries[hash_.field][name] = entry = Entry(placement, name, text)
        self.value_of(entry)
        return entry

    def rehearse_replacement(self, entry: Entry, complete: Callable[[object], object]) -> None:
        """Raise what that command would if it assigned an equal value of new records. The call ends with that.

        That includes the checks of a value that is only read. `complete` gives the records what only their
        constructors would.
        """
        if self._unknown and entry.loaded is not None:  # otherwise it makes no difference whether they are new
            entry.value = entry.codec.decode(entry.loaded.known)
        complete(entry.value)
        entry.is_assigned = True
        self.writes()

    def save_if_outdated(self, entry: Entry) -> bool:
        """Read an entry, and have it saved if it lacks a migration, a field or a secret's mark. Return True then."""
        self.value_of(entry)
        if not entry.must_save and (loaded := entry.loaded) is not None and loaded.known != loaded.stored:
            added = added_keys(*entry.codec.comparable(loaded.known, loaded.stored))
            mark = SECRET_KEY.encode()
            entry.must_save = bool(added) or loaded.known.count(mark) > loaded.stored.count(mark)
        return entry.must_save

    def _collect_unknown(self, entry: Entry, loaded: Loaded) -> None:
        if self._is_rehearsal and not _may_have_unknown(loaded, entry.placement):  # it reads no other value
            return
        if self._unknown is None:
            self._unknown = UnknownFields()
        entry.may_inherit = True
        if loaded.stored == loaded.known:
            known = stored = msgspec.json.decode(loaded.known)
        else:
            known, stored = entry.placement.field.values.comparable(loaded.known, loaded.stored)
        self._unknown.collect(loaded.value, known, stored, (entry,), entry.placement)

    def assign(self, entry: Entry, value: object) -> None:
        """Replace the value of an entry."""
        if entry.value is _UNREAD and entry.text is not None and entry.placement.field.values.traits.records:
            entry.make_room()
            self._protect_newer_fields(entry)
        if self.savepoint is not None:
            self.keep(entry, "value", "is_assigned")
            self.savepoint.watch_entry(entry, None)
        entry.value, entry.is_assigned = value, True
        self._exposed[entry] = None

    def _protect_newer_fields(self, entry: Entry) -> None:
        """Look at a value that is replaced unread, because it may have fields that another class has written."""
        assert entry.text is not None
        try:
            loaded = load(entry.placement, entry.name, entry.text, self.name, is_query=False)
        except ObjectError:
            if names := entry.placement.undeclared_in(entry.text):
                raise ObjectError(loss_of(", ".join(names), self.schema.label)) from None
            return
        if loaded.stored != loaded.known or entry.placement.undeclared:
            known, stored = entry.placement.field.values.comparable(loaded.known, loaded.stored)
            (found := UnknownFields()).collect(loaded.value, known, stored, (), entry.placement)
            if found:
                self.value_of(entry)

    def delete(self) -> None:
        """Delete the object when the call ends."""
        self.check_writable()
        if self.savepoint is not None:
            self.keep(self, "is_running", "_is_deleted")
        self._is_deleted, self.is_running = True, False

    def check_running(self) -> None:
        """Raise ObjectError if the call has ended, as it may have for a thread or a global variable."""
        if not self.is_running:
            event = "delete_object()" if self._is_deleted else "its call had ended"
            raise ObjectError(f"The state of {self.schema.label} was used after {event}.")

    def check_writable(self) -> None:
        """Raise ObjectError unless a command is running."""
        if self._is_query or not self.is_running:
            self.check_running()
            label = self.schema.label
            raise ObjectError(f"A query must not change the state of {label}: mark the method with @command.")

    def writes(self) -> tuple[Write, ...]:
        """Return the call's changes. Raises TypeError or ObjectError if one cannot be saved without loss."""
        if self._is_deleted:
            return tuple(Write(field, {}, is_cleared=True) for field in (PLAIN_FIELDS, TIMERS, DUE, *self.plan.hashes))
        self._save_entries()
        indexes = [write for each in self._indexes.values() if (write := each.write()) is not None]
        if not (indexes or any(each.has_changes() for each in self.hashes.values())):
            return ()
        if self._unknown and (lost := self._unknown.describe(only_lost=True)):
            raise ObjectError(loss_of(lost, self.schema.label))
        if self._plan is not None and self._plan.new_record is not None:
            self._save_record(self._plan)
        return *indexes, *(write for each in reversed(self.hashes.values()) if (write := each.write()) is not None)

    def stored_violations(self, without: Container[Entry] = ()) -> list[Violation]:
        """Return the violations that the values had when they were read, such as a `FutureDatetime` that is past."""
        read = ((each.codec, each.loaded) for each in self._constrained if each not in without)
        return [each for codec, loaded in read if loaded is not None for each in codec.violations(loaded.known)]

    def _save_entries(self) -> None:
        """Note the changed entries in their hashes. A call may keep or move a stored violation, but not add one."""
        invalid: dict[Entry, Sequence[Violation] | None] = {}
        for field, entries in self.entries.items():
            changed = self.hashes[field].changed
            for name, entry in entries.items():
                if entry.value is ABSENT:
                    if entry.text is not None:
                        changed[name] = None
                elif entry.value is not _UNREAD and (text := self._text_to_save(entry, invalid)) is not None:
                    changed[name] = text
        if any(invalid.values()):
            unchanged = {entry for entry, violations in invalid.items() if violations is None}
            known = Counter(each.identity for each in self.stored_violations(unchanged))
            for entry, violations in invalid.items():
                entry.placement.field.values.refuse(take_known(violations or (), known))

    def _save_record(self, plan: Plan) -> None:
        self.plain.changed[RECORD] = plan.new_record
        for dropped in plan.dropped:
            slot = from_text(dropped.slot)
            if self.plain.get(slot) is not None:
                self.plain.changed[slot] = None
            if dropped.form != "plain":
                self._hash(slot).clear()
            if dropped.has_index:
                self._hash(slot + ORDER_SUFFIX).clear()

    def _text_to_save(self, entry: Entry, invalid: dict[Entry, Sequence[Violation] | None]) -> str | None:
        """Return the text of an entry that has changed. An assigned default is saved, since the class may change it.

        `invalid` gets the entry's violations, or None if it has constraints and its JSON is as it was read.
        """
        codec, loaded = entry.codec_for_saving(), entry.loaded
        encoded, may_hide = (codec.encode(entry.value), False) if entry.is_assigned else codec.encode_again(entry.value)
        before = None if loaded is None else loaded.known if encoded == loaded.known else entry.json_as_read(loaded)
        declared = entry.value
        if is_touched := entry.is_assigned or loaded is None or encoded != before:
            codec.check_depth(encoded)
            declared, violations = codec.check(entry.value, encoded, is_saved=True)
            if violations:
                is_as_read = loaded is not None and encoded == loaded.known and codec is entry.codec
                invalid[entry], self.kept_violations = None if is_as_read else violations, violations
            self.check_writable()
        else:
            if codec.has_constraints:
                invalid[entry] = None
            if not (entry.must_save or may_hide):
                return None
            codec.check_unchanged(entry.value, encoded, has_defaults=loaded.stored != before, is_query=self._is_query)
        if self._unknown:
            known = msgspec.json.decode(encoded)
            whole = self._unknown.restore(
                entry.value, msgspec.json.decode(encoded), (entry,), may_inherit=entry.may_inherit
            )
            if whole != known:
                encoded, declared = msgspec.json.encode(whole), entry.value
            if loaded is not None and not (is_touched or self._is_query):
                # Two elements of a list may differ only in their unknown fields.
                is_touched = not contains(whole, codec.comparable(loaded.known, loaded.stored)[1])
        if not (is_touched or entry.must_save):
            return None
        if declared is not entry.value:
            encoded = codec.encode(declared)
        text = stamped(entry.placement.stamp, encoded).decode("latin-1")
        return None if text == entry.text else text
