"""A node's Lamport clock, which orders events causally across the nodes' audit trails (Lamport 1978).

It belongs to the transport, not to the actors: outgoing messages are stamped, and incoming ones advance the clock
before any actor sees them. So everything that follows a receipt has a later timestamp than the send, whatever the
physical clocks show.

A durable replica starts its clock at the wall time in microseconds, which no send rate can overtake, or at the bound
stored on its disk if that is higher, since wall time can go back. So restored state is ordered after the events that
wrote it.
"""

from collections.abc import Callable, Iterable
from threading import Lock
from typing import Final

CREDIBLE: Final = 2**52
JUMP_MAX: Final = 2**20
"""Maximum amount by which a received timestamp may exceed both the clock's value and `CREDIBLE`.

A timestamp that is further ahead is taken to be forged, and is ignored.
"""

_UNBOUNDED: Final = 2**63


class LogicalClock:
    """A thread-safe Lamport clock: it increases with each send, and past each timestamp received.

    `reserve` persists an upper bound on the clock. It is called with a new value before that is used, and returns the
    value up to which the clock may advance without another call.
    """

    def __init__(self, begin: int = 0, reserve: Callable[[int], int] | None = None) -> None:
        self.lock: Final = Lock()
        """Held from `tick` until the send is recorded, so that send timestamps in a trail never decrease."""
        self._reserve: Final = reserve or _no_bound
        self._bound = self._reserve(begin)
        self.value = begin

    def tick(self) -> int:
        """Advance the clock and return the timestamp for one send. The caller holds `lock`."""
        return self._advance_to(self.value + 1)

    def heard(self, stamps: Iterable[int]) -> None:
        """Advance the clock past the received `stamps`. Implausible ones are skipped; the others still count."""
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
    """Reserve nothing, for a clock that is not persisted."""
    return _UNBOUNDED
