"""Request execution on the leader: runs the requests of all nodes in batches on the committed state, and sends the
replies.
"""

from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from typing import Final, TypeAlias

from msgspec import UNSET
from structlog.typing import FilteringBoundLogger

from actors.ports import Datagrams
from kvstore.commands.table import may_change
from kvstore.execution.blocking import REPLICAS, BlockedCommand
from kvstore.execution.missing_keys import MissingKeys
from kvstore.execution.subscriber_counts import SubscriberCounts
from kvstore.executor import BATCH_WORK, BatchExecutor
from kvstore.keyspace.work import interruptible
from kvstore.lua.runner import SIMULATED, ScriptRunner
from kvstore.resp.replies import error, null_array
from kvstore.store.batch_wait import BatchWait
from kvstore.store.blocked_clients import BlockedClients
from kvstore.store.deduplication import RequestDeduplicator
from kvstore.store.key_expiry import KeyExpiry
from kvstore.store.replica_waits import ReplicaWaits
from kvstore.store.scheduler import AcceptedRequest, Backlogs, Client, Scheduler
from kvstore.store.state import AppliedState
from messages import batch as entries
from messages.address import Address
from messages.attachments import LONG
from messages.batch import Answered
from messages.call import Call
from messages.forwarding import LOST, WAITS
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.leadership import Confirm, Propose, ReportDurable, Usable
from messages.snapshot import Change
from messages.wire import Answers, Forward

BATCH_REQUESTS: Final = 10_000
"""Maximum number of requests in one log entry."""

BATCH_CHARACTERS: Final = 4_000_000
"""Size of a batch's arguments, in characters, at which no further request is added."""

BATCH_BYTES: Final = 8_000_000
"""Size of an entry, in bytes, at which no further request is added; the last may add up to `sizes.PART_BYTES_MAX`."""

PAUSE_S: Final = 0.001
"""Pause after a full batch, in seconds, in which the requests that arrived meanwhile reach the store."""

GATEWAY_TIMEOUT_S: Final = 3.0
"""Seconds without a message from a gateway after which its blocked clients are skipped, as they may be gone."""

REPLY_CHUNK_BYTES: Final = 8_000_000
"""Size of a message of replies, in bytes, at which no further reply is added."""

REPLY_FRAME_BYTES: Final = 128
"""Upper bound on the encoding overhead of one reply in a message or a log entry, in bytes."""

LOGGED_REPLY_MAX: Final = 4096
"""Maximum length of a reply that is stored in the log. If a longer one is lost with the leader, the client gets
`LOST`.
"""

CLIENT_REPLY_CHARACTERS_MAX: Final = 64 * 1024 * 1024
"""Size of one client's replies in a batch, in characters, at which its further requests are rejected."""

REPLIES_TOO_LONG: Final = "ERR the answers before this one are too long to be kept: read them first, and then ask again"
"""The error for a request beyond `CLIENT_REPLY_CHARACTERS_MAX`. Audit trails record the text, so changing it breaks
their replay.
"""

Reply: TypeAlias = tuple[int, str]
"""The sequence number of a request, and its reply."""

Executed: TypeAlias = tuple[AcceptedRequest, str]
"""An executed request and its reply."""


