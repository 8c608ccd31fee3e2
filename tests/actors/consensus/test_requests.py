"""Each client request gets one reply, when its outcome is known (Raft §8)."""

from dataclasses import replace

from actors.settings import Settings
from messages.ids import NodeId
from messages.state_machine import Apply, Read
from messages.wire import Fail, LeaderCheck, Redirect
from tests.actors.consensus.builders import (
    B,
    C,
    accepted,
    append,
    entries,
    get,
    names_leader,
    pre_vote_reply,
    put,
    vote_reply,
)
from tests.actors.consensus.driver import Replica, campaigns, client_replies, is_elected, leader


def follower() -> Replica:
    """A has heard B lead term 1, a while ago."""
    replica = Replica(3)
    replica.hears(append(B, term=1))
    replica.passes(50)
    replica.wire.take()
    return replica


# --- without a leader ----------------------------------------------------------------------------------------------


def test_replica_holds_client_requests_while_it_knows_no_leader() -> None:
    """There is no leader to redirect them to."""
    replica = Replica(3)
    replica.asked(put("1"), get("2"))
    replica.times_out()
    assert not replica.says(Redirect)
    assert [event["mid"] for event in replica.audit.events("request.held")] == ["1", "2"]


def test_held_client_requests_are_redirected_in_order_when_a_leader_is_heard() -> None:
    """Raft §8: the leader is the sender of AppendEntries."""
    replica = Replica(3)
    replica.asked(put("1"), get("2"))
    replica.asked(put("3"))
    replica.hears(append(B, term=1))
    assert client_replies(replica) == [("1", B), ("2", B), ("3", B)]


def test_held_client_requests_are_served_in_order_by_a_replica_that_is_elected_itself() -> None:
    """Writes in the order in which they came; reads when the no-op has committed."""
    replica = Replica(3)
    replica.asked(put("1"), get("2"), put("3"), get("4"))
    campaigns(replica)
    is_elected(replica)
    replica.hears(accepted(B, term=1, match=3, at=replica.now))
    assert client_replies(replica) == [("1", "ok"), ("3", "ok")]
    assert replica.read() == ["2", "4"]


def test_replica_cut_off_from_the_leader_redirects_clients_to_the_leader_that_a_peer_names() -> None:
    """C rejects the pre-vote and names B. For a client that has waited longer than C's timeout, B is alive."""
    replica = follower()
    replica.asked(put("1"))
    replica.times_out()
    replica.asked(put("2"))
    replica.times_out(after_ms=0)
    replica.hears(names_leader(pre_vote_reply(C, proposed=2, granted=False), B))
    assert client_replies(replica) == [("1", B)]


def test_replica_ignores_a_named_leader_that_is_not_a_member() -> None:
    """A forged name must not become a client's next address."""
    replica = follower()
    replica.asked(put("1"))
    replica.times_out()
    replica.times_out()
    replica.hears(names_leader(pre_vote_reply(C, proposed=2, granted=False), NodeId("zzzz")))
    assert not replica.says(Redirect)


# --- redirections --------------------------------------------------------------------------------------------------


def test_request_is_redirected_only_after_the_next_message_from_the_leader() -> None:
    """A client that was redirected to a crashed leader would wait forever."""
    replica = follower()
    replica.asked(put("1"))
    assert [(check.dst, check.term) for check in replica.says(LeaderCheck)] == [(B, 1)]
    replica.hears(append(B, term=1))
    assert client_replies(replica) == [("1", B)]


def test_request_that_arrives_with_a_message_from_the_leader_is_redirected_at_once() -> None:
    """No leader check is needed."""
    replica = follower()
    replica.receives([append(B, term=1)], [put("1")])
    assert [type(message) for message in replica.wire.take() if isinstance(message, Redirect | LeaderCheck)] == [
        Redirect
    ]


def test_many_requests_held_by_a_follower_share_one_liveness_probe_of_the_leader() -> None:
    """Messages between replicas are expensive."""
    replica = follower()
    for mid in range(20):
        replica.asked(put(str(mid)))
    assert len(replica.says(LeaderCheck)) == 1


