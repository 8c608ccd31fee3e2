"""One thread that rings the timers of all actors of a node: an inbox of pykka has no timeout."""

import heapq
import threading
from collections.abc import Callable
from itertools import count
from typing import Final

from actors.clock import now
from messages.address import Address
from messages.ids import Instant
from messages.timer import Rang

LONGEST_S: Final = 3600.0
"""A thread waits no longer at once: who may wait for ever is due at infinity, and no lock takes that for a time."""

_REPLACED_MAX: Final = 64
"""About so many alarms are kept that count no more; those that are due late would else stay for as long."""


class ThreadTimer:
    """One owner's timer; `serial` tells an alarm that was replaced from the one that counts."""

    def __init__(self, thread: "TimerThread", owner: Address[Rang]) -> None:
        self._thread = thread
        self.owner = owner
        self.serial = 0

    def set(self, due: Instant, epoch: int) -> None:
        """Replace the alarm."""
        self._thread.set(self, due, epoch)


class TimerThread:
    """Rings all timers, from a heap of what is due: pykka's mailboxes know no timeout."""

    def __init__(self, fail_stop: Callable[[BaseException], None]) -> None:
        self._fail_stop = fail_stop
        self._changed = threading.Condition()
        self._order = count()
        self._alarms: list[tuple[Instant, int, ThreadTimer, int, int]] = []
        self._purge_at = _REPLACED_MAX
        self._stopped = False
        threading.Thread(target=self._run, name="timers", daemon=True).start()

    def set(self, timer: ThreadTimer, due: Instant, epoch: int) -> None:
        """Wake the thread only for an alarm that is the next one."""
        with self._changed:
            timer.serial += 1
            is_next = not self._alarms or due < self._alarms[0][0]
            heapq.heappush(self._alarms, (due, next(self._order), timer, timer.serial, epoch))
            if len(self._alarms) > self._purge_at:
                self._purge()
            if is_next:
                self._changed.notify()

    def _purge(self) -> None:
        """Keep only the alarms that count."""
        self._alarms = [alarm for alarm in self._alarms if alarm[3] == alarm[2].serial]
        heapq.heapify(self._alarms)
        self._purge_at = 2 * len(self._alarms) + _REPLACED_MAX

    def stop(self) -> None:
        """Ring no more."""
        with self._changed:
            self._stopped = True
            self._changed.notify()

    def _run(self) -> None:
        try:
            while (fired := self._next()) is not None:
                timer, epoch = fired
                timer.owner.tell(Rang(epoch=epoch, at=now()))
        except BaseException as error:
            self._fail_stop(error)
            raise

    def _next(self) -> tuple[ThreadTimer, int] | None:
        """Wait for the next alarm that still counts; None when stopped."""
        with self._changed:
            while not self._stopped:
                while self._alarms and self._alarms[0][3] != self._alarms[0][2].serial:
                    heapq.heappop(self._alarms)
                if self._alarms and self._alarms[0][0] <= now():
                    _, _, timer, _, epoch = heapq.heappop(self._alarms)
                    return timer, epoch
                self._changed.wait(min(self._alarms[0][0] - now(), LONGEST_S) if self._alarms else None)
        return None
