"""Lamport's clock of one node: what carries cause and effect from trail to trail (Lamport 1978).

It belongs to the transport, not to the actors: what is sent is stamped on its way out, and what comes moves the clock
before any actor sees it. So whatever a replica does after it received something has a later time than its sending had,
whatever the machines' clocks say.

A replica whose storage outlives its process begins at the microseconds that have passed since some fixed time, for
nobody sends so fast; or farther, where its disk says that an earlier process may have come farther: by then the time of
day may have gone back. So in the order of causes, what it is given back stands behind the writing of it.
"""

from collections.abc import Callable, Iterable
from threading import Lock
from typing import Final

CREDIBLE: Final = 2**52
JUMP_MAX: Final = 2**20
"""Beyond `CREDIBLE`, nothing can have moved a clock by more at once: such a time is forged, and not believed."""

_UNBOUNDED: Final = 2**63


class LogicalClock:
    """A number that grows with each sending, and beyond each number received; any thread may use it.

    `reserve` is told how far it comes, before anybody sees that, and says up to where it need not be told again.
    """

    def __init__(self, begin: int = 0, reserve: Callable[[int], int] | None = None) -> None:
        self.lock: Final = Lock()
        """Whoever writes down a sending holds it from `tick` on: in a trail, times do not go back for sendings."""
        self._reserve: Final = reserve or _no_bound
        self._bound = self._reserve(begin)
        self.value = begin

    def tick(self) -> int:
        """The time of one more sending; the lock is held."""
        return self._advance_to(self.value + 1)

    def heard(self, stamps: Iterable[int]) -> None:
        """Something was received that had left at these times; one that is not believed does not hide the others."""
        with self.lock:
            value = self.value
            credible = max(value, CREDIBLE) + JUMP_MAX
            for stamp in stamps:
                if value < stamp <= credible:
                    value = stamp
            self._advance_to(value + 1)

    def _advance_to(self, value: int) -> int:
        if value > self._bound:
            self._bound = self._reserve(value)
        self.value = value
        return value


def _no_bound(_: int) -> int:
    """Nothing needs to be kept of a clock that ends with its process."""
    return _UNBOUNDED
