"""Measurements behind the diagnoses: round trips, waits for the disk, and the progress of a joining node."""

from contextlib import closing
from threading import get_native_id

import pytest

from protocol.health.report import CatchUp, State
from server.monitoring import monitored_storage
from server.monitoring.catch_up import CatchUpEstimator, Progress
from server.monitoring.cluster_health import ObservedLink
from server.monitoring.monitored_storage import TimedStorage
from server.peers.clock_skew import ClockSkewDetector
from server.peers.round_trip import RoundTrips
from storage import SqliteStorage
from tests.actors.probes import AuditProbe
from tests.server.monitoring.views import health_of, member

PEER = "0002"


def test_reports_that_were_queued_during_a_pause_are_neither_a_slow_link_nor_clock_skew() -> None:
    round_trips, said = RoundTrips(), []
    clocks = ClockSkewDetector(AuditProbe().log, said.append)
    estimates = set()
    for sent_ms in range(100, 40_000, 100):
        at_ms = max(sent_ms + 2, 30_000) if sent_ms > 5000 else sent_ms + 2
        round_trips.receive(PEER, sent_ms, sent_ms - 2, at_ms / 1000)
        clocks.sample(PEER, sent_ms, at_ms)
        estimates.add(round_trips.estimate_ms(PEER))
    assert (estimates, said) == ({None, 4}, [])


@pytest.mark.parametrize(("ahead_ms", "found"), [(0, {}), (-9000, {PEER: -7000}), (9000, {PEER: 7000})])
def test_delay_of_a_slow_link_is_not_clock_skew(ahead_ms, found) -> None:
    clocks = ClockSkewDetector(AuditProbe().log, lambda _: None)
    for sent_ms in range(10_000, 20_000, 100):
        clocks.sample(PEER, sent_ms + ahead_ms, sent_ms + 2000, delay_max_ms=4000)
    assert clocks.ahead_ms == found


@pytest.mark.parametrize(("own_s", "other_s", "disk_s"), [(0.0, 0.0, 1.0), (0.9, 0.0, 0.1), (0.4, 0.5, 0.1)])
def test_wait_for_the_disk_leaves_out_waits_for_a_cpu(tmp_path, monkeypatch, own_s, other_s, disk_s) -> None:
    syncs = []
    with closing(TimedStorage.open(tmp_path, me="0001", cluster=())) as storage:
        monkeypatch.setattr(SqliteStorage, "sync", lambda _: syncs.append(None))
        monkeypatch.setattr(monitored_storage, "now", lambda: float(len(syncs)))
        monkeypatch.setattr(monitored_storage.time, "thread_time", lambda: 0.0)
        monkeypatch.setattr(
            monitored_storage, "_run_delays_s", lambda: {get_native_id(): own_s * len(syncs), 0: other_s * len(syncs)}
        )
        storage.save_hard_state(1, None)
        for _ in range(3):
            storage.sync()
        assert storage.recent_wait_s == pytest.approx(disk_s)


def test_voter_with_a_slow_disk_does_not_count_towards_the_failure_tolerance() -> None:
    health = health_of(member(2, reports={"slow_sync_ms": 1200}))
    assert health.summary == "3 of 3 voters healthy, but a disk is slow: the cluster cannot lose any node."


def test_distant_learner_is_no_problem_since_it_causes_no_elections() -> None:
    links = [ObservedLink(ends=(f"000{number}", "0004"), state="direct", round_trip_ms=400) for number in (1, 2, 3)]
    health = health_of(member(4, standing="learner"), links=links)
    assert (health.problems, health.failure_tolerance) == ((), 1)


@pytest.mark.parametrize(("hop_ms", "tolerance"), [(10, 1), (200, 0)])
def test_relay_counts_only_if_both_hops_together_are_fast(hop_ms, tolerance) -> None:
    links = [ObservedLink(ends=("0001", "0002"), state="relayed")]
    links += (
        ObservedLink(ends=(end, via), state="direct", round_trip_ms=hop_ms)
        for end in ("0001", "0002")
        for via in ("0003", "0004")
    )
    assert health_of(member(4, standing="learner"), links=links).failure_tolerance == tolerance


def test_leader_is_never_said_to_have_no_contact_with_the_leader() -> None:
    candidate = member(2, State.NO_LEADER)
    assert health_of(candidate, leader="0002").problems == ()
    unproven = health_of(candidate, leader="0002", has_committed=False)
    assert (unproven.available, unproven.leader, unproven.problems) == (False, "", ())


def test_failed_timers_are_one_problem_of_the_leader() -> None:
    health = health_of(*(member(number, usage={"failed_timers": 2}) for number in (1, 2, 3)))
    assert [(each.kind, each.node) for each in health.problems] == [("timers_failed", "0001")]


@pytest.mark.parametrize(
    ("progress", "estimate"),
    [
        (lambda s: (0, 0, 0, 10**7 * s), CatchUp(bytes_left=6 * 10**7, seconds_left=6)),
        (lambda s: (10**6 * s, 100 * s, 1000 - 100 * s, 0), CatchUp(bytes_left=6 * 10**6, seconds_left=6)),
        (lambda s: (10**6 * s, 100 * s, 1000 + 100 * s, 0), CatchUp(bytes_left=14 * 10**6, seconds_left=None)),
        (lambda s: (100 * s, 0, 1000, 0), None),
    ],
    ids=["snapshot", "log", "falling behind", "no progress"],
)
def test_catch_up_is_estimated_from_the_recent_progress(progress, estimate) -> None:
    estimator = CatchUpEstimator()
    assert [estimator.estimate(Progress(second, *progress(second)), 10**8) for second in range(5)][-1] == estimate


@pytest.mark.parametrize(
    ("leader", "is_outrun"),
    [
        (lambda s: (1, 1100 * s), True),
        (lambda s: (1, 900 * s), False),
        (lambda s: (1 + s // 2 % 2, 10**9 * s), False),
        (lambda _: (1, 0), False),
    ],
    ids=["faster writes", "slower writes", "changing leaders", "no writes"],
)
def test_problem_says_when_writes_outrun_a_transfer_that_keeps_restarting(leader, is_outrun) -> None:
    estimator = CatchUpEstimator()
    for second in range(9):
        progress = Progress(second, 1000 * second, 0, 0, 1 + second % 3 * 1000, *leader(second))
        estimate = estimator.estimate(progress, 10**8)
    (problem,) = health_of(member(2, State.CATCHING_UP, reports={"catch_up": estimate})).problems
    assert ("Clients write faster" in problem.text, estimate.seconds_left is None) == (is_outrun, is_outrun)


def test_problem_of_a_joining_node_gives_the_bytes_and_the_time_left() -> None:
    estimate = CatchUp(bytes_left=170 * 10**6, seconds_left=150)
    (problem,) = health_of(member(4, State.CATCHING_UP, reports={"catch_up": estimate}, standing="newcomer")).problems
    assert problem.text.endswith("It has about 170 MB left to receive, which takes about 2 minutes.")
