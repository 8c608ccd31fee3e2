"""Generated calls with timers give the same results on a plain Python object, on `local()` and in the store."""

import copy
from dataclasses import dataclass
from datetime import datetime, timedelta

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.sizes import sized
from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import START, ClockedStore
from typed_raft.objects.replicated import Method

pytestmark = pytest.mark.sweep


@dataclass
class PlainTimer:
    method: str
    arguments: tuple
    keywords: dict
    due: datetime
    next_attempt: datetime | None
    attempts: int = 0


class PlainAgenda:
    """The methods of `Agenda` on ordinary attributes, with timers as the manual describes them."""

    def __init__(self):
        self.cluster_time, self.count = START, 0
        self.delete_object()

    def delete_object(self):
        self.timers, self.rang, self.blocked, self.scheduled = {}, [], frozenset(), {}

    def call_later(self, seconds, method, *arguments, **keywords):
        return self.call_at(self.cluster_time + timedelta(seconds=seconds), method, *arguments, **keywords)

    def call_at(self, when, method, *arguments, **keywords):
        self.count += 1
        self.scheduled[self.count] = PlainTimer(method.__name__, arguments, keywords, when, when)
        return self.count

    def cancel_timer(self, timer):
        return self.scheduled.pop(timer, None) is not None

    def retry_timer(self, timer):
        if (found := self.scheduled.get(timer)) is None or found.next_attempt:
            return False
        found.next_attempt, found.attempts = self.cluster_time, 0
        return True

    def list_timers(self, *, failed=False):
        chosen = [each for each in self.scheduled.values() if (each.next_attempt is None) == failed]
        return chosen[::-1] if failed else sorted(chosen, key=lambda each: each.next_attempt)

    def atomically(self, name, *arguments, **keywords):
        before = copy.deepcopy(vars(self))
        try:
            return getattr(self, name)(*arguments, **keywords)
        except LookupError, ValueError:
            vars(self).update(before)
            raise

    def advance(self, seconds):
        end = self.cluster_time + timedelta(seconds=seconds)
        while due := [
            (t.next_attempt, n) for n, t in self.scheduled.items() if t.next_attempt and t.next_attempt <= end
        ]:
            when, number = min(due)
            timer, self.cluster_time = self.scheduled.pop(number), max(when, self.cluster_time)
            try:
                self.atomically(timer.method, *timer.arguments, **timer.keywords)
            except LookupError:
                delay, timer.attempts = timedelta(seconds=2**timer.attempts), timer.attempts + 1
                timer.next_attempt = self.cluster_time + delay if timer.attempts < 10 else None
                self.scheduled = dict(sorted({**self.scheduled, number: timer}.items()))
        self.cluster_time = end


for _name, _method in vars(Agenda).items():
    if isinstance(_method, Method):
        setattr(PlainAgenda, _name, _method.function)

_NUMBERS = st.integers(0, 3)
_SECONDS = st.sampled_from([0, 0.001, 1, 2, 5, 600])
_STEPS = st.one_of(
    st.tuples(st.just("set"), _NUMBERS, _SECONDS, st.integers(0, 2)),
    st.tuples(st.just("set_at"), _NUMBERS, st.integers(-5, 10).map(lambda each: START + timedelta(seconds=each))),
    st.tuples(st.just("set_and_fail"), _NUMBERS, _NUMBERS),
    st.tuples(st.just("cancel_later"), _NUMBERS, _SECONDS),
    st.tuples(st.sampled_from(["cancel", "set_and_cancel", "toggle", "toggle", "retry"]), _NUMBERS),
    st.tuples(st.just("advance"), _SECONDS),
    st.sampled_from([("advance", 600), ("new_leader",), ("close",), ("delete_object",), ("close_later", 2)]),
)


def outcome(function, *arguments):
    try:
        return function(*arguments)
    except (LookupError, ValueError) as error:
        return type(error), error.args


def state_of(agenda):
    timers = [*agenda.list_timers(), *agenda.list_timers(failed=True)]
    return agenda.cluster_time, agenda.rang, [(t.method, t.due, t.next_attempt, t.attempts) for t in timers]


@settings(max_examples=sized(400), deadline=None, suppress_health_check=list(HealthCheck))
@given(st.lists(_STEPS, min_size=8, max_size=30))
def test_timers_give_the_same_results_on_a_plain_object_in_memory_and_in_the_store(steps):
    plain, local, store = PlainAgenda(), Agenda.local(now=START), ClockedStore(Agenda)
    for name, *arguments in steps:
        if name == "new_leader":
            store = ClockedStore(Agenda, records=store.records(), now_ms=store.leader.now_ms)
        stored = Agenda.open(store, "main")
        if name not in {"advance", "new_leader"}:
            expected = outcome(plain.atomically, name, *arguments)
            assert [outcome(getattr(each, name), *arguments) for each in (local, stored)] == [expected] * 2
        seconds = arguments[0] if name == "advance" else 0
        plain.advance(seconds)
        local.advance_time(seconds, raises=False)
        store.advance(seconds)
        assert [state_of(local), state_of(stored)] == [state_of(plain)] * 2
        index = store.leader.records.keyspace.database(0).collections.timers
        assert (index.pending, index.failed) == (len(plain.list_timers()), len(plain.list_timers(failed=True)))
