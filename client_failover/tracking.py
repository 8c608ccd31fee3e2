"""Client-side caching on a resumable connection: passes on invalidations, and drops the cache if any may be missing.

A node tracks keys for one connection. So the application is told to drop its whole cache whenever that connection ends,
and also when the node is silent, because a frozen node sends no invalidations.
"""

import math
import re
from collections.abc import Callable
from enum import Enum, auto
from typing import Final, Protocol, TypeAlias

from client_failover.frames import ReplySplitter, split_array
from protocol.resp import invalidations
from protocol.resp.errors import NO_REDIRECT_TARGET
from protocol.resp.parser import Request
from protocol.resp.text import ascii_lower, integer

PING: Final[Request] = ["SESSION", "INVALIDATIONS"]
"""The request that precedes `CLIENT TRACKING`. It also serves as a ping, because a node accepts it in every state."""
PING_INTERVAL_S: Final = 0.4
PING_TIMEOUT_S: Final = 0.5
TRUSTED_S: Final = PING_INTERVAL_S + PING_TIMEOUT_S
"""Seconds for which a cache is trusted after the latest sign that its node was running."""

PUSH: Final = invalidations.PUSH.encode()
_DROP_ALL: Final = invalidations.encode(None, 3).encode()
_NO_REDIRECT: Final = "ERR REDIRECT needs the proxy or a plain connection to a node"
_AMBIGUOUS_REDIRECT: Final = (
    "ERR different nodes gave this client ID to several clients of the proxy; reconnect the target of REDIRECT"
)
_ID_IN_REPLY_TO: Final[dict[tuple[str, ...], re.Pattern[bytes]]] = {
    ("client", "id"): re.compile(rb"\A:(\d+)\r\n"),
    ("client", "info"): re.compile(rb"\A[$=]\d+\r\n(?:txt:)?id=(\d+) "),
    ("hello",): re.compile(rb"\r\nid\r\n:(\d+)\r\n"),
}


class Receiver(Protocol):
    """The state of a connection that decides which invalidations it can receive."""

    @property
    def user(self) -> str:
        """The name of the user that has logged in."""

    @property
    def is_subscribed(self) -> bool:
        """True if the connection has any subscription."""

    def is_resp3(self) -> bool:
        """Return True after HELLO 3."""


ClientIds: TypeAlias = dict[int, list["Tracking"]]
"""The connections by each ID that a reply has given them. Only the IDs of circuits differ between nodes."""


class Mode(Enum):
    """OFF <-> TRACKED <-> DETACHED, and from DETACHED to OFF. Any mode ends in CLOSED."""

    OFF = auto()
    TRACKED = auto()
    """The current node tracks the connection's keys."""
    DETACHED = auto()
    """Tracking is on, but its node is lost, and the next one has not accepted the options yet."""
    CLOSED = auto()


