"""Decoding of a record's payload, a delivered message or a port call, into typed data.

Messages delivered to actors use the classes in `messages`. The classes for all other payloads are defined here.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

import msgspec

from audit.decoding.messages import UndecodableError, decoded
from audit.reading.network.carried import network_content
from audit.reading.records import Did, Record, Took
from kvstore.lua.supervisor import ScriptTimed
from kvstore.request_clock import ClockRead
from messages.codec import Rejection, decode, stamp_of
from messages.entry import Entry
from messages.framing import UNBOUNDED
from messages.snapshot import Change
from messages.snapshot import Record as SnapshotRecord
from messages.socket_reader import Datagrams
from messages.wire import ClientRequest, Fail, GetOk, Inbound, Outbound, PutOk, Redirect
from protocol.objects import MethodRan


@dataclass(frozen=True, slots=True, kw_only=True)
class Arrived:
    """A received datagram: its message or rejection, its logical clock (0 if absent) and its size in bytes."""

    message: Inbound | Rejection
    clock: int
    bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Arrivals:
    """A batch of datagrams that were read from the socket together."""

    datagrams: tuple[Arrived, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Sent:
    """A sent datagram and the logical clock that it carried."""

    message: Outbound
    clock: int


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedHardState:
    """A storage call that saved the term and vote."""

    term: int
    voted_for: str | None


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedDisk:
    """A storage call that saved the disk id of a replica."""

    replica: str
    disk: str


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedMembers:
    """A storage call that saved the cluster's members."""

    members: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Stored:
    """A storage call that appended entries to the log."""

    entries: tuple[Entry, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Truncated:
    """A storage call that removed all log entries after index `after`."""

    after: int


@dataclass(frozen=True, slots=True, kw_only=True)
class SavedSnapshot:
    """A storage call that advanced the snapshot to index `last_included` and discarded the entries before `first`.

    `changes` holds the name and new content of each changed record; None means deleted.
    """

    last_included: int
    changes: tuple[Change, ...]
    first: int


@dataclass(frozen=True, slots=True, kw_only=True)
class InstalledSnapshot:
    """A storage call that installed a leader's snapshot, whose last entry has term `term`, and emptied the log."""

    last_included: int
    term: int
    records: tuple[SnapshotRecord, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Synced:
    """A storage call that made all earlier writes durable."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SyncFailed:
    """A failed attempt to make earlier writes durable, because the disk is `full` or for another `reason`."""

    full: bool
    reason: str


@dataclass(frozen=True, slots=True, kw_only=True)
class TimerSet:
    """A timer that was set to fire at `due` on the replica's clock."""

    due: float
    epoch: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Undecodable:
    """A payload that this version of the program cannot decode, with the reason."""

    why: str


class _Kind(msgspec.Struct):
    type: str
    value: str | None = None


_kind: Final = msgspec.json.Decoder(_Kind)
_ANSWERS: Final[dict[str, Callable[[msgspec.Raw], Outbound]]] = {
    "ok": msgspec.json.Decoder(PutOk).decode,
    "ok with a value": msgspec.json.Decoder(GetOk).decode,
    "redirect": msgspec.json.Decoder(Redirect).decode,
    "fail": msgspec.json.Decoder(Fail).decode,
}
_CALLS: Final[dict[tuple[str, str], Callable[[msgspec.Raw], object]]] = {
    ("storage", "save_hard_state"): msgspec.json.Decoder(SavedHardState).decode,
    ("storage", "save_disk"): msgspec.json.Decoder(SavedDisk).decode,
    ("storage", "save_members"): msgspec.json.Decoder(SavedMembers).decode,
    ("storage", "append"): msgspec.json.Decoder(Stored).decode,
    ("storage", "truncate"): msgspec.json.Decoder(Truncated).decode,
    ("storage", "save_snapshot"): msgspec.json.Decoder(SavedSnapshot).decode,
    ("storage", "install_snapshot"): msgspec.json.Decoder(InstalledSnapshot).decode,
    ("storage", "sync"): msgspec.json.Decoder(Synced).decode,
    ("storage", "sync_failed"): msgspec.json.Decoder(SyncFailed).decode,
    ("objects", "call"): msgspec.json.Decoder(MethodRan).decode,
    ("scripts", "end"): msgspec.json.Decoder(ScriptTimed).decode,
    ("clock", "read"): msgspec.json.Decoder(ClockRead).decode,
    ("timer", "set"): msgspec.json.Decoder(TimerSet).decode,
}
CALLS: Final = frozenset({("datagrams", "send"), *_CALLS})
"""The (port, method) pairs that a trail records. A port is an actor's interface to the network, storage, a timer,
cluster time, the time of scripts, or the methods of replicated objects.
"""


def content_of(record: Record) -> object:
    """Decode the payload of `record`, or return `Undecodable`. Events and `opened` records are returned unchanged."""
    try:
        if (seen := network_content(record)) is not None:
            return seen
        if isinstance(record, Took):
            message = decoded(record.type, record.message)
            return _arrivals(message) if isinstance(message, Datagrams) else message
        if isinstance(record, Did):
            return _done(record)
    except (UndecodableError, msgspec.MsgspecError, ValueError) as error:
        return Undecodable(why=str(error))
    return record


def _arrivals(message: Datagrams) -> Arrivals:
    return Arrivals(
        datagrams=tuple(
            Arrived(message=decode(payload, UNBOUNDED), clock=stamp_of(payload), bytes=len(payload))
            for payload in message.payloads
        )
    )


def _done(record: Did) -> object:
    if record.port == "datagrams":
        return Sent(message=_sent(record.value), clock=record.clock)
    decode_call = _CALLS.get((record.port, record.call))
    if decode_call is None:
        return Undecodable(why=f"unknown call {record.call} on port {record.port}")
    return decode_call(record.value)


def _sent(value: msgspec.Raw) -> Outbound:
    """Decode a message that a replica sent. Raises UndecodableError."""
    kind = _kind.decode(value)
    name = kind.type if kind.value is None else f"{kind.type} with a value"
    if name in _ANSWERS:
        return _ANSWERS[name](value)
    message = decode(bytes(value), UNBOUNDED)
    if isinstance(message, Rejection | ClientRequest):
        raise UndecodableError(f"invalid outgoing message of type {kind.type}")
    return message
