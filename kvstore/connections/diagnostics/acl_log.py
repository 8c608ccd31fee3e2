"""The ACL log: the latest failed logins and denied commands."""

from collections import Counter
from dataclasses import dataclass
from itertools import count, islice
from typing import Final

from kvstore.execution.errors import AccessDeniedError
from protocol.resp import replies
from protocol.resp.replies import Protocol, bulk, integer

ENTRIES_MAX: Final = 128
_TEXT_BYTES_MAX: Final = 1024
_GROUPING_S: Final = 60.0
"""Seconds within which a repeated denial is counted in its earlier entry, as in Redis."""


@dataclass(slots=True, kw_only=True)
class _Entry:
    id: int
    created_s: float
    updated_s: float = 0.0
    count: int = 0
    client: str = ""


class AclLog:
    """The entries of ACL LOG, and the number of denials by reason."""

    def __init__(self) -> None:
        self.entries: Final[dict[tuple[str, str, str, str], _Entry]] = {}
        """The entries by reason, context, object and user name, oldest first."""
        self.denials: Final[Counter[str]] = Counter()
        self._ids: Final = count()

    def add(self, denial: AccessDeniedError, *, user: str, context: str, client: str, unix_s: float) -> None:
        """Log a denial. `context` is `toplevel` or `multi`, and `client` is the client's line of CLIENT LIST."""
        self.denials[denial.reason] += 1
        key = denial.reason, context, denial.subject[:_TEXT_BYTES_MAX], (denial.user or user)[:_TEXT_BYTES_MAX]
        entry = self.entries.pop(key, None)
        if entry is None or unix_s - entry.updated_s > _GROUPING_S:
            entry = _Entry(id=next(self._ids), created_s=unix_s)
        entry.count += 1
        entry.updated_s, entry.client = unix_s, client[:_TEXT_BYTES_MAX]
        self.entries[key] = entry
        if len(self.entries) > ENTRIES_MAX:
            del self.entries[next(iter(self.entries))]

    def reply(self, most: int, unix_s: float, protocol: Protocol) -> str:
        """Encode the newest entries, at most `most`."""
        encoded = []
        for (reason, context, subject, user), entry in islice(reversed(self.entries.items()), most):
            fields = {
                "count": integer(entry.count),
                "reason": bulk(reason),
                "context": bulk(context),
                "object": bulk(subject),
                "username": bulk(user),
                "age-seconds": replies.double(round(unix_s - entry.updated_s, 3), protocol),
                "client-info": bulk(entry.client),
                "entry-id": integer(entry.id),
                "timestamp-created": integer(int(entry.created_s * 1000)),
                "timestamp-last-updated": integer(int(entry.updated_s * 1000)),
            }
            encoded.append(replies.named(fields, protocol))
        return replies.array(encoded)
