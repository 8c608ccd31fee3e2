"""When a gateway asks about requests that its leader has not answered."""

from typing import Final

from messages.ids import Instant

INQUIRE_AFTER_S: Final = 0.3
"""When a request was not answered for so long, it is sent again if it was lost, and the leader is asked about it."""

PATIENCE_GROWS_S: Final = 1.0
"""The leader is asked for an answer again after twice the time, but no more than this later."""


class Inquiries:
    """Knows when the last one was, and how long an answer is waited for: it may be large, and only slow to come."""

    def __init__(self) -> None:
        self._last_at = Instant(0.0)
        self._number, self._patience_s = 0, INQUIRE_AFTER_S

    def is_due(self, asked_at: Instant, now: Instant) -> bool:
        """Whether to see to the oldest request, which was asked at `asked_at`; if so, that is done now."""
        is_due = now >= max(asked_at, self._last_at) + INQUIRE_AFTER_S
        if is_due:
            self._last_at = now
        return is_due

    def misses_answer(self, number: int, waited_s: float) -> bool:
        """Whether to ask for the answer to the request `number`; if so, the next time is later."""
        if self._number == number and waited_s < self._patience_s:
            return False
        self._number, self._patience_s = number, waited_s + min(waited_s, PATIENCE_GROWS_S)
        return True
