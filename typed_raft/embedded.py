"""`Node`: a node that the application starts as a child process, so that copies of one program form the cluster."""

import asyncio
import logging
import os
import subprocess
import threading
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Self, TypeAlias

import msgspec

from client_failover.identity import parse_info
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import tls_files
from typed_raft.admin.node_client import Access, NodeClient, is_leader_in
from typed_raft.launcher.process import EXIT_TIMEOUT_S, GuardedGroup
from typed_raft.objects.replicated import Replicated
from typed_raft.objects.worker.loading import option_for
from typed_raft.objects.worker.process import IS_WORKER
from util.installation import child_environment, python_command
from util.text_files import unmarked
from util.typed_json import decode_json

if TYPE_CHECKING:
    import redis
    import redis.asyncio

Option: TypeAlias = str | int | bool | os.PathLike[str] | Sequence[str] | None

RESTART_PAUSES_S: Final = (1.0, 30.0)
"""The first and the longest pause before a crashed node is restarted. It doubles while the node finds no leader."""

_POLL_S: Final = 0.02

_STARTED_TWICE: Final = (
    "A reloader, such as that of Flask's debug mode, or a server with several workers runs your program more than "
    "once. Start the Node in only one of those processes; see 'Embedding a node' in the manual."
)

_spawning: Final = threading.RLock()
"""Held while a node's pipes are open at both ends. A fork at that time would keep them open after the node's end.

It is reentrant, because the `Popen` of gevent itself calls `os.fork`.
"""
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_spawning.acquire, after_in_parent=_spawning.release, after_in_child=_spawning.release)

_logger: Final = logging.getLogger("typed_raft.node")


class NodeError(Exception):
    """A `Node` could not start, or is not running."""


class _Line(msgspec.Struct):
    """A line of the node's JSON log, with the fields that are used here."""

    message: str
    level: str = "error"
    event: str = "stderr"
    exception: str = ""
    address: str = ""
    addresses: tuple[str, ...] = ()
    tls: str | None = None
    password_file: str | None = None
    in_use: bool = False


def _flags(options: Mapping[str, Option]) -> Iterator[str]:
    for name, value in options.items():
        flag = f"--{name.replace('_', '-')}"
        if value is True:
            yield flag
        elif isinstance(value, Sequence) and not isinstance(value, str):
            yield f"{flag}={','.join(map(str, value))}"
        elif value is not None and value is not False:
            yield f"{flag}={os.fspath(value) if isinstance(value, os.PathLike) else value}"