class LeaderState:
    """The leader's state for one term: it executes requests, and replies once their results are certain.

    A write is answered when its entry is committed, and a read when leadership is confirmed (Raft §8). One entry is in
    flight at a time, and the next batch executes on its result. So the applied state never has to be rolled back, and
    no reply reveals uncommitted data. Meanwhile, reads are served for clients that have no write pending.

    A batch is bounded by work as well as by size, and clients with more to do take turns (see `Scheduler`).
    """

    def __init__(
        self,
        *,
        me: NodeId,
        term: Term,
        records: AppliedState,
        audit: FilteringBoundLogger,
        datagrams: Datagrams,
        consensus: Address[Propose | Confirm | ReportDurable],
        gateway: Address[Answers],
        memory_max: int | None,
        wake_by: Callable[[Instant], None],
        usable: Usable = Usable(),  # noqa: B008 # immutable
        scripts: ScriptRunner = SIMULATED,
        batch_wait_s: float = 0.0,
    ) -> None:
        """Create the state; `wake_by` requests a call of `resume` at the given time or earlier."""
        self.term: Final = term
        self._wake_by: Final = wake_by
        self._me: Final = me
        self._records: Final = records
        self._audit: Final = audit
        self._datagrams: Final = datagrams
        self._consensus: Final = consensus
        self._gateway: Final = gateway
        self._memory_max: Final = memory_max
        self._scripts: Final = scripts
        self.usable = usable
        """The data format version that all nodes support, which determines the commands that may run."""
        self._gateways: Final[dict[str, RequestDeduplicator]] = {}
        self._waiting: Final = Scheduler()
        """Requests that wait for the next batch: possible writes, and any later requests of the same clients."""
        self._batch_wait: Final = BatchWait(batch_wait_s)
        self._busy: Final[dict[Client, int]] = {}
        """By client, the number of its requests that are waiting or in the entry in flight."""
        self._blocked: Final = BlockedClients[tuple[str, int]]()
        """The blocked requests, identified by gateway name and sequence number."""
        self._replica_waits: Final = ReplicaWaits[tuple[str, int]]()
        self._subscribers: Final = SubscriberCounts()
        self._missing_keys: Final = MissingKeys()
        self._proposed: tuple[Change, ...] = ()
        """The changes of the batch in flight."""
        self._parked: Final[dict[tuple[str, int], AcceptedRequest]] = {}
        self._ended: Final[dict[tuple[str, int], Call]] = {}
        """The calls of blocked requests that were cancelled and whose cancellation has no reply yet."""
        self._in_flight: tuple[LogIndex, list[Executed]] | None = None
        self._last_batch: tuple[list[AcceptedRequest], list[Executed]] = [], []
        """The requests of the latest batch, in order, and those of them that blocked."""
        self._unconfirmed: Final[deque[tuple[int, list[Executed]]]] = deque()
        self._confirmations = 0
        self._now = (Instant(0.0), 0, 0)
        """Monotonic time, cluster time, and its uncertainty in milliseconds."""
        self._expiry: Final = KeyExpiry(records.keyspace)
        self._turn_after: int | None = None
        """During a pause between batches, the number of the last leadership confirmation to wait for; otherwise
        None.
        """
        self._pause_ends_at: Instant | None = None
        self._had_backlogs_turn = True
        self._holds_reads = False
        """True during the pause after a full batch of reads: new reads are then queued instead of executed at once."""

    # --- incoming requests -------------------------------------------------------------------------------------

    def take(self, forwards: Iterable[Forward], at: Instant, unix_ms: int, uncertainty_ms: int = 0) -> None:
        """Accept forwarded requests that arrived at `at`, in each gateway's sequence order, and start executing
        them.
        """
        self._now = (at, unix_ms, uncertainty_ms)
        reads: list[AcceptedRequest] = []
        busy_before = len(self._busy)
        for forward in forwards:
            if forward.term != self.term:
                continue
            asker = self._deduplicator(forward)
            for number, asked in asker.take(forward):
                if asked.ends is not UNSET:
                    self._leave((asker.name, asked.ends))
                client = asker.name, asked.connection
                request = AcceptedRequest(asker=asker, number=number, asked=asked, client=client)
                is_queued = asked.ends is not UNSET or asked.call.waits_ms is not UNSET  # even a read may block
                if client in self._busy or self._holds_reads or is_queued or may_change(asked.call):
                    self._wait(request)
                else:
                    reads.append(request)
            if forward.first <= asker.taken + 1:  # after a gap, a cancellation may still be in transit
                self._note_contact(asker, at)
            # Selective acknowledgements queue up while the store is busy, and must not each repeat a large reply.
            if not forward.asked and forward.unanswered is UNSET:
                self._send_replies(asker, (*self._lost(asker, forward), *next(chunk_replies(asker.answers()))))
        self._batch_wait.update(at, arrived=len(self._busy) - busy_before + len(reads))
        if reads:
            self._read(reads)
        self._execute_waiting()

    def _deduplicator(self, forward: Forward) -> RequestDeduplicator:
        asker = self._gateways.get(forward.asker)
        if asker is None:
            asker = self._gateways[forward.asker] = RequestDeduplicator(forward.asker, forward.src)
        return asker

    def _wait(self, request: AcceptedRequest) -> None:
        self._waiting.add(request)
        self._busy[request.client] = self._busy.get(request.client, 0) + 1

    # --- blocked clients ---------------------------------------------------------------------------------------

    def _park(self, request: AcceptedRequest, waits: BlockedCommand) -> None:
        """Block a request that has found no data; it is served when data arrives, before any later request."""
        client_id = request.asker.name, request.number
        self._parked[client_id] = request
        self._blocked.add(client_id, request.asked.call, waits)

    def _await_replicas(self, request: AcceptedRequest, batch: BatchExecutor) -> None:
        """Make a blocked WAIT count the replicas of all writes so far, including those in its own batch."""
        index = self._records.last_applied + (batch.bytes > 0)
        client_id = request.asker.name, request.number
        self._replica_waits.add(client_id, request.asked.call.arguments, index, self._records.replicas)
        self._consensus.tell(ReportDurable(term=self.term))

    def count_replicas(self, durable_indexes: tuple[LogIndex, ...]) -> None:
        """Reply to the blocked WAIT requests that now have enough replicas. `expire` asks for the indexes regularly."""
        for client_id in self._replica_waits.update(durable_indexes, self._records.last_applied):
            if self._blocked.leave(client_id) is not None and (reply := self._replica_waits.reply(client_id)):
                self._reply([(self._parked[client_id], reply)])

    def skip_blocked_of(self, node: NodeId) -> None:
        """Skip a node's blocked clients until its next message: an element given to a dead client would be lost."""
        for asker in self._gateways.values():
            if asker.node == node:
                asker.last_contact_at = Instant(float("-inf"))

    def _note_contact(self, asker: RequestDeduplicator, at: Instant) -> None:
        """Record contact with a gateway. If it had timed out, retry its blocked requests, which were skipped
        meanwhile.
        """
        was_silent, asker.last_contact_at = at - asker.last_contact_at > GATEWAY_TIMEOUT_S, at
        for client_id, request in tuple(self._parked.items()) if was_silent else ():
            if request.asker is asker and self._blocked.leave(client_id) is not None:
                self._wait(request)  # it stays parked until it is answered, or its reply would count as lost

    def _lost(self, asker: RequestDeduplicator, forward: Forward) -> Iterator[Reply]:
        """Yield a `LOST` error for each request that the gateway still waits for, but whose reply has left the
        cache.
        """
        for number in () if forward.waiting is UNSET else forward.waiting:
            is_told = (asker.name, number) in self._parked or not asker.has_lost(number)
            if number <= forward.settled and not is_told:
                yield number, error(LOST)

    def _is_reachable(self, client_id: tuple[str, int]) -> bool:
        return self._now[0] - self._parked[client_id].asker.last_contact_at <= GATEWAY_TIMEOUT_S

    def _serve(self, batch: BatchExecutor, done: list[Executed], kept: int) -> int:
        """Execute the blocked requests whose keys now have data, and append them to `done`.

        `kept` is the size in bytes of the replies that the log entry holds so far; return its new value.
        """

        def has_capacity() -> bool:
            return batch.bytes + kept < BATCH_BYTES

        for client_id, answer in self._blocked.serve(batch, self._is_reachable, has_capacity):
            request = self._parked[client_id]
            self._occupy((request,))
            done.append((request, answer))
            kept += logged_bytes(answer)
        return kept

    def _end(self, request: AcceptedRequest, number: int) -> str:
        """Cancel blocked request `number` after a timeout or disconnect, and return the reply to the cancellation.

        That is null, or the count of a WAIT. If the request was already served, it is the marker `WAITS`, which the
        gateway ignores.
        """
        call = self._leave((request.asker.name, number))
        if call is not None and (reply := self._replica_waits.reply((request.asker.name, number))):
            return reply
        return WAITS if call is None else null_array(call.protocol)

    def _leave(self, client_id: tuple[str, int]) -> Call | None:
        """Stop serving a blocked request, and return its call; None if it was already served."""
        call = self._blocked.leave(client_id) or self._ended.get(client_id)
        if call is not None:
            self._ended[client_id] = call
        return call

    def _unpark(self, request: AcceptedRequest, answer: str) -> bool:
        """Cache `answer` as the final reply to a blocked request, if `request` is one or cancels one.

        Return True only if `request` is the blocked request itself.
        """
        number = request.number if request.asked.ends is UNSET else request.asked.ends
        self._ended.pop((request.asker.name, number), None)
        self._replica_waits.forget((request.asker.name, number))
        if self._parked.pop((request.asker.name, number), None) is None:
            return False
        request.asker.given(number, answer)
        return request.asked.ends is UNSET

    # --- execution ---------------------------------------------------------------------------------------------

    def _batch(self) -> BatchExecutor:
        return BatchExecutor(
            self._records.keyspace,
            index=self._records.last_applied + 1,
            now_ms=self._now[1],
            uncertainty_ms=self._now[2],
            memory_max=self._memory_max,
            seed=self._now[0],
            usable=self.usable,
            subscribers=self._subscribers,
            scripts=self._scripts,
            replicas=self._records.replicas,
            missing_keys=self._missing_keys,
        )

    def _read(self, requests: list[AcceptedRequest]) -> None:
        """Execute reads on the committed state, and queue those that exceed the work of a batch.

        If one finds an expired key, queue them all as writes, which delete it first.
        """
        batch = self._batch()
        reply_sizes: dict[Client, int] = {}
        done: list[Executed] = []
        for request in requests:
            done.append((request, execute_request(request, batch, reply_sizes)))
            if batch.work >= BATCH_WORK:
                break
        if left := requests if batch.changes else requests[len(done) :]:
            self._waiting.put_back(left)  # any waiting requests of the same clients arrived later
            self._occupy(left)
        if not batch.changes:
            self._confirm(done, batch)
        if batch.work >= BATCH_WORK:
            self._holds_reads = True
            self._yield_after(done)
            self._waiting.carry_reply_sizes(requests, reply_sizes)

    def _execute_waiting(self) -> None:
        """Execute the queue of new requests in bounded batches, until an entry is in flight or a pause begins."""
        arrivals = self._waiting.arrivals
        if self._batch_wait.is_on:
            if arrivals or self._blocked.has_ready:
                self._wake_by(self._batch_wait.next_update_at(self._now[0]))
            return
        while (arrivals or self._blocked.has_ready) and self._in_flight is None and self._turn_after is None:
            self._execute_batch(arrivals)

    def _execute_batch(self, queue: deque[AcceptedRequest] | Backlogs) -> None:
        """Execute the first requests of `queue` as one batch, and propose its entry or have its reads confirmed."""
        batch, characters = self._batch(), 0
        reply_sizes = self._waiting.reply_sizes()
        done: list[Executed] = []
        self._last_batch = [], []
        taken, parked = self._last_batch
        self._blocked.begin()
        kept = self._serve(batch, done, 0) if self._blocked.has_ready else 0
        while (
            queue
            and len(done) < BATCH_REQUESTS
            and characters < BATCH_CHARACTERS
            and batch.bytes + kept < BATCH_BYTES
            and batch.work < BATCH_WORK
        ):
            request = queue.popleft()
            taken.append(request)
            if request.asked.ends is not UNSET:
                done.append((request, self._end(request, request.asked.ends)))
                continue
            answer = execute_request(request, batch, reply_sizes)
            if batch.blocked is not None and batch.blocked.arguments is request.asked.call.arguments:
                self._park(request, batch.blocked)
                parked.append((request, WAITS))
                if batch.blocked.type == REPLICAS:
                    self._await_replicas(request, batch)
                continue
            done.append((request, answer))
            characters += request.asked.call.characters
            kept += logged_bytes(answer)
            if self._parked:
                kept = self._serve(batch, done, kept)
        self._free(parked)
        self._reply(parked)
        if batch.changes:
            self._propose(batch, done)
        else:
            self._free(done)
            if done:
                self._confirm(done, batch)
        is_spent = batch.work >= BATCH_WORK
        if queue is self._waiting.arrivals and (queue or is_spent):
            self._yield_after(done)
        if is_spent or queue is self._waiting.backlogs:
            self._waiting.carry_reply_sizes(taken, reply_sizes if is_spent else {})

    # --- taking turns ------------------------------------------------------------------------------------------

    def _yield_after(self, done: list[Executed]) -> None:
        """Let other clients go first after a full batch: move its clients' remaining requests to per-client
        backlogs.
        """
        blocked = {request.client for request in self._parked.values()}  # a cancellation must not overtake these
        self._waiting.defer({request.client for request, _ in done} - blocked)
        if self._waiting.backlogs or self._in_flight is None or self._holds_reads:
            self._pause()

    def _pause(self) -> None:
        """Hold the next batch back until the replies so far are sent and waiting messages are handled."""
        if self._turn_after is None:
            self._turn_after, self._pause_ends_at = self._confirmations, None
            self._wake_by(self._now[0])

    @property
    def is_paused(self) -> bool:
        """True if the next batch waits for `resume`."""
        return self._turn_after is not None or self._batch_wait.is_on

    @property
    def has_retries(self) -> bool:
        """True if a script that was sent to an earlier leader is next in one of the queues."""
        queues = (self._waiting.arrivals, *self._waiting.backlogs.queues.values())
        return any(queue and queue[0].asked.call.is_retry is True for queue in queues)

    def resume(self, at: Instant, unix_ms: int, uncertainty_ms: int = 0) -> None:
        """Execute the next batch if the pause is over.

        The pause is counted from the first call, because the time that the last batch took is not known before.
        """
        if self._batch_wait.is_on:
            self._now = (at, unix_ms, uncertainty_ms)
            self._batch_wait.update(at)
            self._execute_waiting()
        after = self._turn_after
        if after is None or self._in_flight is not None or (self._unconfirmed and self._unconfirmed[0][0] <= after):
            return
        if self._pause_ends_at is None:
            self._pause_ends_at = Instant(at + PAUSE_S)
        if at < self._pause_ends_at:
            self._wake_by(self._pause_ends_at)
            return
        self._now, self._turn_after, self._holds_reads = (at, unix_ms, uncertainty_ms), None, False
        if self._waiting.backlogs:
            self._take_turn(has_new_reads=self._confirmations > after)
            self._pause()
        else:
            self._execute_waiting()
        self._expire_some()

    def _take_turn(self, *, has_new_reads: bool) -> None:
        """Execute one batch, alternating between the backlogs of heavy clients and the requests of all others.

        The backlogs get consecutive turns if no other client has sent a request.
        """
        has_arrivals = bool(self._waiting.arrivals) or self._blocked.has_ready
        self._had_backlogs_turn = not (self._had_backlogs_turn and (has_arrivals or has_new_reads))
        if self._had_backlogs_turn:
            self._execute_batch(self._waiting.backlogs)
            self._waiting.backlogs.end_turn()
        elif has_arrivals:
            self._execute_batch(self._waiting.arrivals)

    def _propose(self, batch: BatchExecutor, done: list[Executed]) -> None:
        self._audit_failures(batch)
        after = self._records.last_applied
        answers = logged_replies(done)
        if batch.bytes < BATCH_BYTES:
            self._expiry.delete_fields(self._now[1], batch)
        self._in_flight = (LogIndex(after + 1), done)
        overdue = self._expiry.deletions(self._now[1], batch) if batch.bytes < BATCH_BYTES else ()
        changes, needs = batch.for_log()
        made = entries.Batch(changes=overdue + changes + self._expiry.notifications(overdue), answers=answers)
        self._proposed = changes
        self._blocked.note_removals(made.changes)
        self._consensus.tell(Propose(term=self.term, after=after, batch=made, needs=needs, at=self._now[0]))

    def _confirm(self, done: list[Executed], batch: BatchExecutor) -> None:
        """Request confirmation that this node was still the leader when these requests arrived, before replying (Raft
        §8).
        """
        self._audit_failures(batch)
        self._confirmations += 1
        self._unconfirmed.append((self._confirmations, done))
        self._consensus.tell(Confirm(term=self.term, number=self._confirmations, at=self._now[0]))

    def _audit_failures(self, batch: BatchExecutor) -> None:
        for failure in batch.failures:
            self._audit.error("command.failed", command=failure.call.arguments[0], error=repr(failure.error))

    def expire(self, at: Instant, unix_ms: int, uncertainty_ms: int = 0) -> bool:
        """Delete expired keys, in the next batch or in an entry of their own; return True if more may be left to
        delete.
        """
        self._now = (at, unix_ms, uncertainty_ms)
        self._subscribers.tick(at)
        if self._replica_waits:
            self._consensus.tell(ReportDurable(term=self.term))
        self._expiry.request_check()
        self._execute_waiting()
        if self._turn_after is None:
            self._expire_some()
        return self._expiry.has_more

    def propose_empty(self) -> None:
        """Propose an entry without changes, unless one is in flight. A snapshot can only advance with the log."""
        if self._in_flight is None:
            after = self._records.last_applied
            self._in_flight = (LogIndex(after + 1), [])
            made = entries.Batch(changes=(), answers=())
            self._consensus.tell(Propose(term=self.term, after=after, batch=made, at=self._now[0]))

    def _expire_some(self) -> None:
        if self._in_flight is None and self._expiry.has_expired_fields(self._now[1]):
            self._propose(self._batch(), [])
        if self._in_flight is None and (overdue := self._expiry.deletions(self._now[1])):
            after = self._records.last_applied
            self._in_flight = (LogIndex(after + 1), [])
            made = entries.Batch(changes=overdue + self._expiry.notifications(overdue), answers=())
            self._blocked.note_removals(overdue)
            self._consensus.tell(Propose(term=self.term, after=after, batch=made, at=self._now[0]))

    # --- replies -----------------------------------------------------------------------------------------------

    def overtaken(self, index: LogIndex) -> None:
        """Execute the batch in flight again if a membership change has taken its log index, `index`."""
        if self._in_flight is not None and self._in_flight[0] == index:
            self._waiting.put_back(self._roll_back(self._in_flight[1]))
            self._in_flight = (index, [])

    def _roll_back(self, done: list[Executed]) -> list[AcceptedRequest]:
        """Undo the batch in flight, and return its requests for another execution, except those cancelled since."""
        if not done:
            return []
        taken, parked = self._last_batch
        self._blocked.roll_back()
        left = {each for each, _ in parked if self._blocked.leave((each.asker.name, each.number)) is None}
        again = [request for request in taken if request not in left]
        self._free(done)
        self._occupy(again)
        return again

    def applied(self, index: LogIndex) -> None:
        """Reply to the batch in flight if it is applied now that the log is applied up to `index`, and start the next
        batch.
        """
        if self._in_flight is not None and index >= self._in_flight[0]:
            _, done = self._in_flight
            if self._missing_keys.versions:  # a WATCH does not see the entry in flight, which may create its key
                self._missing_keys.note_writes(interruptible(self._proposed))
            self._in_flight, self._proposed = None, ()
            busy_before = len(self._busy)
            self._free(done)
            self._reply(done)
            if self._turn_after is None:
                self._batch_wait.begin(answered=busy_before - len(self._busy), waiting=len(self._busy))
            self._execute_waiting()
            if self._turn_after is None:
                self._expire_some()
            else:
                self._wake_by(self._now[0])

    def confirmed(self, number: int) -> None:
        """Reply to the reads that waited for leadership confirmation `number` or an earlier one."""
        while self._unconfirmed and self._unconfirmed[0][0] <= number:
            self._reply(self._unconfirmed.popleft()[1])
        if self._turn_after is not None:
            self._wake_by(self._now[0])

    def _occupy(self, requests: Iterable[AcceptedRequest]) -> None:
        for request in requests:
            self._busy[request.client] = self._busy.get(request.client, 0) + 1

    def _free(self, done: list[Executed]) -> None:
        busy = self._busy
        for request, _ in done:
            if others := busy.pop(request.client) - 1:
                busy[request.client] = others

    def _reply(self, done: list[Executed]) -> None:
        """Send each gateway its replies, and cache them until they are acknowledged."""
        by_gateway: defaultdict[RequestDeduplicator, list[Reply]] = defaultdict(list)
        for request, answer in done:
            if not self._parked or answer == WAITS or not self._unpark(request, answer):
                request.asker.answered(request.number, answer)
            by_gateway[request.asker].append((request.number, answer))
        for asker, answers in by_gateway.items():
            for chunk in chunk_replies(answers):
                self._send_replies(asker, chunk)

    def _send_replies(self, asker: RequestDeduplicator, answers: tuple[Reply, ...]) -> None:
        message = Answers(
            src=self._me,
            dst=asker.node,
            leader=self._me,
            term=self.term,
            asker=asker.name,
            taken=LogIndex(asker.taken),
            answers=answers,
            applied=self._records.last_applied,
        )
        if asker.node == self._me:
            self._gateway.tell(message)
        else:
            self._datagrams.send(message)


