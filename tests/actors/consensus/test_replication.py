"""The leader's replication: immediate sends, and thrifty replication (Raft §5.3, thesis §10.2.1)."""

from msgspec import UNSET

from actors.settings import Settings
from messages.consensus import HeartbeatDue, ReplyOverdue
from messages.ids import Instant, NodeId, Term
from messages.replicator import Acknowledged, Heartbeat, PeerReachable, Replicate, StepDown
from messages.wire import AppendEntries, Fail
from tests.actors.consensus.builders import (
    B,
    C,
    D,
    E,
    accepted,
    append,
    entries,
    get,
    leader_check,
    pre_vote,
    put,
)
from tests.actors.consensus.driver import Replica, forget, leader, settled_leader

# --- replication ---------------------------------------------------------------------------------------------------


def test_writes_of_one_batch_are_appended_and_replicated_together() -> None:
    """One message each to the log store and to every replicator."""
    replica = leader(3)
    for peer in replica.peers:
        replica.replicators[peer].take()
    replica.asked(put("1"), put("2"), put("3"))
    for peer in replica.peers:
        (told,) = replica.told(peer, Replicate)
        assert (told.first, [each.write and each.write.MID for each in told.entries]) == (2, ["1", "2", "3"])


def test_write_too_large_for_a_datagram_is_refused() -> None:
    """It could never be replicated. The other writes of its batch are accepted."""
    replica = leader(3)
    replica.asked(put("small"), put("large", "x" * 70_000), put("after"))
    assert [answer.MID for answer in replica.says(Fail)] == ["large"]
    assert replica.log_terms == [1, 1, 1]
    replica.hears(accepted(B, term=1, match=3, at=replica.now))
    assert [each.write and each.write.MID for each in replica.applied()] == [None, "small", "after"]


def test_acknowledgement_reaches_the_replicator_with_the_commit_index_that_it_caused() -> None:
    """The replicator learns the match index, its term, and the commit index that followed from it."""
    replica = leader(3)
    sent_at = replica.now
    replica.hears(accepted(B, term=1, match=1, at=sent_at))
    (told,) = replica.told(B, Acknowledged)
    assert (told.match_index, told.match_term, told.commit_index) == (1, 1, 1)
    assert (told.sent_at, told.at) == (sent_at, replica.now)
    assert replica.told(C, Acknowledged) == []


def test_an_older_acknowledgement_does_not_lower_the_match_index() -> None:
    """Scenario 37: acknowledgements may be reordered."""
    replica = leader(3)
    replica.asked(put("1"))
    replica.hears(accepted(B, term=1, match=2, at=replica.now))
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    assert replica.told(B, Acknowledged)[-1].match_index == 2


def test_a_heartbeat_that_is_due_carries_the_commit_index() -> None:
    """Raft §5.2, §5.3: followers learn of commits, and that the leader lives."""
    replica = leader(3)
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.is_due_a_heartbeat(B, 1)
    (told,) = replica.told(B, Heartbeat)
    assert (told.last_log_index, told.commit_index, told.at) == (1, 1, replica.now)


def test_a_heartbeat_that_was_due_in_an_older_term_is_not_sent() -> None:
    """That term is over, and the replicator has been stopped since."""
    replica = leader(3, behind=entries(1))
    replica.is_due_a_heartbeat(B, 1)
    assert replica.told(B, Heartbeat) == []


def test_leader_sends_a_heartbeat_to_a_follower_that_asks_whether_it_is_alive() -> None:
    """A follower redirects clients only to a leader that it has just heard."""
    replica = leader(3)
    replica.hears(leader_check(C, term=1))
    assert len(replica.told(C, Heartbeat)) == 1
    assert replica.told(B, Heartbeat) == []


def test_any_message_from_a_silent_peer_resumes_replication_to_it() -> None:
    replica = leader(3)
    replica.replicators[C].take()
    replica.hears(pre_vote(C, term=2))
    assert replica.told(C, PeerReachable) == [PeerReachable(at=Instant(replica.now))]


