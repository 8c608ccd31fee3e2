"""The output of one client connection: replies in request order, with pushed messages between them."""

from typing import Final

from kvstore.connections.awaited import Awaited, Blocked
from kvstore.connections.backpressure import SHORT_REPLY_MAX, Backpressure


class ReplyQueue:
    """Numbers the requests of one connection, accepts their replies in any order, and sends them in request order."""

    def __init__(self, backpressure: Backpressure) -> None:
        self.backpressure: Final = backpressure
        self.started = 0
        """Number of requests that have started, which is also the position of the next one."""
        self.replied = 0
        """Number of requests whose replies were appended, in order, to `ready`."""
        self.batched_replies = 0
        """Number of replies that `replied` omits because it counts a batch as one request, less the repeated ones."""
        self.awaited: Awaited | None = None
        """The request that must complete before any other starts."""
        self.is_evicted = False
        """True if the connection closes without a reply to its blocking request."""
        self.muted: Final[set[int]] = set()
        """The positions of the requests whose replies are dropped, after CLIENT REPLY OFF or SKIP."""
        self.has_dropped_reply = False
        """True if a reply was dropped since the gateway last cleared this flag."""
        self._out_of_order: Final[dict[int, str]] = {}
        """By position, replies that wait for the replies to earlier requests."""
        self.ready: Final[list[str]] = []
        """The output that can be sent now."""
        self._deferred: Final[dict[int, list[str]]] = {}
        """Pushed messages that are held back, keyed by the number of requests that must have their replies first."""

    @property
    def is_blocking(self) -> bool:
        """True while a blocking request is in flight."""
        return isinstance(self.awaited, Blocked)

    def push_now(self, text: str) -> None:
        """Send data that is not a reply, ahead of the replies to the requests in flight."""
        self.ready.append(text)

    def push(self, text: str) -> None:
        """Send data that is not a reply, after the replies to the requests in flight: one of those may have caused it.

        A blocking request delays nothing.
        """
        self._push_after(self.started - isinstance(self.awaited, Blocked), text)

    def push_invalidation(self, text: str) -> None:
        """Send an invalidation at once, and again after any replies that wait for an earlier one: it may concern them.

        It must not just wait with them, because the earlier request can take seconds in an outage.
        """
        self.ready.append(text)
        if self._out_of_order:
            self._push_after(max(self._out_of_order) + 1, text)

    def _push_after(self, after: int, text: str) -> None:
        if after > self.replied:
            self._deferred.setdefault(after, []).append(text)
        else:
            self.ready.append(text)

    def answer(self, position: int, text: str, count: int = 1) -> bool:
        """Accept the reply to the request at `position`, in any order; `text` is RESP with one character per byte.

        It covers `count` requests; 0 if their batch was rejected. Return True if it has to wait for an earlier reply.
        """
        backpressure = self.backpressure
        if not count or len(text) > SHORT_REPLY_MAX * count:
            backpressure.shrink()
        elif backpressure.window < backpressure.window_max:
            backpressure.grow(count)
        if position != self.replied:
            self._out_of_order[position] = text
            return True
        reply: str | None = text
        while reply is not None:
            if self.muted and self.replied in self.muted:
                self.muted.remove(self.replied)
                self.has_dropped_reply = True
            else:
                self.ready.append(reply)
            self.replied += 1
            if self._deferred:
                self.ready.extend(self._deferred.pop(self.replied, ()))
            reply = self._out_of_order.pop(self.replied, None) if self._out_of_order else None
        return False

    def outgoing(self) -> bytes:
        """Return and clear the bytes that are ready to be sent to the client."""
        if not self.ready:
            return b""
        data = "".join(self.ready).encode("latin-1")
        self.ready.clear()
        self.backpressure.unread_bytes += len(data)
        return data
