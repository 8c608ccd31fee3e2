"""The `Timer` port in virtual time."""

from __future__ import annotations

from typing import Final

from messages.address import Address
from messages.ids import Instant
from messages.timer import Rang
from simulator.virtual.world.process import Process


class VirtualTimer:
    """An actor's timer on its node's clock; it always fires slightly late, and much later under `late_timers`."""

    def __init__(self, node: Process, owner: Address[Rang]) -> None:
        self._node: Final = node
        self._owner: Final = owner
        self._serial = 0
        self._alarm: tuple[Instant, int] | None = None

    def set_again(self) -> None:
        """Reschedule the pending expiry after the node's clock rate has changed."""
        if self._alarm is not None:
            self.set(*self._alarm)

    def set(self, due: Instant, epoch: int) -> None:
        """Set the timer to fire when the node's clock reads `due`, replacing any pending expiry."""
        self._serial += 1
        self._alarm = due, epoch
        node = self._node
        node.world.at(node.time_of(due) + node.world.disturbances.lateness_s(), self._fire, (self._serial, due, epoch))

    def _fire(self, alarm: tuple[int, Instant, int]) -> None:
        """Notify the owner, unless the timer was set again meanwhile; on a paused node, wait until it resumes."""
        serial, due, epoch = alarm
        if serial != self._serial or self._node.is_dead:
            return
        if self._node.is_paused:
            self._node.when_resumed(lambda: self._fire(alarm))
        else:
            self._alarm = None
            self._owner.tell(Rang(epoch=epoch, at=max(self._node.now(), due)))
