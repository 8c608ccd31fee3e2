"""`typed-raft restore`: create a data directory for a new cluster, from a backup or from stopped replicas."""

import argparse
import sys
from contextlib import nullcontext
from pathlib import Path
from typing import Final

from messages.ids import LogIndex, Term
from messages.versions import NEWEST
from server.backup.format import BackupError, BackupReader
from server.backup.image import LogPosition, without_transient
from server.backup.key_count import KeyCounter
from server.backup.restore import RESTORED, restore_into
from server.backup.salvage import open_newest_image
from server.net.errors import ClusterError
from server.peers.identity import FILE
from storage import StorageError
from typed_raft.cli.backup import describe_backup
from util.exit_codes import exit_code_of
from util.program_name import quoted
from util.text_files import STANDARD_STREAM

_IGNORED: Final = frozenset({RESTORED, "lost+found"})
"""The entries that the directory may contain: an interrupted restore, and the folder that a new ext4 volume has."""

EPILOG: Final = """\
The new cluster gets a new ID, and can have any number of nodes. For several nodes, restore the same file into each
node's directory, and start them with --cluster. For one node:

  typed-raft restore monday.backup data1
  typed-raft start data1
"""


def main(arguments: list[str]) -> int:
    """Run `restore`. Exit code 0 once a node can start from the directory; 2, with a message, on failure."""
    parser = _parser()
    parsed = parser.parse_args(arguments)
    if (parsed.file is None) != bool(parsed.old):
        parser.error("give either a backup FILE or --from")

    def do() -> int:
        sys.stdout.write(f"{_restore(parsed)}\n")
        return 0

    return exit_code_of(do, ClusterError, BackupError, StorageError)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft restore",
        description="Create a data directory for a node of a new cluster, from a backup or from stopped nodes.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "file", metavar="FILE", type=Path, nargs="?", help="file written by 'typed-raft backup'; - for stdin"
    )
    parser.add_argument("directory", metavar="DIR", type=Path, help="new or empty directory, for 'typed-raft start'")
    parser.add_argument(
        "--from",
        dest="old",
        metavar="OLD",
        type=Path,
        action="append",
        default=[],
        help="instead of FILE, the data directory of a stopped node (or RAFT_DATA of node.py); repeat it for a "
        "majority of the nodes",
    )
    parser.add_argument(
        "--incomplete",
        action="store_true",
        help="with --from, accept fewer than a majority; acknowledged writes may be lost",
    )
    return parser


def _restore(parsed: argparse.Namespace) -> str:
    directory: Path = parsed.directory
    if (directory / FILE).exists():
        raise ClusterError(f"{directory} already belongs to a node; use a new directory.")
    if directory.exists() and (
        not directory.is_dir() or any(path.name not in _IGNORED for path in directory.iterdir())
    ):
        raise ClusterError(f"{directory} is not empty; use a new directory.")
    keys, start = KeyCounter(), f"Start the node with: typed-raft start {quoted(directory)}"
    if parsed.file is None:
        with open_newest_image(parsed.old, incomplete=parsed.incomplete) as image:
            restore_into(directory, image.last, keys.among(image.rows), image.version)
        return f"Restored {keys} from node {image.identity.replica}. {start}"
    is_piped = str(parsed.file) == STANDARD_STREAM
    name = "Standard input" if is_piped else str(parsed.file)
    try:
        with nullcontext(sys.stdin.buffer) if is_piped else parsed.file.open("rb") as file:
            reader = BackupReader(file, name)
            head = reader.head
            if head.version > NEWEST:
                raise BackupError(
                    f"{name} was written by release {head.release}; restore it with that release or a newer one."
                )
            last = LogPosition(index=LogIndex(head.index), term=Term(head.term))
            restore_into(directory, last, keys.among(without_transient(reader.rows())), head.version)
    except OSError as error:
        if isinstance(error, StorageError):
            raise
        raise BackupError(f"Cannot read {parsed.file}: {(error.strerror or str(error)).lower()}.") from None
    return f"Restored {describe_backup(head, keys, reader.bytes)}. {start}"
