"""The execution context of command handlers: the committed keyspace, overlaid with the current batch's writes."""

from collections.abc import Callable, Collection, Iterable, Iterator
from itertools import chain
from random import Random
from typing import Final, Protocol, TypeAlias

from msgspec import UNSET, UnsetType

from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.errors import WRITE_TOO_LARGE, WRONG_TYPE, CommandError, TooLargeError
from kvstore.execution.missing_keys import MissingKeys
from kvstore.execution.notifications import EVENTS, ChangedKey, expired, messages
from kvstore.execution.subscriber_counts import NO_SUBSCRIBERS
from kvstore.keyspace import records
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.database import RECORD_BYTES
from kvstore.keyspace.edits import EDITED_BYTES_MIN, Range, edit_between
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import (
    FIELD_EXPIRIES,
    FUNCTIONS,
    GENERATION,
    HASH,
    KEY,
    KEY_BYTES_MAX,
    MEMBER,
    MESSAGE,
    SCRIPT,
    STRING,
    TYPES,
    USER,
    VALUE_BYTES_MAX,
    Value,
    generation_name,
)
from kvstore.keyspace.scan_cursor import SCAN_POSITIONS, scan_position
from kvstore.keyspace.sorted_index import count_up_to, sort_key_of
from kvstore.keyspace.work import BYTES_PER_UNIT, WORK, interruptible
from kvstore.lua.engine import CommandCallback
from kvstore.lua.runner import RequestScripts, ScriptRunner
from kvstore.resp.replies import Protocol as Version
from messages.sizes import PART_BYTES_MAX, change_bytes
from messages.snapshot import Change

_EXPIRED_MAX: Final = 10_000
"""Maximum number of expired keys that one command deletes while it iterates over keys; this bounds the log entry."""
_EXPIRED_BYTES_MAX: Final = 8_000_000
_SCAN_STEP_MAX: Final = 1_000
_UNCHANGED: Final = ""
"""Sentinel for a record that the batch has not changed; no key, script, user or setting has empty content."""


Savepoint: TypeAlias = tuple[int, int]
"""A point to roll back to: the length of the undo log, and the size of the changes in bytes."""


class ScriptCallsFactory(Protocol):
    """A factory for the callback by which a script calls commands. The executor provides it, as it knows the table."""

    def __call__(self, db: int, /, *, only_reads: bool) -> CommandCallback:
        """Create the callback for one run of a script that starts in database `db`."""


_UndoEntry: TypeAlias = tuple[str, str | dict[str, str | None] | UnsetType | None]
"""An undo log entry: a record name and its previous content in the overlay (UNSET if it had none), or the number of a
flushed database and the whole previous overlay.
"""


