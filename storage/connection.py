"""Reading a replica's database: what audit and opening have in common.

Reading the database of a replica that keeps all others out of it: in a copy of what it is at one moment.
"""

import os
import shutil
import sqlite3
import sys
import tempfile
from collections.abc import Generator
from contextlib import closing
from pathlib import Path
from typing import Final

from messages.versions import NEWEST
from storage import migrate_v1
from storage.errors import StorageError, is_locked
from storage.permissions import PRIVATE_FILE
from storage.rows import EntryRow, Identity, IdentityRow, RecordRow, State, StateRow, identity_from, state_from
from storage.schema import APPLICATION_ID, DATABASE, SHARED, VERSION, VERSIONS_OF_CLUSTERS, WAL
from storage.wal_index import can_share_index

_ATTEMPTS_MAX: Final = 20
_HEADER_BYTES: Final = 32
"""Of the write-ahead log; it changes whenever that is begun anew."""


def connect_to_copy(directory: Path) -> sqlite3.Connection:
    """Connect to a copy in memory, with text as bytes; raises sqlite3.Error or OSError.

    Pages that change while we copy the database come from the write-ahead log, and the copy of that, made later, has
    them, too: unless it was begun anew meanwhile.
    """
    with tempfile.TemporaryDirectory() as temporary:
        there = Path(temporary)
        if not any(_is_copied(directory, there) for _ in range(_ATTEMPTS_MAX)):
            raise sqlite3.OperationalError("it is written faster than it can be copied")
        memory = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        with closing(sqlite3.connect(there / DATABASE)) as copy:
            copy.backup(memory)
    memory.text_factory = bytes
    return memory


def _is_copied(directory: Path, to: Path) -> bool:
    """Whether the write-ahead log was not begun anew meanwhile."""
    before = _header(directory)
    for name in (DATABASE, WAL):
        shutil.copyfile(directory / name, to / name)
    return _header(directory) == before


def _header(directory: Path) -> bytes:
    with (directory / WAL).open("rb") as file:
        return file.read(_HEADER_BYTES)


SQLITE_MIN: Final = (3, 26, 0)
"""The library is the system's, not Python's: RHEL 8 has this one."""

BUSY_S: Final = 5.0
"""So long a write transaction of somebody else, say of a `sqlite3` shell, is waited for."""

_ENTRIES: Final = (
    "SELECT log_index, term, write, checksum FROM entries WHERE log_index BETWEEN ? AND ? ORDER BY log_index"
)
_RECORDS: Final = "SELECT name, content, checksum FROM records ORDER BY name"
_RECORDS_AFTER: Final = "SELECT name, content, checksum FROM records WHERE name > ? ORDER BY name"
_LARGEST: Final = 2**63 - 1


def check_library() -> None:
    """Raise StorageError when the SQLite that this Python uses is too old."""
    if sqlite3.sqlite_version_info < SQLITE_MIN:
        least = ".".join(map(str, SQLITE_MIN))
        raise StorageError(
            f"The SQLite library of {sys.executable} is of version {sqlite3.sqlite_version}, and durable storage needs "
            f"{least} or newer: use a Python that has it, or a newer system."
        )


def connect_read_only(directory: Path) -> sqlite3.Connection:
    """Connect so that nothing is changed, and neither is the write-ahead log emptied on closing; raises sqlite3.Error.

    While a process has the database open, there is a write-ahead log. When there is none, nobody writes, and SQLite
    need not make one for the sake of reading. One that lets nobody in (`storage/wal_index.py`) is read in a copy, and so
    is one whose index is missing where none can be made; raises OSError when there is no room for a copy.
    """
    if not (directory / WAL).exists():
        return connect_with(directory / DATABASE, "mode=ro&immutable=1")
    if not (directory / SHARED).exists() and not os.access(directory, os.W_OK):
        return connect_to_copy(directory)
    options = "mode=ro"
    if not can_share_index(directory):
        try:
            (directory / SHARED).touch(PRIVATE_FILE)  # or SQLite would make it, and write to it
        except OSError:
            return connect_to_copy(directory)  # there is no room even for an empty file
        options += "&readonly_shm=1"
    connection = connect_with(directory / DATABASE, options)
    try:
        connection.execute("PRAGMA busy_timeout = 0")
        version_of(connection)
        connection.execute(f"PRAGMA busy_timeout = {1000 * BUSY_S:.0f}")
    except (sqlite3.Error, UnicodeDecodeError) as error:
        connection.close()
        if not is_locked(error):
            raise
        return connect_to_copy(directory)
    return connection


