"""Request deduplication on the leader: a sequence number and a reply cache per gateway, kept for one term."""

from typing import Final

from msgspec import UNSET

from messages.ids import NEVER, Instant, NodeId, SequenceNumber
from messages.kvstore.forwarding import ForwardedRequest, numbered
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
        self.accepted = SequenceNumber(0)
        self._replies: Final[dict[SequenceNumber, str]] = {}
        self._blocked_replies: Final[dict[SequenceNumber, str]] = {}
        """Cached replies to requests that were blocked, by sequence number."""
        self._blocked_characters = 0
        self._settled = 0
        self.last_contact_at = Instant(0.0)
        """The time of the latest message from this gateway."""
        self._out_of_order: Final[dict[SequenceNumber, Forward]] = {}

    def accept(self, forward: Forward) -> list[tuple[SequenceNumber, ForwardedRequest]]:
        """Return the new requests that are next in sequence, with their numbers; buffer a message after a gap."""
        self._settle(forward.settled)
        if forward.waiting is not UNSET:
            self._settle_blocked(forward.settled, frozenset(forward.waiting))
        if forward.unanswered is not UNSET:
            for number in self._replies.keys() - forward.unanswered:
                if number < forward.first:
                    del self._replies[number]
        new: list[tuple[SequenceNumber, ForwardedRequest]] = []
        waiting: Forward | None = forward
        while waiting is not None:
            if waiting.first > self.accepted + 1:
                self._wait(waiting)
                break
            fresh = waiting.asked[self.accepted + 1 - waiting.first :]
            new += numbered(fresh, self.accepted + 1)
            self.accepted = SequenceNumber(self.accepted + len(fresh))
            waiting = self._next() if self._out_of_order else None
        return new

    def note_contact(self, at: Instant) -> float:
        """Note a message from this gateway, and return the seconds since the previous one."""
        silent_s, self.last_contact_at = at - self.last_contact_at, at
        return silent_s

    def forget_contact(self) -> None:
        """Treat this gateway as silent until its next message."""
        self.last_contact_at = NEVER

    def _next(self) -> Forward | None:
        """Remove and return a buffered message that no longer follows a gap, if there is one."""
        first = min(self._out_of_order)
        return None if first > self.accepted + 1 else self._out_of_order.pop(first)

    def _wait(self, forward: Forward) -> None:
        if len(self._out_of_order) < OUT_OF_ORDER_MAX:
            self._out_of_order[forward.first] = forward

    def _settle(self, settled: SequenceNumber) -> None:
        """Drop the cached replies up to sequence number `settled`, which the gateway has acknowledged."""
        numbers, drop = range(self._settled + 1, min(settled, self.accepted) + 1), self._replies.pop
        self._settled += len(numbers)
        for number in map(SequenceNumber, numbers):
            drop(number, None)

    def _settle_blocked(self, settled: SequenceNumber, waiting: frozenset[SequenceNumber]) -> None:
        """Drop the cached replies to acknowledged blocked requests that the gateway no longer lists as waiting."""
        for number in [each for each in self._blocked_replies if each <= settled and each not in waiting]:
            self._drop_blocked_reply(number)

    def cache_reply(self, number: SequenceNumber, reply: str) -> None:
        """Cache a reply until it is acknowledged. A repeated notice that a request is blocked needs no caching."""
        if number > self._settled:
            self._replies[number] = reply

    def cache_blocked_reply(self, number: SequenceNumber, reply: str) -> None:
        """Cache the final reply to a request that was blocked, as in BLPOP.

        It needs a separate cache, because the gateway acknowledged this sequence number when it learned of the block.
        """
        while self._blocked_characters > BLOCKED_REPLY_CHARACTERS:
            self._drop_blocked_reply(next(iter(self._blocked_replies)))
        self._blocked_replies[number] = reply
        self._blocked_characters += len(reply)

    def _drop_blocked_reply(self, number: SequenceNumber) -> None:
        self._blocked_characters -= len(self._blocked_replies.pop(number))

    def has_lost(self, number: SequenceNumber) -> bool:
        """Return True if no reply is cached for this formerly blocked request."""
        return number not in self._blocked_replies

    def cached_replies(self) -> tuple[tuple[SequenceNumber, str], ...]:
        """Return all cached replies, which may not have arrived, in the order of their sequence numbers."""
        return tuple(sorted((self._replies | self._blocked_replies).items()))
