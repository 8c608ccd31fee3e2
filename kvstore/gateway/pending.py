"""Requests that a gateway has taken from its clients, and not answered: which were sent, and what became of them.

When a gateway asks about requests that its leader has not answered.

What clients are told when a leader is lost before it has answered: what was done, or that nobody knows.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Final

import msgspec
from msgspec import UNSET

from kvstore.commands.table import may_change
from messages.call import Call
from messages.forwarding import WAITS, Asked
from messages.ids import Instant, LogIndex

FORWARD_REQUESTS: Final = 10_000
FORWARD_CHARACTERS: Final = 1_000_000
"""A message to the leader holds so much at most, but for a single longer request."""

NO_OP: Final = Call(db=0, protocol=2, arguments=("TIME",))
"""Changes nothing, and may be asked by anybody."""


class PendingRequest(msgspec.Struct, kw_only=True, eq=False):
    """One request; `number` is its place among those of its connection. Its client hears of it by `due` at the latest.

    `is_awaited` is False when its client has been answered, or is gone: then nobody is to hear of it again.
    """

    connection: int
    number: int
    call: Call
    asked_at: Instant
    due: Instant
    waits_until: Instant | None = None
    """Where it may wait until there is something to take: for so long."""
    is_ending: bool = False
    """Whether the leader was told that it waits no longer."""
    ends: "tuple[int, PendingRequest] | None" = None
    """The request that is to wait no longer, and its number."""
    is_awaited: bool = True
    is_done: bool = False
    """Whether it is known to have been done, though not what it is to be answered."""

    def wait(self, milliseconds: int, late_s: float, then_s: float) -> Instant:
        """It may wait for so long until there is something to take, or, for 0, for ever, and then so long for that.

        It was asked up to `late_s` later than `asked_at` says. The answer is when to see to it.
        """
        self.waits_until = Instant(self.asked_at + late_s + (milliseconds / 1000 or math.inf))
        self.due = Instant(self.waits_until + then_s)
        return min(self.waits_until, Instant(self.asked_at + then_s))

    def abandon(self) -> None:
        """Nobody waits for it any more. If the leader has not got it yet, it is to get nothing in its place."""
        self.is_awaited = False
        self.call = NO_OP

    @property
    def asked(self) -> Asked:
        """As it is passed on."""
        ends = UNSET if self.ends is None else LogIndex(self.ends[0])
        return Asked(connection=self.connection, call=self.call, ends=ends)


class PendingRequests:
    """Owns them, in the order in which they were taken: those sent to this term's leader, and those behind them."""

    def __init__(self) -> None:
        self.sent: Final[dict[int, PendingRequest]] = {}
        """By their numbers within the term, which have no gaps."""
        self.unsent: Final[deque[PendingRequest]] = deque()
        self.parked: Final[dict[int, PendingRequest]] = {}
        """Those that were sent, and wait until there is something to take."""
        self._parked_for: Final[dict[int, int]] = {}
        """By connection, the number of its request that waits; there is one at most."""
        self._next = 1

    @property
    def next(self) -> int:
        """The number of the next one that is sent."""
        return self._next

    @property
    def settled(self) -> int:
        """Up to that number, no answer is missing any more."""
        return next(iter(self.sent), self._next) - 1

    def send(self, count: int) -> tuple[int, tuple[PendingRequest, ...]]:
        """The first `count` that wait leave now; from which number on, and which."""
        first = self._next
        if count < len(self.unsent):
            leaving = tuple(self.unsent.popleft() for _ in range(count))
        else:
            leaving = tuple(self.unsent)
            self.unsent.clear()
        self.sent.update(enumerate(leaving, first))
        self._next += len(leaving)
        return first, leaving

    def begin_term(self) -> tuple[PendingRequest, ...]:
        """All that was sent in the old one, in order; numbers begin anew."""
        sent = tuple(request for _, request in sorted((self.sent | self.parked).items()) if request.ends is None)
        for request in sent:
            request.is_ending = False
        self.sent.clear()
        self.parked.clear()
        self._parked_for.clear()
        self._next = 1
        self._keep_unsent(lambda request: request.ends is None)  # what these end had a number of the old term
        return sent

    def get(self, number: int) -> PendingRequest | None:
        """The one with that number, if it was sent and has no answer."""
        return self.sent.get(number) or self.parked.get(number)

    def heard(self, number: int, text: str, now: Instant, due: Instant) -> PendingRequest | None:
        """The one that this answers, if there is any; one that has to wait is parked, or, if nobody waits, ended."""
        request = self.sent.pop(number, None)
        if request is None:
            return self._unpark(number, text)
        if request.waits_until is None and request.ends is None:
            return request
        if request.ends is not None:
            return self._unpark(request.ends[0], text)
        if text == WAITS and request.waits_until is not None:
            self.parked[number] = request
            self._parked_for[request.connection] = number
            if not request.is_awaited:
                self._end(number, now, due)
            return None
        return request

    def _unpark(self, number: int, text: str) -> PendingRequest | None:
        request = None if text == WAITS else self.parked.pop(number, None)
        if request is not None and self._parked_for.get(request.connection) == number:
            del self._parked_for[request.connection]
        return request

    def _end(self, number: int, now: Instant, due: Instant) -> None:
        """Have the leader give nothing to a request that waits, unless it has done so."""
        request = self.parked[number]
        if not request.is_ending:
            request.is_ending = True
            ending = PendingRequest(connection=0, number=0, call=NO_OP, asked_at=now, due=due, ends=(number, request))
            self.unsent.append(ending)
        if not request.is_awaited:
            self._unpark(number, "gone")

    def is_parked(self, connection: int) -> bool:
        """Whether the leader has found nothing to take for a blocking request of this connection."""
        return connection in self._parked_for

    def leave(self, connection: int, now: Instant, due: Instant) -> None:
        """A client has gone: what it asked for may be done all the same, but it takes nothing that it waits for."""
        for request in chain(self.sent.values(), self.unsent):
            if request.connection == connection:
                request.abandon()
        number = self._parked_for.get(connection)
        if number is not None:
            self.parked[number].abandon()
            self._end(number, now, due)

    def end_waiting(self, now: Instant, due: Instant) -> Instant | None:
        """Let those go whose time is over; when it is for the next of them."""
        expired = [number for number, request in self.parked.items() if (request.waits_until or now) <= now]
        for number in expired:
            self._end(number, now, due)
        waiting = (each for each in self.parked.values() if not each.is_ending)
        return min((each.waits_until for each in waiting if each.waits_until is not None), default=None)

    @property
    def count(self) -> int:
        """How many there are."""
        return len(self.sent) + len(self.unsent)

    def drop_unsent(self, now: Instant) -> list[PendingRequest]:
        """Forget what nobody waits for any more, and what has waited for too long to be sent; the latter is told."""
        overdue = [request for request in self.unsent if request.due <= now and request.ends is None]
        self._keep_unsent(lambda request: request.ends is not None or (request.is_awaited and request.due > now))
        return overdue

    def _keep_unsent(self, is_kept: Callable[[PendingRequest], bool]) -> None:
        if not all(map(is_kept, self.unsent)):
            kept = tuple(filter(is_kept, self.unsent))
            self.unsent.clear()
            self.unsent.extend(kept)

    @property
    def oldest(self) -> tuple[int, PendingRequest] | None:
        """Of those that were sent, and not answered, the first; and its number."""
        return next(iter(self.sent.items()), None)

    def all_sent(self) -> Iterator[PendingRequest]:
        """Those that wait until there is something to take, too."""
        return chain(self.sent.values(), self.parked.values())