def test_a_leader_that_steps_down_stops_its_replicators() -> None:
    """Raft §5.1: it sends no AppendEntries of a term that is over."""
    replica = leader(3)
    replica.hears(append(B, term=2))
    assert replica.told(B, StepDown)
    assert replica.told(C, StepDown)


def test_replicator_of_an_up_to_date_follower_is_told_to_send_new_entries_at_once() -> None:
    replica = leader(3)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    forget(replica)
    replica.asked(put("1"))
    (told,) = replica.told(B, Replicate)
    assert (told.first, told.commit_index, told.copies, told.sent) == (2, 1, 1, False)
    assert [each.write and each.write.MID for each in told.entries] == ["1"]
    assert replica.wire.only(AppendEntries) == []


def test_replicator_decides_when_a_follower_with_entries_in_flight_gets_new_ones() -> None:
    """The replicator knows which entries precede them."""
    replica = leader(3)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    replica.asked(put("1"))
    forget(replica)
    replica.asked(put("2"))
    assert replica.told(B, Replicate)[-1].copies is UNSET


def test_entries_beyond_the_batch_limit_are_left_to_the_replicator() -> None:
    """The replicator cuts them into batches."""
    replica = leader(3, settings=Settings(batch_entries=2))
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    forget(replica)
    replica.asked(put("1"), put("2"), put("3"))
    assert replica.told(B, Replicate)[-1].copies is UNSET


def test_entries_too_large_for_one_datagram_are_left_to_the_replicators() -> None:
    """They cut it into batches."""
    replica = leader(3)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    replica.wire.take()
    replica.asked(*(put(str(mid), "x" * 30_000) for mid in range(3)))
    assert replica.told(B, Replicate)[-1].copies is UNSET


# --- thrift --------------------------------------------------------------------------------------------------------


def sent_entries(replica: Replica) -> list[str]:
    """Return each up-to-date follower once for every copy of new entries that it is sent, since the last call."""
    return [peer for peer in replica.peers for told in replica.told(peer, Replicate) for _ in range(told.copies or 0)]


def overdue(replica: Replica, peer: NodeId, *, term: int = 1) -> None:
    """Report that a reply of `peer` is overdue."""
    replica.passes(50)
    replica.tell(ReplyOverdue(peer=peer, term=Term(term), at=Instant(replica.now)))


def test_thrifty_leader_sends_entries_at_once_only_to_a_majority() -> None:
    """Two of four; the others get them with a heartbeat."""
    replica = settled_leader(5)
    replica.asked(put("1"))
    assert sent_entries(replica) == [B, C]


def test_every_follower_gets_the_first_entry_of_a_term() -> None:
    """Only its commit shows which followers reply."""
    replica = leader(5)
    for peer in replica.peers:
        assert replica.told(peer, Replicate)


def test_without_thrifty_replication_every_follower_gets_entries_at_once() -> None:
    replica = leader(3, settings=Settings(thrifty=0))
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in replica.peers))
    forget(replica)
    replica.asked(put("1"))
    assert sent_entries(replica) == [B, C]


def test_thrifty_leader_replaces_a_follower_whose_reply_is_overdue() -> None:
    """The replacement gets its missing entries at once, so no write waits for a crashed follower."""
    replica = settled_leader(5)
    replica.asked(put("1"))
    forget(replica)
    overdue(replica, B)
    assert [beat.last_log_index for beat in replica.told(D, Heartbeat)] == [2]
    replica.hears(accepted(C, term=1, match=2, at=replica.now), accepted(D, term=1, match=2, at=replica.now))
    assert replica.commit_index == 2
    replica.asked(put("2"))
    assert sent_entries(replica) == [C, D]


def test_thrifty_leader_ranks_a_returning_follower_after_those_that_always_replied() -> None:
    """Switching back to it would cost messages without any gain."""
    replica = settled_leader(5)
    overdue(replica, B)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    overdue(replica, C)
    replica.asked(put("1"))
    assert sent_entries(replica) == [D, E]
    replica.hears(*(accepted(peer, term=1, match=2, at=replica.now) for peer in (B, E)))
    overdue(replica, D)
    replica.asked(put("2"))
    assert sent_entries(replica) == [B, E]


