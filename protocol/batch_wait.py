"""A short wait before a batch of writes, so that the clients that were just answered can join it."""

from typing import Final

from messages.ids import Instant

CLIENTS_ENOUGH: Final = 64
"""Number of waiting clients from which a batch never waits: its fixed cost per request is already small."""

CLIENTS_PER_STEP: Final = 16
"""Number of answered clients that add the base time to the limit, because their replies and requests take time too."""

SKIPPED_MAX: Final = 256
"""Maximum number of batches that start without a wait after waits have timed out."""


class BatchWait:
    """Delays the next batch until as many clients have sent a request as the last batch answered.

    Clients that send one request after another would otherwise settle into two groups that miss each other's batches,
    which doubles the number of log entries. A lone client never waits. If the clients do not return in time, about
    `base_s`, the wait is suspended for a number of batches that grows with each timeout.
    """

    def __init__(self, base_s: float) -> None:
        self._base_s: Final = base_s
        self._limit_s = base_s
        self._missing = 0
        """Number of clients that the next batch still waits for."""
        self._ends_at: Instant | None = None
        self._to_skip = 0
        self._backoff = 0

    def begin(self, *, answered: int, waiting: int) -> None:
        """Start the wait after a batch: `answered` clients have no further request, and `waiting` clients have one."""
        self._missing, self._ends_at = 0, None
        if self._to_skip:
            self._to_skip -= 1
        elif self._base_s and answered + waiting > 1 and waiting < CLIENTS_ENOUGH:
            self._missing = min(answered, CLIENTS_ENOUGH - waiting)
            self._limit_s = self._base_s * (1 + self._missing / CLIENTS_PER_STEP)

    @property
    def is_on(self) -> bool:
        """True while the next batch must wait."""
        return self._missing > 0

    def update(self, at: Instant, arrived: int = 0) -> None:
        """Count the clients that have `arrived` by `at`, and end the wait if all have, or if it has timed out.

        The limit counts from the first call, because the time of the replies is not known.
        """
        if not self._missing:
            return
        self._missing = max(self._missing - arrived, 0)
        if not self._missing:
            self._backoff //= 2
        elif self._ends_at is None:
            self._ends_at = Instant(at + self._limit_s)
        elif at >= self._ends_at:
            self._missing = 0
            self._to_skip = self._backoff
            self._backoff = min(4 * self._backoff + 1, SKIPPED_MAX)

    def next_update_at(self, now: Instant) -> Instant:
        """Return the time by which `update` must be called; `now` is the latest known time."""
        return Instant(now + self._limit_s) if self._ends_at is None else self._ends_at
