"""A term that this node leads: requests of all nodes, worked out one batch after another on what is committed.

A request that a leader has taken, and how it comes by its answer.

Answers, in as many messages as they need.
"""

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from itertools import accumulate
from typing import Final, TypeAlias

import msgspec
from msgspec import UNSET
from structlog.typing import FilteringBoundLogger

from actors.ports import Datagrams
from kvstore.commands.table import may_change
from kvstore.execution.blocking import BlockedCommand
from kvstore.execution.notifications import EVENTS, expiry_notifications
from kvstore.executor import BatchExecutor
from kvstore.resp.replies import error, null_array
from kvstore.store.blocked_clients import BlockedClients
from kvstore.store.deduplication import RequestDeduplicator
from kvstore.store.state import AppliedState
from messages import batch as entries
from messages.address import Address
from messages.attachments import LONG
from messages.batch import Answered
from messages.call import Call
from messages.forwarding import WAITS, Asked
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.leadership import Confirm, Propose, Usable
from messages.snapshot import Change
from messages.wire import Answers, Forward

REPLY_CHUNK_BYTES: Final = 8_000_000
"""A message holds answers of so many bytes, and one more."""

REPLY_FRAME_BYTES: Final = 128
"""More than everything around an answer can take, in a message or in an entry."""

Reply: TypeAlias = tuple[int, str]
"""The number of a request, and what it is answered."""


def chunk_replies(answers: Iterable[Reply]) -> Iterator[tuple[Reply, ...]]:
    """All of them, in their order; at least one portion, so that something is said."""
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
    """No fewer than a text takes in a message: long ones are attached, and JSON takes up to six bytes for a byte."""
    return len(text) if len(text) >= LONG else 6 * len(text)


CLIENT_REPLY_CHARACTERS_MAX: Final = 64 * 1024 * 1024
"""A client that asks for much without reading gets answers of so many characters, and one more."""

LOGGED_REPLY_MAX: Final = 4096
"""A longer answer is not kept in the log: if the leader dies, who asked hears that it was done, and not more."""

REPLIES_TOO_LONG: Final = "ERR the answers before this one are too long to be kept: read them first, and then ask again"

Client: TypeAlias = tuple[str, int]
"""The process of a node, and a connection to it."""


class AcceptedRequest(msgspec.Struct, frozen=True, kw_only=True, eq=False):
    """What a node passed on, and which client it is for: what one client asks takes effect in order."""

    asker: RequestDeduplicator
    number: int
    asked: Asked
    client: Client


Executed: TypeAlias = tuple[AcceptedRequest, str]
"""A request, and its answer."""


def execute_request(request: AcceptedRequest, batch: BatchExecutor, reply_sizes: dict[Client, int]) -> str:
    """Execute a request, unless its client has too many replies in this batch."""
    before = reply_sizes.get(request.client, 0)
    if before >= CLIENT_REPLY_CHARACTERS_MAX:
        return error(REPLIES_TOO_LONG)
    answer = batch.execute(request.asked.call)
    reply_sizes[request.client] = before + len(answer)
    return answer


def logged_replies(done: list[Executed]) -> tuple[Answered, ...]:
    """What an entry says of the requests that were done in it."""
    return tuple(
        Answered(
            asker=request.asker.name,
            number=request.number,
            answer=answer if len(answer) <= LOGGED_REPLY_MAX else None,
        )
        for request, answer in done
    )


def logged_bytes(answer: str) -> int:
    """What an answer takes in an entry at most."""
    return REPLY_FRAME_BYTES + (6 * len(answer) if len(answer) <= LOGGED_REPLY_MAX else 0)


BATCH_REQUESTS: Final = 10_000
"""An entry holds the changes of so many requests at most."""

BATCH_CHARACTERS: Final = 4_000_000
"""... and of arguments of so many characters, but for a single longer request."""

BATCH_BYTES: Final = 8_000_000
"""... and takes so much of a message between nodes, and what one more request changes (`sizes.PART_BYTES_MAX`)."""

BATCH_STEPS: Final = 2_000_000
"""... and has taken so many steps of scripts, and those of one more: others need the thread, too."""

LOST: Final = "UNKNOWN this was done, but its answer was lost with the leader"

EXPIRED_MAX: Final = 500
EXPIRED_CHARACTERS: Final = 1_000_000
"""So many keys, with names of so many characters, are removed at once when their time is over: others wait for that."""


GATEWAY_TIMEOUT_S: Final = 3.0
"""Who waits at a node that was not heard for so long is passed over until it is: maybe nobody is there any more."""


