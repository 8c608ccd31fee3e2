"""`typed-raft audit log`: display of the term, vote, snapshot and log stored in a data directory."""

import argparse
import sqlite3
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from audit.data.directory import (
    StoredState,
    add_data_directory,
    for_each_replica,
    log_index,
    replicas_of,
    unreadable,
)
from audit.data.json_output import json_of
from audit.data.table import table_of
from audit.reading.files import ReadError
from storage.database.connection import record_rows
from storage.database.rows import INDEX_MAX, entry_from, record_from
from storage.directory.integrity import faults_of_files
from storage.directory.view import open_view
from storage.errors import StorageError
from storage.schema import DATABASE
from util.installation import document
from util.presence import is_file

_DESCRIPTION: Final = f"""\
Show the contents of a data directory (DIR of 'start', or RAFT_DATA; not a trail): term, vote, cluster members,
snapshot and log entries. The command is read-only and is safe while the replica is running.
{document("storage.md")} describes the directory.

Exit code: 0 no problems in the data shown; 1 a record is damaged or missing, or acknowledged data was lost (run
'check' for details); 2 a directory cannot be read."""
_EPILOG: Final = """\
examples:
  typed-raft audit log data                                all replicas in the directory
  typed-raft audit log data/0001 --first 100               one replica, from entry 100 on
  typed-raft audit log data/0001 --first 100 --last 104    its entries 100 to 104
  typed-raft audit log data/0001 --records                 also list the snapshot's records
  typed-raft audit log data/0001 --json                    one line of JSON for each replica"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's arguments and help text to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_data_directory(parser)
    add = parser.add_argument
    add("--first", metavar="INDEX", type=log_index, help="first log index to show (default: the first stored)")
    add("--last", metavar="INDEX", type=log_index, help="last log index to show, not a count (default: the last)")
    add("--records", action="store_true", help="also list the snapshot's records")
    add("--json", action="store_true", help="print one JSON object per replica")


def run(parsed: argparse.Namespace) -> int:
    """Show each replica. Return 1 if any data that was read is damaged or missing, 2 if any replica is unreadable."""
    if parsed.first is not None and parsed.last is not None and parsed.first > parsed.last:
        raise ReadError(f"--first {parsed.first} is greater than --last {parsed.last}.")
    return for_each_replica(replicas_of(parsed), lambda directory: _show(directory, parsed))


def _show(directory: Path, parsed: argparse.Namespace) -> int:
    """Print one replica's stored state and return the exit code.

    File damage that SQLite does not detect is reported before the state, and any loss of acknowledged data after it.
    """
    try:
        found = list(faults_of_files(directory))
        if found and not _has_content(directory / DATABASE):
            raise ReadError(_damage(directory, found[0]))
        _print_faults(directory, found)
        shown, gone = _read(directory, parsed)
    except StorageError as error:
        raise ReadError(str(error)) from None
    except OSError as error:
        raise ReadError(unreadable(directory, error)) from None
    except (sqlite3.Error, UnicodeDecodeError) as error:
        raise ReadError(f"{directory}: the database cannot be read: {error}; run 'check' for details.") from None
    is_asked = bool(parsed.first or parsed.last)
    print(json_of(shown, [*found, *gone]) if parsed.json else table_of(shown, asked=is_asked), flush=True)
    _print_faults(directory, gone)
    return 1 if found or gone or _is_damaged(shown) else 0


def _print_faults(directory: Path, faults: Iterable[str]) -> None:
    for fault in faults:
        sys.stderr.write(f"{_damage(directory, fault)}\n")


def _damage(directory: Path, fault: str) -> str:
    return f"damage: {directory}: {fault}."


def _has_content(database: Path) -> bool:
    return is_file(database) and database.stat().st_size > 0


def _read(directory: Path, parsed: argparse.Namespace) -> tuple[StoredState, list[str]]:
    """Return the replica's state at one moment, even while it is running, and any loss of acknowledged data."""
    first, last = parsed.first or 1, parsed.last or INDEX_MAX
    with open_view(directory) as view:
        shown = StoredState(
            directory=directory,
            identity=view.identity,
            state=view.state,
            first=first,
            last=last,
            entries=tuple(view.entry_rows(first, last)),
            records=tuple(record_rows(view.connection)) if parsed.records else None,
        )
    return shown, view.losses


def _is_damaged(shown: StoredState) -> bool:
    return (
        shown.identity is None
        or shown.state is None
        or bool(shown.gaps())
        or shown.lacks_records()
        or any(entry_from(row) is None for row in shown.entries)
        or any(record_from(row) is None for row in shown.records or ())
    )
