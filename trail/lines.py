"""Encoding of trail records as JSON lines with chained checksums."""

import zlib
from base64 import b64encode
from collections.abc import Mapping
from typing import Final

import msgspec

from trail.format import CHECKSUM
from trail.records import Event, Line, Payloads, timestamps


class LineEncoder:
    """The encoder for the consecutive lines of one file.

    A line's last member, `crc`, is the CRC-32 of the bytes before it, seeded with the previous line's checksum. So a
    changed, lost, moved or inserted line is detected at exactly that line.
    """

    def __init__(self) -> None:
        self._encoder: Final = msgspec.json.Encoder(enc_hook=_plain)
        self._crc = 0

    @property
    def checksum(self) -> str:
        """The last line's checksum in hexadecimal; eight zeros before the first line."""
        return f"{self._crc:08x}"

    def line(self, record: Line) -> bytes:
        """Encode the next line, with its newline. A record that JSON cannot represent becomes `trail.unwritable`."""
        content = self._json(record)[:-1]
        self._crc = zlib.crc32(content, self._crc)
        return content + CHECKSUM % self._crc + b"\n"

    def _json(self, record: Line) -> bytes:
        try:
            return self._encoder.encode(record)
        except (TypeError, ValueError):
            return self._encoder.encode(_unwritable(record))


def _plain(value: object) -> object:
    """Convert a value that msgspec cannot encode into one that it can."""
    match value:
        case Payloads():
            return {"payloads": [_readable(payload) for payload in value.payloads], "at": value.at}
        case Mapping():
            return dict(value)
        case _:
            return repr(value)


def _readable(payload: bytes) -> str | dict[str, str]:
    """Return a payload as a string if it is valid UTF-8, and otherwise in base64."""
    try:
        return payload.decode()
    except UnicodeDecodeError:
        return {"base64": b64encode(payload).decode()}


def _unwritable(record: Line) -> Event:
    """Build the event that replaces a record that cannot be encoded, such as one with invalid Unicode."""
    at, clock = timestamps(record)
    node = record.get("node") if isinstance(record, Mapping) else record.node
    return {
        "record": "event",
        "at": at,
        "clock": clock,
        "node": ascii(node).strip("'"),
        "event": "trail.unwritable",
        "level": "error",
        "actor": "node",
        "what": ascii(record),
    }
