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
    Backup,
    FirstFrame,
    Greeting,
    Link,
    Newcomer,
    Refusal,
    Reply,
    Sender,
    Welcome,
    greeting_from,
    written,
)
from server.net.poller import READ, Poller
from server.net.streams import SLICE_BYTES, WOULD_BLOCK, FrameError, Frames, peer
from server.peers.admission import copied
from server.peers.dialer import DIAL_S, SILENT_S
from util.log_message import LogMessage

RECORDS_AT_ONCE: Final = 16
"""TLS gives 16 kB at a time; so it is read as fast as a connection without it, and messages overtake no more often."""

GONE_S: Final = 1.0
"""A process that says nothing for so long has ended, when another one speaks for its node at its address: a machine
that was switched off has closed no connection."""

TOLD_MAX: Final = 100
"""So many different refusals are told to people."""

Visit: TypeAlias = Backup | Newcomer
"""Who says this has no certificate, and needs none."""


class Arrival:
    """A connection that another node has dialled; who it is, is known behind its first frame."""

    __slots__ = ("first", "frames", "heard", "lane", "sender", "stream")

    def __init__(self, stream: socket.socket, at: Instant, bytes_max: int) -> None:
        self.stream: Final = stream
        self.heard = at
        self.first: Final = FirstFrame()
        self.frames: Final = Frames(bytes_max)
        self.sender: Sender | None = None
        self.lane = ""


class Host(Protocol):
    """Who knows what to answer to a first frame."""

    def reply(self, greeting: Greeting, owner: str | None = None) -> Reply:
        """What to answer; raises ClusterError for a refusal. `owner` is whose key was shown, where that is known."""


