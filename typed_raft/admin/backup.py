"""The download of a node's backup."""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from typing import Final

import hiredis

from client_failover.identity import parse_info
from protocol.health.report import State
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BACKUP_RUNNING
from server.backup.format import BackupReader, Head
from server.backup.key_count import KeyCounter
from typed_raft.admin.backup_request import BusyError, request_backup
from typed_raft.admin.node_client import Access, NodeClient
from typed_raft.admin.status import health_in

BUSY_POLL_S: Final = 3.0
BUSY_WAIT_S: Final = 600.0
REPAIR_POLL_S: Final = 1.0
REPAIR_START_S: Final = 3.0
"""Maximum seconds from a failed backup until the node reports the damage."""


def describe_backup(head: Head, keys: KeyCounter, size: int) -> str:
    """Summarize a backup in one line: keys, size, cluster, last entry and time."""
    return (
        f"{keys}, {size / 1e6:,.1f} MB, from cluster {head.cluster[:8] or '(none)'} "
        f"up to entry {head.index}, taken at {head.taken_at}"
    )


def _confirm_current(address: HostPort, access: Access, on_unconfirmed: Callable[[], None] | None) -> bool:
    """Complete a read at the node, so that a backup taken afterwards has all acknowledged writes.

    Return False if that fails, but the node has lost its files and `on_unconfirmed` allows a last backup.
    """
    with closing(NodeClient(address, access)) as client:
        answer = client.ask("TIME")
        if not isinstance(answer, hiredis.ReplyError) or str(answer).startswith("NOPERM"):
            return True
        health = health_in(parse_info(client.ask("INFO", "health")))
    own = None if health is None else health.member(health.node)
    if on_unconfirmed is None or health is None or own is None or own.state != State.STORAGE_LOST:
        raise ClusterError(f"Cannot back up from {address}: it cannot confirm that its data is current: {answer}.")
    if health.voters > 1 or own.role in {"learner", "joining"}:  # a single voter has every acknowledged write
        on_unconfirmed()
    return False


def wait_for_repair(address: HostPort, access: Access) -> bool:
    """Wait while a node repairs its files, after a backup has failed. Return False if it does not, or fails to."""
    with closing(NodeClient(address, access)) as client:
        for attempt in count():
            time.sleep(REPAIR_POLL_S)
            health = health_in(parse_info(client.ask("INFO", "health")))
            own = None if health is None else health.member(health.node)
            if own is None or own.integrity is None or own.integrity.failure or own.state == State.DISK_STALLED:
                break
            if not own.integrity.damage and (own.integrity.repaired or attempt * REPAIR_POLL_S > REPAIR_START_S):
                return bool(own.integrity.repaired)
    return False


@contextmanager
def open_backup(
    address: HostPort,
    access: Access,
    keep: Callable[[bytes], object] | None = None,
    *,
    on_unconfirmed: Callable[[], None] | None = None,
    say: Callable[[str], object] | None = None,
) -> Iterator[BackupReader]:
    """Start to download a backup that has all acknowledged writes. `keep` receives its bytes.

    With `on_unconfirmed`, a node whose data files were deleted needs no leader. It is called if writes may be missing.
    With `say`, it waits for a backup that the node is already sending, such as an archiver's, and reports that.
    """
    is_last = not _confirm_current(address, access, on_unconfirmed)
    with ExitStack() as resources:
        stream, _ = _when_free(lambda: resources.enter_context(request_backup(address, access, is_last=is_last)), say)
        source = resources.enter_context(stream.makefile("rb"))
        stream.sendall(b"\n")
        yield BackupReader(source, f"The backup from {address}", keep)


def _when_free[T](request: Callable[[], T], say: Callable[[str], object] | None) -> T:
    """Repeat a request for as long as the node sends another backup, up to `BUSY_WAIT_S`."""
    waited_s = 0.0
    while True:
        try:
            return request()
        except BusyError:
            if say is None or waited_s >= BUSY_WAIT_S:
                raise
            if not waited_s:
                say(f"Waiting up to {BUSY_WAIT_S / 60:.0f} minutes: {BACKUP_RUNNING}.\n")
        time.sleep(BUSY_POLL_S)
        waited_s += BUSY_POLL_S
