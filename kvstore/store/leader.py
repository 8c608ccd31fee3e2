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
from kvstore.store.blocked_clients import Waiters
from kvstore.store.deduplication import Asker
from kvstore.store.state import Records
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

PORTION_BYTES: Final = 8_000_000
"""A message holds answers of so many bytes, and one more."""

ANSWER_FRAME_BYTES: Final = 128
"""More than everything around an answer can take, in a message or in an entry."""

Answer: TypeAlias = tuple[int, str]
"""The number of a request, and what it is answered."""


def portions(answers: Iterable[Answer]) -> Iterator[tuple[Answer, ...]]:
    """All of them, in their order; at least one portion, so that something is said."""
    portion: list[Answer] = []
    size = 0
    for answer in answers:
        if size >= PORTION_BYTES:
            yield tuple(portion)
            portion, size = [], 0
        portion.append(answer)
        size += ANSWER_FRAME_BYTES + bytes_at_most(answer[1])
    yield tuple(portion)


def bytes_at_most(text: str) -> int:
    """No fewer than a text takes in a message: long ones are attached, and JSON takes up to six bytes for a byte."""
    return len(text) if len(text) >= LONG else 6 * len(text)


SAID_AT_ONCE_MAX: Final = 64 * 1024 * 1024
"""A client that asks for much without reading gets answers of so many characters, and one more."""

ANSWER_KEPT_MAX: Final = 4096
"""A longer answer is not kept in the log: if the leader dies, who asked hears that it was done, and not more."""

TOO_MUCH: Final = "ERR the answers before this one are too long to be kept: read them first, and then ask again"

Client: TypeAlias = tuple[str, int]
"""The process of a node, and a connection to it."""


class Request(msgspec.Struct, frozen=True, kw_only=True, eq=False):
    """What a node passed on, and which client it is for: what one client asks takes effect in order."""

    asker: Asker
    number: int
    asked: Asked
    client: Client


Done: TypeAlias = tuple[Request, str]
"""A request, and its answer."""


def work_out(request: Request, batch: BatchExecutor, said: dict[Client, int]) -> str:
    """The answer; but not for a client that has asked for more than it could ever read at once, by what was `said`."""
    before = said.get(request.client, 0)
    if before >= SAID_AT_ONCE_MAX:
        return error(TOO_MUCH)
    answer = batch.execute(request.asked.call)
    said[request.client] = before + len(answer)
    return answer


def for_log(done: list[Done]) -> tuple[Answered, ...]:
    """What an entry says of the requests that were done in it."""
    return tuple(
        Answered(
            asker=request.asker.name,
            number=request.number,
            answer=answer if len(answer) <= ANSWER_KEPT_MAX else None,
        )
        for request, answer in done
    )


def kept_bytes(answer: str) -> int:
    """What an answer takes in an entry at most."""
    return ANSWER_FRAME_BYTES + (6 * len(answer) if len(answer) <= ANSWER_KEPT_MAX else 0)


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


SILENT_S: Final = 3.0
"""Who waits at a node that was not heard for so long is passed over until it is: maybe nobody is there any more."""


