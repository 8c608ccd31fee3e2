"""Server side of backups, `SYNC` and archiving. Worker threads serve them; a child process reads the snapshot."""

import contextlib
import fcntl
import os
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from actors.runtime.clock import now
from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.gateway.readings import GatewayReadings
from kvstore.store.readings import StoreReadings
from messages.address import Address
from messages.ids import Instant, Term
from messages.kvstore.gateway import ConfirmUsers
from protocol.archiving import log_protocol
from protocol.archiving.log_protocol import ArchiveAge, ArchiverList, ArchiverRequest, LogRefusal
from protocol.http.auth import AUTH_DELAY_S
from protocol.net.errors import ClusterError
from protocol.net.hello import BACKUP_RUNNING, NO_ACCESS, BackupReady, BackupRequest, encode_hello
from protocol.net.sockets import SLICE_BYTES, remote_address
from protocol.resp import replies
from server.backup.archiver_file import ArchiverFile
from server.backup.dump import DAMAGED, command
from server.backup.image import LogPosition
from server.backup.log_sender import LogSender
from server.backup.scratch import node_scratch, remove_leftovers
from server.control.messages import ArchiverReported, ForgetArchivers
from server.monitoring.core_query import CoreQuery
from server.monitoring.monitored_storage import TimedStorage
from server.net.worker_threads import SOCKET_TIMEOUT_S, WorkerThreads
from storage import StorageError
from util.admin_line import admin_line
from util.installation import child_environment
from util.latin1 import encodable, from_text
from util.log_message import LogMessage
from util.threads import NO_THREAD, try_start
from util.version import VERSION

CATCH_UP_S: Final = 10.0
PIPE_BYTES: Final = 1024 * 1024

ARCHIVERS_MAX: Final = 4
"""Maximum number of archivers per node. Each occupies a worker thread, and backups need the others."""

_BACKUP_LOGIN: Final = "give --user and --password-file of a user with all permissions"


