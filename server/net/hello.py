r"""The first thing that two nodes say to each other on a connection, before anything else.

Whoever dials sends `MAGIC`, then a frame (four bytes of length, the highest first, then so many bytes) of JSON. No
client begins with a zero byte, neither of the Redis protocol nor with an inline command, so a port serves both. Who was
dialled answers in the same way, and closes the connection if that is a refusal.

```
\x00typed-raft\n <length> {"type":"link","to":"0001","lane":"urgent","sender":{"protocol":[1,1],"features":[],
                           "release":"2.0.0","cluster":"5f...","node":"0002","disk":"c1...","process":"9a...",
                           "address":"db2:7001"}}
\x00typed-raft\n <length> {"type":"welcome","sender":{ ... }}
\x00typed-raft\n <length> {"type":"refusal","reason":"..."}
```

`protocol` is the lowest and the highest version that a node speaks; two of them speak the highest that both know. A
field that is unknown is ignored, so later versions may say more; what they do beyond the protocol's version, they do
when both name it in `features`. `disk` is what tells a directory from any other, and `process` one start of it from the
next. Whatever else changes, `MAGIC`, the frame, `type`, `protocol` and `refusal` stay as they are.
"""

import socket
from collections.abc import Callable
from typing import Annotated, Final, Literal, TypeAlias, TypeVar, get_args

import msgspec

from messages.ids import LARGEST_INTEGER, WireDisk, WireNodeId
from messages.members import Configuration, WireAddress
from messages.versions import FIRST
from server.net.errors import ClusterError
from server.net.streams import LENGTH_BYTES, FrameError, FrameReader, frame

MAGIC: Final = b"\0typed-raft\n"
TLS_FIRST_BYTE: Final = 0x16
"""The first byte of who speaks TLS; no client of the Redis protocol begins so, either."""

PROTOCOL: Final = (1, 1)
"""The lowest and the highest version that this program speaks."""

ATTACHMENTS: Final = "attachments"
"""The feature of taking long texts behind the JSON of a message (`messages.attachments`)."""

MEMBERS: Final = "members"
"""The feature of reading in the log who belongs to the cluster (`messages.members`)."""

HELLO_BYTES_MAX: Final = 64 * 1024
"""Strangers may announce no more."""

Lane: TypeAlias = Literal["urgent", "bulk"]
"""What is small and must not wait, and what is large."""

LANES: Final[tuple[Lane, ...]] = get_args(Lane)


class PeerInfo(msgspec.Struct, frozen=True, kw_only=True):
    """What a node says of itself."""

    protocol: tuple[int, int] = PROTOCOL
    features: tuple[str, ...] = ()
    """What a node understands beyond the protocol's version."""
    release: str = ""
    knows: int = FIRST
    """The newest version of the data (`messages.versions`)."""
    cluster: str
    node: WireNodeId
    disk: str
    process: str
    address: str


class LinkRequest(msgspec.Struct, frozen=True, kw_only=True, tag="link"):
    """'I shall send you messages on this connection, if you are the node `to`.'"""

    sender: PeerInfo
    to: WireNodeId
    lane: Lane


class Welcome(msgspec.Struct, frozen=True, kw_only=True, tag="welcome"):
    """'Do; and those that are linked to me can be found there.'"""

    sender: PeerInfo
    others: dict[WireNodeId, str] = {}


class BootstrapRequest(msgspec.Struct, frozen=True, kw_only=True, tag="founder"):
    """'I belong to no cluster yet, and want to found one with those at `cluster`; who are you?'"""

    protocol: tuple[int, int] = PROTOCOL
    disk: str
    address: str
    cluster: tuple[str, ...]
    restored: str = ""
    """Which backup it begins with; empty without one."""


class BackupRequest(msgspec.Struct, frozen=True, kw_only=True, tag="backup"):
    """'Send me a backup when I say so, by one more byte'; this is no node, but who knows a user's password."""

    protocol: tuple[int, int] = PROTOCOL
    user: str = "default"
    password: str = ""


class BackupReady(msgspec.Struct, frozen=True, kw_only=True, tag="ready"):
    """'Say so.'"""


class MemberInfo(msgspec.Struct, frozen=True, kw_only=True):
    """One of those who founded a cluster."""

    node: WireNodeId
    disk: str
    address: str


class ClusterInfo(msgspec.Struct, frozen=True, kw_only=True, tag="founded"):
    """'I belong to a cluster already, with these'; `configuration` where the log says who they are."""

    protocol: tuple[int, int] = PROTOCOL
    cluster: str
    members: tuple[MemberInfo, ...]
    configuration: Configuration | None = None


class JoinRequest(msgspec.Struct, frozen=True, kw_only=True, tag="joiner"):
    """'I belong to no cluster yet, and want to join yours'; asked again until the answer is `ClusterInfo`, or a refusal.

    It `votes` once it has kept up; the member that it `replaces` is removed then. `knows` is as in `PeerInfo`.
    """

    protocol: tuple[int, int] = PROTOCOL
    disk: WireDisk
    address: str
    votes: bool = True
    replaces: WireNodeId | None = None
    knows: int = FIRST


