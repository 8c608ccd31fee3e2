"""The data of the diagram, as columns of numbers that are compact to embed and fast to search in a browser."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final

import msgspec

from audit.decoding.matching import EVERYBODY, NO_RECORD, Matching, Message
from audit.decoding.wires import Span
from audit.page.bands import Band, Ending, bands_and_endings
from audit.page.captions import captions
from audit.page.content import Content, content_of
from audit.page.logs import log_changes
from audit.page.network import NetworkInfo, loss_reasons
from audit.page.requests import Request, requests
from audit.page.timing import Timing, timing
from audit.reading.records import Did, Event, Located, Opened, Took
from audit.reading.times import Incarnation, incarnation_of
from audit.timeline.filter import actor_of

_FORMS: Final = (Opened, Event, Took, Did)
"""The record classes, in the order of the numeric codes that the page uses for them (`FORM` in `data.js`)."""


class _Table:
    """A string table that assigns consecutive numbers to names, so that columns hold only numbers."""

    def __init__(self, *known: str) -> None:
        self.names: Final = list(known)
        self._numbers: Final = {name: number for number, name in enumerate(known)}

    def number(self, name: str) -> int:
        """Return the number of `name`, assigning the next free one if it is new."""
        number = self._numbers.setdefault(name, len(self.names))
        if number == len(self.names):
            self.names.append(name)
        return number


def messages(
    located: Sequence[Located], contents: Sequence[Content], replicas: frozenset[str], known: NetworkInfo | None = None
) -> list[Message]:
    """Return all messages between `replicas` in sending order; those with no recorded send come last."""
    matching = Matching(replicas, None if known is None else known.losses)
    found: list[Message | None] = []
    for position, (each, content) in enumerate(zip(located, contents, strict=True)):
        node, sent = each.record.node, content.sent
        matching.wrote(position, node, each.record.at)
        if sent is not None:
            # A send is identified by its record's logical clock, or by datagram number for third-party replicas.
            clock = each.record.clock if sent.clock < 0 else sent.clock
            matching.sent(position, node, clock, sent.dst, sent.kind)
        found += [matching.received(position, wire.src, wire.clock, node, wire.kind) for wire in content.received]
    matched = [message for message in (*found, *matching.rest()) if message is not None]
    return sorted(
        matched, key=lambda each: (each.send == NO_RECORD, each.send, each.receive == NO_RECORD, each.receive)
    )


def causes(messages: Iterable[Message]) -> dict[int, list[int]]:
    """Map the position of each receive record to the positions of the send records of its messages."""
    found: dict[int, list[int]] = defaultdict(list)
    for message in messages:
        if NO_RECORD not in {message.send, message.receive}:
            found[message.receive].append(message.send)
    return found


class Picture(msgspec.Struct, kw_only=True, frozen=True):
    """The diagram data that `assets/data.js` reads.

    `records` has these columns: time (microseconds since the previous record), form (record class), lane (replica),
    kind, actor, distance back to the causing record (0: none), term, first and last log index, file, line. `messages`,
    `bands`, `endings` and `requests` hold positions in the causal order and indexes into the name lists; `data.js`
    names their columns.
    """

    start_s: float
    is_wall: bool
    moved: int
    moved_us_max: int
    part: tuple[float, float] | None
    """The initial time range of the view in seconds; None for the whole run."""
    has_messages: bool
    lanes: list[str]
    kinds: list[str]
    actors: list[str]
    files: list[str]
    roles: list[str]
    answers: list[str]
    losses: list[str]
    """The distinct reasons for message loss, indexed by the last column of `messages`."""
    records: tuple[list[int], ...]
    messages: tuple[list[int], ...]
    bands: tuple[list[int], ...]
    endings: tuple[list[int | str], ...]
    requests: tuple[list[int | str], ...]
    logs: tuple[list[int], ...]
    """The columns of `LogChange`."""
    captions: tuple[list[int | str], ...]
    """The columns of `Caption`."""


class _Tables:
    def __init__(self, lanes: Sequence[str]) -> None:
        self.lanes: Final = _Table(*lanes)
        self.kinds: Final = _Table()
        self.actors: Final = _Table()
        self.files: Final = _Table()
        self.roles: Final = _Table("follower", "pre_candidate", "candidate", "leader", "learner", "removed")
        self.answers: Final = _Table("open", "ok", "redirect", "fail")
        self.losses: Final = _Table("")


def picture(
    located: Sequence[Located], part: tuple[float, float] | None = None, known: NetworkInfo | None = None
) -> Picture:
    """Compute the diagram data from records in causal order.

    `part` is the selected time range in seconds, if any. `known` is the data from the network trail, if there is one.
    """
    contents = [content_of(each.record) for each in located]
    whose = [incarnation_of(each) for each in located]
    lanes = _lanes(located)
    sent = messages(located, contents, frozenset(lanes), known)
    times = timing(located, whose, causes(sent), None if known is None else known.times)
    bands, endings = bands_and_endings(located, whose)
    asked = requests(located, contents, times.times_us)
    lost = loss_reasons(sent, located, contents, known)
    firsts: Mapping[str, str] = {} if known is None else known.firsts
    return _assemble(_Tables(lanes), located, contents, whose, times, sent, lost, bands, endings, asked, firsts, part)


def _assemble(
    tables: _Tables,
    located: Sequence[Located],
    contents: Sequence[Content],
    whose: Sequence[Incarnation],
    times: Timing,
    sent: Sequence[Message],
    lost: Sequence[str],
    bands: Sequence[Band],
    endings: Sequence[Ending],
    asked: Sequence[Request],
    firsts: Mapping[str, str],
    part: tuple[float, float] | None,
) -> Picture:
    lane = tables.lanes.number
    handlings = _causes(located, whose)
    return Picture(
        start_s=times.start_s,
        is_wall=times.is_wall,
        moved=times.moved,
        moved_us_max=times.moved_us_max,
        part=part,
        has_messages=any(isinstance(each.record, Took | Did) for each in located),
        records=_record_columns(tables, located, contents, times.times_us, handlings),
        messages=_columns([_message_row(tables, message, why) for message, why in zip(sent, lost, strict=True)]),
        bands=_columns([(lane(b.node), b.first, b.last, tables.roles.number(b.role), b.term) for b in bands]),
        endings=_columns([(lane(e.node), e.last, e.how) for e in endings]),
        requests=_columns([_request_row(tables, request, firsts) for request in asked]),
        logs=_columns(log_changes(located)),
        captions=_columns(captions(located, whose)),
        lanes=tables.lanes.names,
        kinds=tables.kinds.names,
        actors=tables.actors.names,
        files=tables.files.names,
        roles=tables.roles.names,
        answers=tables.answers.names,
        losses=tables.losses.names,
    )


def _request_row(tables: _Tables, request: Request, firsts: Mapping[str, str]) -> tuple[int | str, ...]:
    """Return a client request's row in the diagram data. Its two message ids are its own and the first attempt's."""
    names = tables.kinds.number(request.kind), tables.answers.number(request.answer)
    mids = request.MID, firsts.get(request.MID, request.MID)
    texts = request.asked, request.detail
    return tables.lanes.number(request.node), request.came, request.answered, *names, request.row, *mids, *texts


def _message_row(tables: _Tables, message: Message, why: str) -> tuple[int, ...]:
    """Return the table row of a message."""
    ends = tables.lanes.number(message.source), tables.lanes.number(message.target)
    kind = tables.kinds.number(message.kind)
    return message.send, message.receive, *ends, kind, message.fate, tables.losses.number(why)


def _lanes(located: Sequence[Located]) -> list[str]:
    """Return the sorted ids of all replicas that wrote a record or are listed as a peer."""
    names = {each.record.node for each in located}
    for each in located:
        if isinstance(each.record, Opened):
            names.update(each.record.peers)
    return sorted(names - {EVERYBODY})


def _causes(located: Sequence[Located], whose: Sequence[Incarnation]) -> list[int]:
    """Return, for each record, the position of the delivery whose handling produced it, or -1."""
    deliveries: dict[tuple[Incarnation, str, int], int] = {}
    causes: list[int] = []
    for position, (each, who) in enumerate(zip(located, whose, strict=True)):
        record = each.record
        cause = NO_RECORD
        if isinstance(record, Took):
            deliveries[who, record.actor, record.n] = position
            cause = deliveries.get((who, *record.by), NO_RECORD) if record.by is not None else NO_RECORD
        elif isinstance(record, Did):
            cause = deliveries.get((who, record.actor, record.n), NO_RECORD)
        causes.append(cause)
    return causes


def _spans(contents: Sequence[Content], causes: Sequence[int]) -> list[Span]:
    """Return each record's log index range. A storage append takes the range of the message that requested it."""
    return [
        contents[cause].span if content.kind == "storage.append" and cause != NO_RECORD else content.span
        for content, cause in zip(contents, causes, strict=True)
    ]


def _record_columns(
    tables: _Tables,
    located: Sequence[Located],
    contents: Sequence[Content],
    times_us: Sequence[int],
    causes: Sequence[int],
) -> tuple[list[int], ...]:
    spans = _spans(contents, causes)
    return (
        [after - before for before, after in pairwise((0, *times_us))],
        [_form(each) for each in located],
        [tables.lanes.number(each.record.node) for each in located],
        [tables.kinds.number(content.kind) for content in contents],
        [tables.actors.number(actor_of(each.record)) for each in located],
        [position - cause if cause != NO_RECORD else 0 for position, cause in enumerate(causes)],
        [content.term for content in contents],
        [first for first, _ in spans],
        [last for _, last in spans],
        [tables.files.number(each.file) for each in located],
        [each.line for each in located],
    )


def _form(each: Located) -> int:
    return _FORMS.index(type(each.record))


def _columns[C](rows: Sequence[tuple[C, ...]]) -> tuple[list[C], ...]:
    """Transpose rows into columns, which compress better because similar numbers are adjacent."""
    return tuple(list(column) for column in zip(*rows, strict=True))
