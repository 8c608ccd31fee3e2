"""The idle replicator: heartbeats, the entries that they carry, and stepping down."""

import pytest

from messages.consensus import HeartbeatDue
from messages.ids import Term
from messages.replicator import ScheduleHeartbeat
from tests.actors.replication.replicator_stage import TERM, Stage, shape
from tests.actors.samples import PEER, at


def test_idle_replicator_requests_a_heartbeat_after_one_interval(stage: Stage) -> None:
    stage.catch_up()
    assert stage.wait() == []
    assert stage.now == pytest.approx(100.2)
    assert stage.consensus.told == [HeartbeatDue(peer=PEER, term=Term(TERM), at=at(stage.now))]


def test_heartbeat_is_an_empty_append_at_the_match_index_with_the_commit_index(stage: Stage) -> None:
    """No follower of this term rejects an append at its match index."""
    stage.catch_up(last=3)
    stage.replicate()
    (sent,) = stage.heartbeat(commit=4)
    assert (sent.prev_log_index, sent.prev_log_term, sent.entries, sent.commit_index) == (4, TERM, (), 4)


def test_heartbeat_is_sent_although_the_replication_window_is_full_and_does_not_count_towards_it(stage: Stage) -> None:
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    assert len(stage.heartbeat()) == 1
    stage.acknowledge(2)
    assert shape(stage.replicate()) == [(4, 1)]


def test_each_heartbeat_and_append_postpones_the_next_heartbeat(stage: Stage) -> None:
    stage.catch_up()
    stage.now = 100.15
    stage.replicate()
    stage.acknowledge(2)
    stage.wait()
    assert stage.now == pytest.approx(100.35)
    stage.consensus.take()
    stage.heartbeat()
    stage.acknowledge(2)
    stage.wait()
    assert stage.now == pytest.approx(100.55)


def test_heartbeat_carries_the_entries_that_thrifty_replication_deferred(stage: Stage) -> None:
    """A follower that is not needed for a majority gets entries with its next heartbeat."""
    stage.catch_up()
    stage.write_thriftily(3)
    assert stage.wait() == []
    assert stage.heartbeat() == []
    assert shape(stage.read()) == [(1, 3)]
    stage.acknowledge(4)
    assert shape(stage.replicate()) == [(4, 1)]


def test_no_second_heartbeat_is_requested_while_the_first_waits_for_its_entries(stage: Stage) -> None:
    """One datagram is enough to reset the follower's timer."""
    stage.catch_up()
    stage.write_thriftily(3)
    stage.wait()
    stage.consensus.take()
    stage.heartbeat()
    if stage.timer.due <= stage.now:
        stage.ring()
    assert stage.dues() == 0


def test_replicator_reads_deferred_entries_from_the_log_before_sending_a_new_one(stage: Stage) -> None:
    stage.catch_up()
    stage.write_thriftily(3)
    assert stage.replicate() == []
    assert shape(stage.read()) == [(1, 4)]


def test_heartbeat_is_empty_while_entries_are_in_flight(stage: Stage) -> None:
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    stage.write_thriftily(2)
    assert shape(stage.heartbeat()) == [(1, 0)]
    stage.acknowledge(4)
    assert shape(stage.read()) == [(4, 2)]


def test_appends_carry_the_latest_commit_index(stage: Stage) -> None:
    stage.catch_up()
    stage.acknowledge(1, commit=1)
    stage.replicate(5)
    (sent,) = stage.read()
    assert sent.commit_index == 0, "expected the commit index of the later Replicate"


# --- sleep ---


def test_replicator_sends_nothing_unless_its_node_leads(stage: Stage) -> None:
    stage.heartbeat()
    stage.acknowledge(0)
    stage.reject(1, next_prev=0)
    assert stage.heard() == []
    assert (stage.reads.told, stage.consensus.told, stage.timer.alarms) == ([], [], [])


def test_step_down_stops_all_sending_of_the_replicator(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate(6)
    stage.step_down()
    assert stage.read() == []
    assert stage.ring() == []
    assert stage.heard() == []
    assert stage.heartbeat() == []
    assert stage.consensus.told == []


def test_new_term_resets_the_replicator_whatever_was_in_flight(stage: Stage) -> None:
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    stage.step_down()
    assert shape(stage.lead(last=30, term=TERM + 2)) == [(30, 1)]
    stage.replicate(1, term=TERM + 2)
    stage.reject(30, next_prev=0)
    assert [wanted.first for wanted in stage.reads.told] == [1], "the match index of the earlier term must be reset"


def test_scheduled_heartbeat_is_sent_early_and_only_once(stage: Stage) -> None:
    stage.catch_up()
    stage.tell(ScheduleHeartbeat(due=at(100.01)))
    stage.wait()
    assert stage.now == pytest.approx(100.01)
    stage.heartbeat()
    stage.acknowledge(1)
    stage.wait()
    assert stage.now == pytest.approx(100.21)


def test_new_entries_cancel_a_scheduled_heartbeat(stage: Stage) -> None:
    stage.catch_up()
    stage.tell(ScheduleHeartbeat(due=at(100.01)))
    stage.replicate()
    stage.acknowledge(2)
    stage.wait()
    assert stage.now == pytest.approx(100.2, abs=0.01)
