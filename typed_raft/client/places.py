"""The limit on the connections of one client for requests that do not block, and the queue of those beyond it.

A request holds a *place* while it has a connection of its own. The requests of locks and ephemeral keys have places of
their own, so that no burst of the application delays a renewal.

These take no place, because they keep their connection for as long as the application likes: blocking commands,
subscribers, a pipeline after `WATCH`, and `client()`. Neither does the main thread of a blocking client.
"""

import threading
from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from types import TracebackType
from typing import Final, Protocol, Self

import redis

from client_failover.commands import KINDS, kind_of
from typed_raft.client.errors import NoNodeError

PLACES: Final = 48


def may_block(commands: Iterable[Sequence[object]]) -> bool:
    """Return True if any of these commands of redis-py waits for another client."""
    return any(
        KINDS.get(_text(words[0]).lower()) == "blocking" and kind_of(list(map(_text, words))) == "blocking"
        for words in commands
    )


def _text(word: object) -> str:
    return word.decode("latin-1") if isinstance(word, bytes) else str(word)


class Event(Protocol):
    """An event of `threading` or of `asyncio`."""

    def set(self) -> None:
        """Wake the waiter."""


class Places:
    """A number of places, which requests get in their order of arrival. Any thread may use them."""

    def __init__(self) -> None:
        self._free = PLACES
        self._waiting: Final[OrderedDict[Claim[Event], None]] = OrderedDict()
        self._lock: Final = threading.RLock()  # a finalizer may send a request
        self.served_at = -float("inf")
        """The time at which a request with a place last got its reply."""

    def take(self, claim: Claim[Event]) -> None:
        """Give a request a place, or queue it."""
        with self._lock:
            if self._free:
                self._free, claim.has_place = self._free - 1, True
                return
        claim.prepare_to_wait()
        with self._lock:
            self._waiting[claim] = None
            self._pass_on()

    def leave(self, claim: Claim[Event]) -> None:
        """End a request's wait, or free its place."""
        with self._lock:
            self._waiting.pop(claim, None)
            self._free += claim.has_place
            self._pass_on()

    def _pass_on(self) -> None:
        while self._free and self._waiting:
            self._free -= 1
            claim, _ = self._waiting.popitem(last=False)
            claim.has_place = True
            claim.event.set()

    def close(self) -> None:
        """Fail the waiting requests."""
        with self._lock:
            while self._waiting:
                claim, _ = self._waiting.popitem()
                claim.is_closed = True
                claim.event.set()


class Claim[E: Event]:
    """One request's place, or its wait for one, during a `with` block.

    The request has been without service since `began_at`. Like one with a connection, it waits for as long as the
    cluster works, which the replies to the others show, and otherwise for `timeout_s`.
    """

    def __init__(
        self, places: Places, new_event: Callable[[], E], now: Callable[[], float], began_at: float, timeout_s: float
    ) -> None:
        self._places: Final = places
        self._new_event: Final = new_event
        self._now: Final = now
        self._began_at: Final = began_at
        self._timeout_s: Final = timeout_s
        self.has_place = self.is_closed = False
        self._event: E

    def __enter__(self) -> Self:
        self._places.take(self)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: TracebackType | None) -> None:
        if error is None or isinstance(error, redis.ResponseError):
            self._places.served_at = self._now()
        self._places.leave(self)

    def prepare_to_wait(self) -> None:
        """Create the event. Most requests need none."""
        self._event = self._new_event()

    @property
    def event(self) -> E:
        """The event that ends the wait."""
        return self._event

    @property
    def unserved_since(self) -> float:
        """The time from which the request's failover timeout counts."""
        return max(self._began_at, self._places.served_at)

    def seconds_to_wait(self) -> float:
        """Return the time until the next call, or 0 once the request has its place. Raises `NoNodeError`."""
        if self.has_place:
            return 0.0
        if self.is_closed:
            raise NoNodeError("UNAVAILABLE the client was closed")
        if (seconds := self.unserved_since + self._timeout_s - self._now()) <= 0:
            raise NoNodeError(
                f"UNAVAILABLE none of the client's {PLACES} connections has had a reply for {self._timeout_s:g} s"
            )
        return min(seconds, self._timeout_s, threading.TIMEOUT_MAX)