class RetryLater(msgspec.Struct, frozen=True, kw_only=True, tag="later"):
    """'Not yet, because of this'; `leader` is where to ask, if that is somebody else."""

    reason: str
    leader: str = ""


class Refusal(msgspec.Struct, frozen=True, kw_only=True, tag="refusal"):
    """'No', and why: a sentence for people."""

    reason: str
    is_final: bool = False
    """The node was removed from its cluster, and has no reason to come again."""


class InvitedJoinRequest(msgspec.Struct, frozen=True, kw_only=True, tag="newcomer"):
    """'I was invited by the one whose directory is `host`, and want to join'; it has no certificate yet.

    It asks again until the answer is `InviteAccepted`, or a refusal. Only who is that `host` hears the `secret`. The `proof`
    says after which key the directory is named, and that it has this key (`server.security.ca`). `knows` is as in
    `PeerInfo`.
    """

    protocol: tuple[int, int] = PROTOCOL
    host: str
    secret: str
    proof: str
    unix_s: Annotated[int, msgspec.Meta(ge=0, le=LARGEST_INTEGER)]
    """The time by its clock."""
    address: WireAddress
    votes: bool = True
    replaces: WireNodeId | None = None
    knows: int = FIRST


class InviteAccepted(msgspec.Struct, frozen=True, kw_only=True, tag="admitted"):
    """'You are a member, and this is what all members have'; the password is a character a byte."""

    founded: ClusterInfo
    authority: str
    authority_key: str
    password: str


Hello: TypeAlias = LinkRequest | BootstrapRequest | JoinRequest | BackupRequest | InvitedJoinRequest
HelloReply: TypeAlias = Welcome | BootstrapRequest | ClusterInfo | RetryLater | BackupReady | Refusal | InviteAccepted

_hello_decoder: Final[msgspec.json.Decoder[Hello]] = msgspec.json.Decoder(Hello)
_reply_decoder: Final[msgspec.json.Decoder[HelloReply]] = msgspec.json.Decoder(HelloReply)
_encoder: Final = msgspec.json.Encoder()

T = TypeVar("T")


def encode_hello(said: Hello | HelloReply) -> bytes:
    """All the bytes of a first frame."""
    return MAGIC + frame(_encoder.encode(said))


def protocol_mismatch(protocol: tuple[int, int], other: str, me: str) -> str | None:
    """Why the programs at two addresses cannot speak with each other; None when they can."""
    (low, high), (lowest, highest) = PROTOCOL, protocol
    if lowest <= high and low <= highest:
        return None
    return (
        f"{other} speaks the protocol's versions {lowest} to {highest}, and {me} {low} to {high}; "
        f"update {me if highest > high else other}"
    )


class HelloReader:
    """Takes the first bytes of a connection, in whatever pieces; who dials says no more before he is answered."""

    def __init__(self) -> None:
        self._begin = b""
        self._frames: Final = FrameReader(HELLO_BYTES_MAX)

    def receive(self, data: bytes) -> bytes | None:
        """The first frame's payload, once it is there; raises ClusterError when it is none."""
        if len(self._begin) < len(MAGIC):
            lacking = len(MAGIC) - len(self._begin)
            self._begin += data[:lacking]
            data = data[lacking:]
            if self._begin[0] == TLS_FIRST_BYTE:
                raise ClusterError("it speaks TLS, and this node was started without --tls; start all nodes alike")
            if not MAGIC.startswith(self._begin):
                raise ClusterError("who speaks there is no node of Typed Raft")
        if not data:
            return None
        try:
            found = self._frames.receive(data)
        except FrameError as error:
            raise ClusterError(str(error)) from None
        return found[0] if found else None


def decode_hello(payload: bytes) -> Hello:
    """What somebody who has dialled says; raises ClusterError."""
    return _read(_hello_decoder.decode, payload)


def decode_reply(payload: bytes) -> HelloReply:
    """What somebody who was dialled says; raises ClusterError."""
    return _read(_reply_decoder.decode, payload)


def _read(decode: Callable[[bytes], T], payload: bytes) -> T:
    try:
        return decode(payload)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ClusterError(f"its first frame cannot be read: {error}") from None


def exchange_hello(stream: socket.socket, said: Hello) -> HelloReply:
    """Say who one is, and hear who the other one is; waits as long as the socket does. Raises ClusterError, OSError."""
    stream.sendall(encode_hello(said))
    first = HelloReader()
    while data := stream.recv(LENGTH_BYTES + HELLO_BYTES_MAX):
        if (payload := first.receive(data)) is not None:
            return decode_reply(payload)
    raise ClusterError("it closes the connection without a word")
