r"""The peer handshake: the hello that opens every connection between nodes, and its reply.

The connecting side sends `MAGIC`, then one frame of JSON, prefixed with its length as four big-endian bytes. No Redis
request, in RESP or inline, begins with a zero byte, so one port serves both clients and peers. The accepting side
replies in the same format, and closes the connection after a refusal.

```
\x00typed-raft\n <length> {"type":"link","to":"0001","lane":"urgent","sender":{"protocol":[1,1],"release":"2.2.0",
                           "knows":21,"cluster":"5f...","node":"0002","disk":"c1...","process":"9a...",
                           "address":"db2:7001"}}
\x00typed-raft\n <length> {"type":"welcome","sender":{ ... }}
\x00typed-raft\n <length> {"type":"refusal","reason":"..."}
```

`protocol` is the lowest and the highest version that a node supports; two nodes use the highest that they share.
Unknown fields are ignored, so later releases may add some. `disk` is the unique id of a data directory, and `process`
is new for every start. A `LinkRequest` may first get a `Challenge`, and is then repeated with its `proof`
(`server.peers.cluster_secret`). `MAGIC`, the framing, `type`, `protocol` and `refusal` must never change.
"""

import re
import socket
from collections.abc import Callable
from typing import Annotated, Final, Literal, TypeAlias, get_args

import msgspec

from messages.ids import LARGEST_INTEGER, WireDisk, WireNodeId
from messages.members import Configuration, WireAddress
from messages.versions import FIRST, PROVEN_LINKS
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.sockets import LENGTH_BYTES, FrameError, FrameReader, frame
from util.dialing import open_connection
from util.version import VERSION

MAGIC: Final = b"\0typed-raft\n"
TLS_FIRST_BYTE: Final = 0x16
"""The first byte of a TLS handshake. No Redis request begins with it."""

PROTOCOL: Final = (1, 1)
"""The lowest and the highest version of the peer protocol that this release supports."""

OLDEST_PEER: Final = "2.1.0"
"""The oldest release that can run beside this one."""

BACKUP_RUNNING: Final = "another backup is in progress"
NO_ACCESS: Final = "does not have access to all data"
"""The end of the refusal of a `BackupRequest` whose user lacks permissions."""

IS_PROXY: Final = "it is a typed-raft proxy; give the address of a node, which `typed-raft status` lists"
"""The proxy's refusal of every hello."""

HELLO_BYTES_MAX: Final = 64 * 1024
"""Maximum size of a hello frame in bytes; it bounds the memory that an unauthenticated connection can use."""

ELECTION_TIMEOUT_MS: Final = 500
HEARTBEAT_MS: Final = 100
"""The default election timeout and heartbeat interval."""

Lane: TypeAlias = Literal["urgent", "bulk"]
"""The two connections to each peer: `urgent` for small messages that must not wait, `bulk` for large ones."""

LANES: Final[tuple[Lane, ...]] = get_args(Lane)


class PeerInfo(msgspec.Struct, frozen=True, kw_only=True):
    """A node's description of itself in the handshake: its identity, address and capabilities."""

    protocol: tuple[int, int] = PROTOCOL
    release: str = ""
    knows: int = FIRST
    """The newest data version that the node supports (`messages.versions`)."""
    cluster: str
    node: WireNodeId
    disk: str
    process: str
    address: str
    election_timeout_ms: int = ELECTION_TIMEOUT_MS
    heartbeat_ms: int = HEARTBEAT_MS

    @property
    def timeout_scale(self) -> float:
        """The node's election timeout divided by the default one."""
        return self.election_timeout_ms / ELECTION_TIMEOUT_MS


class LinkRequest(msgspec.Struct, frozen=True, kw_only=True, tag="link"):
    """Request to use this connection for Raft messages; it takes effect only if the receiver is the node `to`."""

    sender: PeerInfo
    to: WireNodeId
    lane: Lane
    nonce: str = ""
    """The value that the reply's proof must cover."""
    proof: str = ""


class Challenge(msgspec.Struct, frozen=True, kw_only=True, tag="challenge"):
    """Reply that asks for the `LinkRequest` again, on the same connection, with a proof that covers `nonce`."""

    nonce: str


class Welcome(msgspec.Struct, frozen=True, kw_only=True, tag="welcome"):
    """Reply that accepts a `LinkRequest`. `others` has the addresses of the peers connected to the replying node."""

    sender: PeerInfo
    others: dict[WireNodeId, str] = {}
    proof: str = ""