def test_thrifty_leader_prefers_the_followers_that_reply_first() -> None:
    """They are the fastest."""
    replica = leader(5)
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in (E, C, B, D)))
    forget(replica)
    replica.asked(put("1"))
    assert sent_entries(replica) == [C, E]


def test_thrifty_leader_retries_a_silent_follower_on_every_timeout_if_it_has_no_replacement() -> None:
    """It may only have lost a datagram, while the other follower may be down."""
    replica = leader(3)
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in replica.peers))
    overdue(replica, B)
    replica.asked(put("1"))
    for _ in range(3):
        forget(replica)
        overdue(replica, C)
        assert replica.told(C, Heartbeat)


def test_thrifty_leader_contacts_all_followers_when_its_lease_is_about_to_expire() -> None:
    """Followers that were silent for long may be back, and the leader would otherwise step down first."""
    replica = settled_leader(5)
    for peer in (D, E, B):
        overdue(replica, peer)
    replica.passes(replica.settings.election_timeout_min_ms * 0.5)
    forget(replica)
    overdue(replica, C)
    assert [peer for peer in replica.peers if replica.told(peer, Heartbeat)] == [C, D, E], (
        "B was already retried, so only the others should get a heartbeat"
    )


def test_returning_follower_that_a_majority_needs_gets_its_missing_entries_at_once() -> None:
    replica = leader(3)
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in replica.peers))
    overdue(replica, B)
    overdue(replica, C)
    replica.asked(put("1"))
    forget(replica)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    assert [beat.quiet for beat in replica.told(B, Heartbeat)] == [False]


def test_leader_near_lease_expiry_contacts_all_silent_followers_when_one_returns() -> None:
    """Else the leader would wait for their next probe, and step down before it."""
    replica = settled_leader(5)
    for peer in (B, C, D, E):
        overdue(replica, peer)
    replica.passes(replica.settings.election_timeout_min_ms * 0.5)
    forget(replica)
    replica.hears(accepted(C, term=1, match=1, at=replica.now - 0.3))
    assert [peer for peer in replica.peers if replica.told(peer, Heartbeat)] == [B, D, E]


def test_follower_that_lacks_an_entry_needed_for_a_majority_must_reply_to_heartbeats() -> None:
    replica = settled_leader(5)
    replica.asked(put("1"))
    assert [heartbeat_is_quiet(replica, peer) for peer in (B, C, D)] == [False, False, True]


def test_thrifty_leader_contacts_the_replacement_for_a_silent_follower_at_once_if_the_lease_needs_it() -> None:
    replica = settled_leader(5)
    replica.passes(replica.settings.election_timeout_min_ms * 0.6)
    forget(replica)
    overdue(replica, B)
    assert [beat.quiet for beat in replica.told(D, Heartbeat)] == [False]


def test_silent_follower_that_no_majority_needs_is_retried_with_its_next_heartbeat() -> None:
    """It may only have lost one datagram."""
    replica = settled_leader(5)
    replica.asked(put("1"))
    forget(replica)
    overdue(replica, B)
    assert not replica.told(B, Heartbeat)


# --- whose answers are needed --------------------------------------------------------------------------------------


def heartbeat_is_quiet(replica: Replica, peer: NodeId) -> bool:
    """Return whether the heartbeat that is due for `peer` needs no reply."""
    forget(replica)
    replica.tell(HeartbeatDue(peer=peer, term=Term(1), at=Instant(replica.now)))
    (beat,) = replica.told(peer, Heartbeat)
    return beat.quiet


def test_followers_outside_the_majority_get_heartbeats_that_need_no_reply() -> None:
    replica = settled_leader(5)
    replica.passes(replica.settings.election_timeout_min_ms * 0.6)
    assert [heartbeat_is_quiet(replica, peer) for peer in (B, C, D, E)] == [False, False, True, True]


