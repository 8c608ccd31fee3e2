"""The events of an election have the facts that are needed to judge it."""

from actors.settings import Settings
from typed_raft.testing import ConsensusDriver

PAPER = Settings.of_profile("paper")


def test_each_role_is_recorded_with_its_own_term() -> None:
    node = ConsensusDriver(settings=PAPER)
    node.campaign()
    node.append_entries("B", term=1)
    node.campaign()
    node.append_entries("C", term=7)
    changes = [(each["role"], each["term"]) for each in node.audit.events("role.changed")]
    assert changes == [("candidate", 1), ("follower", 1), ("candidate", 2), ("follower", 7)]


def test_granted_vote_is_recorded_with_the_ends_of_both_logs() -> None:
    node = ConsensusDriver(settings=PAPER)
    node.append_entries("B", term=1, entry_terms=[1, 1, 1])
    node.request_vote("C", term=5, last_log_index=2, last_log_term=4)
    (vote,) = node.audit.events("vote.granted")
    assert (vote["last_log_index"], vote["last_log_term"]) == (3, 1)
    assert (vote["candidate_last_log_index"], vote["candidate_last_log_term"]) == (2, 4)
