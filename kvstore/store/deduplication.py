"""Request deduplication on the leader: a sequence number and a reply cache per gateway, kept for one term."""

from typing import Final

from msgspec import UNSET

from messages.ids import Instant, NodeId
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward

BLOCKED_REPLY_CHARACTERS: Final = 64_000_000
"""Maximum size of the cached replies to blocked requests, in characters per gateway; one more reply may exceed it."""

OUT_OF_ORDER_MAX: Final = 100
"""Maximum number of messages buffered after a gap in sequence numbers, as when a large message is late."""


class RequestDeduplicator:
    """The deduplication state for one gateway process: its highest accepted sequence number, and unacknowledged
    replies.

    Requests are accepted in the order of their sequence numbers, each once. So a client's requests take effect in
    order, and none takes effect twice, whatever is resent.
    """

    def __init__(self, name: str, node: NodeId) -> None:
        self.name: Final = name
        self.node: Final = node
        self.taken = 0
        self._replies: Final[dict[int, str]] = {}
        self._blocked_replies: Final[dict[int, str]] = {}
        """Cached replies to requests that were blocked, by sequence number."""
        self._blocked_characters = 0
        self._settled = 0
        self.last_contact_at = Instant(0.0)
        """The time of the latest message from this gateway."""
        self._out_of_order: Final[dict[int, Forward]] = {}

    def take(self, forward: Forward) -> list[tuple[int, ForwardedRequest]]:
        """Return the new requests that are next in sequence, with their numbers; buffer a message after a gap."""
        self._settle(forward.settled)
        if forward.waiting is not UNSET:
            self._settle_blocked(forward.settled, frozenset(forward.waiting))
        if forward.unanswered is not UNSET:
            for number in self._replies.keys() - forward.unanswered:
                if number < forward.first:
                    del self._replies[number]
        new: list[tuple[int, ForwardedRequest]] = []
        waiting: Forward | None = forward
        while waiting is not None:
            if waiting.first > self.taken + 1:
                self._wait(waiting)
                break
            fresh = waiting.asked[self.taken + 1 - waiting.first :]
            new += enumerate(fresh, self.taken + 1)
            self.taken += len(fresh)
            waiting = self._next() if self._out_of_order else None
        return new

    def _next(self) -> Forward | None:
        """Remove and return a buffered message that no longer follows a gap, if there is one."""
        first = min(self._out_of_order)
        return None if first > self.taken + 1 else self._out_of_order.pop(first)

    def _wait(self, forward: Forward) -> None:
        if len(self._out_of_order) < OUT_OF_ORDER_MAX:
            self._out_of_order[forward.first] = forward

    def _settle(self, settled: int) -> None:
        """Drop the cached replies up to sequence number `settled`, which the gateway has acknowledged."""
        numbers, drop = range(self._settled + 1, min(settled, self.taken) + 1), self._replies.pop
        self._settled += len(numbers)
        for number in numbers:
            drop(number, None)

    def _settle_blocked(self, settled: int, waiting: frozenset[int]) -> None:
        """Drop the cached replies to acknowledged blocked requests that the gateway no longer lists as waiting."""
        for number in [each for each in self._blocked_replies if each <= settled and each not in waiting]:
            self._drop_blocked_reply(number)

    def cache_reply(self, number: int, reply: str) -> None:
        """Cache a reply until it is acknowledged. A repeated notice that a request is blocked needs no caching."""
        if number > self._settled:
            self._replies[number] = reply

    def cache_blocked_reply(self, number: int, reply: str) -> None:
        """Cache the final reply to a request that was blocked, as in BLPOP.

        It needs a separate cache, because the gateway acknowledged this sequence number when it learned of the block.
        """
        while self._blocked_characters > BLOCKED_REPLY_CHARACTERS:
            self._drop_blocked_reply(next(iter(self._blocked_replies)))
        self._blocked_replies[number] = reply
        self._blocked_characters += len(reply)

    def _drop_blocked_reply(self, number: int) -> None:
        self._blocked_characters -= len(self._blocked_replies.pop(number))

    def has_lost(self, number: int) -> bool:
        """Return True if no reply is cached for this formerly blocked request."""
        return number not in self._blocked_replies

    def cached_replies(self) -> tuple[tuple[int, str], ...]:
        """Return all cached replies, which may not have arrived, in the order of their sequence numbers."""
        return tuple(sorted((self._replies | self._blocked_replies).items()))
