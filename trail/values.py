"""Conversion of any logged value into one that JSON can represent."""

from base64 import b64encode
from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from trail.records import Event, Payloads

_SCALARS: Final = frozenset({str, int, float, bool, type(None)})

_READER_FIELDS: Final = frozenset({"crc", "fields"})
"""Names that have a meaning for the trail's reader, beside the fields of a record."""


def snapshot(event: Event) -> Event:
    """Return an event that can be encoded later: it shares no mutable value, and runs none of the caller's code.

    A field with a name in `_READER_FIELDS` gets a trailing underscore.
    """
    if _SCALARS.issuperset(map(type, event.values())) and _READER_FIELDS.isdisjoint(event):
        return event
    return {
        f"{name}_" if name in _READER_FIELDS else name: value if type(value) in _SCALARS else plain(value)
        for name, value in event.items()
    }


def plain(value: object) -> object:
    """Return a copy of `value` as plain JSON data, or else its `repr` in ASCII."""
    try:
        return msgspec.json.decode(msgspec.json.encode(value, enc_hook=encodable))
    except Exception:  # noqa: BLE001 # no value may stop the trail
        return printable(value, ascii)


def printable(value: object, to_text: Callable[[object], str]) -> str:
    """Return `to_text(value)`, or the name of the value's class if that raises."""
    try:
        return str.__str__(to_text(value))
    except Exception, SystemExit:  # noqa: BLE001 # no value may stop the trail
        return f"<unprintable {type(value).__name__}>"


def encodable(value: object) -> object:
    """Convert a value that msgspec cannot encode into one that it can."""
    match value:
        case Payloads():
            return {"payloads": [_readable(payload) for payload in value.payloads], "at": value.at}
        case Mapping():
            return dict(value)
        case _:
            return printable(value, repr)


def _readable(payload: bytes) -> str | dict[str, str]:
    """Return a payload as a string if it is valid UTF-8, and otherwise in base64."""
    try:
        return payload.decode()
    except UnicodeDecodeError:
        return {"base64": b64encode(payload).decode()}
