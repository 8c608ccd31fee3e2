"""Reads that may be old: a node answers them by itself, as long as it can tell how old its data are."""

from collections import deque
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from msgspec import UNSET, UnsetType

from kvstore.gateway.pending import PendingRequest
from messages.call import OLD_MAX_S, Call
from messages.ids import Instant, LogIndex
from messages.store import Look

PROBE_INTERVAL_S: Final = 1.0
"""While there are such reads, the leader is asked so often how far it is; it may be away for the rest of the time."""

GATEWAY_CONNECTION: Final = 0
"""No client's connection has this number."""

_NEVER: Final = Instant(-1e18)
_TIME: Final = Call(db=0, protocol=2, arguments=("TIME",))


class _Mark(NamedTuple):
    """Whoever has applied the log up to `applied` has all that was acknowledged to anybody before `asked_at`."""

    asked_at: Instant
    applied: LogIndex
    unix_ms: int


class StaleReads:
    """Knows how far the data must be to be at most `OLD_MAX_S` old, and which connections wait for what they look at.

    The leader is asked for the time, which is a read like any other: it answers from a log that holds all that was
    committed when the question came, and says how far that log goes (Raft §8). The question left later than `asked_at`,
    by this node's own clock. So no two clocks are ever compared, and however long question, answer or entries are under
    way, or a deposed leader believes in itself, the data are only newer than they must be.

    The bound assumes that this clock keeps running. A pause that stops it, as a VM's may, adds its length to the bound.

    What the leader has shown to a connection is not taken back: the data must be as far as the leader was then.
    """

    def __init__(self) -> None:
        self.reading_locally: Final[dict[int, Sequence[PendingRequest]]] = {}
        """By connection, what the store is working out; nothing else is taken from that client meanwhile."""
        self._marks: Final[deque[_Mark]] = deque()
        self._probe: PendingRequest | None = None
        self._asked_at = _NEVER
        self._shown: Final[dict[int, LogIndex]] = {}
        """How far the leader was when it answered a connection last; of those that have ever asked for old answers."""
        self.newest = LogIndex(0)

    def look(self, requests: Sequence[PendingRequest], now: Instant) -> Look | None:
        """What to tell the store for the requests of one connection; None when they are for the leader."""
        connection = requests[0].connection
        shown = self._shown.setdefault(connection, self.newest)
        while self._marks and self._marks[0].asked_at < now - OLD_MAX_S:
            self._marks.popleft()
        if not self._marks or any(request.call.may_be_old is UNSET for request in requests):
            return None
        mark = self._marks[0]
        self.reading_locally[connection] = requests
        return Look(
            connection=connection,
            calls=tuple(request.call for request in requests),
            applied=max(mark.applied, shown),
            unix_ms=mark.unix_ms,
            at=now,
        )

    def probe(self, now: Instant, due: Instant) -> PendingRequest | None:
        """What to ask the leader now, if it is time to; `on_probe_reply` takes the answer."""
        if (self._probe is not None and self._probe.is_awaited) or now < self._asked_at + PROBE_INTERVAL_S:
            return None
        self._asked_at = now
        self._probe = PendingRequest(connection=GATEWAY_CONNECTION, number=0, call=_TIME, asked_at=now, due=due)
        return self._probe

    def on_probe_reply(self, request: PendingRequest, answer: str, applied: LogIndex | UnsetType) -> None:
        """The leader has answered this question, or refused it."""
        if request is self._probe and applied is not UNSET and answer[0] == "*":
            _, _, seconds, _, microseconds, _ = answer.split("\r\n")
            unix_ms = int(seconds) * 1000 + int(microseconds) // 1000
            self._marks.append(_Mark(asked_at=self._asked_at, applied=applied, unix_ms=unix_ms))

    def heard(self, connections: Iterable[int], applied: LogIndex | UnsetType) -> None:
        """The leader has answered these; one of an older version does not say what it has shown them."""
        if applied is UNSET:
            self._marks.clear()
            return
        self.newest = max(self.newest, applied)
        for connection in connections if self._shown else ():
            if connection in self._shown:
                self._shown[connection] = self.newest

    def forget(self, connection: int) -> None:
        """It has gone."""
        self.reading_locally.pop(connection, None)
        self._shown.pop(connection, None)
