"""Stale reads (READONLY): a node serves them from its own state, as long as it can bound their staleness."""

from collections import deque
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from kvstore.connections.tracking.table import TrackingTable
from kvstore.gateway.client import Client
from kvstore.gateway.deadlines import Deadlines
from kvstore.gateway.pending import PendingRequest, PendingRequests
from messages.address import Address
from messages.ids import Instant, LogIndex
from messages.kvstore.call import OLD_MAX_S, Call
from messages.kvstore.store import ReadStale

PROBE_INTERVAL_S: Final = 1.0
"""Seconds between queries for the leader's applied index while clients use stale reads.

It is shorter than the staleness bound, `OLD_MAX_S`, so that local reads continue through a brief leader outage.
"""

GATEWAY_CONNECTION: Final = 0
"""The connection number of the gateway's own requests; no client connection has it."""

_NEVER: Final = Instant(-1e18)
_TIME: Final = Call(db=0, protocol=2, arguments=("TIME",))


class _Mark(NamedTuple):
    """A probe result: the log up to index `applied` contains every write that was acknowledged before `probed_at`."""

    probed_at: Instant
    applied: LogIndex
    unix_ms: int


class StaleReads:
    """The staleness bound of local reads: tracks the index that must be applied for data to be at most `OLD_MAX_S` old.

    The probe is a TIME command, which is a linearizable read: the leader replies from a state that includes all that
    was committed when the probe arrived, and reports its applied index (Raft §8). The probe left after `probed_at` by
    this node's own clock, so no two clocks are compared. Delayed messages, or a deposed leader that still acts as one,
    can only make the data newer than required.

    The bound assumes that this clock keeps running. A pause that stops it, as a VM's may, adds its length to the bound.

    Reads are also monotonic with respect to the leader: the local state must include all that the leader's replies have
    shown to that connection.
    """

    def __init__(
        self, store: Address[ReadStale], pending: PendingRequests, deadlines: Deadlines, tracking: TrackingTable
    ) -> None:
        self._store: Final = store
        self._unsent: Final = pending.unsent
        self._deadlines: Final = deadlines
        self._tracking: Final = tracking
        self._marks: Final[deque[_Mark]] = deque()
        self._probe: PendingRequest | None = None
        self._probed_at = _NEVER
        self.newest = LogIndex(0)

    def start(self, client: Client, requests: Sequence[PendingRequest], due: Instant) -> None:
        """Send a client's reads to the local store, or to the leader if their staleness is not bounded.

        Also ask the leader for its applied index, if that is due.
        """
        now = self._deadlines.now
        if client.shown_index is None:
            client.shown_index = self.newest
        while self._marks and self._marks[0].probed_at < now - OLD_MAX_S:
            self._marks.popleft()
        if self._marks and all(request.call.may_be_old is True for request in requests):
            client.local_reads, mark = requests, self._marks[0]
            calls, index = tuple(request.call for request in requests), max(mark.applied, client.shown_index)
            self._tracking.note_stale_read()
            self._store.tell(
                ReadStale(connection=requests[0].connection, calls=calls, applied=index, unix_ms=mark.unix_ms, at=now)
            )
        else:
            self._unsent.extend(requests)
        if (self._probe is None or not self._probe.is_awaited) and now >= self._probed_at + PROBE_INTERVAL_S:
            self._probed_at = now
            self._probe = PendingRequest(connection=GATEWAY_CONNECTION, position=0, call=_TIME, arrived_at=now, due=due)
            self._unsent.append(self._probe)

    def resume(self, client: Client, requests: Sequence[PendingRequest]) -> None:
        """Start the reads that the store has left over for lack of time, with a new deadline."""
        for request in requests:
            request.due = self._deadlines.due
        self.start(client, requests, self._deadlines.due)

    def on_probe_reply(self, request: PendingRequest, answer: str, applied: LogIndex) -> None:
        """Record the leader's applied index and time if `request` is the current probe and has succeeded."""
        if request is self._probe and answer[0] == "*":
            _, _, seconds, _, microseconds, _ = answer.split("\r\n")
            unix_ms = int(seconds) * 1000 + int(microseconds) // 1000
            self._marks.append(_Mark(probed_at=self._probed_at, applied=applied, unix_ms=unix_ms))

    def note_applied(self, clients: Iterable[Client | None], applied: LogIndex) -> None:
        """Record the applied index at which the leader replied to these clients."""
        self.newest = max(self.newest, applied)
        for client in () if self._probe is None else clients:
            if client is not None and client.shown_index is not None:
                client.shown_index = self.newest
