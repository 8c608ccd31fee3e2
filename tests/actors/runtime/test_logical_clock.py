"""A node's logical clock advances with every message sent or received, and ignores implausible timestamps."""

import threading
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from actors.runtime.logical_clock import CREDIBLE, JUMP_MAX, LogicalClock

LARGEST_STAMP = 10**16 - 1
"""The largest stamp that the codec accepts."""


def clock_at(value: int) -> LogicalClock:
    """Return a clock at that value."""
    clock = LogicalClock()
    clock.value = value
    return clock


def heard(value: int, *stamps: int) -> int:
    """Return the value of a clock at `value` after it has received these timestamps."""
    clock = clock_at(value)
    clock.heard(stamps)
    return clock.value


def test_logical_clock_gives_each_sent_message_its_own_time_starting_at_1() -> None:
    clock = LogicalClock()
    assert [clock.tick() for _ in range(3)] == [1, 2, 3]


@pytest.mark.parametrize(
    ("value", "stamps", "then"),
    [
        (5, [9], 10),
        (5, [5], 6),
        (5, [3], 6),
        (5, [0], 6),
        (5, [7, 9, 8], 10),
        (5, [], 6),
        (5, [-1], 6),
        (5, [CREDIBLE + JUMP_MAX], CREDIBLE + JUMP_MAX + 1),
        (5, [CREDIBLE + JUMP_MAX + 1], 6),
        (5, [LARGEST_STAMP], 6),
        (CREDIBLE + 7, [CREDIBLE + 7 + JUMP_MAX], CREDIBLE + 7 + JUMP_MAX + 1),
        (CREDIBLE + 7, [CREDIBLE + 7 + JUMP_MAX + 1], CREDIBLE + 8),
    ],
)
def test_logical_clock_advances_past_every_plausible_received_timestamp(
    value: int, stamps: list[int], then: int
) -> None:
    assert heard(value, *stamps) == then


@pytest.mark.parametrize("position", [0, 1, 2])
def test_logical_clock_ignores_a_forged_timestamp_but_not_the_valid_ones_with_it(position: int) -> None:
    """Otherwise the effects of the valid messages could be ordered before their sending."""
    stamps = [40, 60]
    stamps.insert(position, LARGEST_STAMP)
    assert heard(5, *stamps) == 61


@given(st.lists(st.one_of(st.none(), st.lists(st.integers(0, LARGEST_STAMP))), max_size=50))
def test_logical_clock_only_grows_and_forged_timestamps_cannot_exhaust_it(steps: list[list[int] | None]) -> None:
    clock = LogicalClock()
    values = [clock.value]
    for stamps in steps:
        if stamps is None:
            with clock.lock:
                clock.tick()
        else:
            clock.heard(stamps)
        values.append(clock.value)
    assert all(before < after for before, after in pairwise(values))
    heard_of = sum(len(stamps) for stamps in steps if stamps is not None)
    assert clock.value <= CREDIBLE + JUMP_MAX * (heard_of + 1) + len(steps)


def test_logical_clock_reserves_each_time_before_using_it() -> None:
    seen: list[tuple[int, int]] = []

    def reserve(time: int) -> int:
        seen.append((time, clocks[0].value if clocks else 0))
        return time + 3

    clocks: list[LogicalClock] = []
    clocks.append(LogicalClock(10, reserve))
    for _ in range(5):
        with clocks[0].lock:
            clocks[0].tick()
    clocks[0].heard([100])
    assert seen == [(10, 0), (14, 13), (101, 15)]


def test_logical_clock_counts_every_send_and_receive_of_concurrent_threads() -> None:
    clock = LogicalClock()
    times: list[list[int]] = [[] for _ in range(4)]

    def send(mine: list[int]) -> None:
        for _ in range(2000):
            with clock.lock:
                mine.append(clock.tick())
            clock.heard([1])

    threads = [threading.Thread(target=send, args=(mine,)) for mine in times]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert clock.value == 16_000
    assert len({time for mine in times for time in mine}) == 8000
    assert all(mine == sorted(mine) for mine in times)