class BackupService:
    """Serves backup requests. `take` is called on the core thread; everything else runs on worker threads."""

    def __init__(
        self,
        *,
        directory: Path,
        storage: TimedStorage,
        archivers: ArchiverFile,
        to_archivers: Address[ArchiverReported | ForgetArchivers],
        cluster: str,
        node: str,
        store: StoreReadings,
        gateway: GatewayReadings,
        to_gateway: Address[ConfirmUsers],
        wait_scale: float,
        core_query: CoreQuery,
        log: Callable[[str], None],
        disk_bytes: Callable[[], int] = int,
    ) -> None:
        """Serve backups of the replica `node`, whose data is in `directory` and has the size `disk_bytes`."""
        self._scratch_owner: Final = f"{cluster[:16]}-{node}"
        remove_leftovers(directory.parent, self._scratch_owner)
        self._say: Final = log
        self._disk_bytes: Final = disk_bytes
        self._directory: Final = directory
        self._storage: Final = storage
        self._log: Final = storage.stored_log
        self._node: Final = node
        self._archivers: Final = threading.Semaphore(ARCHIVERS_MAX)
        self._known: Final = archivers
        self._to_archivers: Final = to_archivers
        self._cluster: Final = cluster
        self._store: Final = store
        self._gateway: Final = gateway
        self._to_gateway: Final = to_gateway
        self._reply_timeout_s: Final = REPLY_TIMEOUT_S * wait_scale
        self._core_query: Final = core_query
        self._busy: Final = threading.Lock()
        self.take: Final = WorkerThreads("backup", self._serve).take
        """Callback that takes over a connection and sends a backup on it, if the user is authorized."""
        self._exporters: Final = WorkerThreads[str]("export", self._serve_export)

    def take_for_export(self, stream: socket.socket, user: str) -> None:
        """Take over the connection of an authorized client, and send the reply to its `SYNC`."""
        self._exporters.take(stream, user)

    def _serve_export(self, stream: socket.socket, user: str) -> None:
        client, outcome = remote_address(stream), "FAILED"
        try:
            with self._exclusively():
                until = self._caught_up()
                with self._files(until) as directory:
                    outcome = "FAILED" if self._stream_dump(stream, directory, until, is_rdb=True) else "OK"
        except (ClusterError, TimeoutError) as error:
            stream.sendall(replies.error(encodable(f"ERR {error}")).encode())
        finally:
            self._say(admin_line(user, client, ("SYNC",), outcome))

    def _serve(self, stream: socket.socket, asked: BackupRequest) -> None:
        is_last = asked.is_last and not asked.log and self._is_last_chance
        if not is_last:
            self._confirm_users()
        client, command = remote_address(stream), ("archive" if asked.log else "backup",)
        self._check(asked, lambda: self._say(admin_line(asked.user, client, command, "NOPERM")))
        if not asked.log:
            is_sent = False
            try:
                is_sent = self._send(stream, is_last=is_last)
            finally:
                self._say(admin_line(asked.user, client, command, "OK" if is_sent else "FAILED"))
        elif self._archivers.acquire(blocking=False):
            try:
                self._say(admin_line(asked.user, client, command, "STARTED"))
                self._serve_archiver(stream, asked)
            finally:
                self._archivers.release()
        else:
            self._say(admin_line(asked.user, client, command, "REFUSED"))
            raise ClusterError(f"the node already serves {ARCHIVERS_MAX} archivers")

    def _serve_archiver(self, stream: socket.socket, asked: BackupRequest) -> None:
        """Reply to an archiver's requests until it disconnects, or loses its permissions."""
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream.sendall(encode_hello(BackupReady(node=self._node)))
        sender = LogSender(self._log)
        try:
            with stream.makefile("rb") as source:
                while True:
                    request = log_protocol.read_request(source)
                    if isinstance(request, ArchiveAge):
                        self._take_report(request)
                        continue
                    applied = self._caught_up()
                    self._check(asked)
                    if isinstance(request, ArchiverRequest):
                        archivers = self._list_archivers(request, applied)
                        if request.forget is not None:
                            command = ("archivers", "--forget", *request.forget)
                            self._say(admin_line(asked.user, remote_address(stream), command, "OK"))
                        log_protocol.send(stream, archivers)
                        continue
                    for reply in sender.reply(request.after, applied):
                        log_protocol.send(stream, reply)
        except (ClusterError, StorageError) as error:
            log_protocol.send(stream, LogRefusal(reason=encodable(str(error))))

    def _take_report(self, report: ArchiveAge) -> None:
        at = now()
        archived_at = Instant(at - report.age_ms / 1000)
        self._to_archivers.tell(
            ArchiverReported(
                stored=report.stored, coverage=report.coverage, archived_at=archived_at, at=at, unix_s=time.time()
            )
        )

    def _list_archivers(self, request: ArchiverRequest, applied: LogPosition) -> ArchiverList:
        if request.forget is not None:
            self._to_archivers.tell(ForgetArchivers(ids=tuple(request.forget)))
            self._core_query.run(lambda: None)  # it runs after that message
            self._known.save()
        known = self._known.table.known
        return ArchiverList(archivers=known, first_index=self._log.first_index, last_index=applied.index)

    def _confirm_users(self) -> None:
        users, asked_at = self._gateway.users, now()
        self._to_gateway.tell(ConfirmUsers(at=asked_at))
        while users.confirmed_at < asked_at:
            if now() > asked_at + self._reply_timeout_s:
                raise ClusterError("the node cannot confirm the current users with a leader")
            time.sleep(0.01)

    def _check(self, asked: BackupRequest, on_denied: Callable[[], None] = lambda: None) -> None:
        """Raise ClusterError unless the credentials are valid and grant access to all data. A wrong password is
        delayed.
        """
        users = self._gateway.users
        name = from_text(asked.user)  # the password already arrives as one character per byte
        if users.admits_backup(name, asked.password):
            return
        if not users.admits(name, asked.password):
            time.sleep(AUTH_DELAY_S)
            raise ClusterError(f"invalid user name or password for user {asked.user}; {_BACKUP_LOGIN}")
        on_denied()
        raise ClusterError(f"{_BACKUP_LOGIN}; user {asked.user} {NO_ACCESS}")

    @property
    def _is_last_chance(self) -> bool:
        """True if this node's files are lost and it has no leader, so that its last known users and log must do."""
        users = self._gateway.users
        return bool(self._storage.loss) and users.are_known and users.is_leader_unreachable

    def _send(self, stream: socket.socket, *, is_last: bool) -> bool:
        """Send a backup, and return True if it is complete."""
        with self._exclusively():
            until = self._end_of_log() if is_last else self._caught_up()
            with self._files(until) as directory:
                stream.sendall(encode_hello(BackupReady()))
                return bool(stream.recv(1)) and self._stream_dump(stream, directory, until) == 0

    def _end_of_log(self) -> LogPosition:
        index = self._storage.durable_index
        return LogPosition(index=index, term=self._log.term_at(index) or Term(0))

    @contextlib.contextmanager
    def _files(self, until: LogPosition) -> Iterator[Path]:
        """Yield the data directory or, if its files are lost, a copy of those that are still open."""
        if self._storage.damage and not self._storage.loss:
            raise ClusterError("its data files are damaged and not repaired yet; use another node")
        if not self._storage.loss:
            yield self._directory
            return
        if not self._log.has_committed(until.index, until.term):
            raise ClusterError("its data files were deleted or replaced, and lack later writes; use another node")
        with self._scratch() as copy:
            if copy is None:
                raise ClusterError(
                    f"its lost data files cannot be copied; create the directory {self._directory.parent}"
                )
            try:
                self._storage.copy_files_to(copy)
            except OSError as error:
                raise ClusterError(f"its lost data files cannot be copied to {copy}: {error}") from None
            yield copy

    def _scratch(self) -> contextlib.AbstractContextManager[Path | None]:
        """Provide space for an export's two files. Lost data files have no known size, so the larger disk is used."""
        needed_bytes = sys.maxsize if self._storage.loss else 3 * self._disk_bytes()
        return node_scratch(self._directory.parent, self._scratch_owner, needed_bytes)

    @contextlib.contextmanager
    def _exclusively(self) -> Iterator[None]:
        """Raise ClusterError if a backup is running: two at once would only slow each other down."""
        if not self._busy.acquire(blocking=False):
            raise ClusterError(BACKUP_RUNNING)
        try:
            yield
        finally:
            self._busy.release()

    def _caught_up(self) -> LogPosition:
        """Wait until this node has applied every entry that its clients have seen, and return the last applied
        position.
        """
        wanted = self._core_query.run(self._gateway.newest_index)
        end = time.monotonic() + CATCH_UP_S
        while self._store.last_applied < wanted:
            if time.monotonic() > end:
                raise ClusterError("the node lags too far behind; use another node")
            time.sleep(0.02)
        index, term = self._store.position
        return LogPosition(index=index, term=term)

    def _stream_dump(self, stream: socket.socket, directory: Path, until: LogPosition, *, is_rdb: bool = False) -> int:
        """Run the dump process, and return its exit code. Without TLS it writes directly to the socket."""
        reads = command(directory, VERSION, self._cluster, until, is_rdb=is_rdb)
        with self._scratch() as scratch, self._warnings() as stderr:
            environment = child_environment()
            if scratch is not None:  # most backups need none
                environment |= dict.fromkeys(("TMPDIR", "SQLITE_TMPDIR"), str(scratch))
            if isinstance(stream, ssl.SSLSocket):
                code = _send_over_tls(reads, environment, stream, stderr)
            else:
                code = _send_directly(reads, environment, stream, stderr)
        if code == DAMAGED and directory == self._directory:
            self._storage.report_damage("a backup could not read the data")
        return code

    @contextlib.contextmanager
    def _warnings(self) -> Iterator[int]:
        """Yield the file descriptor of a pipe whose lines are logged as they arrive."""
        source, sink = os.pipe()

        def log_lines() -> None:
            with os.fdopen(source, errors="replace") as lines:
                for line in lines:
                    self._say(LogMessage("warning", "backup.problem", line.rstrip()))

        try:
            if try_start("backup-log", log_lines) is None:
                os.close(source)
                raise ClusterError(f"the node {NO_THREAD}")
            yield sink
        finally:
            os.close(sink)


def _send_directly(reads: list[str], environment: dict[str, str], stream: socket.socket, stderr: int) -> int:
    """Run the dump command `reads` with a connection as its output, and return its exit code."""
    stream.settimeout(None)
    stream.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", int(SOCKET_TIMEOUT_S), 0))
    return subprocess.run(  # noqa: S603  # our own program
        reads, stdin=subprocess.DEVNULL, stdout=stream.fileno(), stderr=stderr, env=environment, check=False
    ).returncode


def _send_over_tls(reads: list[str], environment: dict[str, str], stream: ssl.SSLSocket, stderr: int) -> int:
    """Run the dump command `reads`, copy its output to a TLS connection, and return its exit code."""
    with subprocess.Popen(  # noqa: S603  # our own program
        reads, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr, env=environment
    ) as reading:
        assert reading.stdout is not None
        if sys.platform == "linux":
            with contextlib.suppress(OSError):
                fcntl.fcntl(reading.stdout, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        try:
            while data := os.read(reading.stdout.fileno(), SLICE_BYTES):
                stream.sendall(data)
            return reading.wait()
        finally:
            reading.kill()