class Tracking:
    """The tracking options of one application connection, and its part as the target of a `REDIRECT`.

    `deliver` queues data for the application, and `flush` sends it after another connection has queued some. `ids` has
    the possible targets of a `REDIRECT`; None if connections cannot reach each other.
    """

    def __init__(
        self, receiver: Receiver, deliver: Callable[[bytes], None], flush: Callable[[], None], ids: ClientIds | None
    ) -> None:
        self._receiver: Final = receiver
        self._deliver = deliver
        self._flush: Final = flush
        self._client_ids: Final = ids
        self._ids: Final[set[int]] = set()
        self._mode = Mode.OFF
        self.is_on = False
        """True from `CLIENT TRACKING ON` until it is turned off. Every request reads it several times."""
        self._flags: list[str] = []
        self._prefixes: Final[dict[str, None]] = {}
        self._redirect: tuple[int, Tracking] | None = None
        self._has_cached = False
        """True if the application has had a reply since it last dropped its cache."""
        self._confirmed_at = 0.0
        """The latest time at which the node is known to have been running, or the cache was dropped."""
        self._may_lack_caching = False
        """True if the node may have applied the application's `CLIENT CACHING` to another request, or to none."""

    def divert(self, handler: Callable[[bytes], None]) -> None:
        """Pass each invalidation to `handler` as soon as it arrives, instead of delivering it among the replies."""
        self._deliver = handler

    # --- commands ----------------------------------------------------------------------------------------------

    def learn_id(self, request: Request, reply: bytes) -> None:
        """Take note of the connection's ID, if the reply to this request gives it."""
        words = tuple(map(ascii_lower, request[:2]))
        pattern = _ID_IN_REPLY_TO.get(words) or _ID_IN_REPLY_TO.get(words[:1])
        if pattern is not None and (found := pattern.search(reply)):
            self.note_id(int(found[1]))

    def note_id(self, number: int) -> None:
        """Add an ID. Those from earlier nodes stay valid, because the application may have kept any of them.

        The ID 0 stands for none: a proxy gives it to every client during an outage.
        """
        if self._client_ids is not None and number and number not in self._ids:
            self._ids.add(number)
            self._client_ids.setdefault(number, []).append(self)

    def _forget_ids(self) -> None:
        while (ids := self._client_ids) is not None and self._ids:
            ids[number := self._ids.pop()].remove(self)
            if not ids[number]:
                del ids[number]

    def target_of(self, request: Request) -> tuple[int, Tracking] | None:
        """Return the target of the `REDIRECT` in `CLIENT TRACKING`, if any.

        Raise `LookupError`, with the error for the application, unless exactly one connection has that ID.
        """
        number = integer(dict(_options(request)).get("redirect", ""))
        if number is None:
            return None
        if self._client_ids is None:
            raise LookupError(_NO_REDIRECT)
        found = self._client_ids.get(number, [])
        if len(found) != 1:
            raise LookupError(_AMBIGUOUS_REDIRECT if found else NO_REDIRECT_TARGET)
        return number, found[0]

    def record(self, request: Request, target: tuple[int, Tracking] | None) -> None:
        """Take note of a `CLIENT TRACKING` that the node has accepted."""
        if ascii_lower(request[2]) == "off":
            return self.stop()
        options = _options(request)
        self._mode, self.is_on = Mode.TRACKED, True
        self._flags, self._redirect = [name for name, _ in options if name not in {"prefix", "redirect"}], target
        if self.is_broadcast:
            self._prefixes.update(dict.fromkeys([value for name, value in options if name == "prefix"] or [""]))
        return None

    def stop(self) -> None:
        """Turn tracking off."""
        self.is_on = self._has_cached = self._may_lack_caching = False
        self._mode, self._flags, self._redirect = Mode.OFF, [], None
        self._prefixes.clear()

    def close(self) -> None:
        """Note the end of the application's connection."""
        self.stop()
        self._forget_ids()
        self._mode = Mode.CLOSED

    def request(self) -> Request:
        """Return the request that restores the options on another node."""
        prefixes = [word for each in self._prefixes if "" not in self._prefixes for word in ("PREFIX", each)]
        redirect = [] if self._redirect is None else ["REDIRECT", str(self._redirect[0])]
        return ["CLIENT", "TRACKING", "ON", *self._flags, *prefixes, *redirect]

    @property
    def is_broadcast(self) -> bool:
        """True in the mode BCAST. The cache may then be filled through other connections, at any time."""
        return "bcast" in self._flags

    # --- invalidations -----------------------------------------------------------------------------------------

    def forward(self, push: bytes) -> None:
        """Pass an invalidation from the node to the application, or to the target of its `REDIRECT`."""
        target = self if self._redirect is None else self._redirect[1]
        if target._mode is Mode.CLOSED:
            if self._redirect is not None and self._receiver.is_resp3():
                self._deliver(invalidations.broken_redirect(self._redirect[0]).encode())
            return
        if target._receiver.user != self._receiver.user:  # that user may have no permission for the keys
            push = _DROP_ALL
        if target._receiver.is_resp3():
            target._deliver(push)
        elif self._redirect is not None and target._receiver.is_subscribed:
            in_resp2 = invalidations.MESSAGE.encode() + push.removeprefix(PUSH)
            target._deliver(invalidations.encode(None, 2).encode() if push == _DROP_ALL else in_resp2)
        if target is not self:
            target._flush()

    def drop_cache(self, now: float) -> None:
        """Tell the application to drop its whole cache, if it is tracking."""
        if self.is_on:
            self._has_cached, self._confirmed_at = False, now
            self.forward(_DROP_ALL)

    def note_reply(self, request: Request, now: float, *, is_in_transaction: bool) -> None:
        """Take note that the application has the reply to a request, and may cache it."""
        self._has_cached = True
        if self._may_lack_caching and not is_in_transaction and ascii_lower(request[0]) != "client":
            self._may_lack_caching = False
            self.drop_cache(now)

    def doubt_caching(self) -> None:
        """Drop the cache after the next command, because the node may be wrong about whether to track its keys."""
        self._may_lack_caching = "optin" in self._flags or "optout" in self._flags

    def note_detached(self, now: float) -> None:
        """Take note that the connection to the node has ended."""
        if self._mode is Mode.TRACKED:
            self._mode = Mode.DETACHED
            self.drop_cache(now)
            self.doubt_caching()

    def note_restored(self, now: float) -> None:
        """Take note that another node has accepted the options."""
        self._mode = Mode.TRACKED
        if self.is_broadcast:
            self.drop_cache(now)

    # --- silence -----------------------------------------------------------------------------------------------

    def confirm(self, at: float) -> None:
        """Take note that the node was running at a time."""
        if self._mode is Mode.TRACKED:
            self._confirmed_at = max(self._confirmed_at, at)

    @property
    def ping_due(self) -> float:
        """The time at which an idle connection must ask its node for a sign of life."""
        return self._confirmed_at + PING_INTERVAL_S if self._has_cached or self.is_broadcast else math.inf

    @property
    def trusted_until(self) -> float:
        """The time until which the cache may be used without a further sign of life."""
        return self.ping_due + PING_TIMEOUT_S


def keys_in(push: bytes) -> list[bytes] | None:
    """Return the keys that an invalidation names; None for all keys."""
    count, items = split_array(push.removeprefix(PUSH))
    return None if count < 0 else [each.partition(b"\r\n")[2][:-2] for each in ReplySplitter().feed(items)]


def _options(request: Request) -> list[tuple[str, str]]:
    """Return the options of `CLIENT TRACKING` in lower case, each with its argument if it has one."""
    words = iter(request[3:])
    return [(name, next(words, "") if name in {"prefix", "redirect"} else "") for name in map(ascii_lower, words)]
