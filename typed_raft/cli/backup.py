"""`typed-raft backup`: download a consistent backup of a running cluster into one file."""

import argparse
import os
import socket
import ssl
import sys
from collections import deque
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from typing import Final

import hiredis

from server.backup.format import BackupError, BackupReader, Head
from server.backup.key_count import KeyCounter
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import IS_PROXY, NO_ACCESS, BackupReady, BackupRequest, Refusal, exchange_hello
from server.net.tls import describe_tls_error
from server.peers.dialer import connect_to
from typed_raft.archive.locations import S3_HELP, Location, file_at
from typed_raft.archive.store import Write
from typed_raft.cli.client import Access, AccessError, NodeClient, tls_context
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.status import access_from, add_access
from util.exit_codes import exit_code_of
from util.text_files import STANDARD_STREAM

IDLE_TIMEOUT_S: Final = 30.0
NICENESS: Final = 5


def main(arguments: list[str]) -> int:
    """Run `backup`. Exit code 0 once the file is complete and durable; 2, with a message, on failure."""
    parsed = parse_client_arguments(_parser(), arguments)
    if hasattr(os, "nice"):
        os.nice(NICENESS)  # a node on this machine has priority

    def do() -> int:
        address, access = Address.parse(parsed.address), access_from(parsed)
        report_output(parsed.file, describe_backup(*fetch(address, access, parsed.file)))
        return 0

    return exit_code_of(do, ClusterError, BackupError)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft backup",
        description="Write a point-in-time backup of a running cluster to a file. Clients are served meanwhile; back "
        "up from a follower to affect them least.",
        epilog=f"Use 'typed-raft restore' to create a new cluster from the backup. {S3_HELP}",
    )
    parser.add_argument("address", metavar="HOST:PORT", help="node to back up from")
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


def describe_backup(head: Head, keys: KeyCounter, size: int) -> str:
    """Summarize a backup in one line: keys, size, cluster, last entry and time."""
    return (
        f"{keys}, {size / 1e6:,.1f} MB, from cluster {head.cluster[:8] or '(none)'} "
        f"up to entry {head.index}, taken at {head.taken_at}"
    )


def fetch(address: Address, access: Access, path: Location) -> tuple[Head, KeyCounter, int]:
    """Download a backup to `path`, and return its header, key count and size in bytes.

    The data is verified as it arrives, and gets its final name only when complete. Raises ClusterError or BackupError.
    """
    with open_output(path, f"the backup from {address}") as write, open_backup(address, access, write) as reader:
        keys = KeyCounter()
        deque(keys.among(reader.rows()), maxlen=0)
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


def _confirm_current(address: Address, access: Access) -> None:
    """Complete a read at the node, so that a backup taken afterwards has all acknowledged writes."""
    with closing(NodeClient(address, access)) as client:
        answer = client.ask("TIME")
    if isinstance(answer, hiredis.ReplyError) and not str(answer).startswith("NOPERM"):
        raise ClusterError(f"Cannot back up from {address}: it cannot confirm that its data is current: {answer}.")


@contextmanager
def open_backup(address: Address, access: Access, keep: Write | None = None) -> Iterator[BackupReader]:
    """Start to download a backup that has all acknowledged writes. `keep` receives its bytes."""
    _confirm_current(address, access)
    with request_backup(address, access) as (stream, _), stream.makefile("rb") as source:
        stream.sendall(b"\n")
        yield BackupReader(source, f"The backup from {address}", keep)


@contextmanager
def request_backup(
    address: Address, access: Access, *, log: bool = False, timeout_s: float = IDLE_TIMEOUT_S
) -> Iterator[tuple[socket.socket, BackupReady]]:
    """Request a backup or the log, and yield the connection and the node's reply. Raises ClusterError or OSError."""
    password = (access.password or "").encode().decode("latin-1")
    try:
        with connect_to(address) as plain:
            plain.settimeout(timeout_s)
            stream = plain
            if access.authority is not None:
                stream = tls_context(access.authority).wrap_socket(plain, server_hostname=address.host)
            with stream:
                reply = exchange_hello(stream, BackupRequest(user=access.user, password=password, log=log))
                if isinstance(reply, BackupReady):
                    yield stream, reply
                    return
    except ssl.SSLError as error:
        raise ClusterError(f"TLS connection to {address} failed: {describe_tls_error(error)}.") from None
    reason = reply.reason if isinstance(reply, Refusal) else "unexpected reply"
    is_final = reason.endswith((NO_ACCESS, IS_PROXY))
    raise (AccessError if is_final else ClusterError)(f"{address} refused the backup: {reason}.")
