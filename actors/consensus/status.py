"""Where a replica stands in Raft's own terms, for who watches it: nothing here is part of any decision."""

from collections.abc import Mapping
from dataclasses import dataclass

from actors.consensus.actor import Consensus
from actors.consensus.role import Role
from messages.ids import Instant, LogIndex, NodeId, Term


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftStatus:
    """What one replica believes; `lags` says of each other member how many entries it is not known to have.

    Only a leader knows that. `heard_at` is when a valid leader was heard last, or the instant of the question on the
    leader itself, which steps down when it hears no majority.
    """

    role: Role
    term: Term
    leader: NodeId | None
    heard_at: Instant
    last_index: LogIndex
    commit_index: LogIndex
    lags: Mapping[NodeId, int]
    disk_stands_still: bool


def raft_status(consensus: Consensus, at: Instant) -> RaftStatus:
    """What `consensus` believes `at` this instant; on its own thread, between two messages."""
    core, leading = consensus._core, consensus._leading
    leads = core.role is Role.LEADER
    followers, _ = leading.known()
    last = core.log.last_index
    return RaftStatus(
        role=core.role,
        term=core.term,
        leader=core.leader,
        heard_at=at if leads else core.heard_at,
        last_index=last,
        commit_index=core.log.commit_index,
        lags={peer: last - followers.match_index(peer) for peer in core.peers} if leads else {},
        disk_stands_still=core.disk_stands_still,
    )
