"""`typed-raft restore`: directories for the nodes of a new cluster, which begins with what an old one held."""

import argparse
import sys
from pathlib import Path
from typing import Final

from messages.ids import LogIndex, Term
from messages.versions import NEWEST
from server.backup.format import BackupError, BackupReader
from server.backup.image import LogPosition
from server.backup.key_count import KeyCounter
from server.backup.restore import RESTORED, restore_into
from server.backup.salvage import open_newest_image
from server.net.errors import ClusterError
from server.peers.identity import FILE
from storage import StorageError
from typed_raft.cli.backup import describe_backup
from util.exit_codes import exit_code_of

EPILOG: Final = """\
The new cluster has an ID of its own, and as many nodes as you start. For several, restore the same file once for each,
into a directory of its own, and start them with --cluster as new ones:

  typed-raft restore monday.backup data1
  typed-raft start data1
"""


def main(arguments: list[str]) -> int:
    """0 when the directory can be started, 2 with a sentence when there is none."""
    parser = _parser()
    parsed = parser.parse_args(arguments)
    if (parsed.file is None) != bool(parsed.old):
        parser.error("name a backup, or old directories with --from")

    def do() -> int:
        sys.stdout.write(f"{_restore(parsed)}\n")
        return 0

    return exit_code_of(do, ClusterError, BackupError, StorageError)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft restore",
        description="A directory for a node of a new cluster, which begins with what an old one held.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("file", metavar="FILE", type=Path, nargs="?", help="what 'typed-raft backup' has made")
    parser.add_argument("directory", metavar="DIR", type=Path, help="a new directory, for 'typed-raft start'")
    parser.add_argument(
        "--from",
        dest="old",
        metavar="OLD",
        type=Path,
        action="append",
        default=[],
        help="instead of a backup, what replicas have stored that are stopped: RAFT_DATA of node.py, or the directory "
        "of a node; name those of a majority",
    )
    parser.add_argument(
        "--incomplete",
        action="store_true",
        help="with --from, do without a majority: what only the others had acknowledged is lost",
    )
    return parser


def _restore(parsed: argparse.Namespace) -> str:
    directory: Path = parsed.directory
    if (directory / FILE).exists():
        raise ClusterError(f"{directory} belongs to a node already; name a new directory.")
    if directory.exists() and (not directory.is_dir() or any(path.name != RESTORED for path in directory.iterdir())):
        raise ClusterError(f"{directory} is not empty; name a new directory.")
    keys = KeyCounter()
    if parsed.file is None:
        with open_newest_image(parsed.old, incomplete=parsed.incomplete) as image:
            restore_into(directory, image.last, keys.among(image.rows), image.version)
        return f"{directory} begins with {keys} of {image.identity.replica}: typed-raft start {directory}"
    try:
        with parsed.file.open("rb") as file:
            reader = BackupReader(file, str(parsed.file))
            head = reader.head
            if head.version > NEWEST:
                raise BackupError(
                    f"{parsed.file} was made by version {head.release}: restore it with that, or a newer."
                )
            last = LogPosition(index=LogIndex(head.index), term=Term(head.term))
            restore_into(directory, last, keys.among(reader.rows()), head.version)
    except OSError as error:
        if isinstance(error, StorageError):
            raise
        raise BackupError(f"{parsed.file} cannot be read: {(error.strerror or str(error)).lower()}.") from None
    return f"{directory} begins with {describe_backup(head, keys, reader.bytes)}: typed-raft start {directory}"
