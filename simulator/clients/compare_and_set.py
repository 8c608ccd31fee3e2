"""The choice of the writes that simulated clients send as `cas`, and of the values that these expect."""

from random import Random
from typing import Final

_COMPETING_SHARE: Final = 0.7
"""Share of the `cas` requests that expect the last acknowledged value. The others expect the last one that was sent."""


class Expectations:
    """Turns a fraction `share` of the writes into `cas` requests, of which concurrent ones compete for a value."""

    def __init__(self, share: float, rng: Random) -> None:
        self._share: Final = share
        self._rng: Final = rng
        self._sent: Final[dict[str, str]] = {}
        self.acknowledged: Final[dict[str, str]] = {}
        """For each key, the value of the latest write that its client knows to have succeeded."""

    def choose(self, key: str, value: str) -> str | None:
        """Return the value that a new write of `value` expects, or None if it is a put."""
        expected = (self.acknowledged if self._rng.random() < _COMPETING_SHARE else self._sent).get(key, "")
        self._sent[key] = value
        return expected if self._rng.random() < self._share else None
