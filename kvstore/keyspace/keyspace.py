"""What is committed: the records of all keys, as every replica has them."""

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Protocol

from kvstore.keyspace.collection_table import CollectionTable
from kvstore.keyspace.database import Database
from kvstore.keyspace.records import DATABASES, GENERATION, KEY, MEMBER, SCRIPT, SETTING, USER, generation_name
from messages.snapshot import Change


class Garbage(Protocol):
    """What no client sees any more, and is taken apart in pieces: to forget very much at once takes long."""

    def take(self, limit: int) -> list[str]:
        """Names of records that are removed with this, up to `limit`; none while they are put in order."""

    @property
    def is_drained(self) -> bool:
        """Whether all were taken."""


class Keyspace:
    """Owns the records; changes are applied in the order of the log, and mean the same without any command.

    A database that is emptied is put aside at once, and so is all that belonged to a key that is gone. It is left over
    in the snapshot on disk, and is given out in pieces (`take_garbage`) to be removed there.
    """

    def __init__(self) -> None:
        self._databases: Final = [Database(db) for db in range(DATABASES)]
        self.generations: Final = [0] * DATABASES
        self.prefixes: Final = [database.prefix for database in self._databases]
        """What the names of their keys' records begin with."""
        self._by_prefix: Final[dict[str, Database | CollectionTable]] = {}
        for database in self._databases:
            self._enter(database)
        self.bytes = 0
        """What all records need in memory, about."""
        self._given_up: Final[deque[Garbage]] = deque()
        self._stale_names: Final[deque[str]] = deque()
        """Names of records of former generations that a snapshot still had."""
        self.scripts: Final[dict[str, str]] = {}
        """The records of all scripts, by name; they are few."""
        self.settings: Final[dict[str, str]] = {}
        """Those of settings; likewise."""
        self.users: Mapping[str, str] = {}
        """What each user may, by name; another mapping when that changes."""

    def _enter(self, database: Database) -> None:
        self._by_prefix[database.prefix] = database
        self._by_prefix[database.collections.prefix] = database.collections

    def database(self, db: int) -> Database:
        """The keys of a database; only until the next change."""
        return self._databases[db]

    def apply(self, changes: Iterable[Change]) -> None:
        """Take in what an entry changes, or the records of a snapshot, in the order of their names."""
        by_prefix = self._by_prefix
        for name, content in changes:
            place = by_prefix.get(name[: name.find("/", 2) + 1])
            if place is not None:
                place.put(name, content)
            elif name.startswith(GENERATION):
                self._begin_generation(int(name.removeprefix(GENERATION)), int(content or 0))
            elif name.startswith((SCRIPT, SETTING)):
                self._put_apart(self.scripts if name.startswith(SCRIPT) else self.settings, name, content)
            elif name.startswith(USER):
                self._put_user(name.removeprefix(USER), content)
            elif name.startswith((KEY, MEMBER)) and content is not None:
                self._stale_names.append(name)
        self.bytes = 0
        for database in self._databases:
            if database.collections.bytes:
                self._given_up.extend(database.collections.collect_garbage())
            self.bytes += database.bytes + database.collections.bytes

    def _put_apart(self, place: dict[str, str], name: str, content: str | None) -> None:
        if content is None:
            place.pop(name, None)
        else:
            place[name] = content

    def _put_user(self, name: str, content: str | None) -> None:
        others = {each: says for each, says in self.users.items() if each != name}
        self.users = others if content is None else {**others, name: content}

    def _begin_generation(self, db: int, generation: int) -> None:
        old = self._databases[db]
        new = self._databases[db] = Database(db, generation)
        self.generations[db], self.prefixes[db] = generation, new.prefix
        del self._by_prefix[old.prefix], self._by_prefix[old.collections.prefix]
        self._enter(new)
        if old.count or old.collections.bytes:
            self._given_up.append(old)

    def content(self, name: str) -> str | None:
        """What a record says, of whatever kind; None when there is none."""
        place = self._by_prefix.get(name[: name.find("/", 2) + 1])
        if place is not None:
            return place.get(name)
        if name.startswith((SCRIPT, SETTING)):
            return self.scripts.get(name) or self.settings.get(name)
        if name.startswith(USER):
            return self.users.get(name.removeprefix(USER))
        for each in self._databases:
            if each.generation and name == generation_name(each.db):
                return str(each.generation)
        return None

    def records(self) -> Iterator[tuple[str, str]]:
        """All that a snapshot needs, in no order; nothing may change meanwhile."""
        yield from self.scripts.items()
        yield from self.settings.items()
        yield from ((USER + name, content) for name, content in self.users.items())
        for database in self._databases:
            if database.generation:
                yield generation_name(database.db), str(database.generation)
            for name in database.names() if database.count else ():
                content = database.get(name)
                assert content is not None
                yield name, content
            yield from database.collections.records()

    def expired(self, now_ms: int, limit: int) -> list[str]:
        """Names of records whose deadline has been over for up to a second: a change is to remove them."""
        found: list[str] = []
        for database in self._databases:
            found += database.expiry_index.expired(now_ms, limit - len(found))
        return found

    def take_garbage(self, limit: int) -> list[str]:
        """Names of records that no database has any more, each given out once; at most `limit`."""
        taken = [self._stale_names.popleft() for _ in range(min(limit, len(self._stale_names)))]
        while self._given_up and len(taken) < limit:
            taken += self._given_up[0].take(limit - len(taken))
            if not self._given_up[0].is_drained:
                break
            self._given_up.popleft()
        return taken
