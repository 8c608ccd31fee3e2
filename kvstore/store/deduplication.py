"""What a leader remembers of the nodes that pass requests on to it, for as long as its term lasts."""

from collections.abc import Iterator
from typing import Final

from msgspec import UNSET

from messages.forwarding import Asked
from messages.ids import Instant, NodeId
from messages.wire import Forward

BLOCKED_REPLY_CHARACTERS: Final = 64_000_000
"""So much of what those are answered in the end is kept until it has arrived, and one answer more."""

OUT_OF_ORDER_MAX: Final = 100
"""So many messages may wait for one before them; large ones travel by a way of their own, and may be late."""


class RequestDeduplicator:
    """One process of a node: which of its requests were taken, and what those were answered that it may still miss.

    Requests are taken in the order of their numbers, each once. So what one client asks takes effect in its order, and
    nothing twice, whatever is sent again.
    """

    def __init__(self, name: str, node: NodeId) -> None:
        self.name: Final = name
        self.node: Final = node
        self.taken = 0
        self._answers: Final[dict[int, str]] = {}
        self._blocked_replies: Final[dict[int, str]] = {}
        """Answers to requests that had to wait."""
        self._blocked_characters = 0
        self._settled = 0
        self.last_contact_at = Instant(0.0)
        """When it has said something last."""
        self._out_of_order: Final[dict[int, Forward]] = {}

    def take(self, forward: Forward) -> Iterator[tuple[int, Asked]]:
        """Those requests that are new, and have none missing before them."""
        self._settle(forward.settled)
        if forward.waiting is not UNSET:
            self._settle_blocked(forward.settled, frozenset(forward.waiting))
        waiting: Forward | None = forward
        while waiting is not None:
            if waiting.first > self.taken + 1:
                self._wait(waiting)
                return
            for number, asked in enumerate(waiting.asked, waiting.first):
                if number > self.taken:
                    self.taken = number
                    yield number, asked
            waiting = self._next() if self._out_of_order else None

    def _next(self) -> Forward | None:
        """One that came early, and begins with what was taken by now, or right behind it."""
        first = min(self._out_of_order)
        return None if first > self.taken + 1 else self._out_of_order.pop(first)

    def _wait(self, forward: Forward) -> None:
        if len(self._out_of_order) < OUT_OF_ORDER_MAX:
            self._out_of_order[forward.first] = forward

    def _settle(self, settled: int) -> None:
        """Answers up to that number have arrived."""
        for number in range(self._settled + 1, min(settled, self.taken) + 1):
            self._settled = number
            self._answers.pop(number, None)

    def _settle_blocked(self, settled: int, waiting: frozenset[int]) -> None:
        """What was settled, and is not waited for any more, has arrived, or nobody wants it."""
        for number in [each for each in self._blocked_replies if each <= settled and each not in waiting]:
            self._drop_blocked_reply(number)

    def answered(self, number: int, answer: str) -> None:
        """Keep an answer until it has arrived; who is told once more that he waits knows that already."""
        if number > self._settled:
            self._answers[number] = answer

    def given(self, number: int, answer: str) -> None:
        """The same for a request that had to wait: its asker counts it as settled since it knows that."""
        while self._blocked_characters > BLOCKED_REPLY_CHARACTERS:
            self._drop_blocked_reply(next(iter(self._blocked_replies)))
        self._blocked_replies[number] = answer
        self._blocked_characters += len(answer)

    def _drop_blocked_reply(self, number: int) -> None:
        self._blocked_characters -= len(self._blocked_replies.pop(number))

    def has_lost(self, number: int) -> bool:
        """Whether the answer to a request that had to wait is not kept any more."""
        return number not in self._blocked_replies

    def answers(self) -> tuple[tuple[int, str], ...]:
        """All that may not have arrived."""
        return tuple(sorted((self._answers | self._blocked_replies).items()))
