"""The limit on the connections of one client for requests that do not block, and the queue of those beyond it.

A request holds a *place* while it has a connection of its own. A client cannot know how many others use its node, so
it takes few connections unless the application has allowed more.

- A client has its *own* places: 48, but at most three quarters of `max_connections`.
- With `max_connections`, a client whose requests keep waiting *borrows* further places: one for every 32 requests that
  end meanwhile. So the cost of new connections stays a small part of the work, and a stalled node gets none.
- It uses borrowed places only while less than half of `max_connections` is in use for any purpose, and no node has
  failed or refused it recently. It has at most 1,000 places, or a sixth of the limit on open files. All clients of a
  process together borrow at most a quarter of that limit.
- Each second, it closes the additional connections that are idle, and lowers its limit accordingly. A request that
  finds `max_connections` used up waits for that, instead of failing.
- The requests of locks and ephemeral keys have separate places, so that no burst delays a renewal. They too are 48,
  but at most the rest of `max_connections`.

These take no place, because they keep their connection for as long as the application likes: blocking commands,
subscribers, a pipeline after `WATCH`, and `client()`. Neither does the main thread of a blocking client.
"""

import math
import threading
import weakref
from collections import OrderedDict
from collections.abc import Callable
from types import TracebackType
from typing import Final, Protocol, Self

import redis

from typed_raft.client.errors import NoNodeError, is_outage
from util.systems import open_files_max

PLACES_MAX: Final = 1000
OWN_MAX: Final = 48
NO_MAX_CONNECTIONS: Final = 2**31
"""The `max_connections` of a client that was given none."""
REQUESTS_PER_LOAN: Final = 32
SHRINK_S: Final = 1.0
_WAIT_S_MAX: Final = 3600.0

_borrowers: Final[weakref.WeakSet[Places]] = weakref.WeakSet()
"""The places of this process that have grown beyond their own."""


