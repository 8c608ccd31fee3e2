"""What other nodes send: the connections that they have dialled, on the core's thread."""

import contextlib
import socket
import ssl
from collections.abc import Callable
from typing import Final, Protocol, TypeAlias

from structlog.typing import FilteringBoundLogger

from messages.ids import Instant, NodeId
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import (
    BackupRequest,
    Hello,
    HelloReader,
    HelloReply,
    InvitedJoinRequest,
    LinkRequest,
    PeerInfo,
    Refusal,
    Welcome,
    decode_hello,
    encode_hello,
)
from server.net.poller import READ, Poller
from server.net.streams import SLICE_BYTES, WOULD_BLOCK, FrameError, FrameReader, remote_address
from server.peers.admission import duplicate_node_reason
from server.peers.dialer import HELLO_TIMEOUT_S, IDLE_TIMEOUT_S
from util.log_message import LogMessage

TLS_RECORDS_PER_POLL: Final = 16
"""TLS gives 16 kB at a time; so it is read as fast as a connection without it, and messages overtake no more often."""

RESTART_TIMEOUT_S: Final = 1.0
"""A process that says nothing for so long has ended, when another one speaks for its node at its address: a machine
that was switched off has closed no connection."""

LOGGED_REFUSALS_MAX: Final = 100
"""So many different refusals are told to people."""

WorkerRequest: TypeAlias = BackupRequest | InvitedJoinRequest
"""Who says this has no certificate, and needs none."""


class InboundConnection:
    """A connection that another node has dialled; who it is, is known behind its first frame."""

    __slots__ = ("first", "frames", "heard", "lane", "sender", "stream")

    def __init__(self, stream: socket.socket, at: Instant, bytes_max: int) -> None:
        self.stream: Final = stream
        self.heard = at
        self.first: Final = HelloReader()
        self.frames: Final = FrameReader(bytes_max)
        self.sender: PeerInfo | None = None
        self.lane = ""


class HelloHandler(Protocol):
    """Who knows what to answer to a first frame."""

    def reply(self, hello: Hello, owner: str | None = None) -> HelloReply:
        """What to answer; raises ClusterError for a refusal. `owner` is whose key was shown, where that is known."""


