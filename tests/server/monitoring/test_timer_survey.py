"""The leader's search for pending timers that its classes will refuse."""

import pytest

import typed_raft
from protocol.objects import ABORTED, RELOADING, MethodResult
from server.monitoring.timer_survey import TimerSurvey
from tests.harness.nodes import run_command
from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import ClockedStore
from tests.typed_raft.objects.waiting import wait_until
from typed_raft import Convert, Replicated, command
from typed_raft.testing import LocalCluster


def to_cents(euros: int) -> int:
    return 100 * euros


class Till(Replicated):
    total: int = 0

    @command
    def pay(self, amount: int) -> None:
        self.total += amount

    @command
    def plan(self, count: int, delay_s: int = 86400) -> None:
        for _ in range(count):
            self.call_later(delay_s, self.pay, 5)
            self.call_later(delay_s, self.plan, 0)


class NewTill(Till, stored_as="Till", migrations=[Convert("total", to_cents, affects=["pay"])]):
    pass


class Stage:
    """A store with old timers and the new class. Each page takes 4 ms."""

    def __init__(self):
        self.store, self.lines, self.now, self.error = ClockedStore(Till), [], 0.0, ""
        Till.open(self.store, "large").plan(600)
        Till.open(self.store, "smäll").plan(2, 1)
        self.store.host.classes["Till"], self.store.host.intercept = NewTill, self.intercept
        self.survey = TimerSurvey(self.store.host, lambda do: do(), self.lines.append, lambda: self.now)

    def intercept(self, _call):
        self.now += 0.004
        return self.error and MethodResult(reply=self.error, is_error=True)

    def run(self, steps, *, is_leader=True):
        self.store.host.calls.clear()
        for _ in range(steps):
            self.survey.step(self.store.leader.records.keyspace, is_leader=is_leader)
            self.now += 1
        return self.survey.refused


def test_survey_counts_in_short_steps_and_forgets_failed_and_deleted_timers():
    stage = Stage()
    assert 0 < stage.run(1)["Till"] < 602
    assert len(stage.store.host.calls) == 3
    assert (stage.run(50), len(stage.lines)) == ({"Till": 602}, 1)
    stage.store.advance(1000)
    assert stage.run(60) == {"Till": 600}
    assert stage.run(1, is_leader=False) == {}
    assert stage.run(1)
    NewTill.open(stage.store, "large").delete_object()
    assert stage.run(60) == {}


def test_survey_waits_for_a_new_worker_and_rarely_repeats_a_check_that_hangs():
    (stage := Stage()).error = RELOADING
    assert (stage.run(5), len(stage.store.host.calls)) == ({}, 5)
    stage.error = ABORTED
    assert (stage.run(590), len(stage.store.host.calls)) == ({}, 1)
    stage.error = ""
    assert stage.run(30) == {"Till": 602}


@pytest.mark.processes
def test_status_reports_a_timer_that_will_be_refused_until_it_is_cancelled():
    (old := Till.local()).plan(1)
    hashes = old._replicated_access.connection.store.hashes
    with LocalCluster(1, objects=[NewTill]) as cluster, typed_raft.connect(cluster.addresses) as store:
        store.hset("object:Till:main/$timers", mapping=hashes["$timers"])
        store.zadd("object:Till:main/$due", hashes["$due"])
        wait_until(lambda: "will refuse pending timers: 1 of Till" in run_command("status", *cluster.addresses))
        wait_until(lambda: "timer of Till 'main' will be refused: ObjectError: NewTill.pay" in cluster.nodes[0].log)
        till = NewTill.open(store, "main")
        assert [till.cancel_timer(each.timer) for each in till.list_timers() if each.error] == [True]
        wait_until(lambda: "will refuse" not in run_command("status", *cluster.addresses))


@pytest.mark.processes
def test_survey_does_not_use_the_worker_during_a_slow_method():
    with (
        LocalCluster(1, objects=[Agenda], options=["--script-time-limit", "30s"]) as cluster,
        typed_raft.connect(cluster.addresses, failover_timeout_s=60) as store,
    ):
        (agenda := Agenda.open(store, "main")).set(1, 86400)
        for _ in range(5):
            assert (agenda.misbehave(0.4), agenda.numbers()) == (None, [])
        assert "changed nothing" not in cluster.nodes[0].log