def test_follower_resends_a_lost_liveness_probe_of_the_leader_after_a_heartbeat_interval() -> None:
    """If the leader lives, its own heartbeat is due by then."""
    replica = follower()
    replica.asked(put("1"))
    replica.passes(200)
    replica.asked(put("2"))
    assert len(replica.says(LeaderCheck)) == 2


def test_requests_held_for_a_crashed_leader_are_redirected_to_its_successor() -> None:
    """No client is sent to the crashed leader."""
    replica = follower()
    replica.asked(put("1"))
    replica.times_out()
    replica.hears(append(C, term=2))
    assert client_replies(replica) == [("1", C)]


def test_message_from_a_leader_of_an_older_term_redirects_no_request() -> None:
    """Raft §5.1: its term is over."""
    replica = follower()
    replica.hears(vote_reply(C, term=2, granted=False))
    replica.asked(put("1"))
    replica.hears(append(B, term=1))
    assert client_replies(replica) == []


# --- once, and bounded ---------------------------------------------------------------------------------------------


def test_duplicate_client_request_is_accepted_once() -> None:
    """Scenario 37: the network may duplicate it."""
    replica = leader(3)
    replica.asked(put("1"), put("1"))
    replica.asked(put("1"))
    assert replica.log_terms == [1, 1]


def test_requests_of_two_clients_may_have_the_same_message_id() -> None:
    """Both get a reply."""
    replica = Replica(3)
    replica.asked(put("1"), put("1", client=type(put("1").src)("0200")))
    replica.hears(append(B, term=1))
    assert len(client_replies(replica)) == 2


def test_requests_beyond_the_pending_limit_are_refused() -> None:
    """Scenario 34: memory stays bounded, and the client hears `fail` at once."""
    replica = Replica(3, settings=Settings(requests_open_max=3))
    replica.asked(*(put(str(mid)) for mid in range(5)))
    assert [answer.MID for answer in replica.says(Fail)] == ["3", "4"]


def test_completed_request_frees_a_slot_under_the_pending_request_limit() -> None:
    """Scenario 34: the limit covers pending requests: held, in the log, or waiting to be read."""
    replica = leader(3, settings=Settings(requests_open_max=2))
    replica.asked(put("1"), get("2"))
    replica.asked(put("refused"))
    assert [answer.MID for answer in replica.says(Fail)] == ["refused"]
    replica.hears(accepted(B, term=1, match=2, at=replica.now))
    replica.asked(put("3"), get("4"))
    assert not replica.says(Fail)


def test_every_kind_of_client_reply_frees_the_slot_of_its_pending_request() -> None:
    """Scenario 34: nothing is kept of a completed request."""
    replica = leader(3)
    replica.asked(put("1"), get("2"), put("large", "x" * 70_000))
    replica.hears(accepted(B, term=1, match=2, at=replica.now))
    replica.asked(put("3"))
    replica.hears(append(B, term=2, prev=(2, 1), entries=entries(2), commit=3))
    replica.asked(put("4"))
    replica.hears(append(B, term=2, prev=(3, 2), commit=3))
    requests = replica.consensus._requests
    assert (requests._open, dict(requests._writes), list(requests.reads), list(requests.held)) == (set(), {}, [], [])


def test_read_after_an_acknowledged_write_reaches_the_state_machine_after_it() -> None:
    """The client reads after its `ok`, and by then its write has been sent to the state machine."""
    replica = leader(3)
    replica.asked(put("1"))
    replica.hears(accepted(B, term=1, match=2, at=replica.now))
    assert client_replies(replica) == [("1", "ok")]
    replica.asked(get("2"))
    assert [type(told) for told in replica.state_machine.told] == [Apply, Read]


def test_only_a_different_request_with_the_mid_of_a_pending_one_is_reported() -> None:
    replica = Replica(3)
    replica.asked(put("1"), put("2"), get("3"), get("4"), get("5"))
    replica.asked(replace(put("1"), leader=B), replace(put("2"), value="other"), get("3"), put("4"))
    replica.asked(replace(get("5"), key="other"))
    assert [event["mid"] for event in replica.audit.events("mid.reused")] == ["2", "4", "5"]
