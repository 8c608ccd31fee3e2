"""All that the network's trail of a run tells, in order, with what is asked of it most."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from trail.network.events import (
    DatagramArrived,
    DatagramForged,
    DatagramSent,
    Event,
    ReplicaEnded,
    ReplicaStarted,
    RequestAnswered,
    RequestsBegan,
    RequestSent,
    RunBegan,
    RunJudged,
    RunNoted,
)
from trail.network.reader import CaptureError, lines_of

EVENTS_MAX: Final = 250_000
BYTES_MAX: Final = 100_000_000
"""Of messages, all together; beyond either, the rest of the file is not read."""


WRONG_VALUE: Final = "not what its client last wrote"
"""What the simulator says of an answer that it counts all the same."""
_VALUE_KEPT: Final = 64
"""Of a value; they are random, and the trail keeps the beginning of long ones only."""
_REPLY_NOTE_PREFIXES: Final = ("incorrect: ", "duplicate: ")


class _Request(msgspec.Struct):
    """What a client writes."""

    src: str
    type: str
    key: str
    mid: str = msgspec.field(name="MID")
    value: str = ""


class _Answer(msgspec.Struct):
    """What the contract wants of an answer; it may say anything else, too."""

    type: str
    leader: str
    mid: str = msgspec.field(name="MID")
    value: str | None = None


_request: Final = msgspec.json.Decoder(_Request).decode
_answer_in: Final = msgspec.json.Decoder(_Answer).decode


class Received(NamedTuple):
    """A datagram reached a replica: of another one, of a client, or a forged one, whose `src` is empty."""

    at: float
    replica: str
    src: str
    type: str
    message: msgspec.Raw

    @property
    def words(self) -> str:
        """For people."""
        return (
            f"{self.replica} gets '{self.type}' from {self.src}"
            if self.src
            else f"{self.replica} gets a hostile datagram"
        )


class Answer(NamedTuple):
    """What a replica answered a client."""

    at: float
    replica: str
    type: str
    leader: str
    value: str
    verdict: str


class Transmission(NamedTuple):
    """A client sent its request to a replica."""

    at: float
    replica: str


@dataclass(slots=True, kw_only=True)
class Attempt:
    """What a client wanted under one MID."""

    mid: str
    first: str
    """The MID under which it asked for the same thing first."""
    client: str
    type: str
    key: str
    value: str
    transmissions: list[Transmission] = field(default_factory=list)
    answers: list[Answer] = field(default_factory=list)

    @property
    def done(self) -> Answer | None:
        """The first answer that said `ok` and that the client took, for it waited for one."""
        taken = (each for each in self.answers if not each.verdict or WRONG_VALUE in each.verdict)
        return next((answer for answer in taken if answer.type == "ok"), None)


@dataclass(slots=True, kw_only=True)
class Trace:
    """Times are the trail's; `zero` is that of the first request."""

    directory: Path
    replicas: tuple[str, ...] = ()
    began: float = 0.0
    zero: float = 0.0
    end: float = 0.0
    """When the last thing happened."""
    events: list[Event] = field(default_factory=list)
    attempts: dict[str, Attempt] = field(default_factory=dict)
    """By MID, in the order in which they were sent."""
    datagrams: dict[int, DatagramSent] = field(default_factory=dict)
    """Those between replicas, by number."""
    ends: dict[str, ReplicaEnded] = field(default_factory=dict)
    """How the last process of a replica ended, of those that did before the run was over."""
    all_ends: list[ReplicaEnded] = field(default_factory=list)
    """The same of every process, in order."""
    all_notes: list[RunNoted] = field(default_factory=list)
    """In order; not those of what was wrong with answers."""
    read_until: float | None = None
    """When the file was too long: what came later is not known."""

    @property
    def majority(self) -> int:
        """So many replicas decide."""
        return len(self.replicas) // 2 + 1

    def received(self) -> Iterator[Received]:
        """All that reached replicas, in order."""
        for event in self.events:
            match event:
                case DatagramSent(fate="delivered"):
                    yield Received(event.at, event.dst, event.src, event.type, event.message)
                case DatagramArrived(is_received=True) if event.number in self.datagrams:
                    sent = self.datagrams[event.number]
                    yield Received(event.at, sent.dst, sent.src, sent.type, sent.message)
                case RequestSent():
                    request = _request(event.message)
                    yield Received(event.at, event.replica, request.src, request.type, event.message)
                case DatagramForged():
                    yield Received(event.at, event.dst, "", "", event.message)
                case _:
                    continue

    def notes(self, since: float, until: float) -> list[RunNoted]:
        """What happened to replicas and network meanwhile."""
        return [each for each in self.all_notes if since <= each.at <= until]


def read_trace(directory: Path) -> Trace:
    """The story of the run whose trails are in `directory`, as far as it can be read."""
    return build_trace(_events_in(directory), directory)


def _events_in(directory: Path) -> Iterator[Event]:
    """What explains little is better than a report that is lost."""
    with contextlib.suppress(CaptureError, OSError):
        for line in lines_of(directory):
            yield line.event


def build_trace(diagnosis: Iterable[Event], directory: Path) -> Trace:
    """The story that these events tell; the first says what is played."""
    trace = Trace(directory=directory)
    size = 0
    for event in diagnosis:
        if isinstance(event, RunJudged):
            break
        if len(trace.events) >= EVENTS_MAX or size >= BYTES_MAX:
            trace.read_until = event.at
            break
        trace.events.append(event)
        trace.end = event.at
        size += _index(trace, event)
    return trace


def _index(trace: Trace, event: Event) -> int:
    """Note what an event tells; return how long its message is."""
    match event:
        case RunBegan():
            trace.replicas = event.replicas
            trace.began, trace.zero = event.at, event.at + event.start_wait
        case RequestsBegan():
            trace.zero = event.at
        case DatagramSent():
            trace.datagrams[event.number] = event
            return memoryview(event.message).nbytes
        case ReplicaStarted():
            trace.ends.pop(event.replica, None)
        case ReplicaEnded() if event.how != "ended":
            trace.ends[event.replica] = event
            trace.all_ends.append(event)
        case RunNoted() if not event.text.startswith(_REPLY_NOTE_PREFIXES):
            trace.all_notes.append(event)
        case RequestSent():
            _add_request(trace, event)
            return memoryview(event.message).nbytes
        case RequestAnswered():
            _add_reply(trace, event)
            return memoryview(event.message).nbytes
        case _:
            pass
    return 0


def _add_request(trace: Trace, event: RequestSent) -> None:
    request = _request(event.message)
    attempt = trace.attempts.get(request.mid)
    if attempt is None:
        attempt = trace.attempts[request.mid] = Attempt(
            mid=request.mid,
            first=event.first,
            client=request.src,
            type=request.type,
            key=request.key,
            value=request.value[:_VALUE_KEPT],
        )
    attempt.transmissions.append(Transmission(event.at, event.replica))


def _add_reply(trace: Trace, event: RequestAnswered) -> None:
    said = _answer_in(event.message)
    attempt = trace.attempts.get(said.mid)
    if attempt is not None:
        attempt.answers.append(
            Answer(event.at, event.replica, said.type, said.leader, (said.value or "")[:_VALUE_KEPT], event.verdict)
        )
