"""A real Redis and our server, behind one interface, so that both can be sent the same bytes."""

import os
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeAlias

import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.execution.missing_keys import MissingKeys
from kvstore.execution.subscriber_counts import SubscriberCounts, report_call
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.lua.runner import ScriptRunner

SERVER = os.environ.get("REDIS_SERVER") or shutil.which("redis-server")
"""The server to compare with."""
_LIMIT_S = 60

Reply: TypeAlias = tuple[str, Any]
"""The type's first character, and the value: the elements of an aggregate are replies, and None is nil."""


def _read_version() -> tuple[int, ...]:
    if SERVER is None:
        return ()
    banner = subprocess.run([SERVER, "--version"], capture_output=True, text=True, check=True).stdout
    return tuple(map(int, re.findall(r"v=(\d+)\.(\d+)", banner)[0]))


VERSION = _read_version()
"""The major and minor version of `SERVER`, such as (7, 2); empty if there is no server."""


def needs_redis(*version: int) -> pytest.MarkDecorator:
    """A marker that skips a test unless the server has at least this version."""
    name = ".".join(map(str, version))
    return pytest.mark.skipif(version > VERSION, reason=f"needs Redis {name} or newer in REDIS_SERVER")


def request(*words: str | bytes) -> bytes:
    """Encode a command as client libraries do."""
    parts = [word.encode("latin-1") if isinstance(word, str) else word for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


def replies(data: bytes) -> list[Reply]:
    """Parse all replies of a server. Two parsed replies are equal only if their bytes are."""
    found, at = [], 0
    while at < len(data):
        reply, at = _reply(data, at)
        found.append(reply)
    return found


def _reply(data: bytes, at: int) -> tuple[Reply, int]:
    end = data.index(b"\r\n", at)
    kind, head, at = chr(data[at]), data[at + 1 : end], end + 2
    if kind in "$=" and head != b"-1":
        size = int(head)
        assert data[at + size : at + size + 2] == b"\r\n"
        return (kind, data[at : at + size]), at + size + 2
    if kind in "*~>%" and head != b"-1":
        parts = []
        for _ in range(int(head) * (2 if kind == "%" else 1)):
            part, at = _reply(data, at)
            parts.append(part)
        return (kind, tuple(parts)), at
    assert kind in "+-:_,#($*"
    return (kind, None if kind in "$*" else head), at


class Real:
    """One connection to a Redis that a test has started."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._connect()

    def _connect(self) -> None:
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.settimeout(_LIMIT_S)
        self._socket.connect(str(self._path))

    def close(self) -> None:
        self._socket.close()

    def reset(self) -> None:
        """Empty the server."""
        self.ask(request("FLUSHALL"))

    def ask(self, data: bytes) -> bytes:
        """Send the data on a new connection, half-close it, and return all replies."""
        self.close()
        self._connect()
        self._socket.sendall(data)
        self._socket.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: self._socket.recv(2**20), b""))

    def ask_and_quit(self, data: bytes) -> bytes:
        """Like `ask`, for replies of over 64 kB: Redis drops what it has not yet sent when a client half-closes."""
        self.close()
        self._connect()
        self._socket.sendall(data + request("QUIT"))
        return b"".join(iter(lambda: self._socket.recv(2**20), b"")).removesuffix(b"+OK\r\n")


class Ours:
    """The interface of `Real`, built from our session, executor and keyspace."""

    def __init__(self, *, together: int = 10_000) -> None:
        self._together = together
        self.reset()

    def reset(self) -> None:
        """A new connection to an empty keyspace."""
        self.keyspace, self._missing_keys = Keyspace(), MissingKeys()
        self._scripts = ScriptRunner()
        self.session = ClientConnection(id=1, node=StubNode(), in_flight_max=self._together, batch_max=self._together)
        self._index = 0

    def ask(self, data: bytes) -> bytes:
        """Send the data and return all replies. Calls that the session releases together form one batch."""
        self.session.receive(data)
        while (calls := self.session.calls()) or self.session.should_pause_reading:
            if self.session.has_failed_auth:
                self.session.end_auth_delay()
            self._index += 1
            now_ms = time.time_ns() // 1_000_000
            subscribers = SubscriberCounts()
            counts = self.session.connection.subscriptions.take_counts(only_changed=False)
            subscribers.take(report_call("gateway", counts, is_first=True).arguments)
            batch = BatchExecutor(
                self.keyspace,
                index=self._index,
                now_ms=now_ms,
                missing_keys=self._missing_keys,
                subscribers=subscribers,
                scripts=self._scripts,
            )
            for number, call in calls:
                self.session.answer(number, batch.execute(call))
            assert batch.failures == []
            self.keyspace.apply(batch.changes)
        return self.session.outgoing()


def _is_listening(path: Path) -> bool:
    """The socket's file exists a moment before the server accepts connections."""
    with socket.socket(socket.AF_UNIX) as probe:
        return probe.connect_ex(str(path)) == 0


def started(folder: Path, *options: str) -> Iterator[Path]:
    """Run a Redis server on a Unix socket in `folder`, without a TCP port or persistence."""
    assert SERVER is not None
    path = folder / "socket"
    command = [SERVER, "--port", "0", "--unixsocket", str(path), "--save", "", "--dir", str(folder), *options]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
        try:
            deadline = time.monotonic() + _LIMIT_S
            while not _is_listening(path):
                assert time.monotonic() < deadline, "redis-server did not open its socket"
                time.sleep(0.01)
            yield path
        finally:
            server.terminate()
