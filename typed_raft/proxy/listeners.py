"""The proxy's listening sockets: from systemd, from the proxy that it replaces, or new ones."""

import asyncio
import errno
import hashlib
import os
import socket
import stat
import time
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, ExitStack, closing, suppress
from pathlib import Path
from typing import Final, TypeAlias

from client_failover.nodes import NodeList
from protocol.net.address import HostPort
from protocol.net.bind import BACKLOG, listen
from protocol.net.errors import ClusterError
from typed_raft.proxy.handover import Handover
from util.log_message import LogMessage
from util.presence import exists

ATTEMPTS: Final = 4
RETRY_S: Final = 0.05
"""Number of attempts to open a socket, and the seconds between them. A predecessor may be closing it just then."""

_FIRST_DESCRIPTOR: Final = 3

Accepting: TypeAlias = Callable[[socket.socket], AbstractAsyncContextManager[None]]
"""A function that returns a block during which the connections to a listening socket are served."""


def activated_sockets() -> list[socket.socket]:
    """Return the sockets that systemd has passed, as sd_listen_fds(3) does. Raises ClusterError."""
    count = os.environ.pop("LISTEN_FDS", "0")
    if os.environ.pop("LISTEN_PID", "") != str(os.getpid()):
        return []
    try:
        sockets = [socket.socket(fileno=_FIRST_DESCRIPTOR + each) for each in range(int(count))]
        if all(each.type == socket.SOCK_STREAM and _is_listening(each) for each in sockets):
            return sockets
    except (OSError, ValueError) as error:
        raise ClusterError(f"Cannot use the sockets of LISTEN_FDS={count}: {error}.") from None
    raise ClusterError("A socket of LISTEN_FDS is not listening; use ListenStream= and Accept=no in the socket unit.")


def _is_listening(listener: socket.socket) -> bool:
    """Return True for a listening socket. macOS cannot read `SO_ACCEPTCONN`, so there any unconnected one counts."""
    with suppress(OSError):
        return bool(listener.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))
    try:
        listener.getpeername()
    except OSError:
        return True
    return False


def place_of(listener: socket.socket) -> HostPort | Path:
    """Return the address of a listening socket."""
    name = listener.getsockname()
    return HostPort(host=name[0], port=name[1]) if isinstance(name, tuple) else Path(os.fsdecode(name))


def has_predecessor(place: HostPort | Path, *, has_tls: bool) -> bool:
    """Return True if a running proxy serves clients at this place, and can hand it over."""
    return Handover.is_offered(_handover_name(place, "tls" if has_tls else "plain"))


def _handover_name(place: HostPort | Path, use: str) -> str:
    """Return the name of a handover. A path could mean another file in another container."""
    if isinstance(place, Path):
        with suppress(OSError):
            return f"{(file := place.stat()).st_dev}/{file.st_ino}"
    return f"{use}/{place}"


async def keep_accepting(listener: socket.socket, accepting: Accepting) -> None:
    """Serve a socket that is never handed over, until the task is cancelled."""
    async with accepting(listener):
        await asyncio.Event().wait()


