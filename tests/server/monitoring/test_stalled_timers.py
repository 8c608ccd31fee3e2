"""Timers that do not run are reported with their class, the cause and the remedy."""

import pytest

import typed_raft
from protocol.objects import ABORTED, RELOADING, MethodResult, pause_key
from server.monitoring.methods import MonitoredHost
from server.monitoring.stalled_timers import StalledTimers
from tests.harness.nodes import run_command
from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import ClockedStore
from tests.typed_raft.objects.waiting import wait_until
from typed_raft import Replicated, command
from typed_raft.testing import LocalCluster


class Bell(Replicated):
    @command
    def ring(self) -> None: ...


class Clock(Replicated):
    @command
    def set(self) -> None:
        self.call_later(10, self.strike)

    @command
    def strike(self) -> None:
        self.call_on(Bell.ring, "main")


class Stage(ClockedStore):
    def __init__(self, served=("Bell", "Clock")):
        super().__init__(Bell, Clock, wrap=self.monitor)
        Clock.open(self, "main").set()
        self.host.classes = {name: self.host.classes[name] for name in served}
        self.stalls = StalledTimers(
            classes=served,
            has_worker=lambda: self.monitored.has_worker,
            cluster_ms=lambda: self.leader.now_ms,
            on_store=lambda do: do(),
        )

    def monitor(self, host):
        self.monitored = MonitoredHost(host, lambda _: None)
        return self.monitored

    def report(self, after_s=0, *, is_leader=True):
        if after_s:
            self.advance(after_s)
        self.stalls.step(self.leader.records.keyspace, is_leader=is_leader)
        return " ".join(each.describe("0001") for each in self.stalls.found)


def test_pause_is_reported_at_once_and_later_also_the_timers_that_wait_for_it():
    (stage := Stage()).execute_command("SADD", pause_key("Bell"), "import")
    assert stage.report().endswith("delete the key object:Bell:/$paused.")
    assert stage.report(60).endswith("Timers of Clock wait, because they call the paused class Bell.")
    stage.execute_command("DEL", pause_key("Bell"))
    assert stage.report(1) == ""


@pytest.mark.parametrize("served", [(), ("Bell",)])
def test_missing_class_is_reported_by_the_leader_once_a_timer_is_due(served):
    assert (stage := Stage(served)).report(9) == ""
    assert "Clock do not run, because node 0001 lacks the class" in stage.report(1)
    assert stage.report(is_leader=False) == ""


@pytest.mark.parametrize("reply", [RELOADING, f"{ABORTED} Clock.strike on node 0001 changed nothing: it cannot run. X"])
def test_missing_worker_is_reported_until_it_is_back(reply):
    (stage := Stage()).host.intercept = lambda _: MethodResult(reply=reply, is_error=True)
    assert "Clock do not run, because node 0001 has no worker" in stage.report(11)
    stage.host.intercept = lambda _: None
    assert stage.report(1) == ""


def test_timers_are_reported_as_late_only_if_they_stay_overdue():
    (stage := Stage()).leader.now_ms += 3_600_000
    assert stage.report() == ""
    stage.leader.now_ms += 5000
    assert "Timers of Clock are late" in stage.report()
    assert stage.report(1) == ""


@pytest.mark.processes
def test_pause_is_logged_beside_failed_timers_and_does_not_block_the_wait():
    with LocalCluster(1, objects=[Agenda]) as cluster, typed_raft.connect(cluster.addresses) as store:
        (node,) = cluster.nodes
        store.zadd("object:Agenda:main/$due", {"failed": "inf"})
        store.sadd(pause_key("Agenda"), "import")
        wait_until(lambda: "Timers of Agenda are paused" in node.log and "failed for good" in node.log)
        assert "Timers of Agenda are paused" in run_command("status", node.address, "--wait")
        store.delete(pause_key("Agenda"))
        wait_until(lambda: "The timers of all classes run again" in node.log)