class ExecutionContext:
    """One batch's view of the keyspace at time `now_ms`, with one database selected at a time.

    Keys expire lazily: a lookup that finds an expired key deletes it and reports it as missing. Apart from that,
    lookups change nothing. A handler returns its changes, and the executor applies them to the overlay with `change`.
    """

    def __init__(
        self,
        keyspace: Keyspace,
        *,
        index: int,
        now_ms: int,
        seed: object = None,
        uncertainty_ms: int = 0,
        missing_keys: MissingKeys | None = None,
    ) -> None:
        self.missing_keys: Final = missing_keys or MissingKeys()
        self.now_ms: Final = now_ms
        self.uncertainty_ms: Final = uncertainty_ms
        """Clock uncertainty: the true time may be up to this many milliseconds later than `now_ms`."""
        self.protocol: Version = 2
        self._keyspace: Final = keyspace
        self.index: Final = index
        self._index: Final = str(index)
        self.calls: ScriptCallsFactory
        self.script_runner: ScriptRunner
        self.is_retry = False
        """True if an earlier leader may have begun the current request."""
        self.may_read_all_keys = True
        """False if the ACL rules of the current request's user limit the keys that it may read."""
        self._request_scripts: RequestScripts | None = None
        self.blocked: BlockedCommand | None = None
        """Set by a blocking command that found no data: the keys it waits for, and the arguments for its retry."""
        self.is_rule: Callable[[str], bool]
        """A predicate that is true for the names of commands and `@categories` that an ACL rule may use."""
        self._changes: dict[str, str | None] = {}
        self._edited: Final[dict[str, list[Range]]] = {}
        """The record names of the large strings that were changed in place, with the ranges that were overwritten."""
        self._undo_log: Final[list[_UndoEntry]] = []
        """The undo log of the current request."""
        self._undoable: Final[set[str]] = set()
        """Names of large records that have an undo entry since the last savepoint, and so need no second one."""
        self.bytes = 0
        """The size in bytes that the batch's changes take in a message between nodes."""
        self._bytes_before = 0
        self._messages = 0
        self.subscribers = NO_SUBSCRIBERS
        self.replicas = 0
        """The number of replicas that every committed write has: a majority of the voters, less one."""
        self.events = keyspace.settings.get(EVENTS, "")
        """The current `notify-keyspace-events` flags; empty if notifications are off."""
        self._collection_ids = 0
        """The number of collection IDs allocated in this batch."""
        self._collections: dict[str, CollectionView] = {}
        """The views of the collections that this batch has accessed, by collection ID."""
        self.has_field_ttls = keyspace.has_field_ttls
        """False if no hash field has a TTL, so that commands need not look for one."""
        self._seed: Final = seed
        self._random: Random | None = None
        self._expired_count = 0
        """The number of expired keys that lookups in this batch have deleted."""
        self._generations = keyspace.generations.copy()
        self._prefixes = keyspace.prefixes.copy()
        self.use(0, 2)

    def begin(self) -> None:
        """Start the next request, with an empty undo log and its own allowance for the size of changes."""
        self._bytes_before = self.bytes
        self._undo_log.clear()
        self._undoable.clear()
        self.blocked = self._request_scripts = None
        self.may_read_all_keys = True

    def request_scripts(self, version: str) -> RequestScripts:
        """Return the runner of the current request's scripts, which report the Redis `version`."""
        if self._request_scripts is None:
            self._request_scripts = self.script_runner.for_request(version, is_retry=self.is_retry)
        return self._request_scripts

    def abandon(self) -> None:
        """Roll back all changes of the current request."""
        self.rollback_to((0, self._bytes_before))

    def touched(self) -> Iterator[tuple[int, str]]:
        """Iterate over the (database, key) pairs that the current request has changed or deleted, in order."""
        for name in dict.fromkeys(name for name, _ in self._undo_log if name.startswith(KEY)):
            yield records.database_of(name), name.split("/", 2)[2]

    def use(self, db: int, protocol: Version) -> None:
        """Select the database and the RESP version for the next command."""
        self.db = db
        self.protocol = protocol
        self._committed = self._keyspace.database(db)
        self._prefix = self._prefixes[db]

    @property
    def changes(self) -> tuple[Change, ...]:
        """The record changes for the log entry, in order: a flush precedes later writes, and pub/sub messages come
        last.
        """
        if self._messages:
            return tuple(sorted(interruptible(self._changes.items()), key=lambda change: change[0].startswith(MESSAGE)))
        return tuple(interruptible(self._changes.items()))

    def edits(self) -> dict[str, str]:
        """Return, by record name, the deltas (see `keyspace.edits`) that the log can hold in place of large strings."""
        found = {}
        for name, written in self._edited.items():
            old, new = self._keyspace.content(name), self._changes.get(name)
            if old and new and (edit := edit_between(old, new, written)):
                found[name] = edit
        return found

    def notify(self, key: str, event: tuple[str, str]) -> None:
        """Publish a keyspace event, given as class flag and name, that cannot be derived from a command's changes."""
        if self.events:
            self.publish(messages([(*event, ChangedKey(self.db, key, True))], self.events))

    def publish(self, messages: Iterable[tuple[str, str]]) -> None:
        """Add (channel, message) pairs to the log entry, for delivery to subscribers on all nodes."""
        for channel, text in messages:
            self.change([(f"{MESSAGE}{self._messages}/{channel}", text)])
            self._messages += 1

    def shard_message(self, channel: str, text: str) -> Change:
        """Return the change that publishes a message to a shard channel."""
        self._messages += 1
        return f"{records.SHARD_MESSAGE}{self._messages - 1}/{channel}", text

    @property
    def random(self) -> Random:
        """The batch's random generator, seeded by log index, time and `seed` so that replay is deterministic."""
        if self._random is None:
            self._random = Random(f"{self._index}/{self.now_ms}/{self._seed}")
        return self._random

    # --- reading -----------------------------------------------------------------------------------------------

    def record(self, name: str) -> str | None:
        """Return the content of a record that is not a key, such as a script or a setting; None if there is none."""
        content = self._changes.get(name, _UNCHANGED)
        return self._keyspace.content(name) if content == _UNCHANGED else content

    def scripts(self) -> dict[str, str]:
        """Return the records of all cached scripts, by record name."""
        return self._with_changes(self._keyspace.scripts, SCRIPT)

    def functions(self) -> dict[str, str]:
        """Return the records of all function libraries and their functions, by record name."""
        return self._with_changes(self._keyspace.functions, FUNCTIONS)

    def _with_changes(self, committed: dict[str, str], prefix: str) -> dict[str, str]:
        changed = {name: content for name, content in self._changes.items() if name.startswith(prefix)}
        return {name: content for name, content in (committed | changed).items() if content is not None}

    def users(self) -> dict[str, str]:
        """Return the ACL rules of all stored users, by user name."""
        changed = {name[len(USER) :]: content for name, content in self._changes.items() if name.startswith(USER)}
        return {name: rules for name, rules in {**self._keyspace.users, **changed}.items() if rules is not None}

    def string(self, key: str) -> str | None:
        """Return a key's string value, or None if the key does not exist. Another type raises `WRONGTYPE`."""
        content = self._live(self._prefix + key)
        if content is None:
            return None
        if content[0] != STRING:
            raise CommandError(WRONG_TYPE)
        return content.split(":", 2)[2]

    def string_in_place(self, key: str) -> tuple[str, int]:
        """Return a key's whole record and the offset at which its string value starts, to avoid copying the value.

        A missing key counts as empty; another type raises `WRONGTYPE`.
        """
        content = self._live(self._prefix + key)
        if content is None:
            return "", 0
        if content[0] != STRING:
            raise CommandError(WRONG_TYPE)
        return content, records.data_start(content)

    def header(self, key: str) -> Value | None:
        """Return a key's decoded record without its data, which may be large; None if the key does not exist."""
        content = self._live(self._prefix + key)
        if content is None:
            return None
        return Value(content[0], records.version_in(content), records.expiry_of(content), "")

    def string_value(self, key: str) -> Value | None:
        """Return a string key's decoded record, or None if the key does not exist. Another type raises `WRONGTYPE`."""
        value = self.value(key)
        if value is not None and value.type != STRING:
            raise CommandError(WRONG_TYPE)
        return value

    def value(self, key: str) -> Value | None:
        """Return the decoded record of a key of any type, or None if the key does not exist."""
        content = self._live(self._prefix + key)
        if content is None:
            return None
        if len(content) > BYTES_PER_UNIT:
            WORK.units += len(content) // BYTES_PER_UNIT
        head, deadline, data = content.split(":", 2)
        return Value(head[0], head[1:], int(deadline) if deadline else None, data)

    def collection(self, collection_id: str) -> CollectionView:
        """Return the view of a collection that a key in the selected database refers to."""
        found = self._collections.get(collection_id)
        return self._look_up(collection_id, self.db) if found is None else found

    def _look_up(self, collection_id: str, db: int) -> CollectionView:
        found = self._collections[collection_id] = CollectionView(
            self._keyspace.database(db).collections.of(collection_id), sort_key_of(collection_id)
        )
        return found

    def field_expiries(self, collection_id: str) -> CollectionView | None:
        """Return the expiry times of a hash's fields, sorted by time; None or empty if no field has a TTL."""
        name = FIELD_EXPIRIES + collection_id
        return self.collection(name) if name in self._collections or self._committed.collections.of(name) else None

    def memory_bytes(self, key: str) -> int | None:
        """Return the bytes that a key counts towards the memory limit, or None if the key does not exist."""
        name = self._prefix + key
        content = self._live(name)
        if content is None:
            return None
        size = len(name) + len(content) + RECORD_BYTES
        if content[0] == STRING:
            return size
        collection_id = records.collection_id_of(content)
        expiries = self.field_expiries(collection_id)
        return size + self.collection(collection_id).bytes + (expiries.bytes if expiries and expiries.count else 0)

    def type_of(self, key: str) -> str | None:
        """Return a key's type as `TYPE` names it, or None if the key does not exist."""
        content = self._live(self._prefix + key)
        return None if content is None else TYPES[content[0]]

    def has(self, key: str) -> bool:
        """Return True if the key exists and has not expired."""
        return self._live(self._prefix + key) is not None

    def _live(self, name: str) -> str | None:
        """Return a key's record, or None; delete the key if it has expired. Nearly every command takes this path."""
        content = self._changes.get(name, _UNCHANGED)
        if content == _UNCHANGED:
            content = self._committed.get(name)
        if content is None:
            return None
        at = content.index(":") + 1
        if content[at] != ":" and int(content[at : content.index(":", at)]) <= self.now_ms:
            self.change([(name, None)])
            if self.events:
                self.publish(expired((name,), self.events))
            self._expired_count += 1
            return None
        if self.has_field_ttls and content[0] == HASH and self._expire_hash(name, records.collection_id_of(content)):
            return None
        return content

    def _expire_hash(self, name: str, collection_id: str) -> bool:
        """Delete a hash and return True if all of its fields have expired. `field_expiry` deletes single fields."""
        expiries = self.field_expiries(collection_id)
        if expiries is None or count_up_to(expiries.order, self.now_ms) < self.collection(collection_id).count:
            return False
        self.change([(name, None)])
        for event in ("h", "hexpired"), ("g", "del"):
            self.notify(name[len(self._prefix) :], event)
        self._expired_count += 1
        return True

    def count(self) -> int:
        """Count the keys in the selected database, including expired keys that have not been deleted yet."""
        count = self._committed.count if self._committed.prefix == self._prefix else 0
        for name in self._changed_names():
            count += (self._changes[name] is not None) - (self._committed.get(name) is not None)
        return count

    def record_count(self, db: int) -> int:
        """Return an upper bound on the number of key and member records of a database."""
        committed = self._keyspace.database(db)
        count = committed.count + committed.collections.count if committed.prefix == self._prefixes[db] else 0
        prefixes = self._prefixes[db], records.members_prefix(db, self._generations[db])
        WORK.units += len(self._changes)
        return count + sum(name.startswith(prefixes) and self._keyspace.content(name) is None for name in self._changes)

    def all_keys(self) -> Iterator[tuple[str, str]]:
        """Iterate over all (key, type) pairs. Nothing but lazy expiry may change the database during the iteration."""
        committed = self._committed.names() if self._committed.prefix == self._prefix else ()
        new = [name for name in self._changed_names() if self._committed.get(name) is None]
        return self._live_keys(chain(committed, new))

    def scan_keys(self, start: int, count: int) -> tuple[Iterator[tuple[str, str]], int]:
        """Return about `count` (key, type) pairs from scan position `start` on, and the next position (0 at the
        end).
        """
        names, end = (
            self._committed.scan(start, count) if self._committed.prefix == self._prefix else ([], SCAN_POSITIONS)
        )
        new = [name for name in self._changed_names() if start <= scan_position(name) < end]
        return self._live_keys(dict.fromkeys(chain(names, new))), end % SCAN_POSITIONS

    def random_key(self) -> str | None:
        """Return a random key, or None if the database is empty."""
        before = self._expired_count
        start = self.random.randrange(SCAN_POSITIONS)
        found = self._first_key(start, before)
        return self._first_key(0, before) if found is None else found

    def _first_key(self, start: int, before: int) -> str | None:
        """Return the first live key from a scan position on, doubling the step size while only expired keys are
        found.
        """
        count = 1
        while True:
            keys, start = self.scan_keys(start, count)
            for key, _ in keys:
                return key
            self._check_expired_limit(before)
            if not start:
                return None
            count = min(2 * count, _SCAN_STEP_MAX)

    def _changed_names(self) -> list[str]:
        return [name for name in self._changes if name.startswith(self._prefix)]

    def _live_keys(self, names: Iterable[str]) -> Iterator[tuple[str, str]]:
        before = self._expired_count
        for name in names:
            WORK.units += 1
            content = self._live(name)
            if content is not None:
                yield name[len(self._prefix) :], TYPES[content[0]]
            else:
                self._check_expired_limit(before)

    def _check_expired_limit(self, before: int) -> None:
        if self._expired_count - before > _EXPIRED_MAX or self.bytes - self._bytes_before > _EXPIRED_BYTES_MAX:
            raise CommandError("ERR too many keys have expired just now and are still being deleted; try again")

    # --- writing -----------------------------------------------------------------------------------------------

    def put(self, key: str, data: str, *, expires_at_ms: int | None = None, type_: str = STRING) -> Change:
        """Return the change that sets a key; if the expiry time has already passed, the change deletes the key."""
        if len(key) > KEY_BYTES_MAX:
            raise CommandError(f"ERR key exceeds maximum allowed size ({KEY_BYTES_MAX} bytes)")
        self.check_length(len(data))
        if expires_at_ms is not None and expires_at_ms <= self.now_ms:
            return self.remove(key)
        name = self._prefix + key
        return name, f"{type_}{self._index}:{'' if expires_at_ms is None else expires_at_ms}:{data}"

    def put_value(self, key: str, value: Value, *, expires_at_ms: int | None) -> Change:
        """Return the change that stores an existing value under `key` with this expiry time, as EXPIRE and
        RENAME do.
        """
        return self.put(key, value.data, expires_at_ms=expires_at_ms, type_=value.type)

    def mark_edited(self, key: str, value: Value | None, *written: Range) -> None:
        """Note that a command changes a large string only in part, so that the log can hold a delta instead of all of
        it.

        The new string must equal the old `value` except for its TTL, the ranges `written`, and any appended bytes.
        """
        if value is not None and len(value.data) >= EDITED_BYTES_MIN:
            self._edited.setdefault(self._prefix + key, []).extend(written)

    def new_collection_id(self, type_: str) -> str:
        """Allocate a collection ID that was never used. For sorted sets and lists it starts with the type code."""
        self._collection_ids += 1
        return f"{'' if sort_key_of(type_) is None else type_}{self._index}.{self._collection_ids - 1}"

    def member(self, collection_id: str, name: str, content: str | None) -> Change:
        """Return the change that sets or removes a member. The caller must also rewrite the key's record, for
        `WATCH`.
        """
        if len(name) > KEY_BYTES_MAX:
            raise CommandError(f"ERR field or member exceeds maximum allowed size ({KEY_BYTES_MAX} bytes)")
        return f"{MEMBER}{self._prefix[len(KEY) :]}{collection_id}/{name}", content

    def check_length(self, length: int) -> None:
        """Raise `CommandError` if a string of this length is too long; call this before building the string."""
        if length > VALUE_BYTES_MAX:
            raise CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)")

    def remove(self, key: str) -> Change:
        """Return the change that deletes a key."""
        return self._prefix + key, None

    def flush_db(self, db: int) -> list[Change]:
        """Return the change that flushes a database, or no change if it is empty.

        One change suffices for any size: it increments the database's generation, a number in all its record names.
        """
        prefix, committed = self._prefixes[db], self._keyspace.database(db)
        if (committed.prefix == prefix and committed.count) or any(name.startswith(prefix) for name in self._changes):
            return [(generation_name(db), str(self._generations[db] + 1))]
        return []

    def change(self, changes: Collection[Change]) -> None:
        """Apply a command's changes to the overlay. If they exceed the request's limit, apply none: `TooLargeError`."""
        if type(changes) is tuple and len(changes) == 1 and changes[0][0][0] == KEY[0]:
            self._change_key(*changes[0])
            return
        last = dict(interruptible(changes))
        size = self.bytes
        for name, content in last.items():
            size += change_bytes((name, content))
            if name in self._changes:
                size -= change_bytes((name, self._changes[name]))
        self._check_change(size)
        self.bytes = size
        if self.missing_keys.versions:
            self.missing_keys.note_writes(interruptible(last.items()))
        for name, content in last.items():
            self._undo_log.append((name, self._changes.get(name, UNSET)))
            self._changes[name] = content
            if name[0] == MEMBER[0]:
                collection_id, member = records.member_of(name)
                self.collection(collection_id).change(member, content)
                if collection_id[0] == FIELD_EXPIRIES:
                    self.has_field_ttls = True
            elif name == EVENTS:
                self.events = content or ""
            elif name[0] == GENERATION[0]:
                self._begin_generation(int(name.removeprefix(GENERATION)))

    def _change_key(self, name: str, content: str | None) -> None:
        """Apply a change to a single key's record: the fast path of `change`, which most commands take."""
        before = self._changes.get(name, UNSET)
        size = self.bytes + change_bytes((name, content))
        if before is not UNSET:
            size -= change_bytes((name, before))
        self._check_change(size)
        self.bytes = size
        self._changes[name] = content
        if self.missing_keys.versions:
            self.missing_keys.note_writes(((name, content),))
        if (
            isinstance(before, str) and len(before) >= EDITED_BYTES_MIN
        ):  # or a transaction of APPENDs would keep every version
            if name in self._undoable:
                return
            self._undoable.add(name)
        self._undo_log.append((name, before))

    def _check_change(self, size: int) -> None:
        if size - self._bytes_before > PART_BYTES_MAX:
            raise TooLargeError(WRITE_TOO_LARGE)

    def savepoint(self) -> Savepoint:
        """Return the current position in the undo log, for `rollback_to`."""
        self._undoable.clear()
        return len(self._undo_log), self.bytes

    def rollback_to(self, savepoint: Savepoint) -> None:
        """Undo all changes since the savepoint. Collection IDs and message numbers are not reused."""
        count, self.bytes = savepoint
        self._undoable.clear()
        while len(self._undo_log) > count:
            self._undo(*self._undo_log.pop())
        self.use(self.db, self.protocol)

    def _undo(self, what: str, before: str | dict[str, str | None] | UnsetType | None) -> None:
        if isinstance(before, dict):
            self._changes = before
            self._set_generation(int(what), self._generations[int(what)] - 1)
            return
        if before is UNSET:
            del self._changes[what]
        else:
            self._changes[what] = before
        if what[0] == MEMBER[0]:
            collection_id, member = records.member_of(what)
            self._collections[collection_id].change(member, self._keyspace.content(what) if before is UNSET else before)

    def _begin_generation(self, db: int) -> None:
        """Handle a flush: switch to the database's new record name prefix, and drop the batch's earlier writes
        to it.
        """
        formers = self._prefixes[db], records.members_prefix(db, self._generations[db])
        self._undo_log.append((str(db), self._changes))
        self._changes = {name: content for name, content in self._changes.items() if not name.startswith(formers)}
        self.bytes = sum(map(change_bytes, self._changes.items()))
        self._set_generation(db, self._generations[db] + 1)
        self.use(self.db, self.protocol)

    def _set_generation(self, db: int, generation: int) -> None:
        self._generations[db] = generation
        self._prefixes[db] = records.prefix(db, generation)