class Listener:
    """A listening socket, which `create` opens unless a running proxy has it. Raises ClusterError.

    That proxy must have the same `use` for it. Otherwise a connection would get one service or the other at random.
    """

    def __init__(
        self, place: HostPort | Path, use: str, create: Callable[[], socket.socket], nodes: NodeList, mode: int = 0
    ) -> None:
        self._mode: Final = mode
        self.place: Final = place
        self._use: Final = use
        self.socket, self._handover = self._open(create, nodes)
        self._file = place.stat() if isinstance(place, Path) else None

    @classmethod
    def for_clients(
        cls, place: HostPort | Path, mode: int, nodes: NodeList, cleanup: ExitStack, *, has_tls: bool = False
    ) -> Listener:
        """Listen at an address, or at a Unix socket with the permissions `mode`, at the latest until `cleanup`."""
        if isinstance(place, HostPort):
            listener = cls(place, "tls" if has_tls else "plain", lambda: listen(place, place, option="--listen"), nodes)
            return cleanup.enter_context(closing(listener))
        return cleanup.enter_context(closing(cls(place, "plain", lambda: _listen(place, mode), nodes, mode)))

    @classmethod
    def for_metrics(cls, place: HostPort, clients_at: HostPort | Path, nodes: NodeList) -> Listener:
        """Listen for the probes of the proxy whose first address for clients is `clients_at`."""
        use = hashlib.sha256(os.fsencode(str(clients_at))).hexdigest()[:16]  # the name of a socket is short
        return cls(place, use, lambda: listen(place, option="--metrics"), nodes)

    def _open(self, create: Callable[[], socket.socket], nodes: NodeList) -> tuple[socket.socket, Handover | None]:
        for _ in range(ATTEMPTS - 1):
            with suppress(ClusterError):
                created = create()
                break
            if (handover := Handover.take(self._name(), str(self.place), nodes)) is not None:
                return handover.listener, handover
            time.sleep(RETRY_S)
        else:
            created = create()
        return created, Handover.offer(self._name(), created, nodes)

    def _name(self) -> str:
        return _handover_name(self.place, self._use)

    async def claim(self) -> bool:
        """Make an earlier proxy stop accepting. Return False if one may still accept."""
        return self._handover is None or await self._handover.claim()

    async def serve(self, accepting: Accepting, log: Callable[[str], None]) -> None:
        """Accept connections whenever no later proxy does, until the task is cancelled."""
        if self._handover is None:
            return await keep_accepting(self.socket, accepting)
        while True:
            if isinstance(self.place, Path):
                with suppress(OSError):  # the file was deleted
                    self.place.chmod(self._mode)
            async with accepting(self.socket):
                await self._handover.wait_for_claim()
            text = f"A later proxy takes the new connections at {self.place}. This one keeps those that it has."
            log(LogMessage("info", "proxy.replaced", text))
            await self._handover.stand_by()
            text = f"The later proxy has ended, so this one takes the new connections at {self.place} again."
            log(LogMessage("warning", "proxy.resumed", text))

    @property
    def has_substitute(self) -> bool:
        """True if another proxy serves the socket once this one closes it."""
        return self._handover is not None and self._handover.has_substitute

    @property
    def _is_shared(self) -> bool:
        return self._handover is not None and self._handover.is_shared

    def close(self) -> None:
        """Close the socket, and remove its file unless another proxy serves it or has replaced it."""
        if self._handover is not None:
            self._handover.close()
        if self._is_shared:
            self.socket.close()
        own, self._file = self._file, None
        with suppress(OSError):  # the inode number is unique only while the socket is open
            path = Path(str(self.place))
            if own is not None and os.path.samestat(own, path.stat()) and (not self._is_shared or _is_unused(path)):
                path.unlink()
        self.socket.close()


def _is_unused(path: Path) -> bool:
    """Return True for the file of a socket at which no process listens."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        return exists(path) and stat.S_ISSOCK(path.stat().st_mode) and probe.connect_ex(str(path)) == errno.ECONNREFUSED


def _listen(path: Path, mode: int) -> socket.socket:
    """Listen at `path`, in place of a socket that a killed proxy has left there. Raises ClusterError."""
    listener = socket.socket(socket.AF_UNIX)
    try:
        if _is_unused(path):
            path.unlink()
        listener.bind(str(path))
        path.chmod(mode)  # nobody can connect before `listen`
        listener.listen(BACKLOG)
    except OSError as error:
        listener.close()
        reason = "it exists, and is no unused socket" if error.errno == errno.EADDRINUSE else error.strerror or error
        raise ClusterError(f"Cannot listen on {path}: {str(reason).lower()}.") from None
    return listener
