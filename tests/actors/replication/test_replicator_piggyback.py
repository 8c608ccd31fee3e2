"""Entries that are probably lost are piggybacked on the next append, before the retransmission timeout."""

from dataclasses import replace

import pytest

from messages.consensus import ReplyOverdue
from messages.ids import Term
from tests.actors.replication.replicator_stage import SETTINGS, TERM, Stage, shape
from tests.actors.samples import PEER, at
from tests.actors.snapshots.snapshot_stage import SnapshotStage

PATIENCE_S = 0.04


@pytest.fixture(params=[0, 1], ids=["eager", "thrifty"])
def stage(request: pytest.FixtureRequest) -> Stage:
    """A stage whose peer has replied a few times, each after a millisecond."""
    stage = Stage(replace(SETTINGS, thrifty=request.param))
    stage.catch_up()
    for number in range(2, 6):
        answered(stage, number)
    return stage


def answered(stage: Stage, number: int) -> None:
    """Send one more entry, up to this index, and let the peer acknowledge it."""
    stage.replicate()
    stage.now += 0.001
    stage.acknowledge(number, sent_at=stage.now - 0.001)


def late(stage: Stage, seconds: float = 0.02) -> None:
    """Send an entry, and wait until its reply is late."""
    stage.replicate()
    stage.now += seconds


def test_probably_lost_entry_is_piggybacked_on_the_next_append(stage: Stage) -> None:
    late(stage)
    assert stage.replicate() == [], "the entries should first be read from the log"
    assert shape(stage.read()) == [(5, 2)]
    assert [event["prev_log_index"] for event in stage.audit.events("append.goes_along")] == [5]


def test_entry_whose_reply_is_not_yet_late_is_not_piggybacked_on_the_next_append(stage: Stage) -> None:
    late(stage, seconds=0.0005)
    assert shape(stage.replicate()) == [(6, 1)]


def test_no_unacknowledged_entry_is_piggybacked_on_a_new_append_while_several_are_in_flight(stage: Stage) -> None:
    """Under load, a late reply does not indicate a loss."""
    stage.replicate()
    late(stage)
    assert stage.read() == []
    assert shape(stage.replicate()) == [(7, 1)]


def test_piggybacked_entry_that_is_lost_again_is_piggybacked_again(stage: Stage) -> None:
    late(stage, 0.01)
    stage.replicate()
    stage.read()
    stage.now += 0.01
    stage.replicate()
    assert shape(stage.read()) == [(5, 3)]


def test_replicator_keeps_streaming_after_resending_lost_entries_with_new_ones(stage: Stage) -> None:
    """The peer has replied before, so the match index is known."""
    late(stage)
    stage.replicate()
    stage.read()
    assert shape(stage.replicate()) == [(7, 1)]


def test_acknowledgement_of_the_piggybacked_entry_restarts_the_timeout_for_the_newer_one(stage: Stage) -> None:
    late(stage)
    stage.replicate()
    stage.read()
    sent_at = stage.now
    stage.acknowledge(6, sent_at=stage.now - 0.02)
    stage.alarm()
    assert stage.now > sent_at + PATIENCE_S - 0.0001


def test_replication_continues_normally_once_a_piggybacked_append_is_acknowledged(stage: Stage) -> None:
    late(stage)
    stage.replicate()
    stage.read()
    stage.now += 0.001
    stage.acknowledge(7, sent_at=stage.now - 0.001)
    assert shape([*stage.replicate(), *stage.replicate()]) == [(7, 1), (8, 1)]


def test_late_acknowledgement_of_an_entry_counts_after_it_was_piggybacked(stage: Stage) -> None:
    late(stage)
    stage.replicate()
    stage.read()
    stage.acknowledge(6, sent_at=stage.now - 0.02)
    assert shape(stage.wait()) == ([] if stage.settings.thrifty else [(6, 1)])


def test_retransmission_timeout_of_a_piggybacked_entry_counts_from_its_first_send(stage: Stage) -> None:
    """Otherwise a crashed follower would never time out while clients keep writing."""
    stage.replicate()
    sent_at = stage.now
    for _ in range(3):
        stage.now += 0.01
        stage.replicate()
        stage.read()
    assert stage.consensus.told == []
    stage.alarm()
    assert stage.now == pytest.approx(sent_at + PATIENCE_S)
    assert stage.consensus.told == [ReplyOverdue(peer=PEER, term=Term(TERM), at=at(stage.now))]


def test_overdue_peer_is_not_sent_an_append_for_each_new_entry(stage: Stage) -> None:
    """It is retried with a growing backoff, whatever clients do."""
    stage.replicate()
    stage.wait()
    for _ in range(5):
        stage.now += 0.005
        assert stage.replicate() == []
        if not stage.settings.thrifty:
            assert stage.reads.told == []


