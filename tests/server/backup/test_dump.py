"""A backup is throttled, so that the node keeps serving clients."""

import pytest

from server.backup import dump


class Clock:
    """A fake clock that advances only during sleep or simulated work."""

    def __init__(self) -> None:
        self.now = 100.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


def test_backup_is_throttled_evenly_and_does_not_burst_after_a_pause(monkeypatch) -> None:
    clock = Clock()
    monkeypatch.setattr(dump, "time", clock)
    second = bytes(dump.BYTES_PER_SECOND // 10)
    came = []
    for _ in dump.throttle([second] * 30):
        came.append(clock.now - 100.0)
        if len(came) == 10:
            clock.now += 5.0
    assert came[:10] == pytest.approx([number / 10 for number in range(10)])
    assert came[10:] == pytest.approx([5.9 + number / 10 for number in range(20)])
