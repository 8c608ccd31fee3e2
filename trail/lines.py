"""Encoding of trail records as JSON lines with chained checksums."""

import zlib
from collections.abc import Mapping
from typing import Final

import msgspec

from trail.format import CHECKSUM
from trail.records import Did, DidInContext, Event, Line, Opened, Took, TookInContext, Traced
from trail.values import encodable, plain, printable
from util.string_copies import copied_data

_IN_CONTEXT: Final = frozenset({TookInContext, DidInContext})
_MESSAGES_WITH_STATE: Final = frozenset({"RecordsRead", "RestoredChunk", "SaveSnapshot", "StoreChunk", "TakeChunk"})
_CALLS_WITH_STATE: Final = frozenset({"install_snapshot", "save_snapshot"})
"""The recorded messages and port calls that share strings with the node's data: see `util.string_copies`."""


class LineEncoder:
    """The encoder for the consecutive lines of one file.

    A line's last member, `crc`, is the CRC-32 of the bytes before it, seeded with the previous line's checksum. So a
    changed, lost, moved or inserted line is detected at exactly that line.
    """

    def __init__(self) -> None:
        self._encoder: Final = msgspec.json.Encoder(enc_hook=encodable)
        self._crc = 0

    @property
    def checksum(self) -> str:
        """The last line's checksum in hexadecimal; eight zeros before the first line."""
        return f"{self._crc:08x}"

    def line(self, record: Line) -> bytes:
        """Encode the next line, with its newline.

        An event's value that JSON cannot represent becomes its `repr`. Any other such record becomes the event
        `trail.unwritable`, because replay needs exact values.
        """
        content = self._json(record)[:-1]
        self._crc = zlib.crc32(content, self._crc)
        return content + CHECKSUM % self._crc + b"\n"

    def _json(self, record: Line) -> bytes:
        try:
            fields = _flattened(record) if type(record) in _IN_CONTEXT else record
            if (isinstance(record, Took) and record.type in _MESSAGES_WITH_STATE) or (
                isinstance(record, Did) and record.call in _CALLS_WITH_STATE
            ):
                return self._encoder.encode(copied_data(msgspec.to_builtins(fields, enc_hook=encodable)))
            return self._encoder.encode(fields)
        except Exception:  # noqa: BLE001 # no value may stop the trail
            if isinstance(record, Mapping):
                return self._encoder.encode({plain(name): plain(value) for name, value in record.items()})
            return self._encoder.encode(_unwritable(record))


def _flattened(record: Line) -> Event:
    """Return the fields of a delivery or port call, followed by its context variables."""
    fields: dict[str, object] = msgspec.to_builtins(record, enc_hook=encodable)
    context = fields.pop("context")
    return fields | context if isinstance(context, dict) else fields


def _unwritable(record: Traced | Opened) -> Event:
    """Build the event that replaces a record that cannot be encoded, such as one with invalid Unicode."""
    return {
        "record": "event",
        "at": record.at,
        "clock": record.clock,
        "node": ascii(record.node).strip("'"),
        "event": "trail.unwritable",
        "level": "error",
        "actor": "node",
        "what": printable(record, ascii),
    }