class BootstrapRequest(msgspec.Struct, frozen=True, kw_only=True, tag="founder"):
    """Hello of a node that has no cluster yet and wants to form one with the nodes at the addresses in `cluster`.

    A node that is also bootstrapping replies with its own `BootstrapRequest`; a member replies with `ClusterInfo`.
    """

    protocol: tuple[int, int] = PROTOCOL
    disk: str
    address: str
    cluster: tuple[str, ...]
    restored: str = ""
    """Fingerprint of the backup that the node starts from; empty if it starts without data."""
    knows: int = FIRST
    """The newest data version that the node supports."""
    password: str = ""
    """The node's password, as Latin-1. No reply has it."""
    seed: str = ""
    """The seed of the node's directory. A reply has it only for an initial member with the same password."""


class BackupRequest(msgspec.Struct, frozen=True, kw_only=True, tag="backup"):
    """A client's request for a backup, with its credentials. The node replies `BackupReady`, and starts sending the
    backup when the client has sent one more byte. With `log`, `protocol.archiving.log_protocol` follows instead.
    """

    protocol: tuple[int, int] = PROTOCOL
    user: str = "default"
    password: str = ""
    log: bool = False
    is_last: bool = False
    """True if a node whose data files were deleted should send what it has, even without a leader."""


class BackupReady(msgspec.Struct, frozen=True, kw_only=True, tag="ready"):
    """Reply that accepts a `BackupRequest`: the node sends the backup when it receives one more byte."""

    node: str = ""
    """The node's ID, if it accepts a request with `log`."""


class MemberInfo(msgspec.Struct, frozen=True, kw_only=True):
    """The node id, disk id and address of one cluster member, as stored in `node.json` and sent in handshakes."""

    node: WireNodeId
    disk: str
    address: str


class ClusterInfo(msgspec.Struct, frozen=True, kw_only=True, tag="founded"):
    """Reply of a node that belongs to a cluster: the cluster id and the members.

    `configuration` is set once the Raft log defines the membership, and `secret` if the request has a member's seed.
    """

    protocol: tuple[int, int] = PROTOCOL
    cluster: str
    members: tuple[MemberInfo, ...]
    configuration: Configuration | None = None
    secret: str = ""


class JoinRequest(msgspec.Struct, frozen=True, kw_only=True, tag="joiner"):
    """Request of a new node to join the receiver's cluster; repeated until the reply is `ClusterInfo` or `Refusal`.

    With `votes`, the node becomes a voter once it has caught up; the member that it `replaces` is then removed. `knows`
    is the newest data version that the node supports. `password` is encoded as Latin-1, and `seed` is that of the
    node's directory.
    """

    protocol: tuple[int, int] = PROTOCOL
    disk: WireDisk
    address: str
    votes: bool = True
    replaces: WireNodeId | None = None
    knows: int = FIRST
    password: str = ""
    seed: str = ""


PENDING: Final = "the leader is being asked"
"""The reason given to a caller until Consensus has first replied to its membership request. The CLI of every release
compares against this exact text.
"""


class RetryLater(msgspec.Struct, frozen=True, kw_only=True, tag="later"):
    """Reply that the request cannot be granted yet. `leader` is the address to retry at, if another node leads."""

    reason: str
    leader: str = ""


class Refusal(msgspec.Struct, frozen=True, kw_only=True, tag="refusal"):
    """Reply that rejects a request; `reason` is a message for the operator."""

    reason: str
    is_final: bool = False
    """True if the rejected node was removed from the cluster and must not retry."""
    original: str = ""
    """If the rejected node runs from a copy of a member's data directory, that member's address. The copy must stop."""
    proof: str = ""


class InvitedJoinRequest(msgspec.Struct, frozen=True, kw_only=True, tag="newcomer"):
    """Join request of a node that has an invitation but no certificate yet.

    It is repeated until the reply is `InviteAccepted` or `Refusal`. `host` is the disk id of the node that issued the
    invitation, and the `secret` is sent to that node only. `proof` shows that the sender has the key from which its
    disk id is derived (`server.security.ca`). `knows` is the newest data version that the sender supports.
    """

    protocol: tuple[int, int] = PROTOCOL
    host: str
    secret: str
    proof: str
    unix_s: Annotated[int, msgspec.Meta(ge=0, le=LARGEST_INTEGER)]
    """The sender's wall clock, in seconds since 1970."""
    address: WireAddress
    votes: bool = True
    replaces: WireNodeId | None = None
    knows: int = FIRST


class InviteAccepted(msgspec.Struct, frozen=True, kw_only=True, tag="admitted"):
    """Reply that an invited node is now a member, with the CA's certificate and key and the client password.

    The password is encoded as Latin-1: one character per byte.
    """

    founded: ClusterInfo
    authority: str
    authority_key: str
    password: str


