"""The integrity check of a data directory, used at startup and by `audit check`.

It verifies the files, the write-ahead log, each row's checksum, and that the rows are consistent with each other. Each
fault is reported as a lower-case clause.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from messages.ids import LogIndex
from messages.snapshot import LONG_NAME, Record
from storage.database.checksum import RecordsChecksum
from storage.database.connection import (
    connect_read_only,
    identity_of,
    record_rows,
    records_of_other_types,
)
from storage.database.rows import (
    EntryRow,
    Identity,
    RecordRow,
    State,
    entry_checksum,
    entry_from,
    quoted_name,
    record_from,
    text_of,
)
from storage.database.wal import fault_in, is_fully_visible
from storage.directory.view import View, open_view
from storage.errors import is_damage
from storage.schema import APPLICATION_ID, DATABASE, WAL, data_files, is_named_for_a_replica
from util.presence import is_file

_ATTEMPTS_MAX: Final = 20
"""Maximum reads of the write-ahead log. A frame that a running process is writing looks corrupt until the next read."""


def faults(directory: Path, loaded: list[Record] | None = None, *, only_needed: bool = False) -> Iterator[str]:
    """Yield every fault in a data directory. If the files themselves are faulty, their content is not checked.

    A starting node passes `loaded`, which receives the snapshot's records, so that they are read only once. The entries
    that the snapshot covers are then verified by their checksums, without being decoded.

    With `only_needed`, only what a replica needs for its start is checked: its identity, its term and vote, the
    snapshot, and the entries after that.

    Raises StorageError for a foreign database, and sqlite3.Error or OSError if it cannot be read.
    """
    found = list(faults_of_files(directory))
    yield from found
    if not found:
        try:
            with open_view(directory) as view:
                if not only_needed:
                    yield from _faults_of_structure(view.connection)
                yield from _faults_of_rows(view, loaded, only_needed=only_needed)
        except (sqlite3.Error, UnicodeDecodeError) as error:
            if not is_damage(error):
                raise
            yield f"{DATABASE} cannot be read: {error}"


def name_mismatch(directory: Path) -> str | None:
    """Return a clause that reports a directory named after a replica other than its owner, or None.

    Also None if the identity row is corrupt. Raises OSError if the directory cannot be read.
    """
    if not is_named_for_a_replica(directory):
        return None
    with suppress(sqlite3.Error, UnicodeDecodeError), closing(connect_read_only(directory)) as connection:
        found = identity_of(connection)
        return None if found is None else owner_mismatch(found, directory.absolute().name)
    return None


def owner_mismatch(found: Identity, name: str) -> str | None:
    """Return a clause saying that the directory belongs to a replica other than `name`, or None if it does not."""
    if found.replica == name:
        return None
    return (
        f"is the directory of replica {found.replica}, not of {name}; "
        "each replica's directory must be named after its id"
    )


def faults_of_files(directory: Path) -> Iterator[str]:
    """Yield the faults that SQLite would hide: it initializes an empty file and truncates a corrupt write-ahead log."""
    names = data_files(directory)
    database = directory / DATABASE
    if DATABASE not in names:
        yield f"{DATABASE} is missing"
    elif not is_file(database):
        yield f"{DATABASE} is not a file"
    elif database.stat().st_size == 0:
        yield f"{DATABASE} is empty"
    elif WAL in names and (fault := _fault_of_wal(directory)) is not None:
        yield fault


def _fault_of_wal(directory: Path) -> str | None:
    """Return a fault of the write-ahead log that two reads agree on. An open read transaction limits log restarts."""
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


def _faults_of_structure(connection: sqlite3.Connection) -> Iterator[str]:
    if connection.execute("PRAGMA application_id").fetchone() != (APPLICATION_ID,):
        yield f"the header of {DATABASE} is not as it was written"
    for line in connection.execute("PRAGMA quick_check"):
        text = line[0].decode("utf-8", "replace")
        if text != "ok":
            yield f"{DATABASE} is malformed ({' '.join(text.split())})"


def _faults_of_rows(view: View, loaded: list[Record] | None, *, only_needed: bool) -> Iterator[str]:
    connection, state = view.connection, view.state
    if view.identity is None:
        yield "the identity row is missing, or its checksum does not match"
    if state is None:
        yield "the state row (term, vote, log range, snapshot, disks) is missing, or its checksum does not match"
    yield from view.losses
    if state is not None:
        yield from faults_of_state(state)
    if state is not None and only_needed:
        first = LogIndex(state.snapshot_index + 1)
        yield from faults_of_log(_searched(view, first, state.last_index), replace(state, first_index=first))
    else:
        decoded_after = 0 if state is None or loaded is None else state.snapshot_index
        yield from faults_of_log(view.entry_rows(), state, decoded_after)
    yield from faults_of_records(record_rows(connection), state, loaded)
    yield from (
        f"record {quoted_name(name)} of the snapshot is not text" for name in records_of_other_types(connection)
    )


def _searched(view: View, first: int, last: int) -> Iterator[EntryRow]:
    """Yield the rows from `first` on, each found by its index. A scan would not use the keys of a malformed tree."""
    for index in range(first, last + 1):
        yield from view.entry_rows(index, index)
    yield from view.entry_rows(last + 1)


def faults_of_state(state: State) -> Iterator[str]:
    """Yield a fault if the snapshot's last included index is neither in the log nor directly before it."""
    first, last, snapshot = state.first_index, state.last_index, state.snapshot_index
    if not first - 1 <= snapshot <= last:
        yield f"the snapshot includes the entries up to {snapshot}, and the log goes from {first} to {last}"


