"""What a gateway has done for its clients so far, in numbers, for who watches it."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from kvstore.gateway.pending import PendingRequests
from kvstore.gateway.stale_reads import StaleReads
from kvstore.session.session import Session
from messages.ids import LogIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class Counts:
    """So many clients are there, `answered` requests were ever answered, and `waiting` ones are still to be.

    `failed` says how often clients were told `UNAVAILABLE`, and how often `UNKNOWN`.
    """

    clients: int
    answered: int
    waiting: int
    failed: Mapping[str, int]


class ClientStats:
    """Counts what sessions cannot count themselves; all else is for who watches, on the gateway's thread."""

    def __init__(self, sessions: Mapping[int, Session], requests: PendingRequests, stale_reads: StaleReads) -> None:
        self._sessions: Final = sessions
        self._requests: Final = requests
        self._stale_reads: Final = stale_reads
        self._answered = 0
        """So many requests were answered on connections that are no more."""
        self._failed: Final[Counter[str]] = Counter(UNAVAILABLE=0, UNKNOWN=0)

    def record_closed(self, session: Session) -> None:
        """A connection is no more."""
        self._answered += session.answered

    def failed(self, error: str) -> None:
        """A client was told that nothing was done, or that nobody knows."""
        self._failed[error.partition(" ")[0]] += 1

    def clients(self) -> Iterable[str]:
        """A line for each connection."""
        return [session.description for session in self._sessions.values()]

    @property
    def newest(self) -> LogIndex:
        """How far the leader was when it answered last: all that clients have seen here is in the log up to there."""
        return self._stale_reads.newest

    def counts(self) -> Counts:
        """What was done for clients so far."""
        return Counts(
            clients=len(self._sessions),
            answered=self._answered + sum(session.answered for session in self._sessions.values()),
            waiting=self._requests.count,
            failed=dict(self._failed),
        )
