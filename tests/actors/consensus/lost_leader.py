"""Settings and steps for a `Replica` whose connections from the leader close."""

from dataclasses import replace

from messages.consensus import ConnectionClosed
from messages.ids import Instant, LogIndex, NodeId, Term
from messages.wire import LeaderLost, PreVoteReply
from tests.actors.consensus.builders import A, B, C, Place, pre_vote
from tests.actors.consensus.driver import SETTINGS, Replica

FAST = replace(SETTINGS, fast_failover=1, lease_reads=0, start_wait_ms=0, start_wait_per_peer_ms=0)
SHORTER, EQUAL, LONGER = (1, 1), (2, 1), (3, 1)


def close(replica: Replica, peer: NodeId = B) -> None:
    replica.tell(ConnectionClosed(peer=peer, at=Instant(replica.now)))


def lost(voter: NodeId, last: Place = SHORTER, term: int = 1) -> LeaderLost:
    return LeaderLost(
        src=voter, dst=A, leader=B, term=Term(term), last_log_index=LogIndex(last[0]), last_log_term=Term(last[1])
    )


def would_vote(replica: Replica) -> bool:
    replica.hears(pre_vote(C, term=replica.state.term + 1, last=(9, 1)))
    return replica.says(PreVoteReply)[0].granted
