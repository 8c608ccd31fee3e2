"""The stored upper bound of the logical clock survives restarts, torn writes and failing disks."""

import os
from pathlib import Path

import pytest

from actors.runtime.logical_clock import LogicalClock
from storage.files.clock import BLOCK, CLOCK, ClockBound


def test_logical_clock_bound_is_zero_in_a_directory_of_an_earlier_release(place: Path) -> None:
    assert ClockBound(place).value == 0


def test_logical_clock_of_each_process_starts_above_all_earlier_ones(place: Path) -> None:
    """Each process is killed, and the wall clock goes back an hour each time."""
    came_to = 0
    for hour in range(24, 0, -1):
        bound = ClockBound(place)
        clock = LogicalClock(max(hour * 3_600_000_000, bound.value), bound.reserve)
        assert clock.value > came_to
        with clock.lock:
            clock.tick()
        clock.heard([clock.value + 5 * BLOCK])
        came_to = clock.value


def test_logical_clock_bound_is_reserved_ahead_so_that_few_ticks_cost_a_write(
    place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced: list[int] = []
    monkeypatch.setattr(os, "fsync", synced.append)
    bound = ClockBound(place)
    clock = LogicalClock(bound.value, bound.reserve)
    begun = len(synced)
    for _ in range(10_000):
        with clock.lock:
            clock.tick()
        clock.heard([clock.value + 10])
    assert len(synced) == begun > 0


@pytest.mark.parametrize("times", [1, 2, 3, 4])
@pytest.mark.parametrize("written", [0, 1, 15, 29])
def test_torn_write_of_the_logical_clock_bound_leaves_the_previous_value(place: Path, times: int, written: int) -> None:
    bound = ClockBound(place)
    for number in range(times):
        bound.reserve(number * BLOCK)
    before = (place / CLOCK).read_bytes()
    bound.reserve(times * BLOCK)
    after = (place / CLOCK).read_bytes()
    first = next(position for position, (old, new) in enumerate(zip(before, after, strict=True)) if old != new)
    line = first // 4096 * 4096
    torn = before[:line] + after[line : line + written] + b"\xff" * (30 - written) + before[line + 30 :]
    (place / CLOCK).write_bytes(torn)
    assert ClockBound(place).value == times * BLOCK


def test_failed_write_of_the_logical_clock_bound_is_retried_soon(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(descriptor: int, data: bytes, offset: int) -> int:
        raise OSError(28, "No space left on device")

    bound = ClockBound(place)
    with monkeypatch.context() as patch:
        patch.setattr(os, "pwrite", refuse)
        clock = LogicalClock(7, bound.reserve)
    assert ClockBound(place).value == 0
    for _ in range(2000):
        with clock.lock:
            clock.tick()
    assert ClockBound(place).value > clock.value
