"""Cluster time has microseconds, and timers have only milliseconds. No caller may see that as a step back."""

from datetime import datetime, timedelta

import pytest

from kvstore.request_clock import RequestClock
from tests.typed_raft.objects.in_process import START, ClockedStore
from typed_raft import Replicated, command


class Alarm(Replicated):
    late_us: tuple[int, ...] = ()

    @command
    def now(self) -> datetime:
        return self.cluster_time

    @command
    def set_later(self, seconds: float) -> None:
        self.call_later(seconds, self.ring, self.cluster_time + timedelta(seconds=seconds))

    @command
    def set_at(self, seconds: float) -> None:
        when = self.cluster_time + timedelta(seconds=seconds)
        self.call_at(when, self.ring, when)

    @command
    def ring(self, due: datetime) -> None:
        self.late_us += ((self.cluster_time - due) // timedelta(microseconds=1),)


def alarm_at(microsecond: int) -> tuple[Alarm, ClockedStore]:
    """Return an object whose first call reads this microsecond. Later milliseconds begin with the microsecond 0."""
    store = ClockedStore(Alarm, clock=(clock := RequestClock()))
    clock.latest_us = store.leader.now_ms * 1000 + microsecond - 1
    return Alarm.open(store, "main"), store


@pytest.mark.parametrize("method", ["set_later", "set_at"])
@pytest.mark.parametrize(("seconds", "late_us"), [(0, 1), (0.001, 300), (2, 300)])
def test_timer_never_sees_a_time_before_its_own_and_without_a_delay_runs_at_once(method, seconds, late_us) -> None:
    alarm, store = alarm_at(700)
    getattr(alarm, method)(seconds)
    store.advance(3)
    assert alarm.late_us == (late_us,)


def test_time_outside_a_method_ascends_with_the_times_of_methods() -> None:
    alarm, _ = alarm_at(700)
    times = alarm.now(), alarm.cluster_time, alarm.now()
    assert [each - START for each in times] == [timedelta(microseconds=each) for each in (700, 701, 702)]
