"""Any datagram as one line of JSON: the object that it is, or else what it was, for people."""

from __future__ import annotations

from base64 import b64encode
from typing import Final

import msgspec

_WHOLE_BYTES_MAX: Final = 4096
_TEXT_KEPT: Final = 200
"""Of each text in a longer one, so many characters are kept."""

_decode: Final = msgspec.json.Decoder().decode
_encode: Final = msgspec.json.Encoder().encode


def as_json(payload: bytes) -> msgspec.Raw:
    """What a datagram says: its own JSON value, in one line; a text where it is none; base64 where it is no text."""
    try:
        text = payload.decode()
    except UnicodeDecodeError:
        return msgspec.Raw(_encode({"base64": b64encode(payload[:_WHOLE_BYTES_MAX]).decode()}))
    try:
        value = _decode(text)
        if len(payload) > _WHOLE_BYTES_MAX:
            return msgspec.Raw(_encode(_cut(value)))
    except (msgspec.DecodeError, ValueError, RecursionError):
        return msgspec.Raw(_encode(_cut(text)))
    return msgspec.Raw(payload.replace(b"\n", b" ").replace(b"\r", b" "))


def unicode(text: str) -> str:
    """The text as it is; of a file name that is none, bytes as their numbers (`\\udce9`)."""
    return text.encode(errors="backslashreplace").decode()


def _cut(value: object) -> object:
    """The same with its long texts cut, each with its length behind it."""
    match value:
        case str() if len(value) > _TEXT_KEPT:
            return f"{value[:_TEXT_KEPT]}… ({len(value)} characters)"
        case list():
            return [_cut(each) for each in value]
        case dict():
            return {name: _cut(each) for name, each in value.items()}
        case _:
            return value
