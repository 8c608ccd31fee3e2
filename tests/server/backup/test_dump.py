"""A backup leaves the machine to those who serve clients."""

import pytest

from server.backup import dump


class Clock:
    """Goes on only while somebody sleeps, or works."""

    def __init__(self) -> None:
        self.now = 100.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds


def test_what_is_sent_comes_evenly_and_a_pause_is_not_made_up_for(monkeypatch) -> None:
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