@pytest.mark.parametrize("seconds", [PATIENCE_S - 0.0005, PATIENCE_S + 0.01])
def test_entry_past_its_retransmission_timeout_is_not_piggybacked_on_the_next_append(
    stage: Stage, seconds: float
) -> None:
    """The timer may be late, and its handler decides where to resend the entry."""
    late(stage, seconds)
    assert shape(stage.replicate()) == [(6, 1)]
    stage.alarm()
    assert [type(told) for told in stage.consensus.told] == [ReplyOverdue]


def test_append_to_an_up_to_date_follower_piggybacks_no_earlier_entry(stage: Stage) -> None:
    """Consensus knows that the peer has acknowledged everything, which its replicator may learn later."""
    stage.replicate(copies=1)
    sent_at = stage.now
    stage.now += 0.02
    assert shape(stage.replicate(copies=1)) == [(6, 1)]
    stage.acknowledge(6, sent_at=sent_at)
    assert (stage.reads.told, stage.audit.events("append.goes_along")) == ([], [])


def test_unacknowledged_heartbeat_causes_no_entry_to_be_piggybacked_on_the_next_append(stage: Stage) -> None:
    stage.heartbeat()
    asked_at = stage.now
    stage.now += 0.02
    assert shape(stage.replicate()) == [(5, 1)]
    sent_at = stage.now
    stage.acknowledge(5, sent_at=asked_at)
    stage.alarm()
    assert stage.now > sent_at + PATIENCE_S - 0.0001, "the late heartbeat reply must not shorten the timeout"


def test_late_heartbeat_reply_does_not_change_the_retransmission_timeout(stage: Stage) -> None:
    stage.replicate()
    sent_at = stage.now
    stage.now += 0.02
    stage.replicate()
    stage.acknowledge(5, sent_at=sent_at)
    stage.read()
    stage.acknowledge(5, sent_at=sent_at)
    stage.alarm()
    assert stage.now == pytest.approx(sent_at + PATIENCE_S)


def test_rejection_of_an_append_sent_before_piggybacking_is_ignored(stage: Stage) -> None:
    """The entries that the peer lacked are in flight."""
    stage.write_thriftily(2)
    stage.heartbeat(quiet=True)
    stage.read()
    stage.write_thriftily(1)
    stage.heartbeat()
    assert shape(stage.read()) == [(7, 1)]
    rejected_at = stage.now
    stage.now += 0.01
    stage.replicate()
    assert shape(stage.read()) == [(5, 4)]
    stage.now += 0.0005
    assert stage.reject(7, next_prev=5, sent_at=rejected_at) == []
    assert stage.reads.told == []
    stage.acknowledge(9)
    assert shape(stage.replicate()) == [(9, 1)]


def test_first_probe_of_a_term_can_still_be_rejected_after_it_was_piggybacked() -> None:
    stage = Stage()
    stage.catch_up(last=49)
    stage.step_down()
    stage.lead_with(tuple(stage.log), term=TERM + 1)
    sent_at = stage.now
    stage.now += 0.02
    stage.replicate(term=TERM + 1)
    assert shape(stage.read(term=TERM + 1)) == [(50, 2)]
    stage.reject(50, next_prev=20, sent_at=sent_at)
    assert shape(stage.read(term=TERM + 1)) == [(20, 4)]


def test_retransmission_timeout_restarts_in_a_new_term(stage: Stage) -> None:
    late(stage)
    stage.replicate()
    stage.read()
    stage.step_down()
    stage.now += 1.0
    stage.lead_with(tuple(stage.log), term=TERM + 1)
    began = stage.now
    stage.alarm()
    assert stage.now >= began + PATIENCE_S


def test_no_unacknowledged_entry_is_piggybacked_on_an_append_while_the_next_batch_is_being_read(stage: Stage) -> None:
    assert shape(stage.replicate(8)) == [(5, 4)]
    assert len(stage.reads.told) == 1
    stage.now += 0.02
    stage.replicate()
    assert len(stage.reads.told) == 1
    assert shape(stage.read()) == [(9, 4)]
    assert stage.audit.events("append.goes_along") == []


def test_no_unacknowledged_entry_is_piggybacked_on_an_append_during_a_snapshot_transfer() -> None:
    """A chunk is resent at its timeout, whatever clients write meanwhile."""
    stage = SnapshotStage()
    stage.go_on(stage.begin())
    sent_at = stage.now
    stage.now += 0.02
    stage.replicate()
    assert (stage.sent(), stage.reads.told, stage.audit.events("append.goes_along")) == ([], [], [])
    stage.alarm()
    assert len(stage.sent()) == 1
    assert stage.now < sent_at + 3 * PATIENCE_S
