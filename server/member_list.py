"""The reply to `RAFT MEMBERS`, which `typed-raft members --json` prints."""

from typing import TypedDict

from protocol.health.cluster import ClusterHealth


class ListedMember(TypedDict):
    """One member of the configuration. A number is None if it is unknown."""

    node: str
    """The member's ID."""
    address: str
    """Its address."""
    standing: str
    """`voter`, `learner`, or `newcomer` for a joining node that becomes a voter once it has caught up."""
    replaces: str
    """The ID of the member that it replaces, or empty."""
    behind: int | None
    """Its lag in log entries."""
    silent_ms: int | None
    """The time since it last replied to the leader."""
    release: str
    """Its release."""
    knows: int | None
    """The newest data version that it supports."""


class MemberList(TypedDict):
    """The members, as the leader knows them, or the queried node if no leader is reachable."""

    cluster: str
    """The cluster's ID."""
    leader: str
    """The leader's ID; empty if there is none."""
    leader_address: str
    """The leader's address."""
    data_version: int
    """The cluster's data version."""
    missing: str
    """The reason why the cluster is unavailable through the queried node; otherwise empty."""
    members: list[ListedMember]
    """The voters and learners."""
    health: ClusterHealth | None
    """The node's assessment of the cluster."""
