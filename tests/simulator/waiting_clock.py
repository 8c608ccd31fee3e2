"""A clock for simulations with real processes, which keeps the speed of the machine out of their results.

`python -m tests.simulator.waiting_clock` is the simulator's command line with this clock.
"""

import math
import sys
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Final
from unittest.mock import patch

from simulator.cli.program import main
from simulator.network.cluster import State
from simulator.real import hub
from simulator.run.run import Run

HANG_S: Final = 60.0
"""Timeout that only ends a hang."""

STARTUP_S: Final = 0.2
"""Seconds for which a run continues without a starting replica, so that messages are also sent during a restart."""

Condition = Callable[[Run], bool]


class WaitingClock:
    """Real time that stops just before the next request or event while a replica is starting or owes a reply.

    `until` is for a run in which a replica is expected to fail. The run does not end before this condition is true,
    and from then on the clock no longer waits.
    """

    def __init__(self, run: Run, until: Condition | None = None) -> None:
        self._run: Final = run
        self._until: Final = until
        self._now = 0.0
        self._read_at = self._moved_at = time.monotonic()
        self.is_held = False

    def now(self) -> float:
        """Return the seconds of the run. They never skip a scheduled time, even if the simulator itself was delayed."""
        before, self._read_at = self._read_at, time.monotonic()
        now, due = self._now + self._read_at - before, self._run.next_time
        self.is_held = False
        if due is not None and due <= now:
            self.is_held = self._now < due and self._must_wait(due)
            now = max(self._now, math.nextafter(due, 0.0) if self.is_held else due)
        if not self.is_held:
            self._moved_at = self._read_at
        assert self._read_at - self._moved_at < HANG_S, f"the run is stuck at {now:.3f} s: {self._run.cluster.replicas}"
        self._now = now
        return now

    def _must_wait(self, due: float) -> bool:
        run, config = self._run, self._run.config
        if self._until is not None:
            if self._until(run):
                return False
            if due >= config.start_wait + config.lifetime + config.end_wait:
                return True
        replicas = run.cluster.replicas.values()
        if any(each.state is State.STARTING and due >= each.started_at + STARTUP_S for each in replicas):
            return True
        if run.clients.answers.storms:  # the replicas redirect to a dead leader, without end
            return False
        return any(each.state is State.UP and run.clients.waiting_at[each.name] for each in replicas)


def waiting_clock(until: Condition | None = None) -> AbstractContextManager[object]:
    """Return a context in which the simulations of this process use `WaitingClock`."""
    return patch.object(hub, "RunClock", partial(WaitingClock, until=until))


if __name__ in {"__main__", "__mp_main__"}:  # the workers of `--jobs` import this module under the second name
    hub.RunClock = WaitingClock
if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
