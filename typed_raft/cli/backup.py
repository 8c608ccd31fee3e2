"""`typed-raft backup`: download a consistent backup of a running cluster into one file."""

import argparse
import os
import sys
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from server.backup.format import BackupError, Head, is_source_damaged
from server.backup.key_count import KeyCounter
from typed_raft.admin.backup import describe_backup, open_backup, wait_for_repair
from typed_raft.admin.node_client import Access
from typed_raft.archive.locations import S3_HELP, Location, file_at
from typed_raft.archive.store import Write
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.connecting import add_access, add_addresses, node_from
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of
from util.text_files import STANDARD_STREAM

NICENESS: Final = 5


def main(arguments: list[str]) -> int:
    """Run `backup`. Exit code 0 once the file is complete and durable; 2, with a message, on failure."""
    parsed = parse_client_arguments(_parser(), arguments, is_read_only=True)
    if hasattr(os, "nice"):
        os.nice(NICENESS)  # a node on this machine has priority

    def do() -> int:
        address, access, _ = node_from(parsed)
        try:
            fetched = fetch(address, access, parsed.file)
        except BackupError as error:
            can_repeat = str(parsed.file) != STANDARD_STREAM and is_source_damaged(str(error))
            if not (can_repeat and wait_for_repair(address, access)):
                raise
            sys.stderr.write(f"Warning: {error} The node has repaired its files, so the backup starts over.\n")
            fetched = fetch(address, access, parsed.file)
        report_output(parsed.file, describe_backup(*fetched))
        return 0

    return exit_code_of(do, ClusterError, BackupError)


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog="typed-raft backup",
        description="Write a point-in-time backup of a running cluster to a file. Clients are served meanwhile; back "
        "up from a follower to affect them least.",
        epilog=f"Use 'typed-raft restore' to create a new cluster from the backup. {S3_HELP} "
        "Exit code: 2 if the backup failed.",
    )
    add_addresses(parser, "the node to back up from, or several")
    parser.add_argument(
        "file", metavar="FILE", help="file or s3://BUCKET/KEY to create, which must not exist; - for stdout"
    )
    add_access(parser)
    return parser


def report_output(path: Location, summary: str) -> None:
    """Print what was written to `path`; on standard error if standard output has the data."""
    if str(path) == STANDARD_STREAM:
        sys.stderr.write(f"Wrote {summary}\n")
    else:
        sys.stdout.write(f"{path}: {summary}\n")


def fetch(address: HostPort, access: Access, path: Location) -> tuple[Head, KeyCounter, int]:
    """Download a backup to `path`, and return its header, key count and size in bytes.

    The data is verified as it arrives, and gets its final name only when complete. Raises ClusterError or BackupError.
    """
    unconfirmed = threading.Event()
    with (
        open_output(path, f"the backup from {address}") as write,
        open_backup(address, access, write, on_unconfirmed=unconfirmed.set, say=sys.stderr.write) as reader,
    ):
        keys = KeyCounter()
        deque(keys.among(reader.rows()), maxlen=0)
    if unconfirmed.is_set():
        sys.stderr.write(
            f"Warning: {address} has lost its data files and reaches no leader, so this backup may lack acknowledged "
            f"writes. It ends with entry {reader.head.index}, of term {reader.head.term}. Back up a majority of the "
            "voters, and restore the backup with the highest term, and among equal terms, the highest entry.\n"
        )
    return reader.head, keys, reader.bytes


def open_output(path: Location, subject: str, *, is_binary: bool = True) -> AbstractContextManager[Write]:
    """Open a new file or object, or standard output for `-`. `subject` names the data in errors. Raises BackupError."""
    if str(path) != STANDARD_STREAM:
        store, name = file_at(path)
        return store.create(name, subject)
    if is_binary and sys.stdout.isatty():
        raise BackupError(f"Cannot show {subject}, which is binary; redirect standard output to a file or a pipe.")
    return _standard_output(subject)


@contextmanager
def _standard_output(subject: str) -> Iterator[Write]:
    """Yield a function that writes to standard output. After a failure the output is incomplete."""
    try:
        yield sys.stdout.buffer.write
        sys.stdout.buffer.flush()
    except BrokenPipeError:
        raise
    except OSError as error:
        raise BackupError(f"Cannot copy {subject} to stdout: {error.strerror or error}.") from None
