"""The replicator on a lossy network: it retransmits everything, with a backoff for a silent peer."""

from collections.abc import Callable

import pytest

from messages.consensus import ReplyOverdue
from messages.ids import Term
from messages.log_store import ReadEntries
from messages.timer import TimerFired
from tests.actors.replication.replicator_stage import TERM, Stage, shape
from tests.actors.samples import PEER, at


def retry_times(stage: Stage, count: int) -> list[float]:
    """Return the interval before each of the next retransmissions, in seconds."""
    waits = []
    for _ in range(count):
        began = stage.now
        stage.wait()
        waits.append(stage.now - began)
    return waits


def test_unacknowledged_append_is_resent(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate()
    sent_at = stage.now
    assert shape(stage.wait()) == [(1, 1)]
    assert stage.now == pytest.approx(sent_at + 0.04)


def test_replicator_reports_each_overdue_append_reply_to_consensus(stage: Stage) -> None:
    """Consensus may switch to another follower."""
    stage.catch_up()
    stage.replicate()
    stage.wait()
    assert stage.consensus.told == [ReplyOverdue(peer=PEER, term=Term(TERM), at=at(stage.now))]


def test_replication_recovers_after_all_replies_to_a_replication_window_are_lost(stage: Stage) -> None:
    """Scenario 32."""
    stage.catch_up()
    for _ in range(9):
        stage.replicate()
    assert shape(stage.wait()) == [(1, 4)], "expected one probe from the match index"
    stage.acknowledge(5)
    assert shape([*stage.read(), *stage.read()]) == [(5, 4), (9, 1)]
    stage.acknowledge(10)
    assert shape(stage.replicate()) == [(10, 1)]


def test_appends_whose_replies_were_lost_are_not_resent_once_the_peer_acknowledges_them(stage: Stage) -> None:
    """Scenario 32: the peer has all entries, and says so in its reply to the probe."""
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    stage.wait()
    stage.acknowledge(4)
    assert stage.read() == []
    assert shape(stage.replicate()) == [(4, 1)]


def test_replicator_sends_a_single_probe_after_a_loss(stage: Stage) -> None:
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    stage.wait()
    assert stage.replicate() == []
    assert stage.reads.told == []


def test_partial_acknowledgement_of_a_replication_window_is_kept_when_the_rest_is_lost(stage: Stage) -> None:
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    stage.acknowledge(3)
    assert shape(stage.wait()) == [(3, 1)]


def test_replicator_resends_a_lost_first_append_of_a_term_unchanged(stage: Stage) -> None:
    """Most peers have all but the last entries: one lost datagram is no reason to send them the whole log."""
    stage.lead(last=500)
    assert shape(stage.wait()) == [(500, 1)]
    stage.reject(500, next_prev=300)
    assert shape(stage.read()) == [(300, 4)]
    assert shape(stage.wait()) == [(300, 4)]


def test_append_retransmission_timeout_doubles_up_to_the_heartbeat_interval(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate()
    assert retry_times(stage, 5) == pytest.approx([0.04, 0.08, 0.16, 0.2, 0.2])


def test_peer_that_is_silent_for_an_election_timeout_is_retried_with_a_growing_backoff(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate()
    waits = retry_times(stage, 14)
    assert waits[-3:] == pytest.approx([1.0, 1.0, 1.0])
    assert waits == sorted(waits)


def test_acknowledgement_resets_the_retransmission_backoff(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate(8)
    retry_times(stage, 12)
    stage.acknowledge(5)
    stage.read()
    assert retry_times(stage, 1) == pytest.approx([0.04])


def test_append_rejection_also_resets_the_retransmission_backoff(stage: Stage) -> None:
    stage.lead(last=50)
    retry_times(stage, 12)
    stage.reject(50, next_prev=20)
    stage.read()
    assert retry_times(stage, 1)[0] < 0.2


def test_silent_peer_is_retried_at_once_when_it_sends_any_message(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate()
    retry_times(stage, 12)
    stage.now += 0.5
    stage.heard()
    assert shape(stage.read()) == [(1, 1)]


def test_peer_that_returns_just_after_a_retry_does_not_wait_for_the_long_backoff(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate()
    retry_times(stage, 12)
    stage.now += 0.001
    assert stage.heard() == []
    assert retry_times(stage, 1)[0] < 0.2


def test_contact_with_a_peer_that_replies_in_time_causes_no_retransmission(stage: Stage) -> None:
    stage.catch_up()
    stage.replicate()
    stage.now += 0.001
    assert stage.heard() == []
    assert stage.reads.told == []
    assert retry_times(stage, 1) == pytest.approx([0.039])


def test_slow_replies_lengthen_the_retransmission_timeout(stage: Stage) -> None:
    """RFC 6298: a round trip of 60 ms is no loss after 40 ms."""
    stage.catch_up()
    for number in range(2, 20):
        stage.now += 0.1
        stage.replicate()
        stage.now += 0.06
        stage.acknowledge(number, sent_at=stage.now - 0.06)
    stage.replicate()
    assert 0.06 < retry_times(stage, 1)[0] <= 0.2


@pytest.mark.parametrize("delay_s", [3.0, 1e9])
def test_one_very_late_reply_does_not_raise_the_timeout_above_the_heartbeat_interval(
    stage: Stage, delay_s: float
) -> None:
    """The follower was paused, or the echoed time is wrong; its election timeout is at least 900 ms."""
    stage.catch_up()
    stage.replicate()
    stage.acknowledge(2, sent_at=stage.now - delay_s)
    stage.replicate()
    assert max(retry_times(stage, 3)) <= 0.2 + 1e-9


def test_replicator_ignores_the_expiry_of_a_replaced_timer(stage: Stage) -> None:
    stage.catch_up()
    stale = stage.timer.epoch
    stage.replicate()
    assert stage.timer.epoch > stale
    stage.now += 10.0
    assert stage.tell(TimerFired(epoch=stale, at=at(stage.now))) == []
    assert stage.reads.told == []


@pytest.mark.parametrize(
    "disturb",
    [
        lambda stage: stage.acknowledge(1),
        lambda stage: stage.reject(3, next_prev=1),
        lambda stage: stage.heard(),
        lambda stage: stage.heartbeat(),
        lambda stage: stage.replicate(),
        lambda stage: stage.replicate(copies=1),
        lambda stage: stage.ring(),
    ],
)
def test_replicator_always_has_a_timer_set_for_the_next_retransmission(
    stage: Stage, disturb: Callable[[Stage], object]
) -> None:
    stage.catch_up()
    for _ in range(3):
        stage.replicate()
    disturb(stage)
    stage.read()
    for _ in range(4):
        if shape(stage.wait()):
            return
        stage.heartbeat()
    raise AssertionError("it sleeps for ever with entries to send")


def test_replicator_does_not_treat_a_rejection_as_stale_for_a_slightly_earlier_timestamp(stage: Stage) -> None:
    """The timer's thread and Consensus each stamp their own messages, which may be reordered."""
    stage.lead(last=50)
    stage.alarm()
    stage.now -= 0.0005
    stage.replicate()
    (probe,) = stage.read()
    stage.now += 0.001
    stage.reject(50, next_prev=20, sent_at=float(probe.at))
    assert [wanted.first for wanted in stage.reads.told] == [21]


def test_replicator_does_not_mistake_a_log_read_from_before_a_message_loss_for_a_later_one(stage: Stage) -> None:
    stage.catch_up(last=19)
    stage.replicate(6)
    (early,) = stage.reads.take()
    stage.alarm()
    (late,) = stage.reads.take()
    assert (early.first, late.first) == (25, 21)
    assert stage.tell(stage.entries_for(early)) == []
    asked_again = of_first(stage.reads.take(), 21)
    assert shape(stage.tell(stage.entries_for(late))) == [(20, 4)]
    assert stage.tell(stage.entries_for(asked_again)) == [], "a duplicate read result must not be sent again"


def of_first(reads: list[ReadEntries], first: int) -> ReadEntries:
    (read,) = [read for read in reads if read.first == first]
    return read
