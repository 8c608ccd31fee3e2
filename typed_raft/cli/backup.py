"""`typed-raft backup`: all that a running cluster holds, in one file."""

import argparse
import os
import socket
import ssl
import sys
from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import BinaryIO, Final

import hiredis

from server.backup.format import BackupError, BackupReader, Head
from server.backup.key_count import KeyCounter
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import BackupRequest, Refusal, exchange_hello
from server.net.tls import describe_tls_error
from server.peers.dialer import connect_to
from storage.schema import sync
from typed_raft.cli.client import Access, NodeClient, tls_context
from typed_raft.cli.status import access_from, add_access
from util.exit_codes import exit_code_of

UNFINISHED: Final = ".part"
IDLE_TIMEOUT_S: Final = 30.0
NICENESS: Final = 5

SYNC_BYTES: Final = 1_000_000
"""So much may wait for the disk: whoever else uses it waits until all of that is written."""


def main(arguments: list[str]) -> int:
    """0 when the file is whole and durable, 2 with a sentence when there is none."""
    parsed = _parser().parse_args(arguments)
    os.nice(NICENESS)  # whoever serves clients on this machine comes first

    def do() -> int:
        head, keys, size = fetch(Address.parse(parsed.address), access_from(parsed), parsed.file)
        sys.stdout.write(f"{parsed.file}: {describe_backup(head, keys, size)}\n")
        return 0

    return exit_code_of(do, ClusterError, BackupError)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="typed-raft backup",
        description="All that a running cluster holds, as it is at one moment, while clients go on. They notice least "
        "where a node is asked that does not lead.",
        epilog="'typed-raft restore' makes a new cluster of it.",
    )
    parser.add_argument("address", metavar="HOST:PORT", help="the node that is to send it")
    parser.add_argument("file", metavar="FILE", type=Path, help="a new file")
    add_access(parser)
    return parser


def describe_backup(head: Head, keys: KeyCounter, size: int) -> str:
    """What is in a backup, in a few words."""
    return (
        f"{keys}, {size / 1e6:,.1f} MB, of cluster {head.cluster[:8] or '(none)'} "
        f"up to entry {head.index}, taken at {head.taken_at}"
    )


def fetch(address: Address, access: Access, path: Path) -> tuple[Head, KeyCounter, int]:
    """Keep a backup under `path`; what it says of itself, its keys, and how many bytes it has.

    It is checked as it comes, and there is no file of that name before it is whole. Raises ClusterError, BackupError.
    """
    if path.exists():
        raise BackupError(f"{path} is there already; name a new file.")
    part = path.with_name(path.name + UNFINISHED)
    with closing(NodeClient(address, access)) as client:  # all that was acknowledged by now will be in it
        answer = client.ask("TIME")
    if isinstance(answer, hiredis.ReplyError) and not str(answer).startswith("NOPERM"):
        raise ClusterError(f"{address} does not serve, so it cannot know whether it has everything: {answer}.")
    try:
        with _request_backup(address, access) as stream, _create_private(part) as file:
            reader = BackupReader(stream.makefile("rb"), f"What {address} sends", _SyncingWriter(file).write)
            keys = KeyCounter()
            deque(keys.among(reader.rows()), maxlen=0)
            file.flush()
            os.fsync(file.fileno())
        part.rename(path)
        sync(path.absolute().parent)
    except FileExistsError:
        raise BackupError(f"{part} is there: another backup is being made, or was given up; remove it first.") from None
    except OSError as error:
        if error.filename is not None:
            raise BackupError(f"{error.filename} cannot be written: {(error.strerror or '').lower()}.") from None
        part.unlink(missing_ok=True)
        raise BackupError(f"{path} could not be written, or {address} was lost: {error.strerror or error}.") from None
    except BaseException:
        part.unlink(missing_ok=True)
        raise
    return reader.head, keys, reader.bytes


class _SyncingWriter:
    """A file that is durable as it grows: all of it at once would let others wait who use the same disk."""

    def __init__(self, file: BinaryIO) -> None:
        self._file: Final = file
        self._waiting = 0

    def write(self, data: bytes) -> None:
        """Behind all before."""
        self._file.write(data)
        self._waiting += len(data)
        if self._waiting >= SYNC_BYTES:
            self._waiting = 0
            os.fsync(self._file.fileno())


def _create_private(path: Path) -> BinaryIO:
    """A new file; nobody else on this machine may read what clients have stored."""
    return os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb")


@contextmanager
def _request_backup(address: Address, access: Access) -> Iterator[socket.socket]:
    """A connection on which the backup comes; raises ClusterError."""
    try:
        with connect_to(address) as plain:
            plain.settimeout(IDLE_TIMEOUT_S)
            stream = plain
            if access.authority is not None:
                stream = tls_context(access.authority).wrap_socket(plain, server_hostname=address.host)
            with stream:
                reply = exchange_hello(
                    stream, BackupRequest(user=access.user, password=(access.password or "").encode().decode("latin-1"))
                )
                if not isinstance(reply, Refusal):
                    stream.sendall(b"\n")
                    yield stream
                    return
    except ssl.SSLError as error:
        raise ClusterError(f"{address}: {describe_tls_error(error)}.") from None
    raise ClusterError(f"{address} gives no backup: {reply.reason}.")