def execute_request(request: AcceptedRequest, batch: BatchExecutor, reply_sizes: dict[Client, int]) -> str:
    """Execute a request and return its reply, or an error if its client's replies in this batch are already too
    long.
    """
    before = reply_sizes.get(request.client, 0)
    if before >= CLIENT_REPLY_CHARACTERS_MAX:
        return error(REPLIES_TOO_LONG)
    answer = batch.execute(request.asked.call)
    reply_sizes[request.client] = before + len(answer)
    return answer


def logged_replies(done: list[Executed]) -> tuple[Answered, ...]:
    """Return the records by which a log entry lists the requests that it executed, with their replies if these are
    short.
    """
    return tuple(
        Answered(
            asker=request.asker.name,
            number=request.number,
            answer=answer if len(answer) <= LOGGED_REPLY_MAX else None,
        )
        for request, answer in done
    )


def logged_bytes(answer: str) -> int:
    """Return an upper bound on the size of a reply in a log entry, in bytes."""
    return REPLY_FRAME_BYTES + (6 * len(answer) if len(answer) <= LOGGED_REPLY_MAX else 0)


def chunk_replies(answers: Iterable[Reply]) -> Iterator[tuple[Reply, ...]]:
    """Split replies into chunks that each fit into a message, in order; yield at least one chunk, even if it is
    empty.
    """
    chunk: list[Reply] = []
    size = 0
    for answer in answers:
        if size >= REPLY_CHUNK_BYTES:
            yield tuple(chunk)
            chunk, size = [], 0
        chunk.append(answer)
        size += REPLY_FRAME_BYTES + bytes_at_most(answer[1])
    yield tuple(chunk)


def bytes_at_most(text: str) -> int:
    """Return an upper bound on a text's size in a message: long texts are attached raw, and JSON needs up to 6 bytes
    each.
    """
    return len(text) if len(text) >= LONG else 6 * len(text)
