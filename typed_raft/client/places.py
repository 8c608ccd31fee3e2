"""The limit on the connections of one client for requests that do not block, and the queue of those beyond it.

A request holds a *place* while it has a connection of its own. The limit only keeps the process from running out of
files, and the client from running out of `max_connections`.

- A client always has its *own* places: 48, but at most 1/32 of the limit on open files and half of `max_connections`.
- It gets further ones while less than half of `max_connections` is in use for any purpose, up to 1,000 or a sixth of
  the limit on open files. All clients of a process together have a quarter of that limit as further places.
- While a client has further places, it closes its surplus of idle connections each second, and returns their places.
  So a past burst uses up neither the files of the process nor a node's `maxclients`.
- The requests of locks and ephemeral keys have separate places, up to half as many, so that no burst delays a renewal.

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
SHRINK_S: Final = 1.0
_WAIT_S_MAX: Final = 3600.0

_borrowers: Final[weakref.WeakSet[Places]] = weakref.WeakSet()
"""The places of this process that have grown beyond their own."""


def new_places(max_connections: int, in_use: Callable[[], int]) -> tuple[Places, Places]:
    """Return the places of a client: for the application's requests, and for the requests with a time limit.

    `in_use` returns the number of the client's connections that are in use, with or without a place.
    """
    files = open_files_max()

    def up_to(most: int) -> Places:
        own = max(min(most, OWN_MAX, files // 32), 1)
        return Places(own, most, files // 4, lambda: in_use() < max_connections // 2)

    most = min(PLACES_MAX, files // 6, max_connections // 2)
    return up_to(most), up_to(most // 2)


class Event(Protocol):
    """An event of `threading` or of `asyncio`."""

    def set(self) -> None:
        """Wake the waiter."""


class Places:
    """A number of places, which requests get in their order of arrival. Any thread may use them.

    There are `own` places, and up to `most` while `pool_has_room`. The process has `shared` further ones in all.
    """

    def __init__(self, own: int, most: int, shared: int, pool_has_room: Callable[[], bool]) -> None:
        self.own: Final = own
        self._most: Final = most
        self._shared: Final = shared
        self._pool_has_room: Final = pool_has_room
        self.taken = self.borrowed = 0
        self._shrinks_at = -math.inf
        self._waiting: Final[OrderedDict[Claim[Event], None]] = OrderedDict()
        self._lock: Final = threading.RLock()  # a finalizer may send a request
        self.served_at = -math.inf
        """The time at which a request with a place last got its reply."""

    def take(self, claim: Claim[Event]) -> None:
        """Give a request a place, or queue it."""
        with self._lock:
            if not self._waiting and self._find_place():
                self.taken, claim.has_place = self.taken + 1, True
                return
        claim.prepare_to_wait()
        with self._lock:
            self._waiting[claim] = None
            self._pass_on()

    def leave(self, claim: Claim[Event], outage_began_at: float) -> None:
        """End a request's wait, or free its place. `outage_began_at` is infinite unless it gave up in an outage."""
        with self._lock:
            self._waiting.pop(claim, None)
            self.taken -= claim.has_place
            self._pass_on(outage_began_at)

    def _find_place(self) -> bool:
        """Return True if a place is free, or could be borrowed from those of the process."""
        if self.taken < self.own:
            return True
        if self.taken >= self._most or not self._pool_has_room():
            return False
        if self.taken == self.own + self.borrowed and sum(each.borrowed for each in _borrowers) < self._shared:
            self.borrowed += 1
            _borrowers.add(self)
        return self.taken < self.own + self.borrowed

    def _pass_on(self, outage_began_at: float = math.inf) -> None:
        while self._waiting and self._find_place():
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
        """Return the borrowed places that are free. The caller leaves only `own` idle connections open."""
        with self._lock:
            self._shrinks_at, self.borrowed = -math.inf, min(self.borrowed, self.taken)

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
        self._now: Final = now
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
            self.places.served_at = self._now()
        self.places.leave(self, self._now() - self._timeout_s if is_outage(error) else math.inf)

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
        if (seconds := max(self._began_at, self.places.served_at) + self._limit_s - self._now()) <= 0:
            connections = f"the client's {self.places.taken} connections"
            raise NoNodeError(f"UNAVAILABLE none of {connections} has had a reply for {self._limit_s:g} s")
        return min(seconds, self._limit_s, _WAIT_S_MAX)