def new_places(
    max_connections: int, in_use: Callable[[], int], has_failure: Callable[[float], bool]
) -> tuple[Places, Places]:
    """Return the places of a client: for the application's requests, and for the requests with a time limit.

    `in_use` returns the number of the client's connections that are in use, with or without a place. `has_failure`
    returns True if a node has failed shortly before the given time.
    """
    files = open_files_max()
    own = min(OWN_MAX, max_connections - max_connections // 4)
    for_locks = min(OWN_MAX, max(max_connections - own, 1))
    most = min(PLACES_MAX, files // 6, max_connections // 2) if max_connections < NO_MAX_CONNECTIONS else own

    def has_room(now: float) -> bool:
        return in_use() < max_connections // 2 and not has_failure(now)

    return Places(own, most, files // 4, has_room), Places(for_locks, most // 2, files // 4, has_room)


class Event(Protocol):
    """An event of `threading` or of `asyncio`."""

    def set(self) -> None:
        """Wake the waiter."""


class Places:
    """A number of places, which requests get in their order of arrival. Any thread may use them.

    There are `own` places, and up to `most` at a time that `has_room`. The process may borrow `shared` ones in all.
    """

    def __init__(self, own: int, most: int, shared: int, has_room: Callable[[float], bool]) -> None:
        self.own: Final = own
        self._most: Final = most
        self._shared: Final = shared
        self._has_room: Final = has_room
        self.taken = self.borrowed = 0
        self._ended = 0
        """The number of requests that have ended while others waited."""
        self._shrinks_at = -math.inf
        self._waiting: Final[OrderedDict[Claim[Event], None]] = OrderedDict()
        self._lock: Final = threading.RLock()  # a finalizer may send a request
        self.served_at = -math.inf
        """The time at which a request with a place last got its reply."""

    def take(self, claim: Claim[Event]) -> None:
        """Give a request a place, or queue it."""
        with self._lock:
            if not self._waiting and self._has_free_place(claim.now):
                self.taken, claim.has_place = self.taken + 1, True
                return
        claim.prepare_to_wait()
        with self._lock:
            self._waiting[claim] = None
            self._pass_on(claim.now)

    def leave(self, claim: Claim[Event], outage_began_at: float) -> None:
        """End a request's wait, or free its place. `outage_began_at` is infinite unless it gave up in an outage."""
        with self._lock:
            self._waiting.pop(claim, None)
            if claim.has_place and self._waiting:
                self._borrow()
            self.taken -= claim.has_place
            self._pass_on(claim.now, outage_began_at)

    def _borrow(self) -> None:
        """Count a request that ends while others wait, and borrow a place if one is due and all are taken."""
        self._ended += 1
        is_due = self._ended % REQUESTS_PER_LOAN == 0 and self.own + self.borrowed <= self.taken < self._most
        if is_due and sum(each.borrowed for each in _borrowers) < self._shared:
            self.borrowed += 1
            _borrowers.add(self)

    def _has_free_place(self, now: Callable[[], float]) -> bool:
        return self.taken < self.own or (self.taken < self.own + self.borrowed and self._has_room(now()))

    def _pass_on(self, now: Callable[[], float], outage_began_at: float = math.inf) -> None:
        while self._waiting and self._has_free_place(now):
            self.taken += 1
            claim, _ = self._waiting.popitem(last=False)
            claim.receive_place(outage_began_at)

    def plan_shrinking(self, now: float) -> float:
        """Return the seconds after which the caller must call `shrink`; 0 if there is no need, or it is planned."""
        if not self.borrowed or now < self._shrinks_at:
            return 0.0
        self._shrinks_at = now + SHRINK_S
        return SHRINK_S

    def shrink(self) -> None:
        """Return the borrowed places that are free. The caller closes their connections."""
        with self._lock:
            self._shrinks_at, self.borrowed = -math.inf, min(self.borrowed, max(self.taken - self.own, 0))

    def close(self) -> None:
        """Fail the waiting requests, and return the borrowed places."""
        with self._lock:
            self.borrowed = 0
            while self._waiting:
                claim, _ = self._waiting.popitem()
                claim.is_closed = True
                claim.event.set()


class Claim[E: Event]:
    """One request's place, or its wait for one, during a `with` block.

    Only a request with a connection can tell a busy cluster from an outage. So the wait counts towards the failover
    timeout, `timeout_s`, only if the previous holder of the place has given up in an outage. A request with a time
    limit also fails once no request has had a reply for `limit_s`.

    `began_at` is set for a request that has already waited for a shared connection.
    """

    def __init__(
        self,
        places: Places,
        new_event: Callable[[], E],
        now: Callable[[], float],
        began_at: float | None,
        timeout_s: float,
        limit_s: float,
    ) -> None:
        self.places: Final = places
        self._new_event: Final = new_event
        self.now: Final = now
        self._began_at: Final = now() if began_at is None else began_at
        self._timeout_s: Final = timeout_s
        self._limit_s: Final = limit_s
        self.has_place = self.is_closed = False
        self.unserved_since = math.inf if began_at is None else max(began_at, places.served_at)
        """The time from which the request's failover timeout counts; infinite if it has not begun."""
        self._event: E

    def __enter__(self) -> Self:
        self.places.take(self)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: TracebackType | None) -> None:
        if error is None or isinstance(error, redis.ResponseError):
            self.places.served_at = self.now()
        self.places.leave(self, self.now() - self._timeout_s if is_outage(error) else math.inf)

    def prepare_to_wait(self) -> None:
        """Create the event. Most requests need none."""
        self._event = self._new_event()

    def receive_place(self, outage_began_at: float) -> None:
        """End the wait."""
        self.unserved_since, self.has_place = max(self._began_at, outage_began_at), True
        self._event.set()

    @property
    def event(self) -> E:
        """The event that ends the wait."""
        return self._event

    def seconds_to_wait(self) -> float:
        """Return the time until the next call, or 0 once the request has its place. Raises `NoNodeError`."""
        if self.has_place:
            return 0.0
        if self.is_closed:
            raise NoNodeError("UNAVAILABLE the client was closed")
        if (seconds := max(self._began_at, self.places.served_at) + self._limit_s - self.now()) <= 0:
            connections = f"the client's {self.places.taken} connections"
            raise NoNodeError(f"UNAVAILABLE none of {connections} has had a reply for {self._limit_s:g} s")
        return min(seconds, self._limit_s, _WAIT_S_MAX)
