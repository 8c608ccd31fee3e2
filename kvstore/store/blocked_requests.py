"""The leader's blocked requests, from blocking to their final reply: data, enough replicas, or a cancellation."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from msgspec import UNSET

from kvstore.commands.admin.replicas import reply_with, wanted_replicas
from kvstore.execution.blocking import REPLICAS, BlockedCommand
from kvstore.executor import BatchExecutor
from kvstore.store.blocked_clients import BlockedClients
from kvstore.store.deduplication import RequestDeduplicator
from kvstore.store.scheduler import AcceptedRequest, Executed
from kvstore.store.state import AppliedState
from messages.address import Address
from messages.ids import Instant, LogIndex, SequenceNumber, Term
from messages.kvstore.call import Call
from messages.kvstore.forwarding import LOST, WAITS
from messages.leadership import ReportDurable
from messages.wire import Forward
from protocol.resp.replies import error, null_array

GATEWAY_TIMEOUT_S: Final = 3.0
"""Seconds without a message from a gateway after which its blocked clients are skipped, as they may be gone."""

RequestId: TypeAlias = tuple[str, SequenceNumber]
"""The name of a gateway, and the sequence number of one of its requests."""


@dataclass(slots=True)
class _Wait:
    """A request that waits for replicas of the log up to `index`, and the number that is known so far."""

    arguments: tuple[str, ...]
    index: int
    replicas: int


class ReplicaWaits[ClientId]:
    """The leader's blocked `WAIT` and `WAITAOF` requests.

    To a client, the cluster is one master. So if an entry is durable on n members, it has n - 1 replicas.
    """

    def __init__(self) -> None:
        self._waits: Final[dict[ClientId, _Wait]] = {}

    def __bool__(self) -> bool:
        return bool(self._waits)

    def add(self, client_id: ClientId, arguments: tuple[str, ...], index: int, replicas: int) -> None:
        """Block a request until enough replicas have the entry at `index`; the commit of it implies `replicas`."""
        self._waits[client_id] = _Wait(arguments, index, replicas)

    def update(self, durable_indexes: Sequence[int], last_applied: int) -> list[ClientId]:
        """Count the replicas anew from each member's durable index, and return the requests that have enough."""
        for wait in self._waits.values():
            if wait.index <= last_applied:
                wait.replicas = max(wait.replicas, sum(index >= wait.index for index in durable_indexes) - 1)
        return [each for each, wait in self._waits.items() if wait.replicas >= wanted_replicas(wait.arguments)]

    def reply(self, client_id: ClientId) -> str | None:
        """Return a request's reply with the replicas known so far; None if it is not one of these requests."""
        wait = self._waits.get(client_id)
        return None if wait is None else reply_with(wait.arguments, wait.replicas)

    def forget(self, client_id: ClientId) -> None:
        """Drop a request that has its final reply."""
        self._waits.pop(client_id, None)


class BlockedRequests:
    """The requests of one term that have blocked. `queues` orders them by key; `replica_waits` counts for `WAIT`."""

    def __init__(self, term: Term, records: AppliedState, consensus: Address[ReportDurable]) -> None:
        self._term, self._records, self._consensus = term, records, consensus
        self.queues: Final = BlockedClients[RequestId]()
        self.replica_waits: Final = ReplicaWaits[RequestId]()
        self.requests: Final[dict[RequestId, AcceptedRequest]] = {}
        """The requests without a final reply, including those whose reply is not committed yet."""
        self._cancelled: Final[dict[RequestId, Call]] = {}
        """The calls of cancelled requests whose cancellation has no reply yet."""

    def add(self, request: AcceptedRequest, waits: BlockedCommand, *, follows_write: bool) -> None:
        """Block a request. A `WAIT` counts the replicas of all writes so far, including those in its own batch."""
        request_id, call = (request.gateway.name, request.number), request.forwarded.call
        self.requests[request_id] = request
        self.queues.add(request_id, call, waits)
        if waits.type == REPLICAS:
            index = self._records.last_applied + follows_write
            self.replica_waits.add(request_id, call.arguments, index, self._records.replicas)
            self.poll_replicas()

    def poll_replicas(self) -> None:
        """Ask Consensus for the durable indexes that `count_replicas` needs."""
        self._consensus.tell(ReportDurable(term=self._term))

    def serve(self, batch: BatchExecutor, now: Instant, has_capacity: Callable[[], bool]) -> Iterator[Executed]:
        """Execute the requests whose keys now have data, if their gateways are reachable."""

        def is_reachable(request_id: RequestId) -> bool:
            return now - self.requests[request_id].gateway.last_contact_at <= GATEWAY_TIMEOUT_S

        return ((self.requests[each], reply) for each, reply in self.queues.serve(batch, is_reachable, has_capacity))

    def count_replicas(self, durable_indexes: tuple[LogIndex, ...]) -> Iterator[Executed]:
        """Yield the `WAIT` requests that now have enough replicas, with their replies."""
        for request_id in self.replica_waits.update(durable_indexes, self._records.last_applied):
            if self.queues.leave(request_id) is not None and (reply := self.replica_waits.reply(request_id)):
                yield self.requests[request_id], reply

    def note_contact(self, gateway: RequestDeduplicator, at: Instant) -> Iterator[AcceptedRequest]:
        """Record contact with a gateway. If it had timed out, yield its requests, which were skipped, for a retry."""
        had_timed_out = gateway.note_contact(at) > GATEWAY_TIMEOUT_S
        for request_id, request in self.requests.items() if had_timed_out else ():
            if request.gateway is gateway and self.queues.leave(request_id) is not None:
                yield request  # it stays in `requests` until it is answered, or its reply would count as lost

    def lost_replies(self, gateway: RequestDeduplicator, forward: Forward) -> Iterator[tuple[SequenceNumber, str]]:
        """Yield a `LOST` error for each request that the gateway waits for, but whose reply has left the cache."""
        for number in () if forward.waiting is UNSET else forward.waiting:
            if number <= forward.settled and (gateway.name, number) not in self.requests and gateway.has_lost(number):
                yield number, error(LOST)

    def cancel(self, request_id: RequestId) -> str:
        """Stop serving a request after a timeout or disconnect, and return the reply to the cancellation.

        That is null, or the count of a `WAIT`. If the request was already served, it is the marker `WAITS`, which the
        gateway ignores. Repeated calls are harmless.
        """
        call = self.queues.leave(request_id) or self._cancelled.get(request_id)
        if call is None:
            return WAITS
        self._cancelled[request_id] = call
        return self.replica_waits.reply(request_id) or null_array(call.protocol)

    def finish(self, request: AcceptedRequest, reply: str) -> bool:
        """Cache the final reply of a blocked request, if `request` is one or cancels one; return True if it is one."""
        number = request.number if request.forwarded.ends is UNSET else request.forwarded.ends
        self._cancelled.pop((request.gateway.name, number), None)
        self.replica_waits.forget((request.gateway.name, number))
        if self.requests.pop((request.gateway.name, number), None) is None:
            return False
        request.gateway.cache_blocked_reply(number, reply)
        return request.forwarded.ends is UNSET