def faults_of_log(rows: Iterator[EntryRow], state: State | None, decoded_after: int = 0) -> Iterator[str]:
    """Yield the log's faults: bad checksums, decreasing terms, gaps and, given a `state`, entries out of range.

    The entries after index `decoded_after` must also be decodable.
    """
    expected: int | None = state.first_index if state is not None else None
    term_before = state.snapshot_term if state is not None and state.snapshot_index < state.first_index else 0
    for row in rows:
        index, term = row[:2]
        if state is not None and not state.first_index <= index <= state.last_index:
            yield f"entry {index} is outside of the log, which goes from {state.first_index} to {state.last_index}"
            continue
        if expected is not None and index > expected:
            yield _missing(expected, index - 1)
        elif expected is not None and index < expected:
            yield f"entry {index} is out of order or duplicated"
        expected = index + 1
        is_intact = entry_from(row) is not None if index > decoded_after else entry_checksum(*row[:3]) == row[3]
        if not is_intact:
            yield f"the checksum of entry {index} does not match"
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


def faults_of_records(
    rows: Iterator[RecordRow], state: State | None, loaded: list[Record] | None = None
) -> Iterator[str]:
    """Yield the snapshot's faults: bad checksums, misordered names, and a wrong record count or combined checksum.

    The intact records are appended to `loaded`.
    """
    count = squares = 0
    is_whole = True
    before = ""
    for row in rows:
        count += 1
        record = record_from(row)
        if record is None:
            yield f"the checksum of record {quoted_name(row[0])} of the snapshot does not match"
            is_whole = False
        elif (name := record[0] if len(record[0]) < LONG_NAME else text_of(row[0])) <= before:
            yield f"record {quoted_name(row[0])} of the snapshot is out of order or duplicated"
            is_whole = False
        else:
            before = name
            squares += row[2] * row[2]
            if loaded is not None:
                loaded.append(record)
    if state is not None:
        yield from _faults_of_total(RecordsChecksum.of_squares(count, squares), state, is_whole=is_whole)


def _faults_of_total(total: RecordsChecksum, state: State, *, is_whole: bool) -> Iterator[str]:
    """Yield a fault if the snapshot's record count or combined checksum differs from the one stored in `state`.

    Neither shows which record is wrong. The checksum is compared only if no record was corrupt (`is_whole`), since
    corrupt records were already reported.
    """
    if total.records != state.records:
        yield f"the snapshot has {_records(total.records)}, and had {state.records} when it was written"
    elif is_whole and total.checksum != state.records_checksum:
        yield (
            f"the snapshot's {_records(total.records)} do not match the stored checksum: at least one is outdated "
            "or foreign"
        )


def _records(count: int) -> str:
    return f"{count} record" if count == 1 else f"{count} records"
