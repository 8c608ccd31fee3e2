"""The trail's record types as the reader sees them, with message payloads left as undecoded JSON."""

from typing import Final, TypeAlias

import msgspec

from trail import records as written
from trail.format import DISK, FORMAT, MEMORY, SYNCED_MEMORY, VIRTUAL

__all__ = [
    "DISK",
    "FORMAT",
    "MEMORY",
    "SYNCED_MEMORY",
    "VOLATILE",
    "Did",
    "Event",
    "Fields",
    "Located",
    "Opened",
    "Record",
    "Took",
]

VOLATILE: Final = frozenset({MEMORY, SYNCED_MEMORY})
"""Storage kinds whose contents are lost when the process ends."""

Fields: TypeAlias = dict[str, object]
"""The event-specific fields of a named event, excluding those common to all records."""


class Opened(written.Opened, frozen=True, kw_only=True, tag_field="record", tag="opened"):
    """The first record of each part file, with all the configuration needed to replay the replica."""

    settings: dict[str, int]

    @property
    def recorded_by(self) -> str:
        """The release that wrote the trail, in real or in virtual time."""
        return (self.release or "0.7.0 or earlier") if self.version == VIRTUAL else self.version

    def without_password(self) -> Opened:
        """Return this record without the password's digest, for files that users may share."""
        return msgspec.structs.replace(self, password_hash=msgspec.UNSET)


class Event(msgspec.Struct, frozen=True, kw_only=True, tag_field="record", tag="event"):
    """A named, human-readable event. `fields` holds the keys of its line that are not declared here."""

    at: float
    clock: int
    node: str
    event: str
    level: str
    actor: str = "node"
    fields: Fields = {}


class Took(written.Took, frozen=True, kw_only=True, tag_field="record", tag="took"):
    """Record of a delivery: an actor received its `n`th message, of class `type`.

    `by` identifies the delivery that the sending actor was handling, or is None for external input.
    """

    message: msgspec.Raw


class Did(written.Did, frozen=True, kw_only=True, tag_field="record", tag="did"):
    """Record of a network, storage or timer call that an actor made while handling its `n`th message."""

    value: msgspec.Raw


Record: TypeAlias = Opened | Event | Took | Did


class Located(msgspec.Struct, frozen=True, kw_only=True):
    """A record and its location. `position` is its 0-based index across all parts of the incarnation's trail."""

    record: Record
    file: str
    line: int
    position: int

    @property
    def place(self) -> str:
        """The location as `file:line`, such as `0001.jsonl:17`."""
        return f"{self.file}:{self.line}"
