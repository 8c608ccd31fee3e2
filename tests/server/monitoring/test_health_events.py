"""The log lines and events that changes of the cluster's health produce, in virtual time."""

from protocol.health.report import REPORT_INTERVAL_S, State
from server.monitoring.health_events import REMIND_S, HealthEvents
from tests.server.monitoring.views import FROZEN, KILLED, health_of, member

HEALTHY = health_of()


def play(*phases) -> tuple[list[str], list[str]]:
    """Record a healthy cluster and then each `(seconds, health)`; return the log lines and the texts of the events."""
    log, at = [], 0.0
    timeline = HealthEvents(log.append)
    for seconds, health in ((1, HEALTHY), *phases):
        for _ in range(round(seconds / REPORT_INTERVAL_S)):
            timeline.record(health, at := at + REPORT_INTERVAL_S)
    return [f"{line.level} {line.event}: {line}" for line in log], [each.text for each in timeline.events]


def test_health_log_reports_a_frozen_member_once_and_also_its_return() -> None:
    log, _ = play((20, health_of(member(2, **FROZEN))), (5, HEALTHY))
    assert log == [
        "warning health.problem: Node 0002 is unreachable: it is connected but does not respond, so it is frozen or "
        "its packets are lost. 2 of 3 voters healthy: the cluster cannot lose another node.",
        "info health.resolved: Node 0002 is healthy again. 3 of 3 voters healthy: the cluster can lose 1 more node.",
    ]


def test_health_log_omits_a_brief_stall_of_a_member() -> None:
    assert play(*[(1, health_of(member(2, **FROZEN))), (1, HEALTHY)] * 5) == ([], [])


def test_health_log_does_not_report_each_failure_of_a_member_that_keeps_failing() -> None:
    log, _ = play(*[(3, health_of(member(2, **FROZEN))), (1, HEALTHY)] * 5)
    assert len(log) == 1


def test_health_log_does_not_call_a_member_healthy_while_it_catches_up() -> None:
    _, events = play((5, health_of(member(2, **KILLED))), (5, health_of(member(2, State.CATCHING_UP))), (5, HEALTHY))
    assert events[1:] == ["Node 0002 is catching up with the leader.", "Node 0002 is healthy again."]


def test_cluster_outage_is_logged_with_its_cause_and_its_duration() -> None:
    log, _ = play((10, health_of(member(1, State.DISK_FULL), member(2, State.DISK_FULL), leader=None)), (3, HEALTHY))
    assert [line for line in log if "cluster." in line] == [
        "error cluster.unavailable: The cluster is unavailable through this node: the disk of node 0001 is full and "
        "the disk of node 0002 is full.",
        "info cluster.available: The cluster is available again after 10 s.",
    ]


def test_outage_with_moments_of_availability_is_logged_as_one() -> None:
    log, _ = play(*[(1.5, health_of(leader=None)), (0.5, HEALTHY)] * 7, (3, HEALTHY))
    assert log == [
        "error cluster.unavailable: The cluster is unavailable through this node: no leader is elected yet.",
        "info cluster.available: The cluster is available again after 14 s.",
    ]


def test_an_expiring_certificate_is_logged_daily_and_only_by_its_own_node() -> None:
    due = {"certificate_left_s": 800_000, "certificate_is_due": True}
    log = []
    timeline = HealthEvents(log.append)
    for at in (0, 5, 3600, REMIND_S + 5):
        timeline.record(health_of(member(1, usage=due), member(2, usage=due)), at)
    assert log == ["The certificate of node 0001 expires in 9 days."] * 2


def test_health_log_does_not_call_the_resource_shortage_of_an_unreachable_member_resolved() -> None:
    _, events = play((5, health_of(member(2, usage={"disk_free_bytes": 0}))), (10, health_of(member(2, **KILLED))))
    assert not any("again" in text for text in events)


def test_health_log_reports_membership_changes_as_events() -> None:
    _, events = play((1, health_of(member(4, standing="learner"))), (1, health_of(size=4)), (1, HEALTHY))
    assert events == [
        "Node 0004 at db4:7001 joined as a learner.",
        "Node 0004 became a voter.",
        "Node 0004 was removed from the cluster.",
    ]


def test_health_log_omits_the_brief_states_of_a_returning_member() -> None:
    returning = [(0.5, health_of(member(2, state))) for state in (State.NO_LEADER, State.CATCHING_UP)]
    _, events = play((5, health_of(member(2, **KILLED))), *returning, (5, HEALTHY))
    assert events == ["Node 0002 is unreachable: there is no connection to it.", "Node 0002 is healthy again."]


def test_health_log_reports_a_backup_archive_that_falls_behind_and_its_recovery() -> None:
    log, _ = play((5, health_of(archive_age_s=60)), (5, health_of(archive_age_s=300)), (5, health_of(archive_age_s=1)))
    assert log == [
        "warning health.problem: The archive is 5 minutes behind: check 'typed-raft archive' and its disk.",
        "info health.resolved: The archive is up to date again.",
    ]
