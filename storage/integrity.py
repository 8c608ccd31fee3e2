"""Whether all that is in a replica's directory is what was written: every fault, named, for opening and for audit.

Whether the rows of a database are those that were written, and fit together: every fault, named.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final

from storage.checksum import RecordsChecksum
from storage.connection import (
    check_version,
    connect_read_only,
    entry_rows,
    identity_of,
    record_rows,
    records_of_other_types,
    state_of,
)
from storage.errors import is_damage
from storage.rows import EntryRow, Identity, RecordRow, State, entry_from, quoted_name, record_from
from storage.schema import ACKNOWLEDGED, DATABASE, WAL, data_files, is_named_for_a_replica
from storage.wal import fault_in, is_fully_visible
from storage.watermark import acknowledged


def faults_of_state(state: State) -> Iterator[str]:
    """A snapshot that ends where it cannot."""
    first, last, snapshot = state.first_index, state.last_index, state.snapshot_index
    if not first - 1 <= snapshot <= last:
        yield f"the snapshot includes the entries up to {snapshot}, and the log goes from {first} to {last}"


def faults_of_log(rows: Iterator[EntryRow], state: State | None) -> Iterator[str]:
    """Checksums, terms that fall, gaps, and rows outside of what the state says; without a state, what can be said."""
    expected: int | None = state.first_index if state is not None else None
    term_before = state.snapshot_term if state is not None and state.snapshot_index < state.first_index else 0
    for row in rows:
        index, term = row[:2]
        if state is not None and not state.first_index <= index <= state.last_index:
            yield f"entry {index} is outside of the log, which goes from {state.first_index} to {state.last_index}"
            continue
        if expected is not None and index > expected:
            yield _missing(expected, index - 1)
        expected = index + 1
        if entry_from(row) is None:
            yield f"the checksum of entry {index} does not fit"
            continue
        if term < term_before:
            yield f"entry {index} is of term {term}, and the one before of term {term_before}"
        if state is not None and index == state.snapshot_index and term != state.snapshot_term:
            yield f"entry {index} is of term {term}, and the snapshot says that it is of term {state.snapshot_term}"
        term_before = term
    if state is not None and expected is not None and expected <= state.last_index:
        yield _missing(expected, state.last_index)


def _missing(first: int, last: int) -> str:
    return f"entry {first} is missing" if first == last else f"entries {first} to {last} are missing"


def faults_of_records(rows: Iterator[RecordRow], state: State | None) -> Iterator[str]:
    """Checksums, the order of names, and whether these are the records that were written last, all of them."""
    total = RecordsChecksum()
    is_whole = True
    before = ""
    for row in rows:
        record = record_from(row)
        if record is None:
            yield f"the checksum of record {quoted_name(row[0])} of the snapshot does not fit"
            is_whole = False
        elif record[0] <= before:
            yield f"record {quoted_name(row[0])} of the snapshot is not in its place, or is there twice"
            is_whole = False
        else:
            before = record[0]
        total.add(row[2] if record is not None else 0)
    if state is not None:
        yield from _faults_of_total(total, state, is_whole=is_whole)


def _faults_of_total(total: RecordsChecksum, state: State, *, is_whole: bool) -> Iterator[str]:
    """Nothing tells which record is missing, or is an older one; of those that are damaged, something was said."""
    if total.records != state.records:
        yield f"the snapshot has {_records(total.records)}, and had {state.records} when it was written"
    elif is_whole and total.checksum != state.records_checksum:
        yield (
            f"the snapshot's {_records(total.records)} are not those that were written last: one at least is older, "
            "or another one"
        )


def _records(count: int) -> str:
    return f"{count} record" if count == 1 else f"{count} records"


_ATTEMPTS_MAX: Final = 20
"""While a process writes, what is read of the write-ahead log may be of two moments, and look damaged at a frame that
was just being written. By the next look it is written."""


def faults(directory: Path) -> Iterator[str]:
    """Each fault, in the middle of a sentence; when the files themselves are at fault, the rest is not looked at.

    Raises StorageError when it is no database of ours, sqlite3.Error or OSError when it cannot be read.
    """
    found = list(faults_of_files(directory))
    yield from found
    if not found:
        at_least = acknowledged(directory)  # before a process that runs can write more
        try:
            with closing(connect_read_only(directory)) as connection:
                check_version(connection, directory)
                yield from _faults_of_database(connection, at_least)
        except (sqlite3.Error, UnicodeDecodeError) as error:
            if not is_damage(error):
                raise
            yield f"{DATABASE} cannot be read: {error}"


def name_mismatch(directory: Path) -> str | None:
    """In the middle of a sentence, that no replica will start here: the directory bears the name of another one.

    None when it is damaged, too, so that nothing tells whose it is; raises OSError when it cannot be read.
    """
    if not is_named_for_a_replica(directory):
        return None
    with suppress(sqlite3.Error, UnicodeDecodeError), closing(connect_read_only(directory)) as connection:
        found = identity_of(connection)
        return None if found is None else owner_mismatch(found, directory.absolute().name)
    return None


def owner_mismatch(found: Identity, name: str) -> str | None:
    """In the middle of a sentence, that it is the directory of another replica than `name`; None when it is not."""
    if found.replica == name:
        return None
    return (
        f"is the directory of replica {found.replica}, not of {name}; "
        "give each replica the directory that bears its own name"
    )


def faults_of_files(directory: Path) -> Iterator[str]:
    """What SQLite would not complain of: it makes a new database of an empty file, and cuts a damaged log."""
    names = data_files(directory)
    database = directory / DATABASE
    if DATABASE not in names:
        yield f"{DATABASE} is missing"
    elif not database.is_file():
        yield f"{DATABASE} is not a file"
    elif database.stat().st_size == 0:
        yield f"{DATABASE} is empty"
    elif WAL in names and (fault := _fault_of_wal(directory)) is not None:
        yield fault


def _fault_of_wal(directory: Path) -> str | None:
    """What is there at two looks; meanwhile we read, so that the log is not begun anew time and again."""
    with ExitStack() as reading:
        with suppress(sqlite3.Error, UnicodeDecodeError, FileNotFoundError):
            connection = reading.enter_context(closing(connect_read_only(directory)))
            connection.execute("BEGIN")
            if is_fully_visible(connection, directory / WAL):
                return None
        before = None
        for _ in range(_ATTEMPTS_MAX):
            fault = fault_in(directory / WAL)
            if fault is None or fault == before:
                return fault
            before = fault
    return None


def faults_of_end(state: State | None, at_least: int | None) -> Iterator[str]:
    """What is missing behind `state` when at least so many transactions were acknowledged; None when nothing says so.

    What was acknowledged must have been read before the state was: a process that runs may write more meanwhile.
    """
    if at_least is None:
        yield (
            f"{ACKNOWLEDGED} is missing, or not as it was written, so nothing tells whether the end of the log is there"
        )
    elif state is not None and state.transactions < at_least:
        yield (
            f"{ACKNOWLEDGED} says that {at_least} transactions were acknowledged, and only {state.transactions} are "
            "there: the end of the write-ahead log is missing, or this is an older database"
        )


def _faults_of_database(connection: sqlite3.Connection, at_least: int | None) -> Iterator[str]:
    """All of it as it is at one moment."""
    connection.execute("BEGIN")
    for line in connection.execute("PRAGMA quick_check"):
        text = line[0].decode("utf-8", "replace")
        if text != "ok":
            yield f"{DATABASE} is malformed ({' '.join(text.split())})"
    if identity_of(connection) is None:
        yield "the row of the table identity is missing, or its checksum does not fit"
    state = state_of(connection)
    if state is None:
        yield (
            "the row of the table state (term, vote, the log's ends, snapshot, disks) is missing, "
            "or its checksum does not fit"
        )
    yield from faults_of_end(state, at_least)
    if state is not None:
        yield from faults_of_state(state)
    yield from faults_of_log(entry_rows(connection), state)
    yield from faults_of_records(record_rows(connection), state)
    yield from (
        f"record {quoted_name(name)} of the snapshot is not text" for name in records_of_other_types(connection)
    )
