"""Detection of data files that were deleted, moved or replaced while a node has them open."""

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from storage.database.rows import State
from storage.database.state_page import state_in
from storage.directory.journal import Journal
from storage.errors import StorageError
from storage.files.bad_blocks import read_at
from storage.files.permissions import PRIVATE_FILE
from storage.schema import ACKNOWLEDGED, DATABASE, JOURNAL, PAGE_BYTES, WAL
from util.systems import drop_cached_pages

_GONE: Final = frozenset({errno.ENOENT, errno.ENOTDIR, errno.ESTALE})
_HEAD_BYTES: Final = 8 * PAGE_BYTES
"""The start of the database, which has the `state` row and so differs after every checkpoint."""

_COPY_BYTES: Final = 1024 * 1024


class OpenFiles:
    """Keeps a descriptor of each data file, to compare it with the file at its path, and to read it after a deletion.

    The files `required` need only exist. Closing a descriptor would release SQLite's locks on that file, so `close`
    must follow the close of the connection. The caller keeps transactions from running during any call.
    """

    def __init__(self, directory: Path, durable: State, journal: Journal, required: Sequence[Path] = ()) -> None:
        self._journal: Final = journal
        self._directory: Final = directory
        self._required: Final = required
        self._descriptors: Final = {
            name: os.open(directory / name, os.O_RDONLY) for name in (DATABASE, WAL, ACKNOWLEDGED)
        }
        self._opened: Final = {directory / name: os.fstat(each) for name, each in self._descriptors.items()}
        self._head = self._read_head()
        self._has_wal = False
        """True once the write-ahead log was seen with content."""
        self._states = [durable]
        """The `state` rows that have been current since the files were last found intact."""
        self.on_damage: Callable[[str], None] = lambda _: None
        """Receives the description of damage at the start of the database."""

    def note_commit(self, durable: State) -> None:
        """Record the `state` row after a commit."""
        self._states.append(durable)

    def loss(self) -> str:
        """Return why a restart would not find what is written now, such as `PATH was deleted`; empty if it would."""
        self._watch_journal()
        for path in (*self._opened, *self._required):
            try:
                found = path.stat()
            except OSError as error:
                if error.errno in _GONE:
                    return f"{path} was deleted or moved"
            else:
                if not os.path.samestat(found, self._opened.get(path, found)):
                    return f"{path} was replaced by another file"
        return "" if (changed := self._overwritten()) is None else f"{changed} was overwritten by another program"

    def _watch_journal(self) -> None:
        """Include the journal, which an upgrade creates while the node runs."""
        if JOURNAL not in self._descriptors and self._journal.descriptor is not None:
            self._descriptors[JOURNAL] = os.dup(self._journal.descriptor)
            self._opened[self._directory / JOURNAL] = os.fstat(self._journal.descriptor)

    @contextmanager
    def checkpointing(self) -> Iterator[None]:
        """Allow the database file to change. Only a checkpoint writes to it."""
        is_intact = self._overwritten() is None
        try:
            yield
        finally:
            if is_intact:
                self._head = self._read_head()

    def _overwritten(self) -> Path | None:
        """Return the file that another program has changed in place.

        Another database has an intact `state` row that is not a recent one, and a copy begins by truncating the file.
        Any other change is damage, except for a checkpoint by another program, such as the `sqlite3` shell. That leaves
        a recent `state` row in the database, and empties the write-ahead log only if that row is the latest.
        """
        has_wal = self._has_wal
        with suppress(OSError):
            has_wal = os.fstat(self._descriptors[WAL]).st_size > 0
        if (head := self._read_head()) is not None:
            if self._head is not None and head != self._head:
                state = state_in(head)
                if len(head) >= len(self._head) and state in (None, state_in(self._head)):
                    self.on_damage(f"a page at the start of {DATABASE} is not as it was written")
                elif state not in self._states:
                    return self._lost(DATABASE)
            if self._has_wal and not has_wal and state_in(head) not in self._states[-1:]:
                return self._lost(WAL)
            self._head, self._has_wal = head, has_wal
        del self._states[:-1]
        return None

    def _lost(self, name: str) -> Path:
        self._states.clear()  # so that no later checkpoint hides the change
        return self._directory / name

    def _read_head(self) -> bytes | None:
        try:
            return os.pread(self._descriptors[DATABASE], _HEAD_BYTES, 0)
        except OSError:
            return None  # SQLite reports a failing disk

    def evict_cached_pages(self) -> None:
        """Drop the database and the journal from the page cache. The other files are written in parts of pages."""
        for name in (DATABASE, JOURNAL):
            if name in self._descriptors:
                drop_cached_pages(self._descriptors[name])

    def copy_to(self, directory: Path) -> None:
        """Copy the open files into an empty directory. Raises OSError."""
        if (path := self._overwritten()) is not None:
            raise StorageError(f"{path} was overwritten, so it no longer has the node's data")
        self._watch_journal()
        for name, descriptor in self._descriptors.items():
            (directory / name).touch(PRIVATE_FILE)
            with (directory / name).open("wb") as copy:
                while data := read_at(descriptor, _COPY_BYTES, copy.tell()):
                    copy.write(data)

    def close(self) -> None:
        """Close the descriptors."""
        for descriptor in self._descriptors.values():
            os.close(descriptor)
