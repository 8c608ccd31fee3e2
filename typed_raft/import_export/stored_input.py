"""The input of an import from an archive or a backup."""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kvstore.commands.scripting import libraries
from kvstore.keyspace import records
from kvstore.rdb.model import Key, Library
from server.backup.export import Export
from typed_raft.import_export.later_writes import WrittenKeys
from typed_raft.import_export.lock_keys import is_lock_key


class StoredInput:
    """Offers what `InputFile` does, but `size` and `position` count keys. `name` is for messages."""

    left_out: Final = ()

    def __init__(self, export: Export, name: str, last_index: int, moment: str, cluster: str) -> None:
        self.export: Final = export
        self.name: Final = name
        self.last_index: Final = last_index
        self.cluster: Final = cluster
        self.origin: Final = f", up to entry {moment}"
        """The state that is imported, as the end of a sentence."""
        self.size: Final = export.count()
        self.written: WrittenKeys | None = None
        """For `--revert`, the only keys and libraries to be imported. Those that this state lacks are deleted."""
        self.after_undo: StoredInput | None = None
        """For `--revert` without `--replace`, the same keys and libraries as the undo has left them."""
        self.later_ephemeral: Collection[tuple[int, str]] = ()
        """The keys that have become ephemeral since this state."""
        self._functions: Final = {each.name: each.functions for each in libraries.decode_all(export.functions())}

    @property
    def position(self) -> int:
        """The number of keys and libraries that the current pass has read."""
        return self.export.position

    def contents(self, pattern: str | None = None, db: int | None = None) -> Iterator[Key | Library]:
        """Start a pass over the keys and libraries, or over the keys that a glob or a database selects."""
        written = self.written

        def selects(its_db: int, name: str) -> bool:
            return db in {None, its_db} and (written is None or written.selects(its_db, name))

        for each in self.export.contents(pattern, selects):
            if isinstance(each, Key) or (
                db is None and (written is None or libraries.parse_name(each.code) in written.libraries)
            ):
                yield each

    def has(self, db: int, name: str) -> bool:
        """Return True if the state has this key, even if it has expired since."""
        return self.export.record(db, name) is not None

    def object_names(self, db: int, owner: str) -> list[str]:
        """Return the names of an object's keys in this state."""
        return [name for name in (owner, *self.export.names(db, f"{owner}/")) if self.has(db, name)]

    def has_live_object(self, db: int, owner: str, now_ms: int) -> bool:
        """Return True if the state has a key of this object that has not expired."""
        return any(self.export.is_live(db, name, now_ms) for name in self.object_names(db, owner))

    def functions_of(self, library: str) -> Sequence[libraries.Function] | None:
        """Return the functions of a library, if the state has it."""
        return self._functions.get(library)

    def is_lock_key(self, db: int, name: str) -> bool:
        """Return True if a key belongs to a `Lock`."""
        return is_lock_key(self.export, db, name)

    def is_ephemeral(self, db: int, name: str) -> bool:
        """Return True if a key was ephemeral in this state, or is now."""
        return (db, name) in self.later_ephemeral or records.is_ephemeral(self.export.record(db, name) or "")

    def is_written(self, db: int, name: str) -> bool:
        """Return False for a key that `--revert` selects only because it is named like an object's."""
        return self.written is None or self.written.has(db, name)

    def created_keys(self, now_ms: int) -> Iterator[tuple[int, str]]:
        """For `--revert`, yield the keys that were set, and that this state lacks, or whose TTL in it has run out."""
        written = self.written.keys() if self.written else ()
        return (each for each in written if not self.export.is_live(*each, now_ms))

    def created_libraries(self) -> list[str]:
        """For `--revert`, return the written libraries that this state lacks."""
        return sorted(self.written.libraries.difference(self._functions)) if self.written else []