def count_fitting(requests: Iterable[PendingRequest]) -> int:
    """How many of these go into one message to the leader."""
    count = characters = 0
    for request in requests:
        if count == FORWARD_REQUESTS or characters >= FORWARD_CHARACTERS:
            break
        count += 1
        characters += request.call.characters
    return count


RETRY_AFTER_S: Final = 0.3
"""When a request was not answered for so long, it is sent again if it was lost, and the leader is asked about it."""

BACKOFF_MAX_S: Final = 1.0
"""The leader is asked for an answer again after twice the time, but no more than this later."""


class RetryTimer:
    """Knows when the last one was, and how long an answer is waited for: it may be large, and only slow to come."""

    def __init__(self) -> None:
        self._last_at = Instant(0.0)
        self._number, self._timeout_s = 0, RETRY_AFTER_S

    def is_due(self, asked_at: Instant, now: Instant) -> bool:
        """Whether to see to the oldest request, which was asked at `asked_at`; if so, that is done now."""
        is_due = now >= max(asked_at, self._last_at) + RETRY_AFTER_S
        if is_due:
            self._last_at = now
        return is_due

    def should_request_reply(self, number: int, waited_s: float) -> bool:
        """Whether to ask for the answer to the request `number`; if so, the next time is later."""
        if self._number == number and waited_s < self._timeout_s:
            return False
        self._number, self._timeout_s = number, waited_s + min(waited_s, BACKOFF_MAX_S)
        return True


UNKNOWN: Final = "UNKNOWN the leader was lost before it answered: this may have been done, or may still be"
LOST: Final = "UNKNOWN this was done, but its answer was lost with the leader"
READ_LOST: Final = "UNAVAILABLE the answer was lost with the leader, and nothing was changed: ask again"
NOT_EXECUTED: Final = "UNAVAILABLE no leader is heard here: nothing was done"


def lost_reply_error(request: PendingRequest) -> str:
    """What to say when it was done, and nobody knows the answer."""
    return LOST if may_change(request.call) else READ_LOST


def unknown_outcome_error(request: PendingRequest) -> str:
    """What to say when nobody knows whether the leader has done it."""
    return UNKNOWN if may_change(request.call) else READ_LOST
