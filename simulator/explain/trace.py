"""In-memory form of a run's network trail: its events in order, indexed for the queries that diagnoses need."""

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
"""Maximum number of events and total message bytes to load; the rest of the trail is ignored."""


WRONG_VALUE: Final = "not what its client last wrote"
"""Error text that marks a reply with a wrong value; such a reply still completes its request."""
_VALUE_KEPT: Final = 64
"""Maximum characters kept of a value. A prefix suffices, since values are random and the trail truncates long ones."""
_REPLY_NOTE_PREFIXES: Final = ("incorrect: ", "duplicate: ")


class _Request(msgspec.Struct):
    """The fields of a client request datagram."""

    src: str
    type: str
    mid: str = msgspec.field(name="MID")
    key: str = ""
    value: str = ""


class _Answer(msgspec.Struct):
    """The reply fields that the simulator protocol defines; any others are ignored."""

    type: str
    leader: str
    mid: str = msgspec.field(name="MID")
    value: str | None = None


_request: Final = msgspec.json.Decoder(_Request).decode
_answer_in: Final = msgspec.json.Decoder(_Answer).decode


class Received(NamedTuple):
    """A datagram that reached a replica, from a peer or a client, or a forged one, whose `src` is empty."""

    at: float
    replica: str
    src: str
    type: str
    message: msgspec.Raw
    mid: str = ""
    """The MID of a client request; empty for other datagrams."""
    number: int | None = None
    """The sequence number of a datagram between replicas."""

    @property
    def words(self) -> str:
        """One-line description of the delivery, for an explanation."""
        return (
            f"{self.replica} gets '{self.type}' from {self.src}"
            if self.src
            else f"{self.replica} gets a hostile datagram"
        )


class Answer(NamedTuple):
    """A replica's reply to a client; `verdict` is empty unless it was a duplicate or incorrect."""

    at: float
    replica: str
    type: str
    leader: str
    value: str
    verdict: str


class Transmission(NamedTuple):
    """One transmission of a client request: its time and the target replica."""

    at: float
    replica: str


@dataclass(slots=True, kw_only=True)
class Attempt:
    """A client request under one message ID (MID), with its transmissions and replies."""

    mid: str
    first: str
    """MID of the first attempt of the same request."""
    client: str
    type: str
    key: str
    value: str
    transmissions: list[Transmission] = field(default_factory=list)
    answers: list[Answer] = field(default_factory=list)

    @property
    def done(self) -> Answer | None:
        """The first `ok` reply that the client accepted; None if there was none."""
        taken = (each for each in self.answers if not each.verdict or WRONG_VALUE in each.verdict)
        return next((answer for answer in taken if answer.type == "ok"), None)


@dataclass(slots=True, kw_only=True)
class Trace:
    """A run's network trail, loaded and indexed. Times are on the trail's clock; `zero` is that of the first
    request.
    """

    directory: Path
    replicas: tuple[str, ...] = ()
    began: float = 0.0
    zero: float = 0.0
    end: float = 0.0
    """Time of the last event."""
    events: list[Event] = field(default_factory=list)
    attempts: dict[str, Attempt] = field(default_factory=dict)
    """Client attempts by MID, in send order."""
    datagrams: dict[int, DatagramSent] = field(default_factory=dict)
    """Datagrams between replicas, by sequence number."""
    ends: dict[str, ReplicaEnded] = field(default_factory=dict)
    """Exit event of each replica that exited during the run and was not restarted."""
    all_ends: list[ReplicaEnded] = field(default_factory=list)
    """Exit events of all processes that exited during the run, in order."""
    all_notes: list[RunNoted] = field(default_factory=list)
    """Journal notes in order, except those about incorrect or duplicate replies."""
    read_until: float | None = None
    """Time at which loading stopped because the trail was too long; None if it was read completely."""

    @property
    def majority(self) -> int:
        """Quorum size: more than half of all replicas."""
        return len(self.replicas) // 2 + 1

    def received(self) -> Iterator[Received]:
        """Yield every datagram that reached a replica, in order."""
        for event in self.events:
            match event:
                case DatagramSent(fate="delivered"):
                    yield Received(event.at, event.dst, event.src, event.type, event.message, number=event.number)
                case DatagramArrived(is_received=True) if event.number in self.datagrams:
                    sent = self.datagrams[event.number]
                    yield Received(event.at, sent.dst, sent.src, sent.type, sent.message, number=sent.number)
                case RequestSent():
                    request = _request(event.message)
                    yield Received(event.at, event.replica, request.src, request.type, event.message, request.mid)
                case DatagramForged():
                    yield Received(event.at, event.dst, "", "", event.message)
                case _:
                    continue

    def notes(self, since: float, until: float) -> list[RunNoted]:
        """Return the journal notes about replicas and the network between `since` and `until`."""
        return [each for each in self.all_notes if since <= each.at <= until]


def read_trace(directory: Path) -> Trace:
    """Load the network trail in `directory`, as far as it is readable."""
    return build_trace(_events_in(directory), directory)


def _events_in(directory: Path) -> Iterator[Event]:
    """Yield the trail's events, stopping silently at a read error: a partial explanation is better than no report."""
    with contextlib.suppress(CaptureError, OSError):
        for line in lines_of(directory):
            yield line.event


def build_trace(diagnosis: Iterable[Event], directory: Path) -> Trace:
    """Build a trace from trail events, of which the first must describe the run."""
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
    """Add an event to the trace's indexes, and return the size of its message in bytes."""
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
