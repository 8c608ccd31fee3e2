"""Conversion of any datagram, valid or not, to one line of JSON for the network trail."""

from base64 import b64encode
from typing import Final

import msgspec

_WHOLE_BYTES_MAX: Final = 4096
_TEXT_KEPT: Final = 200
"""Maximum characters kept of each string in a datagram longer than `_WHOLE_BYTES_MAX`."""

_decode: Final = msgspec.json.Decoder().decode
_encode: Final = msgspec.json.Encoder().encode


def as_json(payload: bytes) -> msgspec.Raw:
    """Return the datagram as one line of JSON: itself if valid, else a JSON string, or base64 if it is not UTF-8."""
    try:
        text = payload.decode()
    except UnicodeDecodeError:
        return msgspec.Raw(_encode({"base64": b64encode(payload[:_WHOLE_BYTES_MAX]).decode()}))
    try:
        value = _decode(text)
        if len(payload) > _WHOLE_BYTES_MAX:
            return msgspec.Raw(_encode(_cut(value)))
    except msgspec.DecodeError, ValueError, RecursionError:
        return msgspec.Raw(_encode(_cut(text)))
    return msgspec.Raw(payload.replace(b"\n", b" ").replace(b"\r", b" "))


def unicode(text: str) -> str:
    """Escape lone surrogates, such as those of an undecodable file name (`\\udce9`), so that the text can be
    encoded.
    """
    return text.encode(errors="backslashreplace").decode()


def _cut(value: object) -> object:
    """Truncate the long strings in a JSON value, and append the original length to each."""
    match value:
        case str() if len(value) > _TEXT_KEPT:
            return f"{value[:_TEXT_KEPT]}… ({len(value)} characters)"
        case list():
            return [_cut(each) for each in value]
        case dict():
            return {name: _cut(each) for name, each in value.items()}
        case _:
            return value
