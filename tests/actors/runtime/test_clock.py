"""The clock of a node goes on while its machine sleeps."""

import sys
import time

import pytest

from actors.runtime.clock import now, system_clock


@pytest.mark.skipif(sys.platform != "linux", reason="needs Linux: CLOCK_BOOTTIME")
def test_node_clock_includes_the_time_that_the_machine_was_suspended(monkeypatch: pytest.MonkeyPatch) -> None:
    """A lease that expired during the suspension must count as expired (thesis §6.4.1)."""
    assert system_clock()() <= now() <= system_clock()()
    slept_s = {time.CLOCK_MONOTONIC: 0.0, time.CLOCK_BOOTTIME: 3600.0}
    monkeypatch.setattr("time.monotonic", lambda: 0.0)
    monkeypatch.setattr("time.clock_gettime", slept_s.__getitem__)
    assert system_clock()() == 3600.0
