"""Decoding of recorded messages into the dataclasses that actors receive."""

from base64 import b64decode
from collections.abc import Callable
from typing import Final, TypeAlias, get_args

import msgspec

from messages.codec import Rejection, decode
from messages.consensus import ConsensusMessage, Inbound
from messages.election_timer import ElectionTimerMessage
from messages.framing import UNBOUNDED
from messages.ids import Instant, LogIndex, NodeId
from messages.kvstore.gateway import Connected, Disconnected, GatewayMessage, Received, Traffic
from messages.kvstore.store import StoreMessage
from messages.log_store import Acknowledge, LogStoreMessage
from messages.recorded_names import class_name
from messages.replicator import ReplicatorMessage
from messages.socket_reader import Datagrams
from messages.state_machine import AnswerWrites, Read, StateMachineMessage
from messages.wire import (
    AppendAccepted,
    ClientRequest,
    Forward,
    ForwardReplies,
    Hello,
    ReadRequest,
    RegisterDiskReply,
    VoteReply,
    WriteRequest,
)
from messages.wire import Inbound as Decoded
from server.control.messages import ControlMessage

Decode: TypeAlias = Callable[[msgspec.Raw], object]


class UndecodableError(Exception):
    """A recorded message is not a valid actor message. The error text gives a short reason."""


class _Inbound(msgspec.Struct, kw_only=True):
    peers: tuple[msgspec.Raw, ...]
    requests: tuple[msgspec.Raw, ...]
    at: float


class _Read(msgspec.Struct, kw_only=True):
    requests: tuple[msgspec.Raw, ...]
    leader: NodeId


class _AnswerWrites(_Read, kw_only=True):
    indexes: tuple[LogIndex, ...]


class _Acknowledge(msgspec.Struct, kw_only=True):
    reply: msgspec.Raw


class _Base64(msgspec.Struct, kw_only=True):
    base64: str


class _Datagrams(msgspec.Struct, kw_only=True):
    payloads: tuple[str | _Base64, ...]
    at: float


class _Event(msgspec.Struct, kw_only=True):
    connection: int
    address: str | None = None
    local_address: str | msgspec.UnsetType = msgspec.UNSET
    data: bytes | None = None
    half_closed: bool | msgspec.UnsetType = msgspec.UNSET


class _Traffic(msgspec.Struct, kw_only=True):
    events: tuple[_Event, ...]
    at: float


_traffic: Final = msgspec.json.Decoder(_Traffic)
_inbound: Final = msgspec.json.Decoder(_Inbound)
_read: Final = msgspec.json.Decoder(_Read)
_acknowledge: Final = msgspec.json.Decoder(_Acknowledge)
_datagrams: Final = msgspec.json.Decoder(_Datagrams)


def decoded(type_name: str, message: msgspec.Raw) -> object:
    """Decode `message` as the class with the name or recorded name `type_name`. Raises UndecodableError."""
    decode_type = _DECODE.get(class_name(type_name))
    if decode_type is None:
        raise UndecodableError(f"unknown message class {type_name}")
    try:
        return decode_type(message)
    except (msgspec.DecodeError, ValueError) as error:
        raise UndecodableError(str(error)) from error


def _wire(raw: msgspec.Raw) -> Decoded:
    message = decode(bytes(raw), UNBOUNDED)
    if isinstance(message, Rejection):
        raise UndecodableError(f"{message.detail} at {message.where}")
    return message


def _decode_inbound(raw: msgspec.Raw) -> Inbound:
    found = _inbound.decode(raw)
    wire = [_wire(each) for each in found.peers]
    requests = [_wire(each) for each in found.requests]
    return Inbound(
        peers=tuple(each for each in wire if not isinstance(each, ClientRequest | Forward | ForwardReplies | Hello)),
        requests=tuple(each for each in requests if isinstance(each, ClientRequest)),
        at=Instant(found.at),
    )


def _decode_read(raw: msgspec.Raw) -> Read:
    found = _read.decode(raw)
    requests = tuple(each for each in map(_wire, found.requests) if isinstance(each, ReadRequest))
    return Read(requests=requests, leader=found.leader)


def _decode_answer_writes(raw: msgspec.Raw) -> AnswerWrites:
    found = msgspec.json.decode(raw, type=_AnswerWrites)
    requests = tuple(each for each in map(_wire, found.requests) if isinstance(each, WriteRequest))
    return AnswerWrites(requests=requests, indexes=found.indexes, leader=found.leader)


def _decode_acknowledge(raw: msgspec.Raw) -> Acknowledge:
    reply = _wire(_acknowledge.decode(raw).reply)
    if not isinstance(reply, AppendAccepted | VoteReply | RegisterDiskReply):
        raise UndecodableError(f"{reply.type} is not an acknowledgement")
    return Acknowledge(reply=reply)


def _decode_datagrams(raw: msgspec.Raw) -> Datagrams:
    found = _datagrams.decode(raw)
    payloads = (each.encode() if isinstance(each, str) else b64decode(each.base64) for each in found.payloads)
    return Datagrams(payloads=tuple(payloads), at=Instant(found.at))


def _decode_traffic(raw: msgspec.Raw) -> Traffic:
    found = _traffic.decode(raw)
    return Traffic(events=tuple(map(_event, found.events)), at=Instant(found.at))


def _event(event: _Event) -> Connected | Received | Disconnected:
    """Convert a connection event to its class, which is inferred from the fields that are present."""
    if event.data is not None:
        return Received(connection=event.connection, data=event.data)
    if event.address is not None:
        return Connected(connection=event.connection, address=event.address, local_address=event.local_address)
    return Disconnected(connection=event.connection, half_closed=event.half_closed)


def _decoders() -> dict[str, Decode]:
    """Build a decoder for each message class that any actor receives, keyed by class name."""
    unions = (
        ConsensusMessage,
        ControlMessage,
        ElectionTimerMessage,
        GatewayMessage,
        LogStoreMessage,
        ReplicatorMessage,
        StateMachineMessage,
        StoreMessage,
    )
    plain: dict[str, Decode] = {
        each.__name__: msgspec.json.Decoder(each).decode
        for union in unions
        for each in get_args(union)
        if each not in {Inbound, Read, AnswerWrites, Acknowledge, Traffic}
    }
    special: dict[str, Decode] = {
        "Inbound": _decode_inbound,
        "Read": _decode_read,
        "AnswerWrites": _decode_answer_writes,
        "Acknowledge": _decode_acknowledge,
        "Datagrams": _decode_datagrams,
        "Traffic": _decode_traffic,
    }
    return plain | special


_DECODE: Final = _decoders()

TAKEN: Final = frozenset(_DECODE)
"""The names of all message classes that an actor can receive."""