class LeaderState:
    """Works requests out and answers them, once what they rest on is known to hold.

    What changes anything waits until its entry is committed, what only reads, until leadership is confirmed (Raft §8).
    One entry is under way at a time, and the next batch is worked out on what it has made; so nothing has to be taken
    back, and no answer tells what was never committed. Meanwhile, reads of clients that wait for no change are served.
    """

    def __init__(
        self,
        *,
        me: NodeId,
        term: Term,
        records: AppliedState,
        audit: FilteringBoundLogger,
        datagrams: Datagrams,
        consensus: Address[Propose | Confirm],
        gateway: Address[Answers],
        memory_max: int | None,
        usable: Usable = Usable(),  # noqa: B008  # it cannot be changed
    ) -> None:
        self.term: Final = term
        self._me: Final = me
        self._records: Final = records
        self._audit: Final = audit
        self._datagrams: Final = datagrams
        self._consensus: Final = consensus
        self._gateway: Final = gateway
        self._memory_max: Final = memory_max
        self.usable = usable
        """What is new, and all members know."""
        self._gateways: Final[dict[str, RequestDeduplicator]] = {}
        self._waiting: Final[deque[AcceptedRequest]] = deque()
        """Those that may change something, and those behind them of the same clients."""
        self._busy: Final[dict[Client, int]] = {}
        """So many of each client's requests wait, or are in the entry under way."""
        self._blocked: Final = BlockedClients[tuple[str, int]]()
        """Those that have found nothing, by asker and number."""
        self._parked: Final[dict[tuple[str, int], AcceptedRequest]] = {}
        self._ended: Final[dict[tuple[str, int], Call]] = {}
        """What those of them have asked for that wait no longer, and were not told so yet."""
        self._in_flight: tuple[LogIndex, list[Executed]] | None = None
        self._last_batch: tuple[list[AcceptedRequest], list[Executed]] = [], []
        """What was taken into it, in order, and which of these it has parked."""
        self._unconfirmed: Final[deque[tuple[int, list[Executed]]]] = deque()
        self._confirmations = 0
        self._now = (Instant(0.0), 0, 0)
        """Monotonic time, cluster time, and its uncertainty in milliseconds."""
        self._is_expiring = False
        """Whether the next entry is to remove keys whose time is over."""
        self._has_overdue = False
        """Whether the last one that did so has left some."""
        self._is_yielding = False
        """Whether scripts have kept the thread for long: until the alarm rings, it is for what other nodes say."""

    # --- what is asked -----------------------------------------------------------------------------------------

    def take(self, forwards: Iterable[Forward], at: Instant, unix_ms: int, uncertainty_ms: int = 0) -> None:
        """Take requests that came at `at`, in the order in which each node numbered them."""
        self._now = (at, unix_ms, uncertainty_ms)
        reads: list[AcceptedRequest] = []
        for forward in forwards:
            if forward.term != self.term:
                continue
            asker = self._deduplicator(forward)
            for number, asked in asker.take(forward):
                if asked.ends is not UNSET:
                    self._leave((asker.name, asked.ends))
                client = asker.name, asked.connection
                request = AcceptedRequest(asker=asker, number=number, asked=asked, client=client)
                if client in self._busy or asked.ends is not UNSET or may_change(asked.call):
                    self._wait(request)
                else:
                    reads.append(request)
            if forward.first <= asker.taken + 1:  # else it may have said who waits no longer, and that is on its way
                self._note_contact(asker, at)
            if not forward.asked:
                self._send_replies(asker, (*self._lost(asker, forward), *next(chunk_replies(asker.answers()))))
        if reads:
            self._read(reads)
        self._execute_waiting()

    def _deduplicator(self, forward: Forward) -> RequestDeduplicator:
        asker = self._gateways.get(forward.asker)
        if asker is None:
            asker = self._gateways[forward.asker] = RequestDeduplicator(forward.asker, forward.src)
        return asker

    def _wait(self, request: AcceptedRequest) -> None:
        self._waiting.append(request)
        self._busy[request.client] = self._busy.get(request.client, 0) + 1

    # --- waiting for something to take -------------------------------------------------------------------------

    def _park(self, request: AcceptedRequest, waits: BlockedCommand) -> None:
        """Nothing is there to be taken: the request is answered when there is, before all that come later."""
        client_id = request.asker.name, request.number
        self._parked[client_id] = request
        self._blocked.add(client_id, request.asked.call, waits)

    def _note_contact(self, asker: RequestDeduplicator, at: Instant) -> None:
        """If it was silent for long, its clients were passed over, and something may be there by now."""
        was_silent, asker.last_contact_at = at - asker.last_contact_at > GATEWAY_TIMEOUT_S, at
        for client_id, request in tuple(self._parked.items()) if was_silent else ():
            if request.asker is asker and self._blocked.leave(client_id) is not None:
                self._wait(request)  # it stays parked until it is answered, or its answer would count as lost

    def _lost(self, asker: RequestDeduplicator, forward: Forward) -> Iterator[Reply]:
        """Requests whose client waits though they were answered, and nobody knows what."""
        for number in () if forward.waiting is UNSET else forward.waiting:
            is_told = (asker.name, number) in self._parked or not asker.has_lost(number)
            if number <= forward.settled and not is_told:
                yield number, error(LOST)

    def _is_reachable(self, client_id: tuple[str, int]) -> bool:
        return self._now[0] - self._parked[client_id].asker.last_contact_at <= GATEWAY_TIMEOUT_S

    def _serve(self, batch: BatchExecutor, done: list[Executed], kept: int) -> int:
        """Add those who wait for what has come to `done`, whose answers take `kept` bytes; how many they take then."""

        def has_capacity() -> bool:
            return batch.bytes + kept < BATCH_BYTES

        for client_id, answer in self._blocked.serve(batch, self._is_reachable, has_capacity):
            request = self._parked[client_id]
            self._occupy((request,))
            done.append((request, answer))
            kept += logged_bytes(answer)
        return kept

    def _end(self, request: AcceptedRequest, number: int) -> str:
        """Time is over, or the client has gone; if nothing was given to it by now, nothing will be."""
        call = self._leave((request.asker.name, number))
        return WAITS if call is None else null_array(call.protocol)

    def _leave(self, client_id: tuple[str, int]) -> Call | None:
        """It is to be given nothing any more; what it has asked for, if it has been given nothing."""
        call = self._blocked.leave(client_id) or self._ended.get(client_id)
        if call is not None:
            self._ended[client_id] = call
        return call

    def _unpark(self, request: AcceptedRequest, answer: str) -> bool:
        """Keep what one is answered that had to wait until it has arrived; whether this request is that one."""
        number = request.number if request.asked.ends is UNSET else request.asked.ends
        self._ended.pop((request.asker.name, number), None)
        if self._parked.pop((request.asker.name, number), None) is None:
            return False
        request.asker.given(number, answer)
        return request.asked.ends is UNSET

    # --- working out -------------------------------------------------------------------------------------------

    def _batch(self) -> BatchExecutor:
        return BatchExecutor(
            self._records.keyspace,
            index=self._records.last_applied + 1,
            now_ms=self._now[1],
            uncertainty_ms=self._now[2],
            memory_max=self._memory_max,
            seed=self._now[0],
            usable=self.usable,
        )

    def _read(self, requests: list[AcceptedRequest]) -> None:
        """Read from what is committed; a key whose time is over is removed first, as by a change."""
        batch = self._batch()
        reply_sizes: dict[Client, int] = {}
        done = [(request, execute_request(request, batch, reply_sizes)) for request in requests]
        if batch.changes:  # whatever waits of the same clients was asked later
            self._waiting.extendleft(reversed(requests))
            self._occupy(requests)
        else:
            self._confirm(done, batch)

    def _execute_waiting(self) -> None:
        """Work out what waits, up to a bound, unless the last batch is still to be committed."""
        while (self._waiting or self._blocked.has_ready) and self._in_flight is None and not self._is_yielding:
            batch, characters = self._batch(), 0
            reply_sizes: dict[Client, int] = {}
            done: list[Executed] = []
            self._last_batch = [], []
            taken, parked = self._last_batch
            self._blocked.begin()
            kept = self._serve(batch, done, 0) if self._blocked.has_ready else 0
            while (
                self._waiting
                and len(done) < BATCH_REQUESTS
                and characters < BATCH_CHARACTERS
                and batch.bytes + kept < BATCH_BYTES
                and batch.steps < BATCH_STEPS
            ):
                request = self._waiting.popleft()
                taken.append(request)
                if request.asked.ends is not UNSET:
                    done.append((request, self._end(request, request.asked.ends)))
                    continue
                answer = execute_request(request, batch, reply_sizes)
                if batch.blocked is not None and batch.blocked.arguments is request.asked.call.arguments:
                    self._park(request, batch.blocked)
                    parked.append((request, WAITS))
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
                self._is_yielding = batch.steps >= BATCH_STEPS

    def _propose(self, batch: BatchExecutor, done: list[Executed]) -> None:
        self._audit_failures(batch)
        after = self._records.last_applied
        answers = logged_replies(done)
        self._in_flight = (LogIndex(after + 1), done)
        overdue = self._overdue(batch) if batch.bytes < BATCH_BYTES else ()
        made = entries.Batch(changes=overdue + batch.changes + self._said_of(overdue), answers=answers)
        self._consensus.tell(Propose(term=self.term, after=after, batch=made, needs=batch.needs, at=self._now[0]))

    def _confirm(self, done: list[Executed], batch: BatchExecutor) -> None:
        """Answer when this node is known to have led when the last of these was asked (Raft §8)."""
        self._audit_failures(batch)
        self._confirmations += 1
        self._unconfirmed.append((self._confirmations, done))
        self._consensus.tell(Confirm(term=self.term, number=self._confirmations, at=self._now[0]))

    def _audit_failures(self, batch: BatchExecutor) -> None:
        for failure in batch.failures:
            self._audit.error("command.failed", command=failure.call.arguments[0], error=repr(failure.error))

    def expire(self, at: Instant, unix_ms: int, uncertainty_ms: int = 0) -> bool:
        """Remove keys whose time is over, with what clients change or by themselves; whether to ask soon for more."""
        self._now = (at, unix_ms, uncertainty_ms)
        self._is_expiring = True
        self._is_yielding = False
        self._execute_waiting()
        self._expire_some()
        return self._is_expiring or self._has_overdue

    def _expire_some(self) -> None:
        if self._in_flight is None and (overdue := self._overdue()):
            after = self._records.last_applied
            self._in_flight = (LogIndex(after + 1), [])
            made = entries.Batch(changes=overdue + self._said_of(overdue), answers=())
            self._consensus.tell(Propose(term=self.term, after=after, batch=made, at=self._now[0]))

    def _said_of(self, overdue: tuple[Change, ...]) -> tuple[Change, ...]:
        return expiry_notifications(overdue, self._records.keyspace.settings.get(EVENTS, "")) if overdue else ()

    def _overdue(self, batch: BatchExecutor | None = None) -> tuple[tuple[str, None], ...]:
        """What removes some of the keys whose time is over, but for those that `batch` changes."""
        if not self._is_expiring:
            return ()
        names = self._records.keyspace.expired(self._now[1], EXPIRED_MAX)
        fitting = sum(1 for characters in accumulate(map(len, names)) if characters <= EXPIRED_CHARACTERS)
        self._is_expiring, self._has_overdue = False, len(names) == EXPIRED_MAX or fitting < len(names)
        changed = frozenset[str]() if batch is None else frozenset(name for name, _ in batch.changes)
        return tuple((name, None) for name in names[:fitting] if name not in changed)

    # --- answers -----------------------------------------------------------------------------------------------

    def overtaken(self, index: LogIndex) -> None:
        """Other members took the place in the log that the batch under way was for: it is worked out anew."""
        if self._in_flight is not None and self._in_flight[0] == index:
            self._waiting.extendleft(reversed(self._roll_back(self._in_flight[1])))
            self._in_flight = (index, [])

    def _roll_back(self, done: list[Executed]) -> list[AcceptedRequest]:
        """Let all wait as they did before the batch under way; its requests, but for those that have left since."""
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
        """Everything up to `index` is committed, and applied: answer those who waited for it, and go on."""
        if self._in_flight is not None and index >= self._in_flight[0]:
            _, done = self._in_flight
            self._in_flight = None
            self._free(done)
            self._reply(done)
            self._execute_waiting()
            self._expire_some()

    def confirmed(self, number: int) -> None:
        """This node led when that confirmation was asked for, and so at all before."""
        while self._unconfirmed and self._unconfirmed[0][0] <= number:
            self._reply(self._unconfirmed.popleft()[1])

    def _occupy(self, requests: Iterable[AcceptedRequest]) -> None:
        for request in requests:
            self._busy[request.client] = self._busy.get(request.client, 0) + 1

    def _free(self, done: list[Executed]) -> None:
        busy = self._busy
        for request, _ in done:
            if others := busy.pop(request.client) - 1:
                busy[request.client] = others

    def _reply(self, done: list[Executed]) -> None:
        """Tell each node what it asked; and keep that until it has arrived."""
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