class Node:
    """A context manager that runs `typed-raft start directory`, and serves the replicated classes `objects`.

    `options` are those of `start`: `password_file=...` for `--password-file`. The node logs to the logger
    `typed_raft.node`. It is restarted if it crashes, and ends with the block or with this process, even if that is
    killed. Only the process that entered the block controls it, not those from `fork`. In asyncio, use `async with`.

    The node is not restarted after SIGTERM or its removal. If it cannot start, `Node` raises `NodeError`. `connect`
    waits until the cluster has a leader, and returns a client that uses the node's password and TLS settings.
    """

    def __init__(
        self,
        directory: str | os.PathLike[str],
        *,
        address: str | None = None,
        cluster: str | Sequence[str] | None = None,
        objects: Sequence[type[Replicated]] = (),
        **options: Option,
    ) -> None:
        if IS_WORKER in os.environ:
            raise NodeError(
                "The node imports the module of its classes, and that starts a Node again: "
                "put the start under 'if __name__ == \"__main__\":'."
            )
        options = {**options, "address": address, "cluster": cluster, "objects": option_for(objects) or None}
        flags = _flags({**options, "log_format": "json"})
        self._command: Final = [*python_command("typed_raft"), "start", str(Path(directory).absolute()), *flags]
        self._directory: Final = Path.cwd()
        self._changed: Final = threading.Condition()
        self._owner: int | None = None
        self._group: GuardedGroup
        self._process: subprocess.Popen[bytes]
        self._supervisor: Final = threading.Thread(target=self._supervise, name="typed-raft node", daemon=True)
        self._stopping: Final = threading.Event()
        self._events: Final[dict[str, _Line]] = {}
        """The latest log line of each event."""
        self._errors: Final[deque[str]] = deque(maxlen=1)
        self._has_ended = False
        self._clients: Final[list[redis.Redis]] = []
        self._async_clients: Final[list[redis.asyncio.Redis]] = []

    def __enter__(self) -> Self:
        """Start the node, and wait until it has its port and its classes, but not for its peers. Raises NodeError."""
        self._start()
        try:
            self._wait_for("node.starting")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        """Close the clients of `connect`, and shut the node down. A leader first transfers its leadership."""
        if self._owner != os.getpid():
            return
        with closing(self._group):
            try:
                while self._clients:
                    self._clients.pop().close()
            finally:
                with self._changed:
                    self._stopping.set()
                    self._process.terminate()
                self._supervisor.join(EXIT_TIMEOUT_S)

    async def __aenter__(self) -> Self:
        """Start the node as `with` does, without blocking the event loop."""
        self._start()
        try:
            await self._wait_async("node.starting")
        except BaseException:
            await self.__aexit__()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        """Close all clients, and shut the node down."""
        try:
            while self._async_clients:
                await self._async_clients.pop().aclose()
        finally:
            await asyncio.to_thread(self.__exit__)

    def _start(self) -> None:
        if self._owner is not None:
            raise NodeError("A Node can be started only once; create another with the same directory.")
        self._group = GuardedGroup()
        try:
            self._spawn()
        except OSError as error:
            self._group.close()
            raise NodeError(
                f"Cannot run {self._command[0]}: {error.strerror}. Set sys.executable to this environment's Python."
            ) from None
        self._owner = os.getpid()
        self._supervisor.start()

    @property
    def pid(self) -> int | None:
        """The ID of the node's process; None before the start and after the end."""
        return None if self._owner is None or self._has_ended else self._process.pid

    @property
    def is_leader(self) -> bool:
        """True if the node regards itself as the leader. That can change at any time: exclude others with a `Lock`."""
        if self.pid is None or (listening := self._events.get("node.listening")) is None:
            return False
        with (
            suppress(ClusterError),
            closing(NodeClient(HostPort.parse(listening.address), _access(listening))) as client,
        ):
            return is_leader_in(parse_info(client.ask("INFO", "raft")))
        return False

    def connect(self, **options: Any) -> "redis.Redis":  # noqa: ANN401  # those of redis-py
        """Return a `typed_raft.connect` client with the node's password and TLS, which fails over to the other members.

        The first call waits until the cluster has a leader. Raises NodeError if the node ends instead.
        """
        from typed_raft.client.sync_connection import connect  # noqa: PLC0415  # redis-py is optional

        self._wait_for("leader.elected")
        addresses, defaults = self._client_options()
        self._clients.append(client := connect(addresses, **{**defaults, **options}))
        return client

    async def connect_async(self, **options: Any) -> "redis.asyncio.Redis":  # noqa: ANN401  # those of redis-py
        """Return a `typed_raft.asyncio.connect` client, as `connect` does. Only `async with Node(...)` closes it."""
        from typed_raft.client.asyncio_connection import connect  # noqa: PLC0415  # redis-py is optional

        await self._wait_async("leader.elected")
        addresses, defaults = self._client_options()
        self._async_clients.append(client := connect(addresses, **{**defaults, **options}))
        return client

    def _client_options(self) -> tuple[tuple[str, ...], dict[str, Any]]:
        listening = self._wait_for("node.listening")
        access = _access(listening)
        defaults: dict[str, Any] = {"password": access.password}
        if access.authority is not None:
            defaults |= {"ssl": True, "ssl_ca_certs": str(access.authority)}
        return (listening.address, *(set(listening.addresses) - {listening.address})), defaults

    async def _wait_async(self, event: str) -> None:
        while self._owner == os.getpid() and event not in self._events and not self._has_ended:
            await asyncio.sleep(_POLL_S)  # a waiting thread could not be cancelled
        self._wait_for(event)

    def _wait_for(self, event: str) -> _Line:
        if self._owner == os.getpid():
            with self._changed:
                self._changed.wait_for(lambda: event in self._events or self._has_ended)
        if self._owner is None or (self._stopping.is_set() and not self._errors):
            raise NodeError("The node is not running: use it inside 'with Node(...) as node:'.")
        if self._has_ended:
            raise NodeError(" ".join(self._errors) or f"The node has exited with code {self._process.returncode}.")
        if event not in self._events:
            raise NodeError("The node had no leader before this process was forked: call connect() once before that.")
        return self._events[event]

    def _spawn(self) -> None:
        with _spawning:
            self._process = subprocess.Popen(  # noqa: S603  # this package
                self._command,
                cwd=self._directory,
                env=child_environment(),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                process_group=self._group.id,
            )

    def _supervise(self) -> None:
        """Pass the node's log on, and restart the node after a failure, unless it has never served."""
        pause_s = RESTART_PAUSES_S[0]
        try:
            while True:
                with self._process as process:
                    events = {self._log(line) for line in process.stderr or ()}
                # The exit code is also 0 if other code has collected the child, as the master of gunicorn does.
                was_stopped = process.returncode == 0 and "node.stopping" in events
                if (
                    was_stopped
                    or not events.isdisjoint({"node.removed", "node.diverged"})
                    or self._stopping.is_set()
                    or "node.listening" not in self._events
                ):
                    return
                pause_s = RESTART_PAUSES_S[0] if "leader.elected" in events else min(2 * pause_s, RESTART_PAUSES_S[1])
                how = f"with code {process.returncode}" if process.returncode else "unexpectedly"
                _logger.error("The node has exited %s; restarting it in %g s.", how, pause_s)
                if not self._restart(pause_s):
                    return
        finally:
            with self._changed:
                self._has_ended = True
                self._changed.notify_all()

    def _restart(self, pause_s: float) -> bool:
        """Start the process after a pause, and retry while the system refuses. Return False if the node is stopping."""
        while True:
            self._stopping.wait(pause_s)
            with self._changed:
                if self._stopping.is_set():
                    return False
                self._errors.clear()
                try:
                    self._spawn()
                except OSError as error:
                    pause_s = min(2 * pause_s, RESTART_PAUSES_S[1])
                    _logger.error("Cannot restart the node: %s; trying again in %g s.", error, pause_s)  # noqa: TRY400  # no bug
                else:
                    return True

    def _log(self, text: bytes) -> str:
        """Log one line of the node, and return its event."""
        try:
            line = decode_json(text, _Line)
        except msgspec.DecodeError, UnicodeDecodeError:  # from argparse, or from a crash of the interpreter
            line = _Line(text.decode("utf-8", "replace").rstrip(), level="debug" if self._is_usage(text) else "error")
        level = logging.getLevelNamesMapping().get(line.level.upper(), logging.ERROR)
        _logger.log(level, "%s", f"{line.message}\n{line.exception}".rstrip(), extra={"event": line.event})
        with self._changed:
            self._events[line.event] = line
            if level >= logging.ERROR:
                self._errors.append(f"{line.message} {_STARTED_TWICE}" if line.in_use else line.message)
            self._changed.notify_all()
        return line.event

    @staticmethod
    def _is_usage(text: bytes) -> bool:
        return text.startswith((b"usage:", b" " * 8))


def _access(listening: _Line) -> Access:
    file = listening.password_file
    password = None if file is None else unmarked(Path(file).read_bytes()).rstrip(b"\r\n")
    return Access(
        password=None if password is None else password.decode("utf-8", "surrogateescape"),
        authority=None if listening.tls is None else tls_files(Path(listening.tls)).authority,
    )
