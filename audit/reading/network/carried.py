"""What passed over the network, as the content of a record: a message of any program, and what became of it."""

from __future__ import annotations

from typing import Final

import msgspec

from audit.reading.records import Did, Event, Record, Took

NETWORK: Final = "net"
"""Whose records those are that concern no replica alone, and the actor that has them."""

PORT: Final = "network"
"""Through which messages leave a replica of which nothing else is known."""

ACTOR: Final = "replica"
"""The one actor of a replica that is seen from outside only."""

CARRIED: Final = "Carried"
"""The type of a delivery whose message is a `Carried`."""

STREAMS: Final = {"out": "stdout", "err": "stderr"}
"""Ports through which lines leave, which are actors, too: so they have a row of their own."""


_NOTHING: Final = msgspec.Raw()
_DIGITS_MAX: Final = 18
_TERM_MAX: Final = 2**31 - 1
"""What strangers call a term may be a time, or random; a page can show no more."""


class Carried(msgspec.Struct, kw_only=True, frozen=True, gc=False):
    """A message as it stands in the network's trail."""

    number: int = 0
    """Of this copy of a datagram between replicas; 0 for what clients send and are answered."""
    src: str
    dst: str
    type: str
    lost: str = ""
    """Why it did not arrive, where that was clear when it was sent."""
    first: str = ""
    """Of a request: the MID under which the client asked for the same thing first."""
    verdict: str = ""
    """Of an answer: what is wrong with it."""
    message: msgspec.Raw

    @property
    def is_of_client(self) -> bool:
        """Whether a client sent it, or is answered by it."""
        return not self.number

    @property
    def mid(self) -> str:
        """Of a client's request, or of the answer to one."""
        return text_in(common_fields(self.message).MID) if self.is_of_client else ""

    @property
    def term(self) -> int | None:
        """The term that it names, by whatever field says so."""
        return common_fields(self.message).term


class PrintedText(msgspec.Struct, kw_only=True, frozen=True, gc=False):
    """A line that a replica printed."""

    text: str


class CommonFields(msgspec.Struct, gc=False):
    """What any message may say that is understood here, not decoded: strangers may mean anything by a name."""

    type: msgspec.Raw = _NOTHING
    leader: msgspec.Raw = _NOTHING
    MID: msgspec.Raw = _NOTHING
    clock: msgspec.Raw = _NOTHING
    lower: msgspec.Raw = msgspec.field(default=_NOTHING, name="term")
    upper: msgspec.Raw = msgspec.field(default=_NOTHING, name="Term")
    camel: msgspec.Raw = msgspec.field(default=_NOTHING, name="currentTerm")
    snake: msgspec.Raw = msgspec.field(default=_NOTHING, name="current_term")
    pascal: msgspec.Raw = msgspec.field(default=_NOTHING, name="CurrentTerm")

    @property
    def term(self) -> int | None:
        """The first that is a sane number."""
        named = map(number_in, (self.lower, self.upper, self.camel, self.snake, self.pascal))
        return next((term for term in named if term is not None and term <= _TERM_MAX), None)


def number_in(raw: msgspec.Raw) -> int | None:
    """A whole number that is not absurd; None for anything else."""
    text = bytes(raw)
    return int(text) if text.isdigit() and len(text) <= _DIGITS_MAX else None


def text_in(raw: msgspec.Raw) -> str:
    """A text; empty for anything else."""
    try:
        return msgspec.json.decode(raw, type=str)
    except (msgspec.MsgspecError, ValueError):
        return ""


_common_fields: Final = msgspec.json.Decoder(CommonFields).decode
_carried: Final = msgspec.json.Decoder(Carried).decode
_text: Final = msgspec.json.Decoder(PrintedText).decode


def common_fields(message: msgspec.Raw) -> CommonFields:
    """What a message says; nothing where it cannot be understood."""
    try:
        return _common_fields(message)
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return CommonFields()


def network_content(record: Record) -> Carried | PrintedText | None:
    """What a record of the network's holds; None where it is none of these."""
    if isinstance(record, Took) and record.type == CARRIED:
        return _carried(record.message)
    if isinstance(record, Did) and record.port == PORT:
        return _carried(record.value)
    if isinstance(record, Did) and record.call == "prints":
        return _text(record.value)
    return None


def event(at: float, clock: int, node: str, name: str, *, is_bad: bool = False, **fields: object) -> Event:
    """A named event, which the network tells in the place of `node`."""
    level = "warning" if is_bad else "info"
    actor = PORT if node == NETWORK else "node"
    return Event(at=at, clock=clock, node=node, event=name, level=level, actor=actor, fields=fields)
