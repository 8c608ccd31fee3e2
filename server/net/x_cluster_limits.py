"""What the clients of a node may take of it."""

import resource
from dataclasses import dataclass
from typing import Final

NEWCOMERS: Final = 64
"""So many connections may be there beyond the clients that are allowed: nobody knows yet who they are."""

FILES_KEPT: Final = NEWCOMERS + 128
"""So many files are not for clients: this node's own, and the connections of others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """What clients may take. Who does not read is closed when more would wait for him than `unread_bytes_max`.

    A single answer may be larger. All that waits is at most `unread_total_bytes_max`, and one answer more: then the one
    for whom most waits is closed. Likewise, of requests that are not whole, or not answered, all clients may have sent
    `unanswered_total_bytes_max`.
    """

    clients_max: int = 10_000
    unread_bytes_max: int = 64 * 1024 * 1024
    unread_total_bytes_max: int = 256 * 1024 * 1024
    unanswered_total_bytes_max: int = 512 * 1024 * 1024
    idle_s: float = 0.0
    """Who says nothing for longer is closed; 0: nobody is."""

    def affordable_clients(self) -> int:
        """No more clients than this process may open files: other nodes must always be let in."""
        files_max, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        if files_max == resource.RLIM_INFINITY:
            return self.clients_max
        return max(1, min(self.clients_max, files_max - FILES_KEPT))
