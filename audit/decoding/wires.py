"""Partial decoding of the datagrams in a trail: only the sender, recipient, type and log range."""

from collections.abc import Iterator
from typing import Final, TypeAlias

import msgspec

from audit.reading.records import Took

Span: TypeAlias = tuple[int, int]
"""The first and last log index that a message refers to; (0, 0) if it refers to none."""

NOTHING: Final[Span] = (0, 0)
HEARTBEAT: Final = "append (empty)"
"""Display name for an AppendEntries without entries. Heartbeats are so frequent that they get their own kind."""


class Wire(msgspec.Struct, kw_only=True, gc=False):
    """The fields of a datagram that are needed for display. `clock` is -1 in client datagrams."""

    type: str
    src: str = ""
    dst: str = ""
    clock: int = -1
    MID: str | int = ""
    term: int = 0
    prev_log_index: int = 0
    entries: tuple[msgspec.Raw, ...] = ()
    match_index: int = 0
    last_included_index: int = 0

    @property
    def kind(self) -> str:
        """The datagram's type for display, with heartbeats distinguished from other AppendEntries."""
        return HEARTBEAT if self.type == "append" and not self.entries else self.type

    @property
    def span(self) -> Span:
        """The log range of the entries carried, or else the last index acknowledged or included in the snapshot."""
        if self.entries:
            return self.prev_log_index + 1, self.prev_log_index + len(self.entries)
        last = self.match_index or self.last_included_index
        return last, last


class _Datagrams(msgspec.Struct, kw_only=True, gc=False):
    """A recorded batch of datagrams. Each is a string, or `{"base64": ...}` if it is not valid text."""

    payloads: tuple[str | dict[str, str], ...] = ()


_wire: Final = msgspec.json.Decoder(Wire)
_datagrams: Final = msgspec.json.Decoder(_Datagrams)


def wires_in(took: Took) -> Iterator[Wire]:
    """Yield the datagrams of a socket read, skipping hostile or damaged ones that cannot be decoded."""
    try:
        payloads = _datagrams.decode(took.message).payloads
    except msgspec.MsgspecError, ValueError:
        return
    for payload in payloads:
        if isinstance(payload, str) and (wire := wire_in(payload)) is not None:
            yield wire


def wire_in(payload: str | msgspec.Raw) -> Wire | None:
    """Decode one datagram; return None if it is invalid."""
    try:
        return _wire.decode(payload)
    except msgspec.MsgspecError, ValueError, RecursionError:
        return None
