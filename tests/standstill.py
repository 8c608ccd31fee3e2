"""A test that fails while the whole machine is paused is rerun.

A virtual machine may be halted for half a minute. Then real processes, their clients and what waits for them are late,
all at once, and no bound of a test allows for that. On a machine that runs, a test that fails has failed.
"""

from collections.abc import Callable
from threading import Thread
from time import monotonic, sleep
from typing import Final

import pytest
from _pytest.runner import runtestprotocol

STOOD: Final = "stood still"
"""The report property that holds the length of the pause, in seconds."""

_BEAT_S: Final = 0.25
_STOOD_S: Final = 2.0
"""Minimum delay that counts as a pause: longer than any wait for a processor or for other threads."""
_PLAYS_MAX: Final = 3


class Pulse(Thread):
    """A thread that sleeps in a loop, and measures how much it oversleeps."""

    def __init__(self) -> None:
        super().__init__(name="pulse", daemon=True)
        self.stood_s = 0.0

    def run(self) -> None:
        """Until the process ends."""
        while True:
            before = monotonic()
            sleep(_BEAT_S)
            late_s = monotonic() - before - _BEAT_S
            if late_s >= _STOOD_S:
                self.stood_s += late_s


class Standstill:
    """Reruns tests after a pause; `stood_s` returns the machine's total pause time so far."""

    def __init__(self, stood_s: Callable[[], float]) -> None:
        self._stood_s: Final = stood_s

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool:
        """Run a test as pytest does, but report only the attempt that counts."""
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        for _ in range(_PLAYS_MAX):
            before_s = self._stood_s()
            reports = runtestprotocol(item, log=False, nextitem=nextitem)
            stood_s = self._stood_s() - before_s
            if not stood_s or not any(report.failed for report in reports):
                break
            item.user_properties.append((STOOD, stood_s))
            item.session._setupstate.teardown_exact(None)  # what several tests share may have suffered, too
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """List the tests that were rerun."""
        for report in terminalreporter.getreports("passed") + terminalreporter.getreports("failed"):
            for name, stood_s in report.user_properties if report.when == "call" else ():
                if name == STOOD:
                    terminalreporter.write_line(
                        f"AGAIN {report.nodeid}: it failed while the machine stood still for {stood_s:.1f} s"
                    )
