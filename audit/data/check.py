"""`typed-raft audit check`: integrity check of a data directory."""

import argparse
import sqlite3
from pathlib import Path
from typing import Final

from audit.data.directory import add_data_directory, for_each_replica, replicas_of, unreadable
from audit.reading.files import ReadError
from storage.directory.integrity import faults, name_mismatch
from storage.errors import StorageError
from util.installation import document

_DESCRIPTION: Final = f"""\
Check the integrity of a data directory (DIR of 'start', or RAFT_DATA; not a trail). The command verifies that:
  - every record's checksum, the database pages and the write-ahead log are intact
  - the log has no gaps or decreasing terms
  - the snapshot is up to date and matches the log
  - no acknowledged data is missing
  - a directory that is named after a replica holds the data of that replica
The check is read-only and is safe while the replica is running.
{document("storage.md")} describes the directory.

Exit code: 0 no problems; 1 damaged or misnamed data (one line per problem); 2 a directory cannot be read."""
_EPILOG: Final = """\
examples:
  typed-raft audit check data           all replicas in the directory
  typed-raft audit check data/0001      one replica"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the command's arguments and help text to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_data_directory(parser)


def run(parsed: argparse.Namespace) -> int:
    """Check each replica. Return 0 if all are intact, 1 if any is damaged or misnamed, 2 if any is unreadable."""
    return for_each_replica(replicas_of(parsed), _check)


def _check(directory: Path) -> int:
    try:
        found = [f"{directory}: damaged: {fault}." for fault in faults(directory)]
        if (whose := name_mismatch(directory)) is not None:
            found.append(f"{directory} {whose}.")
    except StorageError as error:
        raise ReadError(str(error)) from None
    except sqlite3.Error as error:
        raise ReadError(f"{directory}: the database cannot be read: {error}.") from None
    except OSError as error:
        raise ReadError(unreadable(directory, error)) from None
    print("\n".join(found or [f"{directory}: no problems found."]), flush=True)
    return 1 if found else 0
