"""A snapshot transfer with lost chunks and silent peers, during which heartbeats continue (Raft §7)."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from actors.snapshots.transfer import RESENT_AT_ONCE_MAX
from messages.consensus import HeartbeatDue, ReplyOverdue
from messages.wire import InstallSnapshot
from tests.actors.replication.replicator_stage import SETTINGS, shape
from tests.actors.samples import PEER
from tests.actors.snapshots.snapshot_stage import LAST, SnapshotStage, chunk


def resent(stage: SnapshotStage) -> tuple[InstallSnapshot, float]:
    """Advance the time until a chunk is resent, sending due heartbeats. Return the chunk and the seconds passed."""
    began = stage.now
    for _ in range(50):
        for _ in range(len(stage.consensus.only(HeartbeatDue))):
            stage.heartbeat()
        stage.consensus.take()
        stage.ring()
        sent = stage.sent()
        if sent:
            assert len(sent) == 1
            return sent[0], stage.now - began
    raise AssertionError("it will never be sent again")


def give_up(stage: SnapshotStage) -> None:
    """Use up all immediate retries without a reply."""
    for _ in range(RESENT_AT_ONCE_MAX):
        resent(stage)
    stage.alarm()
    assert stage.sent() == []


# --- loss --------------------------------------------------------------------------------------------------------


def test_lost_snapshot_chunk_is_resent_unchanged_except_for_its_send_time(stage: SnapshotStage) -> None:
    part = stage.go_on(stage.begin())
    again, _ = resent(stage)
    assert again.at > part.at
    assert replace(again, at=part.at) == part
    assert [(event["peer"], event["offset"]) for event in stage.audit.events("snapshot.resent")] == [(PEER, 2)]


def test_replicator_reports_each_overdue_chunk_reply_to_consensus(stage: SnapshotStage) -> None:
    stage.begin()
    stage.alarm()
    assert [overdue.peer for overdue in stage.consensus.only(ReplyOverdue)] == [PEER]


def test_chunk_retransmission_timeout_doubles_up_to_the_heartbeat_interval(stage: SnapshotStage) -> None:
    stage.begin()
    waits = [resent(stage)[1] for _ in range(RESENT_AT_ONCE_MAX)]
    assert waits == pytest.approx([0.04, 0.08, 0.16, 0.2, 0.2])


def test_snapshot_chunk_is_resent_after_the_last_retry_only_when_the_peer_returns(
    stage: SnapshotStage,
) -> None:
    """A chunk is large, and heartbeats are not."""
    stage.begin()
    give_up(stage)
    for _ in range(20):
        stage.alarm()
        stage.heartbeat()
    assert stage.sent() == []


@pytest.mark.parametrize(
    "say",
    [
        lambda stage: stage.heard(),
        lambda stage: stage.acknowledge(0),
        lambda stage: stage.reject(LAST, next_prev=0),
        lambda stage: stage.wants(0, sent_at=1.0, last=3),
    ],
    ids=["anything", "an acknowledgement", "a rejection", "about another snapshot"],
)
def test_any_message_of_a_returning_peer_resends_the_snapshot_chunk_once(
    stage: SnapshotStage, say: Callable[[SnapshotStage], object]
) -> None:
    part = stage.begin()
    give_up(stage)
    say(stage)
    assert [sent.offset for sent in stage.sent()] == [part.offset]
    say(stage)
    assert stage.sent() == [], "only one chunk may be in flight"
    stage.alarm()
    assert stage.sent() == [], "the chunk must be resent only once"
    say(stage)
    assert len(stage.sent()) == 1


def test_very_late_chunk_reply_resumes_the_snapshot_transfer(stage: SnapshotStage) -> None:
    part = stage.begin()
    give_up(stage)
    assert [sent.offset for sent in (stage.go_on(part),)] == [2]
    assert resent(stage)[0].offset == 2, "the next chunk should have all its retries"


def test_snapshot_chunk_accepted_late_is_not_resent_while_the_next_one_is_read(stage: SnapshotStage) -> None:
    part = stage.begin()
    give_up(stage)
    stage.takes(part)
    stage.heard()
    stage.acknowledge(0)
    assert stage.sent() == []


def test_contact_with_a_peer_that_replies_in_time_resends_no_snapshot_chunk(stage: SnapshotStage) -> None:
    stage.begin()
    stage.heard()
    stage.acknowledge(0)
    assert stage.sent() == []


def test_replicator_reports_no_timeout_while_the_next_snapshot_chunk_is_being_read(stage: SnapshotStage) -> None:
    stage.takes(stage.begin())
    for _ in range(3):
        stage.alarm()
        assert stage.consensus.only(ReplyOverdue) == []
        stage.heartbeat()
        stage.heard()
    assert stage.sent() == []
    assert [part.offset for part in stage.gives()] == [2]


def test_last_snapshot_chunk_is_resent_if_its_acknowledgement_is_lost(stage: SnapshotStage) -> None:
    """The peer has the whole snapshot, and acknowledges it again."""
    last = stage.go_on(stage.go_on(stage.begin()))
    again, _ = resent(stage)
    assert (again.offset, again.done) == (last.offset, True)
    stage.acknowledge(LAST)
    assert shape(stage.read()) == [(LAST, 1)]


@pytest.mark.parametrize("thrifty", [0, 1])
def test_lost_snapshot_chunk_is_resent_with_or_without_thrifty_replication(thrifty: int) -> None:
    """The peer is far behind, so another follower has already replaced it in the majority."""
    stage = SnapshotStage(replace(SETTINGS, thrifty=thrifty))
    part = stage.begin()
    assert resent(stage)[0].offset == part.offset
    assert stage.go_on(part).offset == 2


# --- heartbeats --------------------------------------------------------------------------------------------------


def test_heartbeats_during_a_snapshot_transfer_are_empty_and_at_the_match_index(stage: SnapshotStage) -> None:
    """The peer must not start an election, and it rejects nothing at the match index."""
    part = stage.begin()
    assert shape(stage.heartbeat()) == [(0, 0)]
    stage.takes(part)
    assert shape(stage.heartbeat()) == [(0, 0)]
    stage.gives()
    stage.acknowledge(2)
    assert shape(stage.heartbeat()) == [(2, 0)]
    assert stage.reads.told == []


def test_each_snapshot_chunk_postpones_the_next_heartbeat(stage: SnapshotStage) -> None:
    part = stage.begin()
    stage.now += 0.03
    following = stage.go_on(part)
    stage.takes(following)
    stage.alarm()
    assert stage.dues() == 1
    assert stage.now == pytest.approx(float(following.at) + 0.2)


def test_heartbeats_during_a_snapshot_transfer_always_need_a_reply(stage: SnapshotStage) -> None:
    """Their replies show that a peer is alive although its chunk replies are lost."""
    part = stage.begin()
    assert [sent.quiet for _ in range(5) for sent in stage.heartbeat(quiet=True)] == [False] * 5
    stage.takes(part)
    assert [sent.quiet for _ in range(5) for sent in stage.heartbeat(quiet=True)] == [False] * 5
    stage.gives()
    give_up(stage)
    assert [sent.quiet for _ in range(5) for sent in stage.heartbeat(quiet=True)] == [False] * 5


def test_stalled_snapshot_transfer_still_requests_heartbeats(stage: SnapshotStage) -> None:
    stage.begin()
    give_up(stage)
    since = stage.now
    for _ in range(5):
        stage.alarm()
        stage.heartbeat()
    assert stage.now - since <= 5 * SETTINGS.probe_max_ms / 1000 + 1e-9


# --- all of it ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "disturb",
    [
        lambda stage, part: stage.heartbeat(),
        lambda stage, part: stage.acknowledge(0),
        lambda stage, part: stage.reject(LAST, next_prev=0),
        lambda stage, part: stage.heard(),
        lambda stage, part: stage.replicate(),
        lambda stage, part: stage.ring(),
        lambda stage, part: stage.wants(0, sent_at=0.0),
        lambda stage, part: stage.wants(1, sent_at=float(part.at)),
        lambda stage, part: stage.give(chunk(4)),
        lambda stage, part: give_up(stage),
    ],
)
def test_snapshot_chunk_is_always_resent_once_the_peer_replies_to_heartbeats(
    stage: SnapshotStage, disturb: Callable[[SnapshotStage, InstallSnapshot], object]
) -> None:
    part = stage.begin()
    disturb(stage, part)
    stage.sent()
    for _ in range(3):
        stage.alarm()
        stage.heartbeat()
        stage.acknowledge(0)
    assert 0 in [sent.offset for sent in stage.sent()]
