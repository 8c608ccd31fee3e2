"""The client request bars of the diagram: arrival, reply and outcome of each request at each replica."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, get_args

from audit.decoding.matching import NO_RECORD
from audit.page.content import Content
from audit.page.request_texts import outcome_in, request_text
from audit.reading.records import Event, Located
from messages.codec import type_of
from messages.ids import request_id
from messages.wire import ClientRequest

ASKED: Final = frozenset(map(type_of, get_args(ClientRequest)))
WRONG: Final = frozenset({"duplicate", "wrong"})
"""Outcomes of replies that the client rejected as incorrect."""

ROWS: Final = 3
"""Number of rows per replica in which concurrent requests are stacked."""


@dataclass(slots=True, kw_only=True)
class Request:
    """One request at one replica. `came` and `answered` are positions in the causal order, or -1 if not recorded."""

    node: str
    MID: str
    kind: str
    came: int
    answered: int = NO_RECORD
    answer: str = "open"
    row: int = 0
    asked: str = ""
    """The request as it is typed in `play`, if that is recorded."""
    detail: str = ""
    """The result, or the reason for another outcome."""

    @property
    def begun(self) -> int:
        """Position of the request's first known record: its arrival, or else its reply."""
        return self.came if self.came != NO_RECORD else self.answered


def requests(located: Sequence[Located], contents: Sequence[Content], times_us: Sequence[int]) -> tuple[Request, ...]:
    """Return the client requests in arrival order, read from datagram records or, if there are none, from event
    records.
    """
    found: dict[tuple[str, str], Request] = {}
    for position, (each, content) in enumerate(zip(located, contents, strict=True)):
        node = each.record.node
        for mid, kind in _arrivals(each, content):
            found.setdefault((node, mid), Request(node=node, MID=mid, kind=kind, came=position))
        for mid, answer in _answers(each, content):
            request = found.setdefault((node, mid), Request(node=node, MID=mid, kind="request", came=NO_RECORD))
            if request.answered == NO_RECORD:
                request.answered, request.answer = position, answer
            elif answer in WRONG:
                request.answer = answer
    _end_elsewhere(found.values())
    for request in found.values():
        _quote(request, located)
    in_order = tuple(sorted(found.values(), key=lambda request: times_us[request.begun]))
    _stack(in_order, times_us)
    return in_order


def _end_elsewhere(found: Iterable[Request]) -> None:
    """Complete unanswered requests with replies that were sent by a replica other than the one that received them."""
    elsewhere = {each.MID: each for each in found if each.came == NO_RECORD}
    for request in found:
        if request.answered == NO_RECORD and (answered := elsewhere.get(request.MID)) is not None:
            request.answered, request.answer = answered.answered, answered.answer


def _quote(request: Request, located: Sequence[Located]) -> None:
    """Add the texts. A machine's refusal or error travels in an `ok`, and takes its place."""
    if request.came != NO_RECORD:
        request.asked = request_text(located[request.came].record, request.MID)
    if request.answered != NO_RECORD and (
        outcome := outcome_in(located[request.answered].record, request.MID, request.kind)
    ):
        request.detail = outcome.detail
        request.answer = outcome.kind if request.answer == "ok" else request.answer


def _arrivals(each: Located, content: Content) -> Iterator[tuple[str, str]]:
    yield from ((request_id(wire.MID), wire.type) for wire in content.received if wire.type in ASKED)
    record = each.record
    if isinstance(record, Event) and record.event == "request.held":
        yield request_id(record.fields.get("mid", "")), "request"


def _answers(each: Located, content: Content) -> Iterator[tuple[str, str]]:
    if content.sent is not None and content.sent.MID != "":
        yield request_id(content.sent.MID), _wrong(content.verdict) if content.verdict else content.sent.type
    record = each.record
    if isinstance(record, Event) and record.event == "request.answered":
        yield request_id(record.fields.get("mid", "")), str(record.fields.get("answer", "ok"))
    elif isinstance(record, Event) and record.event in {"answer.repeated", "answer.incorrect"}:
        yield request_id(record.fields.get("mid", "")), _wrong(str(record.fields.get("verdict")))


def _wrong(verdict: str) -> str:
    return "duplicate" if verdict == "duplicate" else "wrong"


def _stack(in_order: Sequence[Request], times_us: Sequence[int]) -> None:
    """Assign each request the first display row that is free at its arrival, or the last row if none is."""
    busy_until: dict[str, list[int]] = {}
    for request in in_order:
        rows = busy_until.setdefault(request.node, [-1] * ROWS)
        begun = times_us[request.begun]
        request.row = next((row for row, until in enumerate(rows) if until < begun), ROWS - 1)
        is_open = request.answered == NO_RECORD
        rows[request.row] = max(rows[request.row], times_us[-1] if is_open else times_us[request.answered])
