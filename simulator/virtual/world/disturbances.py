"""Machine-level faults: delayed scheduling of actors, late timers, and overflowing socket buffers."""

import math
from collections import Counter
from collections.abc import Callable
from typing import Final, assert_never

from messages.ids import NodeId
from simulator.scenarios.events import Buffers, LateTimers, Slow
from simulator.virtual.world.schedule import AnyMailbox

_TIMER_LATE_S: Final = 0.001
_FROM_CLIENTS: Final = tuple(b'{"type":"%b"' % each for each in (b"get", b"put", b"cas", b"command", b"query"))
"""The beginnings of the clients' requests, to the built-in map and to a user's machine."""


class Disturbances:
    """The active machine-level faults; `draw` returns a random number in [0, 1), and `counts` counts the effects."""

    def __init__(self, draw: Callable[[], float]) -> None:
        self._draw: Final = draw
        self._late: LateTimers | None = None
        self._buffers: Buffers | None = None
        self._longest_s = 0.0
        self.slow: Slow | None = None
        self.counts: Final[Counter[str]] = Counter()
        self.hangs: Final[list[tuple[NodeId, float, float]]] = []
        """The node, start and end of each hang of a store. Healing does not end them."""
        self.until = 0.0
        """The run time in seconds at which the last effect of a disturbance ends; infinity while one is active."""

    def set(self, event: Slow | LateTimers | Buffers | None, now: float) -> None:
        """Activate a disturbance, replacing an earlier one of its kind; None ends all of them."""
        match event:
            case Slow():
                self.slow = event if event.rate and event.max_ms else None
                self._longest_s = max(self._longest_s, event.max_ms / 1000)
            case LateTimers():
                self._late = event if event.max_ms else None
                self._longest_s = max(self._longest_s, event.max_ms / 1000)
            case Buffers():
                self._buffers = event if event.datagrams else None
            case None:
                self.slow = self._late = self._buffers = None
            case _:
                assert_never(event)
        is_on = any(each is not None for each in (self.slow, self._late, self._buffers))
        self.until = math.inf if is_on else max([now + self._longest_s, *(end for _, _, end in self.hangs)])

    def hang(self, name: NodeId, now: float, until: float) -> None:
        """Record that the store of the node `name` hangs from `now` to `until`."""
        self.hangs.append((name, now, until))
        self.until = max(self.until, until)

    def falls_asleep(self, mailbox: AnyMailbox, slow: Slow, now: float) -> bool:
        """Decide randomly whether to delay the actor, and if so set `wakes_at`; a message is delayed at most once."""
        if mailbox.is_rested or (slow.actor != "any" and not mailbox.name.startswith(slow.actor)):
            return False
        if self._draw() >= slow.rate:
            return False
        self.counts["waited"] += 1
        mailbox.wakes_at = now + self._draw() * slow.max_ms / 1000
        return True

    def lateness_s(self) -> float:
        """Return a random delay in seconds for the next timer."""
        if self._late is None:
            return self._draw() * _TIMER_LATE_S
        self.counts["rang late"] += 1
        return self._draw() * self._late.max_ms / 1000

    def has_capacity(self, waiting: int, payload: bytes) -> bool:
        """Return True if a socket with `waiting` queued datagrams accepts another; client requests are never
        dropped.
        """
        buffers = self._buffers
        if buffers is None or waiting < buffers.datagrams or payload.startswith(_FROM_CLIENTS):
            return True
        self.counts["found no room"] += 1
        return False
