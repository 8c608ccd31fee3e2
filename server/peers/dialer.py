"""How a node finds another one, and gets a connection to it."""

import contextlib
import socket
import ssl
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final, Protocol

from messages.ids import NodeId
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import Hello, HelloReply, Lane, LinkRequest, PeerInfo, Refusal, Welcome, exchange_hello
from server.net.tls import Tls, describe_tls_error
from server.peers.admission import Admission
from server.peers.member_registry import MemberRegistry

CONNECT_TIMEOUT_S: Final = 0.5
"""A machine that cannot be reached is tried again so soon: then it is soon noticed that it can be."""

HELLO_TIMEOUT_S: Final = 3.0
"""Who does not answer within it is tried again later."""

URGENT_TIMEOUT_S: Final = 1.0
"""A connection for what is urgent is given up when all is lost on it for so long. Else TCP would try it ever more
rarely, and the node would be missed for seconds when it can be reached again."""

IDLE_TIMEOUT_S: Final = 5.0
"""Who takes, or says, nothing for so long has gone."""


def connect_to(address: Address) -> socket.socket:
    """A TCP connection to `address`, whose name is resolved now; raises OSError."""
    stream = socket.create_connection((address.host, address.port), timeout=CONNECT_TIMEOUT_S)
    try:
        stream.settimeout(HELLO_TIMEOUT_S)
        if stream.getsockname() == stream.getpeername():
            raise ConnectionRefusedError("nobody listens there")  # TCP lets a socket that dials meet itself
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    except OSError:
        stream.close()
        raise
    return stream


def _set_ack_timeout(seconds: float, stream: socket.socket) -> None:
    """What is not acknowledged for so long ends the connection."""
    if sys.platform == "linux":
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(seconds * 1000))


class RefusedError(ClusterError):
    """Somebody is there, and does not want to speak with this node; `is_final`: nor will anybody else."""

    def __init__(self, sentence: str, *, is_final: bool = False) -> None:
        super().__init__(sentence)
        self.is_final: Final = is_final


class TlsClient(Protocol):
    """How to speak with somebody so that nobody else understands it."""

    def dial(self, stream: socket.socket) -> socket.socket:
        """Take a connection over; raises OSError, and ClusterError when it leads to the wrong one."""


def dial(address: Address, hello: Hello, tls: TlsClient | None) -> tuple[socket.socket, HelloReply]:
    """Dial `address`, and say who one is; a refusal, like all else that goes wrong, raises ClusterError."""
    stream: socket.socket | None = None
    try:
        stream = connect_to(address)
        if tls is not None:
            stream = tls.dial(stream)
        reply = exchange_hello(stream, hello)
        _set_ack_timeout(
            URGENT_TIMEOUT_S if isinstance(hello, LinkRequest) and hello.lane == "urgent" else IDLE_TIMEOUT_S,
            stream,
        )
    except (OSError, UnicodeError, ClusterError) as error:  # a name can be none that may be resolved
        if stream is not None:
            stream.close()
        raise ClusterError(f"{address}: {_reason(error)}") from None
    if isinstance(reply, Refusal):
        stream.close()
        raise RefusedError(f"{address} refuses: {reply.reason}", is_final=reply.is_final)
    return stream, reply


def _reason(error: Exception) -> str:
    """What went wrong, as a person would say it."""
    if isinstance(error, TimeoutError):
        return "no answer"
    if isinstance(error, ssl.SSLError):
        return describe_tls_error(error)
    return error.strerror.lower() if isinstance(error, OSError) and error.strerror else str(error)


def _parse_addresses(others: Mapping[NodeId, str]) -> Iterator[tuple[NodeId, Address]]:
    """Where nodes are, as somebody else has it; what is no address is passed over."""
    for node, address in others.items():
        with contextlib.suppress(ClusterError):
            yield node, Address.parse(address)


class Dialer:
    """Knows where the others are, as far as anybody has said so; any thread may use it.

    `cluster` says where else to look for those who are not where they were. What has changed is told `registry`, for
    the next start, when it has proved right. `removed` is called when this node belongs to the cluster no more.
    """

    def __init__(
        self,
        registry: MemberRegistry,
        admission: Admission,
        cluster: Iterable[Address],
        tls: Tls | None,
        removed: Callable[[], None] = lambda: None,
    ) -> None:
        self._tls: Final = tls
        self._registry: Final = registry
        self._removed: Final = removed
        self._admission: Final = admission
        self._elsewhere: Final = tuple(each for each in cluster if str(each) != admission.me.address)
        self._known: Final[dict[NodeId, Address]] = {}
        """Where nodes say themselves that they are."""
        self._hearsay: Final[dict[NodeId, Address]] = {}
        """Where others are linked to them."""
        self._met: Final[dict[str, PeerInfo]] = {}
        """By node, what it has said of itself when it was linked last."""

    def learn(self, node: NodeId, address: Address) -> None:
        """A node has said where it is."""
        self._known[node] = address

    def understands(self, node: str, feature: str) -> bool:
        """Whether a node that was linked has said so."""
        met = self._met.get(node)
        return met is not None and feature in met.features

    def met(self, node: NodeId) -> PeerInfo | None:
        """What a node has said of itself when it was linked last."""
        return self._met.get(node)

    def link(self, node: NodeId, lane: Lane) -> socket.socket:
        """A connection that takes messages for `node`; raises ClusterError, which says what is wrong where it was."""
        failed: ClusterError | None = None
        for address in self._places(node):
            try:
                stream, reply = dial(address, LinkRequest(sender=self._admission.me, to=node, lane=lane), self._tls)
            except ClusterError as error:
                if isinstance(error, RefusedError) and error.is_final:
                    self._removed()
                failed = failed or error
                continue
            objection = self._objection(node, address, reply, self._owner(stream))
            if objection is None:
                self._registry.update_address(node, address)
                return stream
            stream.close()
            failed = failed or ClusterError(f"{address}: {objection}")
        raise failed or ClusterError("nobody has said where it is")

    def _places(self, node: NodeId) -> tuple[Address, ...]:
        """Where to look for a node, the likeliest first."""
        known = (each.get(node) for each in (self._known, self._registry.identity.members, self._hearsay))
        return tuple(dict.fromkeys((*filter(None, known), *self._elsewhere)))

    def _owner(self, stream: socket.socket) -> str | None:
        """Whose certificate was shown, where nodes are known by their keys."""
        return None if self._tls is None else self._tls.owner(stream)

    def _objection(self, node: NodeId, address: Address, reply: HelloReply, owner: str | None) -> str | None:
        """Why who has answered is not the one that was looked for; where he is, is worth knowing all the same."""
        if not isinstance(reply, Welcome):
            return "it answers something else than it was asked"
        if objection := self._admission.objection(reply.sender, owner):
            return objection
        self.learn(reply.sender.node, address)
        self._hearsay.update(_parse_addresses(reply.others))
        self._met[reply.sender.node] = reply.sender
        return None if reply.sender.node == node else f"node {reply.sender.node} is there, and not {node}"
