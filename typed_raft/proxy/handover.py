"""The handover of a listening socket to a successor, so that a restart of the proxy refuses no connection.

Both processes hold the same socket. SO_REUSEPORT would give each a queue of its own, whose connections are reset when
it closes, and would let in a proxy for another cluster. They meet at an abstract Unix socket, which only Linux has.
Anyone can use such a socket, so each side checks that the other has the same user.

1. The successor connects, gets the socket, and confirms that. The predecessor goes on accepting.
2. Once the successor has all its sockets, it *claims* each. The predecessor stops accepting, and confirms that.
3. The successor accepts, and keeps the connection open. If that closes, the predecessor accepts again.

A successor also inherits the connections to earlier proxies, so that only the newest running one accepts. One that
does not confirm in time may still accept too (`proxy.shared`).

The successor logs `proxy.pending` while it cannot serve. The predecessor logs `proxy.replaced` at step 2, even during
`--wait-for-clients`, and `proxy.resumed` if it accepts again.
"""

import asyncio
import errno
import os
import socket
import struct
import sys
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from typing import Final, Self

from client_failover.nodes import NodeList, address_text
from protocol.net.errors import ClusterError

TIMEOUT_S: Final = 5.0

_CREDENTIALS: Final = struct.Struct("iII")
_MESSAGE_BYTES: Final = 64 * 1024
_SOCKETS_MAX: Final = 32
_RETRY_S: Final = 0.1
_SIGNAL: Final = b"!"


class Handover:
    """The offer of a listening socket to successors, until `close`. They inherit the offer too."""

    def __init__(
        self, listener: socket.socket, meeting: socket.socket, nodes: NodeList, earlier: Sequence[socket.socket] = ()
    ) -> None:
        self.listener: Final = listener
        self._meeting: Final = meeting
        self._nodes: Final = nodes
        self._earlier: Final = earlier
        """The connections to the predecessor, and to the proxies before it."""
        self._successor: socket.socket | None = None
        self.is_shared = bool(earlier)
        """True if another process may have the socket."""
        self._has_successor = False
        for each in (meeting, *earlier):
            each.setblocking(False)

    @staticmethod
    def is_offered(name: str) -> bool:
        """Return True if a running proxy offers a socket under this name. That proxy does not notice the check."""
        try:
            with _new_socket() as probe:
                probe.bind(_address(name))
        except OSError as error:
            return error.errno == errno.EADDRINUSE
        return False

    @classmethod
    def offer(cls, name: str, listener: socket.socket, nodes: NodeList) -> Self | None:
        """Offer a socket under a name. Return None if the system does not allow that."""
        with suppress(OSError), ExitStack() as on_failure:
            meeting = on_failure.enter_context(_new_socket())
            meeting.bind(_address(name))
            meeting.listen()
            on_failure.pop_all()
            return cls(listener, meeting, nodes)
        return None

    @classmethod
    def take(cls, name: str, place: str, nodes: NodeList) -> Self | None:
        """Get the socket that a running proxy offers, if any. Raises ClusterError if that proxy has other nodes."""
        message, sockets = b"", list[socket.socket]()
        with suppress(OSError), _new_socket() as predecessor:
            predecessor.settimeout(TIMEOUT_S)
            predecessor.connect(_address(name))
            if _is_same_user(predecessor):
                message, descriptors, _, _ = socket.recv_fds(predecessor, _MESSAGE_BYTES, _SOCKETS_MAX)
                sockets = [socket.socket(fileno=each) for each in descriptors]
                sockets.insert(2, predecessor.dup())
                predecessor.send(_SIGNAL)
        theirs = message.decode().split()
        if len(sockets) > 2 and any(address_text(each) in theirs for each in nodes.given):
            return cls(sockets[0], sockets[1], nodes, sockets[2:])
        for each in sockets:
            each.close()
        if theirs:
            raise ClusterError(
                f"Cannot listen on {place}: address in use by a proxy for other nodes ({','.join(theirs)}). Stop it "
                "first; a proxy can take over only from one with which it has a node in common."
            )
        return None

    @property
    def has_substitute(self) -> bool:
        """True if another proxy accepts from the socket, or will once this one closes it."""
        return self._has_successor or any(map(_is_connected, self._earlier))

    async def claim(self) -> bool:
        """Make the predecessor, if any, stop accepting. Return False unless it has confirmed that."""
        if not self._earlier:
            return True
        with suppress(OSError):
            self._earlier[0].send(_SIGNAL)
            async with asyncio.timeout(TIMEOUT_S):
                return await _receive(self._earlier[0])
        return False

    async def wait_for_claim(self) -> None:
        """Give the socket to one successor at a time, and return when one claims it."""
        while True:
            self._drop_successor()
            try:
                self._successor, _ = await asyncio.get_running_loop().sock_accept(self._meeting)
                if _is_same_user(self._successor):
                    self._give(self._successor)
                    if await _receive(self._successor) and await _receive(self._successor):  # steps 1 and 2
                        self._has_successor = True
                        return
            except OSError:  # such as too many open files
                await asyncio.sleep(_RETRY_S)

    async def stand_by(self) -> None:
        """Confirm the claim, and return when no later proxy accepts from the socket any more."""
        assert self._successor is not None
        with suppress(OSError):
            self._successor.send(_SIGNAL)
            await _receive(self._successor)
        self._has_successor = False

    def close(self) -> None:
        """Withdraw the offer, and let a predecessor accept again. The listening socket stays open."""
        self._drop_successor()
        for each in (self._meeting, *self._earlier):
            each.close()

    def _drop_successor(self) -> None:
        if self._successor is not None:
            self._successor.close()

    def _give(self, successor: socket.socket) -> None:
        self.is_shared = True
        message = " ".join(map(address_text, self._nodes.addresses)).encode()
        sockets = (self.listener, self._meeting, *filter(_is_connected, self._earlier))
        socket.send_fds(successor, [message], [each.fileno() for each in sockets[:_SOCKETS_MAX]])


async def _receive(peer: socket.socket) -> bool:
    """Wait for a signal, and return False if the connection ends instead."""
    return await asyncio.get_running_loop().sock_recv(peer, 1) == _SIGNAL


def _is_connected(peer: socket.socket) -> bool:
    try:
        return bool(peer.recv(1))  # a confirmation that came too late
    except OSError as error:
        return isinstance(error, BlockingIOError)


def _new_socket() -> socket.socket:
    if not hasattr(socket, "SO_PEERCRED"):
        raise OSError("the system has no abstract sockets")
    return socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)


def _address(name: str) -> str:
    return f"\0typed-raft-proxy/{os.geteuid()}/{name}"


def _is_same_user(peer: socket.socket) -> bool:
    user = None
    if sys.platform == "linux":
        _, user, _ = _CREDENTIALS.unpack(peer.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size))
    return bool(user == os.geteuid())