Hello: TypeAlias = LinkRequest | BootstrapRequest | JoinRequest | BackupRequest | InvitedJoinRequest
HelloReply: TypeAlias = (
    Welcome | Challenge | BootstrapRequest | ClusterInfo | RetryLater | BackupReady | Refusal | InviteAccepted
)

_hello_decoder: Final[msgspec.json.Decoder[Hello]] = msgspec.json.Decoder(Hello)
_reply_decoder: Final[msgspec.json.Decoder[HelloReply]] = msgspec.json.Decoder(HelloReply)
_encoder: Final = msgspec.json.Encoder()


def encode_hello(message: Hello | HelloReply) -> bytes:
    """Encode a hello or its reply for the wire: `MAGIC`, then one frame of JSON."""
    return MAGIC + frame(_encoder.encode(message))


def protocol_mismatch(protocol: tuple[int, int], other: str, me: str) -> str | None:
    """Return an error text if the node at `other` shares no protocol version with this node at `me`, or else None."""
    (low, high), (lowest, highest) = PROTOCOL, protocol
    if lowest <= high and low <= highest:
        return None
    return (
        f"{other} supports protocol versions {lowest} to {highest}, but {me} supports {low} to {high}; "
        f"upgrade {me if highest > high else other}"
    )


def too_old(other: str, knows: int, release: str = OLDEST_PEER) -> str | None:
    """Return an error text if the node at `other` is older than `OLDEST_PEER`, or else None.

    A request to join names no release. If its data version passes, the node's first link decides.
    """
    return None if knows >= PROVEN_LINKS and _numbers(release) >= _numbers(OLDEST_PEER) else describe_too_old(other)


def describe_too_old(other: str) -> str:
    """Return the error text for a node that is older than `OLDEST_PEER`."""
    return (
        f"{other} runs a release before {OLDEST_PEER}, which cannot run beside {VERSION}; upgrade all nodes to "
        f"{OLDEST_PEER} first, or stop all nodes and start them on {VERSION}"
    )


def _numbers(release: str) -> list[int]:
    return [int(each) for each in re.findall(r"[0-9]{1,9}", release)]


class HelloReader:
    """Incremental parser for a connection's hello. The sender must send nothing more before the reply."""

    def __init__(self) -> None:
        self._begin = b""
        self._frames: Final = FrameReader(HELLO_BYTES_MAX)

    def receive(self, data: bytes) -> bytes | None:
        """Return the hello's payload once complete, or else None; raises ClusterError if the bytes are no hello."""
        if len(self._begin) < len(MAGIC):
            lacking = len(MAGIC) - len(self._begin)
            self._begin += data[:lacking]
            data = data[lacking:]
            if self._begin[0] == TLS_FIRST_BYTE:
                raise ClusterError(
                    "the peer uses TLS, but this node was started without --tls; start all nodes with TLS, or none"
                )
            if not MAGIC.startswith(self._begin):
                raise ClusterError("the peer is not a Typed Raft node")
        if not data:
            return None
        try:
            found = self._frames.receive(data)
        except FrameError as error:
            raise ClusterError(str(error)) from None
        return found[0] if found else None


def decode_hello(payload: bytes) -> Hello:
    """Decode the hello of the connecting side; raises ClusterError."""
    return _read(_hello_decoder.decode, payload)


def decode_reply(payload: bytes) -> HelloReply:
    """Decode the accepting side's reply to a hello; raises ClusterError."""
    return _read(_reply_decoder.decode, payload)


def _read[T](decode: Callable[[bytes], T], payload: bytes) -> T:
    try:
        return decode(payload)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ClusterError(f"malformed handshake: {error}") from None


def exchange_hello(stream: socket.socket, message: Hello) -> HelloReply:
    """Send a hello and return the reply, blocking up to the socket's timeout; raises ClusterError or OSError."""
    stream.sendall(encode_hello(message))
    first = HelloReader()
    while data := stream.recv(LENGTH_BYTES + HELLO_BYTES_MAX):
        if (payload := first.receive(data)) is not None:
            return decode_reply(payload)
    raise ClusterError("connection closed during the handshake")


CONNECT_TIMEOUT_S: Final = 0.5
"""TCP connect timeout in seconds. It is short, so that frequent retries notice soon when a machine is back."""

HELLO_TIMEOUT_S: Final = 3.0
"""Timeout in seconds for each step of the handshake; after it, the attempt fails and is retried later."""


def connect_to(address: HostPort) -> socket.socket:
    """Resolve `address` and open a TCP connection to it; raises OSError."""
    stream = open_connection(address.host, address.port, CONNECT_TIMEOUT_S)
    try:
        stream.settimeout(HELLO_TIMEOUT_S)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    except OSError:
        stream.close()
        raise
    return stream