def test_followers_that_just_confirmed_the_leader_get_heartbeats_that_need_no_reply() -> None:
    """They replied within half the minimum election timeout, so the lease holds until their next reply."""
    replica = settled_leader(5)
    replica.passes(replica.settings.election_timeout_min_ms * 0.4)
    assert [heartbeat_is_quiet(replica, peer) for peer in (B, C)] == [True, True]


def test_follower_that_a_thrifty_leader_picks_to_replace_a_silent_one_must_reply_to_heartbeats() -> None:
    replica = settled_leader(5)
    overdue(replica, B)
    replica.passes(replica.settings.election_timeout_min_ms * 0.6)
    assert not heartbeat_is_quiet(replica, D)


def test_without_thrifty_replication_every_heartbeat_needs_a_reply() -> None:
    replica = leader(5, settings=Settings(thrifty=0))
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in replica.peers))
    replica.passes(replica.settings.election_timeout_min_ms * 0.6)
    assert not any(heartbeat_is_quiet(replica, peer) for peer in replica.peers)


def test_read_confirmation_round_needs_a_reply_from_every_follower() -> None:
    replica = settled_leader(5)
    replica.passes(replica.settings.election_timeout_min_ms)
    forget(replica)
    replica.asked(get("1"))
    beats = [beat for peer in replica.peers for beat in replica.told(peer, Heartbeat)]
    assert [beat.quiet for beat in beats] == [False] * 4


def test_thrifty_leader_tries_every_follower_in_turn_when_none_replies() -> None:
    """Each overdue reply sends the entries to one more follower."""
    replica = settled_leader(5)
    replica.asked(put("1"))
    forget(replica)
    for peer in (B, C, D, E):
        overdue(replica, peer)
    tried = [peer for peer in (D, E) if replica.told(peer, Heartbeat)]
    assert tried == [D, E]


def test_overdue_reply_of_an_older_term_demotes_no_follower() -> None:
    replica = leader(5, behind=entries(1))
    overdue(replica, B, term=1)
    assert not replica.audit.events("follower.demoted")


# --- where the network loses much ----------------------------------------------------------------------------------


def lossy(size: int = 5) -> Replica:
    """Return a leader whose followers reply to every second AppendEntries."""
    replica = settled_leader(size)
    for number in range(2, 62):
        replica.passes(60)
        replica.asked(put(str(number)))
        if number % 2:
            replica.hears(*(accepted(peer, term=1, match=number, at=replica.now) for peer in replica.peers))
    forget(replica)
    return replica


def test_under_heavy_loss_more_followers_get_entries_at_once_and_in_several_copies() -> None:
    replica = lossy()
    replica.passes(60)
    replica.asked(put("more"))
    assert all(told.is_urgent for peer in replica.peers for told in replica.replicators[peer].only(Replicate))
    sent = sent_entries(replica)
    assert set(sent) == set(replica.peers)
    assert len(sent) > len(replica.peers)


def test_under_heavy_loss_entries_are_resent_until_a_majority_has_them() -> None:
    """An overdue reply then does not mean that the follower is down."""
    replica = lossy()
    replica.asked(put("more"))
    forget(replica)
    overdue(replica, B)
    assert replica.told(B, Heartbeat)
    replica.hears(*(accepted(peer, term=1, match=62, at=replica.now) for peer in (C, D)))
    assert replica.commit_index == 62
    forget(replica)
    overdue(replica, B)
    assert not replica.told(B, Heartbeat)


def test_under_heavy_loss_another_follower_is_contacted_before_the_lease_expires() -> None:
    """The silent follower may be down, and waiting longer would make the leader step down despite a majority."""
    replica = lossy()
    overdue(replica, B)
    assert not replica.audit.events("follower.demoted")
    replica.passes(replica.settings.election_timeout_min_ms * 0.5)
    overdue(replica, B)
    assert [event["peer"] for event in replica.audit.events("follower.demoted")] == [B]
