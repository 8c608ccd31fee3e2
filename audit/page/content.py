"""Extraction of the fields that the page needs from a record: term, log index range, sender and receiver."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

import msgspec

from audit.decoding.wires import NOTHING, Span, Wire, wire_in, wires_in
from audit.reading.network.carried import Carried, PrintedText, network_content
from audit.reading.records import Did, Event, Fields, Record, Took
from messages.recorded_names import class_name


class _Chunk(msgspec.Struct, kw_only=True, gc=False):
    """Partial decoding of a snapshot chunk: only the last log index that the snapshot includes."""

    last_included_index: int = 0


class _Inner(msgspec.Struct, kw_only=True, gc=False):
    """Partial decoding of an actor message or port call: only the fields that hold terms and log indexes."""

    term: int = 0
    first: int = 0
    after: int | None = None
    entries: tuple[msgspec.Raw, ...] = ()
    match_index: int = 0
    last_log_index: int = 0
    last_included_index: int = 0
    last_included: int = 0
    chunk: _Chunk | None = None
    peers: tuple[Wire, ...] = ()
    reply: Wire | None = None

    @property
    def spans(self) -> Iterable[Span]:
        """The log index ranges (first, last) that the message refers to, used by the page's search by index."""
        if self.entries:
            first = self.first or (self.after or 0) + 1
            yield first, first + len(self.entries) - 1
        elif self.after is not None:
            yield self.after + 1, self.after + 1
        included = self.last_included_index or self.last_included
        if self.chunk is not None:
            included = self.chunk.last_included_index
        last = self.match_index or self.last_log_index or included
        yield last, last
        yield from (wire.span for wire in self.wires)

    @property
    def wires(self) -> tuple[Wire, ...]:
        """The replica-to-replica messages embedded in this message."""
        return self.peers if self.reply is None else (*self.peers, self.reply)


_inner: Final = msgspec.json.Decoder(_Inner)


class _ThirdPartyWire(Wire, kw_only=True, gc=False):
    """A message of a third-party replica, whose fields cannot be interpreted as log indexes."""

    @property
    def kind(self) -> str:
        """The message's own `type` field, unchanged."""
        return self.type

    @property
    def span(self) -> Span:
        """The empty range, because the log indexes of a third-party message are unknown."""
        return NOTHING


@dataclass(frozen=True, slots=True, kw_only=True)
class Content:
    """The kind, term and log index range of one record, and the datagrams that it `sent` or `received`."""

    kind: str
    term: int = 0
    span: Span = NOTHING
    sent: Wire | None = None
    received: tuple[Wire, ...] = ()
    lost: str = ""
    """The reason why the sent datagram was lost, if the record gives one."""
    verdict: str = ""
    """If the record sends a reply that the simulated client found incorrect, the reason; otherwise empty."""


def content_of(record: Record) -> Content:  # noqa: PLR0911  # a case for each record
    """Decode the content of `record`. A malformed datagram or damaged line yields no term and no indexes."""
    seen = network_content(record)
    if seen is not None:
        return _of_seen(seen, is_sent=isinstance(record, Did))
    match record:
        case Event():
            return _of_event(record)
        case Took(type="Datagrams"):
            return _of_datagrams(record)
        case Took():
            return _of_inner(record.message, class_name(record.type))
        case Did(port="datagrams"):
            return _of_sending(record)
        case Did():
            return _of_inner(record.value, f"{record.port}.{record.call}")
        case _:
            return Content(kind="opened")


def _of_seen(seen: Carried | PrintedText, *, is_sent: bool) -> Content:
    if isinstance(seen, PrintedText):
        return Content(kind="prints")
    term = seen.term or 0
    wire = _ThirdPartyWire(type=seen.type, src=seen.src, dst=seen.dst, clock=seen.number or -1, MID=seen.mid, term=term)
    if not is_sent:
        return Content(kind=seen.type, term=term, received=(wire,))
    return Content(kind=seen.type, term=term, sent=wire, lost=seen.lost, verdict=seen.verdict)


def _of_event(event: Event) -> Content:
    return Content(kind=event.event, term=_number(event.fields, "term"), span=_span_of(event))


def _span_of(event: Event) -> Span:
    """Return the log index range of an event. For a snapshot event, this is the last included index alone."""
    fields = event.fields
    last = _number(fields, "last_included") or (_number(fields, "last") if event.event == "state.replaced" else 0)
    if last:
        return last, last
    first = _number(fields, "first") or _number(fields, "index") or _number(fields, "prev_log_index")
    return first, max(first, _number(fields, "last") if first else 0)


def _number(fields: Fields, name: str) -> int:
    value = fields.get(name)
    return value if isinstance(value, int) else 0


def _of_datagrams(took: Took) -> Content:
    wires = tuple(wires_in(took))
    term = max((wire.term for wire in wires), default=0)
    return Content(kind=took.type, term=term, span=_union(wire.span for wire in wires), received=wires)


def _of_inner(message: msgspec.Raw, kind: str) -> Content:
    try:
        inner = _inner.decode(message)
    except msgspec.MsgspecError, ValueError:
        return Content(kind=kind)
    term = max((wire.term for wire in inner.wires), default=inner.term)
    return Content(kind=kind, term=term, span=_union(inner.spans))


def _of_sending(did: Did) -> Content:
    wire = wire_in(did.value)
    if wire is None:
        return Content(kind=f"{did.port}.{did.call}")
    return Content(kind=wire.kind, term=wire.term, span=wire.span, sent=wire)


def _union(spans: Iterable[Span]) -> Span:
    """Return the smallest index range that covers all non-empty `spans`."""
    real = [span for span in spans if span[1]]
    return (min(first for first, _ in real), max(last for _, last in real)) if real else NOTHING
