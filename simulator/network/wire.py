"""Encoding and decoding of simulator protocol datagrams. Fields that replicas add for themselves are ignored."""

import re
from typing import Final, Literal

import msgspec

from simulator.scenarios.ids import NodeId
from trail.network.fields import fields_of, term_in
from util.json_errors import json_error

HELLO: Final = "hello"
_INTEGER_DIGITS_MAX: Final = 18
_EXCERPT_BYTES: Final = 80


class Header(msgspec.Struct, frozen=True):
    """The mandatory fields of every message, plus `term` and `commit_index`, which are optional and only displayed."""

    src: str
    dst: str
    leader: str
    type: str
    term: msgspec.Raw = msgspec.Raw()
    commit_index: msgspec.Raw = msgspec.Raw()


class Answer(msgspec.Struct, frozen=True, kw_only=True):
    """A replica's reply to a client request."""

    type: Literal["ok", "redirect", "fail"]
    mid: str = msgspec.field(name="MID")
    leader: str
    value: str | None = None
    result: object = None
    """The result of a `cas`. In other replies, a replica may use this name for a field of its own."""


class Get(msgspec.Struct, frozen=True, kw_only=True, tag_field="type", tag="get"):
    """Client request that reads a key."""

    src: NodeId
    dst: NodeId
    leader: NodeId
    mid: str = msgspec.field(name="MID")
    key: str


class Put(msgspec.Struct, frozen=True, kw_only=True, tag_field="type", tag="put"):
    """Client request that writes a key."""

    src: NodeId
    dst: NodeId
    leader: NodeId
    mid: str = msgspec.field(name="MID")
    key: str
    value: str


class Cas(Put, frozen=True, kw_only=True, tag="cas"):
    """Client request that writes a key if it holds `expected`."""

    expected: str


class MalformedError(Exception):
    """A datagram that violates the simulator protocol; the message gives the reason."""


_headers: Final = msgspec.json.Decoder(Header)
_answers: Final = msgspec.json.Decoder(Answer)
_encoder: Final = msgspec.json.Encoder()


def read_header(payload: bytes) -> Header:
    """Decode the mandatory fields of a datagram, or raise `MalformedError`."""
    try:
        return _headers.decode(payload.decode())
    except UnicodeDecodeError as error:
        raise MalformedError(f"is not UTF-8 at byte {error.start}") from None
    except msgspec.ValidationError as error:
        raise MalformedError(f"breaks the contract: {error}") from None
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedError(f"is not JSON: {json_error(payload, error)}") from None


def read_answer(payload: bytes) -> Answer:
    """Decode a reply to a client, or raise `MalformedError`."""
    try:
        return _answers.decode(payload)
    except (msgspec.DecodeError, RecursionError) as error:
        raise MalformedError(f"is no answer: {json_error(payload, error)}") from None


def excerpt(payload: bytes, error: MalformedError) -> str:
    """Quote a malformed message. Of a long one, quote the start, and the place of the error or else the end."""
    if len(payload) <= 3 * _EXCERPT_BYTES:
        return repr(payload)
    place = re.search(r"\bbyte (\d+)", str(error))
    middle = min(int(place[1]) if place else len(payload), len(payload) - _EXCERPT_BYTES // 2)
    begin, end = middle - _EXCERPT_BYTES // 2, max(middle + _EXCERPT_BYTES // 2, _EXCERPT_BYTES)
    parts = [payload[:end]] if begin <= _EXCERPT_BYTES else [payload[:_EXCERPT_BYTES], payload[begin:end]]
    return f"{' ... '.join(map(repr, parts))}{' ...' * (end < len(payload))} ({len(payload):,} bytes)"


def write_request(request: Get | Put) -> bytes:
    """Encode a client request as JSON."""
    return _encoder.encode(request)


def shown_term(header: Header, payload: bytes) -> int | None:
    """Return a message's term for display, under any of its usual names."""
    term = shown_integer(header.term)
    if term is None:
        term = term_in(fields_of(msgspec.Raw(payload)))
    return term if term is not None and 0 <= term < 10**_INTEGER_DIGITS_MAX else None


def shown_integer(raw: msgspec.Raw) -> int | None:
    """Parse an optional integer field for display; return None unless it consists of 1 to 18 digits."""
    text = bytes(raw)
    return int(text) if text.isdigit() and len(text) <= _INTEGER_DIGITS_MAX else None