class Arrivals:
    """Takes frames from other nodes, and refuses those who do not belong here.

    `heard` is told where a node is that has just linked itself to this one. With TLS, `owner` says whose certificate
    somebody has shown (`Tls.owner`).
    """

    def __init__(
        self,
        *,
        host: Host,
        poller: Poller,
        bytes_max: int,
        heard: Callable[[NodeId, Address], None],
        audit: FilteringBoundLogger,
        say: Callable[[str], None],
        owner: Callable[[socket.socket], str | None] = lambda _: None,
    ) -> None:
        self._host: Final = host
        self._owner: Final = owner
        self._poller: Final = poller
        self._bytes_max: Final = bytes_max
        self._heard: Final = heard
        self._audit: Final = audit
        self._say: Final = say
        self._by_fd: Final[dict[int, Arrival]] = {}
        self._buffer: Final = bytearray(SLICE_BYTES)
        self._view: Final = memoryview(self._buffer)
        self._refusals: Final[set[str]] = set()
        self.visit: Callable[[socket.socket, Visit], None] | None = None
        """Takes over the connection of one who comes for something that takes longer."""
        self.taken: list[bytes] = []
        """The payloads of whole frames, in order of arrival."""

    @property
    def linked(self) -> dict[NodeId, str]:
        """Who has linked himself, and where he says that he is."""
        return {NodeId(each.sender.node): each.sender.address for each in self._by_fd.values() if each.sender}

    def dismiss(self, is_unwanted: Callable[[Sender], bool]) -> None:
        """Let go of those that cannot belong to the cluster any more; they come again, and hear why."""
        for arrival in tuple(self._by_fd.values()):
            if arrival.sender is not None and is_unwanted(arrival.sender):
                self._drop(arrival)

    def take(self, stream: socket.socket, data: bytes, at: Instant) -> None:
        """Take over a connection that began with `data`."""
        arrival = self._by_fd[stream.fileno()] = Arrival(stream, at, self._bytes_max)
        self._poller.register(stream.fileno(), READ)
        self._receive(arrival, data)

    def look(self, fd: int, at: Instant) -> bool:
        """Take what a connection holds, up to a slice; False when it is none of these."""
        arrival = self._by_fd.get(fd)
        if arrival is None:
            return False
        arrival.heard = at
        for _ in range(RECORDS_AT_ONCE if isinstance(arrival.stream, ssl.SSLSocket) else 1):
            try:
                size = arrival.stream.recv_into(self._buffer)
            except WOULD_BLOCK:
                break
            except OSError:
                size = 0
            if not size:
                self._drop(arrival)
                break
            self._receive(arrival, bytes(self._view[:size]))
        return True

    def sweep(self, at: Instant) -> None:
        """Let go of those that were not heard for long: they have dialled anew, or will."""
        for arrival in tuple(self._by_fd.values()):
            if at - arrival.heard > DIAL_S + SILENT_S:
                self._drop(arrival)

    def close(self) -> None:
        """Let go of all."""
        for arrival in tuple(self._by_fd.values()):
            self._drop(arrival)

    def _receive(self, arrival: Arrival, data: bytes) -> None:
        try:
            if arrival.sender is not None:
                self.taken.extend(filter(None, arrival.frames.receive(data)))
            elif (payload := arrival.first.receive(data)) is not None:
                self._greet(arrival, payload)
        except (ClusterError, FrameError) as error:
            self._refuse(arrival, str(error))

    def _greet(self, arrival: Arrival, payload: bytes) -> None:
        """Answer a first frame; raises ClusterError."""
        greeting = greeting_from(payload)
        if isinstance(greeting, Visit) and self.visit is not None:
            self._let_go(arrival)
            self.visit(arrival.stream, greeting)
            return
        reply = self._host.reply(greeting, self._owner(arrival.stream))
        if isinstance(greeting, Link) and isinstance(reply, Welcome):
            self._link(arrival, greeting, reply.sender.node)
        self._answer(arrival, reply)
        if arrival.sender is None:
            self._drop(arrival)  # who asks, or looks for another node, knows now who is here

    def _link(self, arrival: Arrival, greeting: Link, me: NodeId) -> None:
        sender, address = greeting.sender, Address.parse(greeting.sender.address)
        if objection := self._twin(sender, arrival.heard):
            raise ClusterError(objection)
        if greeting.to == me:
            self._replace(sender, greeting.lane)
            arrival.sender, arrival.lane = sender, greeting.lane
        if sender.node != me:
            self._heard(sender.node, address)

    def _replace(self, sender: Sender, lane: str) -> None:
        """Who links himself anew has lost the connection that he had."""
        for other in tuple(self._by_fd.values()):
            if other.sender is not None and other.sender.node == sender.node and other.lane == lane:
                self._drop(other)

    def _twin(self, sender: Sender, at: Instant) -> str | None:
        """What is wrong when another process is linked under the same name, and still there."""
        for other in self._by_fd.values():
            known = other.sender
            if known is not None and known.node == sender.node and known.process != sender.process:
                if at - other.heard >= (GONE_S if known.address == sender.address else SILENT_S):
                    continue
                if known.address == sender.address:
                    return f"connections of node {sender.node}'s earlier process are still open"
                return copied(sender, known.address)
        return None

    def _refuse(self, arrival: Arrival, reason: str) -> None:
        who = arrival.sender.node if arrival.sender is not None else peer(arrival.stream)
        self._answer(arrival, Refusal(reason=reason))
        self._drop(arrival)
        self.tell_refused(who, reason)

    def tell_refused(self, who: str, reason: str) -> None:
        """Tell people, but each reason once."""
        if reason not in self._refusals and len(self._refusals) < TOLD_MAX:
            self._refusals.add(reason)
            self._audit.warning("link.refused", peer=who, reason=reason)
            text = f"A connection from {who} was refused: {reason}."
            self._say(LogMessage("warning", "peer.refused", text, peer=who, reason=reason))

    def _answer(self, arrival: Arrival, reply: Reply) -> None:
        """A socket from which nothing was sent yet takes this at once; whoever has gone is noticed soon enough."""
        with contextlib.suppress(OSError):
            arrival.stream.send(written(reply))

    def _drop(self, arrival: Arrival) -> None:
        if self._let_go(arrival):
            arrival.stream.close()

    def _let_go(self, arrival: Arrival) -> bool:
        """Whether it was still there."""
        fd = arrival.stream.fileno()
        if self._by_fd.pop(fd, None) is None:
            return False
        self._poller.unregister(fd)
        return True
