"""What a command sees: the committed records, under what the commands before it in the same batch have changed."""

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from random import Random
from typing import Final, Protocol, TypeAlias

from msgspec import UNSET, UnsetType

from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.errors import WRONG_TYPE, CommandError, TooLargeError
from kvstore.execution.notifications import EVENTS, expired
from kvstore.keyspace import records
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import (
    GENERATION,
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
from kvstore.keyspace.sorted_index import sort_key_of
from kvstore.lua.engine import CommandCallback
from kvstore.resp.replies import Protocol as Version
from messages.sizes import PART_BYTES_MAX, change_bytes
from messages.snapshot import Change

_OVERDUE_MAX: Final = 10_000
"""A command that goes through keys removes so many at most: no entry of the log may become too long."""
_OVERDUE_BYTES_MAX: Final = 8_000_000
_TOGETHER_MAX: Final = 1_000
_UNCHANGED: Final = ""
"""No record says nothing, so this says that the committed one holds."""


Saved: TypeAlias = tuple[int, int]
"""How much had been noted of what was before, and how many bytes the changes took."""


class ScriptCallsFactory(Protocol):
    """What makes the way from a script to the commands; who knows the table of commands gives it."""

    def __call__(self, db: int, /, *, only_reads: bool) -> CommandCallback:
        """For one script, which begins in that database."""


_Before: TypeAlias = tuple[str, str | dict[str, str | None] | UnsetType | None]
"""A record's name, and what it said in the changes, if it was among them; or an emptied database, and all changes."""


class ExecutionContext:
    """One database at a time, as it is at `now_ms`; a key that is overdue is removed when it is met, and is not there.

    A command gives back what it changes, and `change` takes it in; looking changes nothing that a client can see.
    """

    def __init__(
        self, keyspace: Keyspace, *, index: int, now_ms: int, seed: object = None, uncertainty_ms: int = 0
    ) -> None:
        self.now_ms: Final = now_ms
        self.uncertainty_ms: Final = uncertainty_ms
        """The true time may be up to this much later than `now_ms`."""
        self.protocol: Version = 2
        self._keyspace: Final = keyspace
        self.index: Final = index
        self._index: Final = str(index)
        self.calls: ScriptCallsFactory
        self.blocked: BlockedCommand | None = None
        """What the last command waits for, if it has found nothing, and may wait."""
        self.is_rule: Callable[[str], bool]
        """Whether there is such a command, or `@` and such a category."""
        self.steps = 0
        """So many instructions scripts have taken, about: more of them are to wait."""
        self._changes: dict[str, str | None] = {}
        self._before: Final[list[_Before]] = []
        """What this request has changed, so that it can be taken back."""
        self.bytes = 0
        """So much of a message between nodes the changes take."""
        self._bytes_before = 0
        self._messages = 0
        self.events = keyspace.settings.get(EVENTS, "")
        """Which events are told."""
        self._collection_ids = 0
        """So many were given out."""
        self._collections: dict[str, CollectionView] = {}
        """By owner, those that were looked at."""
        self._seed: Final = seed
        self._random: Random | None = None
        self._expired_count = 0
        """So many keys were met that were overdue."""
        self._generations = keyspace.generations.copy()
        self._prefixes = keyspace.prefixes.copy()
        self.use(0, 2)

    def begin(self) -> None:
        """Another request begins, which may change so much of its own."""
        self._bytes_before = self.bytes
        self._before.clear()
        self.blocked = None

    def abandon(self) -> None:
        """Nothing is to come of this request."""
        self.restore((0, self._bytes_before))

    def touched(self) -> Iterator[tuple[int, str]]:
        """The keys that this request has changed, in that order, by database; they need not be there any more."""
        for name in dict.fromkeys(name for name, _ in self._before if name.startswith(KEY)):
            yield records.database_of(name), name.split("/", 2)[2]

    def use(self, db: int, protocol: Version) -> None:
        """Turn to the database and the protocol of the next command."""
        self.db = db
        self.protocol = protocol
        self._committed = self._keyspace.database(db)
        self._prefix = self._prefixes[db]

    @property
    def changes(self) -> tuple[Change, ...]:
        """What the log is to say; a database's generation before its keys, and messages behind all else."""
        if self._messages:
            return tuple(sorted(self._changes.items(), key=lambda change: change[0].startswith(MESSAGE)))
        return tuple(self._changes.items())

    def publish(self, messages: Iterable[tuple[str, str]]) -> None:
        """Have those told who listen to these channels."""
        for channel, text in messages:
            self.change([(f"{MESSAGE}{self._messages}/{channel}", text)])
            self._messages += 1

    @property
    def random(self) -> Random:
        """What chance decides; the same again where the same is asked on the same state at the same time."""
        if self._random is None:
            self._random = Random(f"{self._index}/{self.now_ms}/{self._seed}")
        return self._random

    # --- looking -----------------------------------------------------------------------------------------------

    def record(self, name: str) -> str | None:
        """What a record says that belongs to no key."""
        content = self._changes.get(name, _UNCHANGED)
        return self._keyspace.content(name) if content == _UNCHANGED else content

    def scripts(self) -> dict[str, str]:
        """The records of all scripts, by name."""
        changed = {name: content for name, content in self._changes.items() if name.startswith(SCRIPT)}
        return {name: content for name, content in (self._keyspace.scripts | changed).items() if content is not None}

    def users(self) -> dict[str, str]:
        """What each user may, by name."""
        changed = {name[len(USER) :]: content for name, content in self._changes.items() if name.startswith(USER)}
        return {name: says for name, says in {**self._keyspace.users, **changed}.items() if says is not None}

    def string(self, key: str) -> str | None:
        """The string under a key; None when there is no such key."""
        parts = self._parts(self._prefix + key)
        if parts is None:
            return None
        if parts[0][0] != STRING:
            raise CommandError(WRONG_TYPE)
        return parts[2]

    def string_value(self, key: str) -> Value | None:
        """The same, with all that there is to know of it."""
        value = self.value(key)
        if value is not None and value.type != STRING:
            raise CommandError(WRONG_TYPE)
        return value

    def value(self, key: str) -> Value | None:
        """All that there is to know of a key."""
        parts = self._parts(self._prefix + key)
        if parts is None:
            return None
        head, deadline, data = parts
        return Value(head[0], head[1:], int(deadline) if deadline else None, data)

    def collection(self, collection_id: str) -> CollectionView:
        """What belongs to an owner, which a key of this database refers to."""
        found = self._collections.get(collection_id)
        return self._look_up(collection_id, self.db) if found is None else found

    def _look_up(self, collection_id: str, db: int) -> CollectionView:
        found = self._collections[collection_id] = CollectionView(
            self._keyspace.database(db).collections.of(collection_id), sort_key_of(collection_id)
        )
        return found

    def type_of(self, key: str) -> str | None:
        """What clients call the type of what is under a key."""
        parts = self._parts(self._prefix + key)
        return None if parts is None else TYPES[parts[0][0]]

    def has(self, key: str) -> bool:
        """Whether there is such a key."""
        return self._parts(self._prefix + key) is not None

    def _parts(self, name: str) -> list[str] | None:
        """Type and number, deadline, and data, of a key that is there: one split, for nearly all commands need this."""
        content = self._changes.get(name, _UNCHANGED)
        if content == _UNCHANGED:
            content = self._committed.get(name)
        if content is None:
            return None
        parts = content.split(":", 2)
        if parts[1] and int(parts[1]) <= self.now_ms:
            self.change([(name, None)])
            if self.events:
                self.publish(expired((name,), self.events))
            self._expired_count += 1
            return None
        return parts

    def count(self) -> int:
        """How many keys there are, with those that are overdue and were not met yet."""
        count = self._committed.count if self._committed.prefix == self._prefix else 0
        for name in self._changed_names():
            count += (self._changes[name] is not None) - (self._committed.get(name) is not None)
        return count

    def all_keys(self) -> Iterator[tuple[str, str]]:
        """All keys, each with its type; nothing may change meanwhile but by looking at them."""
        committed = self._committed.names() if self._committed.prefix == self._prefix else ()
        new = [name for name in self._changed_names() if self._committed.get(name) is None]
        return self._there(chain(committed, new))

    def scan_keys(self, start: int, count: int) -> tuple[Iterator[tuple[str, str]], int]:
        """About `count` keys from a place in the database's order on, each with its type; and the next place, or 0."""
        names, end = (
            self._committed.scan(start, count) if self._committed.prefix == self._prefix else ([], SCAN_POSITIONS)
        )
        new = [name for name in self._changed_names() if start <= scan_position(name) < end]
        return self._there(dict.fromkeys(chain(names, new))), end % SCAN_POSITIONS

    def random_key(self) -> str | None:
        """A key from anywhere, if there is one."""
        before = self._expired_count
        start = self.random.randrange(SCAN_POSITIONS)
        found = self._first_key(start, before)
        return self._first_key(0, before) if found is None else found

    def _first_key(self, start: int, before: int) -> str | None:
        """The first one behind a place; where many are gone, ever more are looked at together."""
        count = 1
        while True:
            keys, start = self.scan_keys(start, count)
            for key, _ in keys:
                return key
            self._check_overdue(before)
            if not start:
                return None
            count = min(2 * count, _TOGETHER_MAX)

    def _changed_names(self) -> list[str]:
        return [name for name in self._changes if name.startswith(self._prefix)]

    def _there(self, names: Iterable[str]) -> Iterator[tuple[str, str]]:
        before = self._expired_count
        for name in names:
            parts = self._parts(name)
            if parts is not None:
                yield name[len(self._prefix) :], TYPES[parts[0][0]]
            else:
                self._check_overdue(before)

    def _check_overdue(self, before: int) -> None:
        if self._expired_count - before > _OVERDUE_MAX or self.bytes - self._bytes_before > _OVERDUE_BYTES_MAX:
            raise CommandError("ERR too many keys have expired just now, which is still being noted: ask again")

    # --- changing ----------------------------------------------------------------------------------------------

    def put(self, key: str, data: str, *, expires_at_ms: int | None = None, type_: str = STRING) -> Change:
        """Say what a key holds from now on; but one that is overdue already is as good as removed."""
        if len(key) > KEY_BYTES_MAX:
            raise CommandError(f"ERR key exceeds maximum allowed size ({KEY_BYTES_MAX} bytes)")
        self.check_length(len(data))
        if expires_at_ms is not None and expires_at_ms <= self.now_ms:
            return self.remove(key)
        name = self._prefix + key
        return name, f"{type_}{self._index}:{'' if expires_at_ms is None else expires_at_ms}:{data}"

    def keep(self, key: str, value: Value, *, expires_at_ms: int | None) -> Change:
        """Say that a key holds what is known already, until another time, or under another name."""
        return self.put(key, value.data, expires_at_ms=expires_at_ms, type_=value.type)

    def new_collection_id(self, type_: str) -> str:
        """What no key has ever referred to; where its members have ranks, it says so."""
        self._collection_ids += 1
        return f"{'' if sort_key_of(type_) is None else type_}{self._index}.{self._collection_ids - 1}"

    def member(self, collection_id: str, name: str, content: str | None) -> Change:
        """Say what a field or a member holds from now on; the record of its key changes, too, for whoever watches."""
        if len(name) > KEY_BYTES_MAX:
            raise CommandError(f"ERR field or member exceeds maximum allowed size ({KEY_BYTES_MAX} bytes)")
        return f"{MEMBER}{self._prefix[len(KEY) :]}{collection_id}/{name}", content

    def check_length(self, length: int) -> None:
        """Refuse a string that would be too long, before it is made."""
        if length > VALUE_BYTES_MAX:
            raise CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)")

    def remove(self, key: str) -> Change:
        """Say that there is no such key any more."""
        return self._prefix + key, None

    def empty(self, db: int) -> list[Change]:
        """Say that a database has no keys any more, however many there are; nothing, when it never had one."""
        prefix, committed = self._prefixes[db], self._keyspace.database(db)
        if (committed.prefix == prefix and committed.count) or any(name.startswith(prefix) for name in self._changes):
            return [(generation_name(db), str(self._generations[db] + 1))]
        return []

    def change(self, changes: Iterable[Change]) -> None:
        """Take in what a command changes; `TooLargeError`, and nothing of it, when that is too much for one request."""
        if type(changes) is tuple and len(changes) == 1 and changes[0][0][0] == KEY[0]:
            self._change_key(*changes[0])
            return
        last = dict(changes)
        size = self.bytes
        for name, content in last.items():
            size += change_bytes((name, content))
            if name in self._changes:
                size -= change_bytes((name, self._changes[name]))
        self._check_change(size)
        self.bytes = size
        for name, content in last.items():
            self._before.append((name, self._changes.get(name, UNSET)))
            self._changes[name] = content
            if name[0] == MEMBER[0]:
                collection_id, member = records.member_of(name)
                self.collection(collection_id).change(member, content)
            elif name == EVENTS:
                self.events = content or ""
            elif name[0] == GENERATION[0]:
                self._begin_generation(int(name.removeprefix(GENERATION)))

    def _change_key(self, name: str, content: str | None) -> None:
        """The same for the record of one key, which is what most commands change."""
        before = self._changes.get(name, UNSET)
        size = self.bytes + change_bytes((name, content))
        if before is not UNSET:
            size -= change_bytes((name, before))
        self._check_change(size)
        self.bytes = size
        self._before.append((name, before))
        self._changes[name] = content

    def _check_change(self, size: int) -> None:
        if size - self._bytes_before > PART_BYTES_MAX:
            raise TooLargeError(
                f"ERR this would change more than {PART_BYTES_MAX} bytes at once, so nothing was changed"
            )

    def saved(self) -> Saved:
        """What `restore` needs to go back to here."""
        return len(self._before), self.bytes

    def restore(self, saved: Saved) -> None:
        """Forget what was changed since; numbers are not given out again."""
        count, self.bytes = saved
        while len(self._before) > count:
            self._take_back(*self._before.pop())
        self.use(self.db, self.protocol)

    def _take_back(self, what: str, before: str | dict[str, str | None] | UnsetType | None) -> None:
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
        """What was changed in the generation before need not be said any more."""
        formers = self._prefixes[db], records.members_prefix(db, self._generations[db])
        self._before.append((str(db), self._changes))
        self._changes = {name: content for name, content in self._changes.items() if not name.startswith(formers)}
        self.bytes = sum(map(change_bytes, self._changes.items()))
        self._set_generation(db, self._generations[db] + 1)
        self.use(self.db, self.protocol)

    def _set_generation(self, db: int, generation: int) -> None:
        self._generations[db] = generation
        self._prefixes[db] = records.prefix(db, generation)
