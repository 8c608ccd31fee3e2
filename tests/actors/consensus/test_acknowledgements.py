"""A follower acknowledges only entries that the leader validated, only when they are durable, and in order."""

from messages.wire import AppendAccepted, VoteReply
from tests.actors.consensus.builders import A, B, C, append, entries, request_vote, vote_reply
from tests.actors.consensus.driver import Replica, campaigns, is_elected


def follower(*terms: int) -> Replica:
    """Return A with a durable entry of each of `terms` from B. From now on the test controls its disk."""
    replica = Replica(3)
    replica.hears(append(B, term=max(terms, default=1), entries=entries(*terms)))
    replica.wire.take()
    replica.auto_sync = False
    return replica


def acknowledged(replica: Replica) -> list[tuple[str, int, int]]:
    """Return the receiver, term and match index of each acknowledgement since the last call."""
    return [(reply.dst, reply.term, reply.match_index) for reply in replica.says(AppendAccepted)]


def test_entries_are_not_acknowledged_before_they_are_durable() -> None:
    """Raft Figure 2, scenario 2: the leader would commit what a crash of this replica loses."""
    replica = follower(1)
    replica.hears(append(B, term=1, prev=(1, 1), entries=entries(1)))
    replica.disk_hears()
    assert acknowledged(replica) == []
    replica.disk()
    assert acknowledged(replica) == [(B, 1, 2)]


def test_nothing_is_acknowledged_in_a_term_that_is_not_durable() -> None:
    """Raft Figure 2: a replica that forgot the term could acknowledge an older leader after a crash."""
    replica = follower(1)
    replica.hears(append(C, term=2, prev=(1, 1)))
    replica.disk_hears()
    assert acknowledged(replica) == []
    replica.disk()
    assert acknowledged(replica) == [(C, 2, 1)]


def test_acknowledgement_is_never_sent_after_a_vote_in_a_newer_term() -> None:
    """Scenario 8: after the vote it would be wrong; before it, the candidate's log was compared with those entries."""
    replica = follower(1)
    replica.passes(1000)
    replica.hears(append(B, term=1, prev=(1, 1), entries=entries(1)))
    replica.passes(1000)
    replica.hears(request_vote(C, term=2, last=(2, 1)))
    replica.disk()
    assert [type(reply) for reply in replica.wire.take()] == [AppendAccepted, VoteReply]


def test_vote_log_check_includes_entries_that_are_not_durable_yet() -> None:
    """Raft §5.4.1: the entry may be acknowledged before the vote is sent, so a candidate that lacks it is rejected."""
    replica = follower(1)
    replica.hears(append(B, term=1, prev=(1, 1), entries=entries(1)))
    replica.passes(1000)
    replica.hears(request_vote(C, term=2, last=(1, 1)))
    replica.disk()
    assert not [reply for reply in replica.says(VoteReply) if reply.granted]


def test_an_entry_of_an_older_term_is_acknowledged_to_the_new_leader_that_validated_it() -> None:
    """Raft §5.3: this follows the acknowledgement to the leader of the older term."""
    replica = follower(1)
    replica.hears(append(B, term=1, prev=(1, 1), entries=entries(1)))
    replica.hears(append(C, term=2, prev=(2, 1)))
    replica.disk()
    assert acknowledged(replica) == [(B, 1, 2), (C, 2, 2)]


def test_entry_that_replaces_a_durable_one_is_acknowledged_only_when_it_is_durable_itself() -> None:
    """Truncation lowers the durable index."""
    replica = follower(1, 1, 1)
    replica.hears(append(C, term=2, prev=(1, 1)))
    replica.disk()
    assert acknowledged(replica) == [(C, 2, 1)]
    replica.hears(append(C, term=2, prev=(1, 1), entries=entries(2, 2)))
    assert acknowledged(replica) == []
    replica.disk()
    assert acknowledged(replica) == [(C, 2, 3)]


def test_follower_acknowledges_only_up_to_the_index_that_the_leader_validated() -> None:
    """Raft §5.3: later entries of this log may differ from the leader's."""
    replica = follower(1, 1, 1)
    replica.hears(append(C, term=2, prev=(1, 1)))
    replica.disk()
    assert acknowledged(replica) == [(C, 2, 1)]


def test_durable_entries_are_acknowledged_while_later_ones_wait_for_the_disk() -> None:
    """Pipelining (thesis §10.2.1): the leader commits as far as it can."""
    replica = follower(1)
    replica.hears(append(B, term=1, prev=(1, 1), entries=entries(1)))
    replica.disk_writes()
    replica.hears(append(B, term=1, prev=(2, 1), entries=entries(1)))
    assert acknowledged(replica) == [(B, 1, 2)]
    replica.disk()
    assert acknowledged(replica) == [(B, 1, 3)]


def test_acknowledgement_echoes_the_send_time_of_the_append() -> None:
    """Thesis §6.4: it proves to the leader that it was still followed after that time."""
    replica = follower(1)
    replica.hears(append(B, term=1, prev=(1, 1), at=42.25))
    replica.disk()
    assert [reply.at for reply in replica.says(AppendAccepted)] == [42.25]


# --- the leader's own log ------------------------------------------------------------------------------------------


def elected(*terms: int) -> Replica:
    """Return A as a leader with an entry of each of `terms`, and no disk report since the election."""
    replica = follower(*terms)
    replica.auto_sync = True
    campaigns(replica)
    replica.auto_sync = False
    is_elected(replica)
    assert replica.state.leader == A
    return replica


def test_a_leader_counts_its_own_entries_only_when_they_are_durable() -> None:
    """Thesis §10.2.1: it replicates while its disk works, and is one replica of the majority like the others."""
    replica = elected()
    assert replica.state.log.durable_index == 0
    replica.disk()
    assert replica.state.log.durable_index == 1


def test_a_new_leader_knows_how_much_of_its_log_is_durable() -> None:
    """Its entries as a follower were reported together with its own vote, which is written after them."""
    assert elected(1, 1, 1).state.log.durable_index == 3


def test_durability_report_of_an_older_term_is_dropped() -> None:
    """Scenario 8: its entries may have been replaced."""
    replica = elected()
    replica.disk_writes()
    replica.hears(vote_reply(C, term=9, granted=False))
    replica.disk_reports()
    assert replica.state.log.durable_index == 0
    assert replica.audit.events("report.outdated")


def test_durability_report_of_a_replaced_entry_is_ignored() -> None:
    """The ABA case: A's vote in term 2 was saved after its entry 2 of term 1, which B replaces before the report."""
    replica = follower(1, 1)
    replica.hears(append(B, term=2, prev=(1, 1)))
    replica.disk_writes()
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    replica.disk_reports()
    assert replica.log_terms == [1, 2]
    assert replica.state.log.durable_index == 1


def test_durability_report_of_an_entry_that_was_replaced_and_restored_is_ignored() -> None:
    """The full ABA case: the same entry is back, but not yet on the disk; the term of the report shows this."""
    replica = follower(1, 1)
    replica.hears(append(B, term=2, prev=(1, 1)))
    replica.disk_writes()
    replica.hears(append(C, term=3, prev=(1, 1), entries=entries(3)))
    replica.hears(append(B, term=4, prev=(1, 1), entries=entries(1)))
    replica.disk_reports()
    assert replica.log_terms == [1, 1]
    assert replica.state.log.durable_index == 1
