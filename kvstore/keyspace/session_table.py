"""The records of client sessions (Raft thesis §6.3), which let a client learn the outcome of its last request."""

from collections.abc import Iterator
from itertools import islice, takewhile
from typing import Final, NamedTuple

TTL_MS: Final = 600_000
"""Milliseconds of cluster time after the last change of its record at which a session expires."""


class SessionRecord(NamedTuple):
    """A decoded session. No request up to `number` can execute any more.

    `reply` is the reply to request `number`, or empty if that request changed nothing.
    """

    used_at_ms: int
    number: int
    user: str
    reply: str = ""

    @classmethod
    def decode(cls, content: str) -> "SessionRecord":
        """Decode the content of a record."""
        used_at_ms, number, user, reply = content.split(" ", 3)
        return cls(int(used_at_ms), int(number), user, reply)

    def encode(self) -> str:
        """Return the content of the record."""
        return f"{self.used_at_ms} {self.number} {self.user} {self.reply}"


class SessionTable:
    """The committed session records by name, least recently changed first.

    Records from a snapshot are in the order of their names. That delays their deletion by at most `TTL_MS`.
    """

    def __init__(self) -> None:
        self.records: Final[dict[str, str]] = {}
        self.bytes = 0
        """The total length of the records' contents, which are mostly stored replies."""

    def put(self, name: str, content: str | None) -> None:
        """Apply a change."""
        self.bytes -= len(self.records.pop(name, ""))
        if content is not None:
            self.records[name] = content
            self.bytes += len(content)

    def unused_since(self, time_ms: int) -> Iterator[str]:
        """Yield the names of the leading records that were last changed before `time_ms`."""
        records = self.records
        return takewhile(lambda name: int(records[name][: records[name].index(" ")]) < time_ms, records)

    def expired(self, now_ms: int, limit: int) -> list[str]:
        """Return up to `limit` record names of expired sessions, for the leader to delete through the log."""
        return list(islice(self.unused_since(now_ms - TTL_MS), limit))