class LedTerm:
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
        records: Records,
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
        self._askers: Final[dict[str, Asker]] = {}
        self._waiting: Final[deque[Request]] = deque()
        """Those that may change something, and those behind them of the same clients."""
        self._busy: Final[dict[Client, int]] = {}
        """So many of each client's requests wait, or are in the entry under way."""
        self._waiters: Final = Waiters[tuple[str, int]]()
        """Those that have found nothing, by asker and number."""
        self._parked: Final[dict[tuple[str, int], Request]] = {}
        self._ended: Final[dict[tuple[str, int], Call]] = {}
        """What those of them have asked for that wait no longer, and were not told so yet."""
        self._under_way: tuple[LogIndex, list[Done]] | None = None
        self._last_batch: tuple[list[Request], list[Done]] = [], []
        """What was taken into it, in order, and which of these it has parked."""
        self._unconfirmed: Final[deque[tuple[int, list[Done]]]] = deque()
        self._confirmations = 0
        self._now = (Instant(0.0), 0, 0)
        """Monotonic time, cluster time, and its uncertainty in milliseconds."""
        self._is_expiring = False
        """Whether the next entry is to remove keys whose time is over."""
        self._has_overdue = False
        """Whether the last one that did so has left some."""
        self._is_resting = False
        """Whether scripts have kept the thread for long: until the alarm rings, it is for what other nodes say."""

    # --- what is asked -----------------------------------------------------------------------------------------

    def take(self, forwards: Iterable[Forward], at: Instant, unix_ms: int, uncertainty_ms: int = 0) -> None:
        """Take requests that came at `at`, in the order in which each node numbered them."""
        self._now = (at, unix_ms, uncertainty_ms)
        reads: list[Request] = []
        for forward in forwards:
            if forward.term != self.term:
                continue
            asker = self._asker(forward)
            for number, asked in asker.take(forward):
                if asked.ends is not UNSET:
                    self._leave((asker.name, asked.ends))
                client = asker.name, asked.connection
                request = Request(asker=asker, number=number, asked=asked, client=client)
                if client in self._busy or asked.ends is not UNSET or may_change(asked.call):
                    self._wait(request)
                else:
                    reads.append(request)
            if forward.first <= asker.taken + 1:  # else it may have said who waits no longer, and that is on its way
                self._hear(asker, at)
            if not forward.asked:
                self._tell(asker, (*self._lost(asker, forward), *next(portions(asker.answers()))))
        if reads:
            self._read(reads)
        self._go_on()

    def _asker(self, forward: Forward) -> Asker:
        asker = self._askers.get(forward.asker)
        if asker is None:
            asker = self._askers[forward.asker] = Asker(forward.asker, forward.src)
        return asker

    def _wait(self, request: Request) -> None:
        self._waiting.append(request)
        self._busy[request.client] = self._busy.get(request.client, 0) + 1

    # --- waiting for something to take -------------------------------------------------------------------------

    def _park(self, request: Request, waits: BlockedCommand) -> None:
        """Nothing is there to be taken: the request is answered when there is, before all that come later."""
        who = request.asker.name, request.number
        self._parked[who] = request
        self._waiters.add(who, request.asked.call, waits)

    def _hear(self, asker: Asker, at: Instant) -> None:
        """If it was silent for long, its clients were passed over, and something may be there by now."""
        was_silent, asker.heard_at = at - asker.heard_at > SILENT_S, at
        for who, request in tuple(self._parked.items()) if was_silent else ():
            if request.asker is asker and self._waiters.leave(who) is not None:
                self._wait(request)  # it stays parked until it is answered, or its answer would count as lost

    def _lost(self, asker: Asker, forward: Forward) -> Iterator[Answer]:
        """Requests whose client waits though they were answered, and nobody knows what."""
        for number in () if forward.waiting is UNSET else forward.waiting:
            is_told = (asker.name, number) in self._parked or not asker.has_lost(number)
            if number <= forward.settled and not is_told:
                yield number, error(LOST)

    def _is_heard(self, who: tuple[str, int]) -> bool:
        return self._now[0] - self._parked[who].asker.heard_at <= SILENT_S

    def _serve(self, batch: BatchExecutor, done: list[Done], kept: int) -> int:
        """Add those who wait for what has come to `done`, whose answers take `kept` bytes; how many they take then."""

        def has_room() -> bool:
            return batch.bytes + kept < BATCH_BYTES

        for who, answer in self._waiters.serve(batch, self._is_heard, has_room):
            request = self._parked[who]
            self._occupy((request,))
            done.append((request, answer))
            kept += kept_bytes(answer)
        return kept

    def _end(self, request: Request, number: int) -> str:
        """Time is over, or the client has gone; if nothing was given to it by now, nothing will be."""
        call = self._leave((request.asker.name, number))
        return WAITS if call is None else null_array(call.protocol)

    def _leave(self, who: tuple[str, int]) -> Call | None:
        """It is to be given nothing any more; what it has asked for, if it has been given nothing."""
        call = self._waiters.leave(who) or self._ended.get(who)
        if call is not None:
            self._ended[who] = call
        return call

    def _unpark(self, request: Request, answer: str) -> bool:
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

    def _read(self, requests: list[Request]) -> None:
        """Read from what is committed; a key whose time is over is removed first, as by a change."""
        batch = self._batch()
        said: dict[Client, int] = {}
        done = [(request, work_out(request, batch, said)) for request in requests]
        if batch.changes:  # whatever waits of the same clients was asked later
            self._waiting.extendleft(reversed(requests))
            self._occupy(requests)
        else:
            self._confirm(done, batch)

    def _go_on(self) -> None:
        """Work out what waits, up to a bound, unless the last batch is still to be committed."""
        while (self._waiting or self._waiters.are_owed) and self._under_way is None and not self._is_resting:
            batch, characters = self._batch(), 0
            said: dict[Client, int] = {}
            done: list[Done] = []
            self._last_batch = [], []
            taken, parked = self._last_batch
            self._waiters.begin()
            kept = self._serve(batch, done, 0) if self._waiters.are_owed else 0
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
                answer = work_out(request, batch, said)
                if batch.blocked is not None and batch.blocked.arguments is request.asked.call.arguments:
                    self._park(request, batch.blocked)
                    parked.append((request, WAITS))
                    continue
                done.append((request, answer))
                characters += request.asked.call.characters
                kept += kept_bytes(answer)
                if self._parked:
                    kept = self._serve(batch, done, kept)
            self._free(parked)
            self._answer(parked)
            if batch.changes:
                self._propose(batch, done)
            else:
                self._free(done)
                if done:
                    self._confirm(done, batch)
                self._is_resting = batch.steps >= BATCH_STEPS

    def _propose(self, batch: BatchExecutor, done: list[Done]) -> None:
        self._audit_failures(batch)
        after = self._records.last_applied
        answers = for_log(done)
        self._under_way = (LogIndex(after + 1), done)
        overdue = self._overdue(batch) if batch.bytes < BATCH_BYTES else ()
        made = entries.Batch(changes=overdue + batch.changes + self._said_of(overdue), answers=answers)
        self._consensus.tell(Propose(term=self.term, after=after, batch=made, needs=batch.needs, at=self._now[0]))

    def _confirm(self, done: list[Done], batch: BatchExecutor) -> None:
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
        self._is_resting = False
        self._go_on()
        self._expire_some()
        return self._is_expiring or self._has_overdue

    def _expire_some(self) -> None:
        if self._under_way is None and (overdue := self._overdue()):
            after = self._records.last_applied
            self._under_way = (LogIndex(after + 1), [])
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
        if self._under_way is not None and self._under_way[0] == index:
            self._waiting.extendleft(reversed(self._taken_back(self._under_way[1])))
            self._under_way = (index, [])

    def _taken_back(self, done: list[Done]) -> list[Request]:
        """Let all wait as they did before the batch under way; its requests, but for those that have left since."""
        if not done:
            return []
        taken, parked = self._last_batch
        self._waiters.take_back()
        left = {each for each, _ in parked if self._waiters.leave((each.asker.name, each.number)) is None}
        again = [request for request in taken if request not in left]
        self._free(done)
        self._occupy(again)
        return again

    def applied(self, index: LogIndex) -> None:
        """Everything up to `index` is committed, and applied: answer those who waited for it, and go on."""
        if self._under_way is not None and index >= self._under_way[0]:
            _, done = self._under_way
            self._under_way = None
            self._free(done)
            self._answer(done)
            self._go_on()
            self._expire_some()

    def confirmed(self, number: int) -> None:
        """This node led when that confirmation was asked for, and so at all before."""
        while self._unconfirmed and self._unconfirmed[0][0] <= number:
            self._answer(self._unconfirmed.popleft()[1])

    def _occupy(self, requests: Iterable[Request]) -> None:
        for request in requests:
            self._busy[request.client] = self._busy.get(request.client, 0) + 1

    def _free(self, done: list[Done]) -> None:
        busy = self._busy
        for request, _ in done:
            if others := busy.pop(request.client) - 1:
                busy[request.client] = others

    def _answer(self, done: list[Done]) -> None:
        """Tell each node what it asked; and keep that until it has arrived."""
        by_asker: defaultdict[Asker, list[Answer]] = defaultdict(list)
        for request, answer in done:
            if not self._parked or answer == WAITS or not self._unpark(request, answer):
                request.asker.answered(request.number, answer)
            by_asker[request.asker].append((request.number, answer))
        for asker, answers in by_asker.items():
            for portion in portions(answers):
                self._tell(asker, portion)

    def _tell(self, asker: Asker, answers: tuple[Answer, ...]) -> None:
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
