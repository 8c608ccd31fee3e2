"""The record of the cluster's last hour, in virtual time."""

import pytest

from protocol.health.report import NodeReport, Traffic
from protocol.http.histogram import Histogram
from server.monitoring.history import KEPT_S, History
from tests.server.monitoring.views import KILLED, health_of, member


def report(requests: int, failed: int = 0, durations_s=(), process: str = "a") -> NodeReport:
    histogram = Histogram()
    for each in durations_s:
        histogram.observe(each)
    traffic = Traffic(requests=requests, failed=failed, latencies=histogram.counts)
    return NodeReport(node="0001", process=process, state="healthy", traffic=traffic)


def test_metrics_history_shows_a_steady_rate_for_steady_traffic_whenever_the_reports_arrive() -> None:
    history = History(0)
    for step in range(40):
        history.count(report(30 * step), 0.3 * step, report(30 * (step + 1)), 0.3 * (step + 1))
    assert {history.rates(second, second + 1).requests_per_s for second in range(11)} == {100}


def test_metrics_history_adds_up_the_traffic_of_all_members() -> None:
    history = History(0)
    history.count(report(0), 5.0, report(99, 1, [0.0015] * 98), 5.5)
    history.count(report(10), 5.2, report(14, 2, [0.3] * 2), 5.7)
    rates = history.rates(4, 6)
    assert (rates.requests_per_s, rates.failed) == (50, 3)
    assert (rates.p50_ms, rates.p99_ms) == (pytest.approx(1.5, abs=0.02), 350)
    assert history.rates(6, 9).p50_ms is None


def test_metrics_history_does_not_compare_the_counters_of_a_restarted_member_with_its_old_ones() -> None:
    history = History(0)
    history.count(report(10), 5.0, report(500, process="b"), 5.5)
    assert history.rates(0, 10).requests_per_s == 0


def test_metrics_history_forgets_traffic_after_an_hour() -> None:
    history = History(0)
    history.count(report(0), 5.0, report(10), 5.5)
    history.record(health_of(), KEPT_S)
    assert history.rates(5, 6).requests_per_s == 10
    history.record(health_of(), KEPT_S + 100)
    assert history.rates(5, 6).requests_per_s == 0


def test_health_history_of_a_period_begins_with_the_member_states_in_effect_at_its_start() -> None:
    history = History(0)
    for at, health in enumerate([health_of()] * 3 + [health_of(member(2, **KILLED))] * 3 + [health_of()]):
        history.record(health, at)
    changes = [(each.at, each.states["0001"], each.states["0002"]) for each in history.changes_since(4)]
    assert changes == [(3, "leader", "unreachable"), (6, "leader", "healthy")]


@pytest.mark.parametrize(("contact_s", "expected"), [(0.75, [(9.25, False), (10, True)]), (0.2, [(10, True)])])
def test_health_history_counts_a_failover_as_an_outage_but_not_a_leadership_transfer(contact_s, expected) -> None:
    history = History(0)
    history.record(health_of(leader="0002"), 0)
    history.record(health_of(member(2, contact_s=contact_s), leader="0003", term=3), 10)
    assert [(each.at, each.available) for each in history.changes] == [(0, True), *expected]


@pytest.mark.parametrize("contact_s", [0.1, 0.5])
def test_health_history_does_not_show_a_lost_leader_as_healthy_after_the_failover(contact_s) -> None:
    history = History(0)
    history.record(health_of(), 0)
    history.record(health_of(leader="0002"), 5)
    for at, seen in (10, {"contact_s": contact_s}), (10.5, {**KILLED, "contact_s": contact_s + 0.5}), (20, {}):
        history.record(health_of(member(2, **seen), leader="0003", term=3), at)
    reachable = {each.at: each.states["0002"] for each in history.changes if each.states["0002"] != "unreachable"}
    assert reachable == {0: "healthy", 5: "leader", 20: "healthy"}


def test_failed_requests_neither_raise_the_rate_nor_displace_the_latencies_of_others() -> None:
    history = History(0)
    history.count(report(0), 5.0, report(5010, 5000, [0.3] * 10), 5.5)
    history.count(report(0), 6.0, report(5000, 5000), 6.5)
    mixed, failing = history.rates(5, 6), history.rates(6, 7)
    assert (mixed.requests_per_s, mixed.failed, mixed.p50_ms) == (10, 5000, pytest.approx(300, abs=100))
    assert (failing.requests_per_s, failing.failed, failing.p50_ms) == (0, 5000, None)


def test_history_has_no_latency_for_the_seconds_without_a_majority() -> None:
    history = History(0)
    for at, missing in (0, ""), (2.5, "no quorum"), (5.5, ""):
        history.record(health_of(missing=missing), at)
    for second in range(7):
        history.count(report(0), second, report(1, 0, [0.0001]), second + 0.5)
    assert [second for second in range(7) if history.rates(second, second + 1).p50_ms is None] == [3, 4]
