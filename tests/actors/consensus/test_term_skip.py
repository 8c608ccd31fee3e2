"""A candidate that has heard no leader recently skips terms, so that nodes with older copies reuse none."""

import pytest

from actors.consensus.disks.term_skip import LEADERLESS_S, SKIP_MAX, SKIP_MIN, draw_term_skip
from actors.consensus.extended.term_limit import TERM_JUMP_MAX
from actors.consensus.failover.causes import CauseReporter
from actors.consensus.paper.state import Role
from messages.causes import Cause
from messages.consensus import Restored
from messages.members import Configuration, InitialConfiguration, Member
from messages.wire import RequestVote
from tests.actors.consensus.builders import A, B, C, accepted, append, entries, timeout_now
from tests.actors.consensus.driver import Replica, campaigns, is_elected
from tests.actors.probes import Probe

SKIP = 5000
LONG_MS = LEADERLESS_S * 1000


def started(*terms: int, term: int = 3, voters=(A, B, C), skip: int = SKIP) -> Replica:
    """Return A, just started in `term` with an entry of each of `terms`."""
    members = tuple(Member(node=node, disk=f"disk of {node}", address=f"{node}:7001") for node in voters)
    initial = InitialConfiguration(configuration=Configuration(members=members, next=13), term_skip=skip)
    return Replica(
        len(voters), restored=(initial, Restored(term=term, voted_for=None, first=1, entries=entries(*terms)))
    )


def following() -> Replica:
    replica = started(3)
    replica.hears(append(B, term=3))
    return replica


def test_candidate_that_has_heard_no_leader_since_its_start_skips_terms() -> None:
    replica = started(3)
    campaigns(replica)
    assert {each.term for each in replica.says(RequestVote)} == {4 + SKIP}
    assert [(each["term"], each["count"]) for each in replica.audit.events("terms.skipped")] == [(3, SKIP)]
    assert replica.audit.events("role.changed")[-1]["term"] == 4 + SKIP
    is_elected(replica)
    assert (replica.role, replica.log_terms) == (Role.LEADER, [3, 4 + SKIP])


def test_single_node_skips_terms_at_its_start() -> None:
    replica = started(3, voters=(A,))
    replica.times_out()
    assert (replica.role, replica.term) == (Role.LEADER, 4 + SKIP)


@pytest.mark.parametrize("term", [0, 1])
def test_new_cluster_takes_the_next_term_even_after_a_split_vote_and_a_long_wait(term) -> None:
    replica = started(term=term)
    replica.passes(LONG_MS)
    campaigns(replica)
    assert replica.term == term + 1


def test_replica_without_a_number_to_skip_takes_the_next_term() -> None:
    replica = started(3, skip=0)
    campaigns(replica)
    assert (replica.term, replica.audit.events("terms.skipped")) == (4, [])


@pytest.mark.parametrize(("silent_ms", "term"), [(0, 4), (LONG_MS / 2, 4), (LONG_MS, 4 + SKIP)])
def test_follower_skips_terms_only_after_a_long_time_without_a_leader(silent_ms, term) -> None:
    replica = following()
    replica.passes(silent_ms)
    campaigns(replica)
    assert replica.term == term


def test_target_of_a_transfer_takes_the_next_term() -> None:
    replica = following()
    replica.hears(timeout_now(B, term=3))
    assert (replica.role, replica.term) == (Role.CANDIDATE, 4)


def test_former_leader_takes_the_next_term_however_long_it_has_led() -> None:
    replica = following()
    campaigns(replica)
    is_elected(replica)
    replica.passes(2 * LONG_MS)
    replica.hears(accepted(B, term=5, match=1, at=replica.now))
    campaigns(replica)
    assert replica.term == 6


def test_node_that_is_cut_off_keeps_its_term() -> None:
    replica = started(3)
    for _ in range(100):
        replica.times_out()
    assert replica.term == 3


def test_campaign_that_skips_terms_names_the_lost_leader() -> None:
    replica, observer = following(), Probe()
    replica.state.causes = CauseReporter(observer)
    replica.hears(append(B, term=3))
    replica.passes(LONG_MS)
    campaigns(replica)
    is_elected(replica)
    assert [(each.term, each.cause, each.peer) for each in observer.take()] == [(4 + SKIP, Cause.TIMEOUT, B)]


def test_processes_skip_different_numbers_of_terms_that_peers_accept() -> None:
    skips = {draw_term_skip(str(seed)) for seed in range(100)}
    assert len(skips) > 95
    assert SKIP_MIN <= min(skips) <= max(skips) <= SKIP_MAX < TERM_JUMP_MAX