class InboundConnections:
    """Takes frames from other nodes, and refuses those who do not belong here.

    `heard` is told where a node is that has just linked itself to this one. With TLS, `owner` says whose certificate
    somebody has shown (`Tls.owner`).
    """

    def __init__(
        self,
        *,
        host: HelloHandler,
        poller: Poller,
        bytes_max: int,
        heard: Callable[[NodeId, Address], None],
        audit: FilteringBoundLogger,
        log: Callable[[str], None],
        owner: Callable[[socket.socket], str | None] = lambda _: None,
    ) -> None:
        self._host: Final = host
        self._owner: Final = owner
        self._poller: Final = poller
        self._bytes_max: Final = bytes_max
        self._heard: Final = heard
        self._audit: Final = audit
        self._log: Final = log
        self._by_fd: Final[dict[int, InboundConnection]] = {}
        self._buffer: Final = bytearray(SLICE_BYTES)
        self._view: Final = memoryview(self._buffer)
        self._refusals: Final[set[str]] = set()
        self.visit: Callable[[socket.socket, WorkerRequest], None] | None = None
        """Takes over the connection of one who comes for something that takes longer."""
        self.taken: list[bytes] = []
        """The payloads of whole frames, in order of arrival."""

    @property
    def linked(self) -> dict[NodeId, str]:
        """Who has linked himself, and where he says that he is."""
        return {NodeId(each.sender.node): each.sender.address for each in self._by_fd.values() if each.sender}

    def dismiss(self, is_unwanted: Callable[[PeerInfo], bool]) -> None:
        """Let go of those that cannot belong to the cluster any more; they come again, and hear why."""
        for connection in tuple(self._by_fd.values()):
            if connection.sender is not None and is_unwanted(connection.sender):
                self._drop(connection)

    def take(self, stream: socket.socket, data: bytes, at: Instant) -> None:
        """Take over a connection that began with `data`."""
        connection = self._by_fd[stream.fileno()] = InboundConnection(stream, at, self._bytes_max)
        self._poller.register(stream.fileno(), READ)
        self._receive(connection, data)

    def look(self, fd: int, at: Instant) -> bool:
        """Take what a connection holds, up to a slice; False when it is none of these."""
        connection = self._by_fd.get(fd)
        if connection is None:
            return False
        connection.heard = at
        for _ in range(TLS_RECORDS_PER_POLL if isinstance(connection.stream, ssl.SSLSocket) else 1):
            try:
                size = connection.stream.recv_into(self._buffer)
            except WOULD_BLOCK:
                break
            except OSError:
                size = 0
            if not size:
                self._drop(connection)
                break
            self._receive(connection, bytes(self._view[:size]))
        return True

    def sweep(self, at: Instant) -> None:
        """Let go of those that were not heard for long: they have dialled anew, or will."""
        for connection in tuple(self._by_fd.values()):
            if at - connection.heard > HELLO_TIMEOUT_S + IDLE_TIMEOUT_S:
                self._drop(connection)

    def close(self) -> None:
        """Let go of all."""
        for connection in tuple(self._by_fd.values()):
            self._drop(connection)

    def _receive(self, connection: InboundConnection, data: bytes) -> None:
        try:
            if connection.sender is not None:
                self.taken.extend(filter(None, connection.frames.receive(data)))
            elif (payload := connection.first.receive(data)) is not None:
                self._greet(connection, payload)
        except (ClusterError, FrameError) as error:
            self._refuse(connection, str(error))

    def _greet(self, connection: InboundConnection, payload: bytes) -> None:
        """Answer a first frame; raises ClusterError."""
        hello = decode_hello(payload)
        if isinstance(hello, WorkerRequest) and self.visit is not None:
            self._let_go(connection)
            self.visit(connection.stream, hello)
            return
        reply = self._host.reply(hello, self._owner(connection.stream))
        if isinstance(hello, LinkRequest) and isinstance(reply, Welcome):
            self._link(connection, hello, reply.sender.node)
        self._answer(connection, reply)
        if connection.sender is None:
            self._drop(connection)  # who asks, or looks for another node, knows now who is here

    def _link(self, connection: InboundConnection, hello: LinkRequest, me: NodeId) -> None:
        sender, address = hello.sender, Address.parse(hello.sender.address)
        if objection := self._twin(sender, connection.heard):
            raise ClusterError(objection)
        if hello.to == me:
            self._replace(sender, hello.lane)
            connection.sender, connection.lane = sender, hello.lane
        if sender.node != me:
            self._heard(sender.node, address)

    def _replace(self, sender: PeerInfo, lane: str) -> None:
        """Who links himself anew has lost the connection that he had."""
        for other in tuple(self._by_fd.values()):
            if other.sender is not None and other.sender.node == sender.node and other.lane == lane:
                self._drop(other)

    def _twin(self, sender: PeerInfo, at: Instant) -> str | None:
        """What is wrong when another process is linked under the same name, and still there."""
        for other in self._by_fd.values():
            known = other.sender
            if known is not None and known.node == sender.node and known.process != sender.process:
                if at - other.heard >= (RESTART_TIMEOUT_S if known.address == sender.address else IDLE_TIMEOUT_S):
                    continue
                if known.address == sender.address:
                    return f"connections of node {sender.node}'s earlier process are still open"
                return duplicate_node_reason(sender, known.address)
        return None

    def _refuse(self, connection: InboundConnection, reason: str) -> None:
        who = connection.sender.node if connection.sender is not None else remote_address(connection.stream)
        self._answer(connection, Refusal(reason=reason))
        self._drop(connection)
        self.log_refusal(who, reason)

    def log_refusal(self, who: str, reason: str) -> None:
        """Tell people, but each reason once."""
        if reason not in self._refusals and len(self._refusals) < LOGGED_REFUSALS_MAX:
            self._refusals.add(reason)
            self._audit.warning("link.refused", peer=who, reason=reason)
            text = f"A connection from {who} was refused: {reason}."
            self._log(LogMessage("warning", "peer.refused", text, peer=who, reason=reason))

    def _answer(self, connection: InboundConnection, reply: HelloReply) -> None:
        """A socket from which nothing was sent yet takes this at once; whoever has gone is noticed soon enough."""
        with contextlib.suppress(OSError):
            connection.stream.send(encode_hello(reply))

    def _drop(self, connection: InboundConnection) -> None:
        if self._let_go(connection):
            connection.stream.close()

    def _let_go(self, connection: InboundConnection) -> bool:
        """Whether it was still there."""
        fd = connection.stream.fileno()
        if self._by_fd.pop(fd, None) is None:
            return False
        self._poller.unregister(fd)
        return True
