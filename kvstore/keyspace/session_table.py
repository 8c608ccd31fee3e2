"""The records of client sessions (Raft thesis §6.3), which let a client learn the outcome of its last request."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import islice, takewhile
from typing import Final, NamedTuple

TTL_MS: Final = 600_000
"""Milliseconds of cluster time after the last change of its record at which a session expires."""

SMALL_REPLY_MAX: Final = 1024
"""Maximum length of a reply that is stored whatever the limits are, and is not worth a log entry to free."""


class SessionRecord(NamedTuple):
    """A decoded session. No request up to `number` can execute any more.

    `reply` is the reply to request `number`, or empty if that request changed nothing.
    """

    used_at_ms: int
    number: int
    user: str
    reply: str = ""

    @classmethod
    def decode(cls, content: str) -> SessionRecord:
        """Decode the content of a record."""
        used_at_ms, number, user, reply = content.split(" ", 3)
        return cls(int(used_at_ms), int(number), user, reply)

    def encode(self) -> str:
        """Return the content of the record."""
        return f"{self.used_at_ms} {self.number} {self.user} {self.reply}"


def user_of(content: str) -> str:
    """Return the user of an encoded session, without copying its reply."""
    start = content.index(" ", content.index(" ") + 1) + 1
    return content[start : content.index(" ", start)]


def _reply_length(content: str) -> int:
    user_start = content.index(" ", content.index(" ") + 1) + 1
    return len(content) - content.index(" ", user_start) - 1


@dataclass(slots=True)
class UserSessions:
    """The record names of one user's sessions, least recently changed first."""

    names: dict[str, None] = field(default_factory=dict)
    large: dict[str, None] = field(default_factory=dict)
    """Those whose reply is longer than `SMALL_REPLY_MAX`."""
    bytes: int = 0


class SessionTable:
    """The committed session records by name, least recently changed first.

    Records from a snapshot are in the order of their names. That delays their deletion by at most `TTL_MS`.
    """

    def __init__(self) -> None:
        self.records: Final[dict[str, str]] = {}
        self.bytes = 0
        """The total length of the records' contents, which are mostly stored replies."""
        self._by_user: Final[dict[str, UserSessions]] = {}

    def of(self, user: str) -> UserSessions:
        """Return the sessions of a user."""
        return self._by_user.get(user) or UserSessions()

    def largest(self) -> UserSessions:
        """Return the sessions of the user that holds the most bytes, among those with large replies."""
        holders = (each for each in self._by_user.values() if each.large)
        return max(holders, key=lambda each: each.bytes, default=UserSessions())

    def put(self, name: str, content: str | None) -> None:
        """Apply a change."""
        if (old := self.records.pop(name, None)) is not None:
            own = self._by_user[user := user_of(old)]
            del own.names[name]
            own.large.pop(name, None)
            own.bytes -= len(old)
            self.bytes -= len(old)
            if not own.names:
                del self._by_user[user]
        if content is not None:
            user = user_of(content)
            own = self._by_user[user] = self.of(user)
            self.records[name], own.names[name] = content, None
            if len(content) > SMALL_REPLY_MAX and _reply_length(content) > SMALL_REPLY_MAX:
                own.large[name] = None
            own.bytes += len(content)
            self.bytes += len(content)

    def unused_since(self, time_ms: int, names: Iterable[str]) -> Iterator[str]:
        """Yield the leading `names` whose records were last changed before `time_ms`."""
        records = self.records
        return takewhile(lambda name: int(records[name][: records[name].index(" ")]) < time_ms, names)

    def expired(self, now_ms: int, limit: int) -> list[str]:
        """Return up to `limit` record names of expired sessions, for the leader to delete through the log."""
        return list(islice(self.unused_since(now_ms - TTL_MS, self.records), limit))
