"""The roles (server states) of a Raft replica."""

from enum import StrEnum


class Role(StrEnum):
    """Follower, candidate and leader as in Raft §5.1, plus pre-candidate during a pre-vote (thesis §9.6)."""

    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre_candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"