def connect_with(
    path: Path, options: str, factory: type[sqlite3.Connection] = sqlite3.Connection
) -> sqlite3.Connection:
    """Connect with SQLite's own transactions, and text as bytes: a damaged one might be no text.

    Raises sqlite3.Error, or StorageError when this SQLite is too old.
    """
    check_library()
    connection = sqlite3.connect(
        f"{path.absolute().as_uri()}?{options}",
        uri=True,
        isolation_level=None,
        check_same_thread=False,  # opened on the main thread, used on the log store's
        timeout=BUSY_S,
        factory=factory,
    )
    connection.text_factory = bytes
    return connection


def version_of(connection: sqlite3.Connection) -> int:
    """Which version the tables are of."""
    version: int = connection.execute("PRAGMA user_version").fetchone()[0]
    return version


def check_version(connection: sqlite3.Connection, directory: Path) -> None:
    """Raise StorageError when this is another program's database, or one of a version that is not known."""
    (application,) = connection.execute("PRAGMA application_id").fetchone()
    version = version_of(connection)
    if application != APPLICATION_ID:
        raise StorageError(f"{directory / DATABASE} is the database of another program; name another RAFT_DATA.")
    if version not in {migrate_v1.VERSION_1, VERSION, *VERSIONS_OF_CLUSTERS}:
        raise StorageError(
            f"{directory / DATABASE} has tables of version {version}, and this program knows only versions 1 to "
            f"{NEWEST}: use the program that wrote them, or a newer one."
        )


def identity_of(connection: sqlite3.Connection) -> Identity | None:
    """Whose database it is; None when that row is missing or damaged."""
    row: IdentityRow | None = connection.execute("SELECT replica, members, disk, checksum FROM identity").fetchone()
    return identity_from(row)


def state_of(connection: sqlite3.Connection) -> State | None:
    """Term, vote, the log's ends and the snapshot; None when that row is missing or damaged."""
    if version_of(connection) == migrate_v1.VERSION_1:
        return migrate_v1.state_of(connection)
    row: StateRow | None = connection.execute(
        "SELECT term, voted_for, first_index, last_index, snapshot_index, snapshot_term, records, records_checksum, "
        "transactions, disks, checksum FROM state"
    ).fetchone()
    return state_from(row)


def entry_rows(
    connection: sqlite3.Connection, first: int = -_LARGEST, last: int = _LARGEST
) -> Generator[EntryRow, None, None]:
    """The rows of entries, as they are there, in order."""
    yield from connection.execute(_ENTRIES, (first, last))


def record_rows(connection: sqlite3.Connection, after: str | None = None) -> Generator[RecordRow, None, None]:
    """The rows of the snapshot's records, as they are there, by name; all, or those behind the name `after`."""
    if version_of(connection) == migrate_v1.VERSION_1:
        return
    if after is None:
        yield from connection.execute(_RECORDS)
    else:
        yield from connection.execute(_RECORDS_AFTER, (after,))


def records_of_other_types(connection: sqlite3.Connection) -> list[bytes]:
    """Names of records that are not text, or whose content is not: one bit tells text from bytes, with no checksum."""
    if version_of(connection) == migrate_v1.VERSION_1:
        return []
    rows: list[tuple[bytes]] = connection.execute(
        "SELECT CAST(name AS TEXT) FROM records WHERE typeof(name) <> 'text' "
        "OR (typeof(content) <> 'text' AND substr(content, 1, 1) IS NOT x'ff')"
    ).fetchall()
    return [name for (name,) in rows]


def term_runs(connection: sqlite3.Connection) -> list[tuple[int, int]]:
    """With which index the entries of each term begin, in order; of a log that was checked."""
    runs: list[tuple[int, int]] = connection.execute(
        "SELECT min(log_index), term FROM entries GROUP BY term ORDER BY 1"
    ).fetchall()
    return runs
