"""The health of a cluster, as a node reports it in `INFO health` and a command reads it."""

from collections.abc import Mapping, Sequence
from collections.abc import Set as AbstractSet
from typing import Final

import msgspec

from protocol.archiving.coverage import Coverage
from protocol.health.report import CatchUp, ElectionEvent, Integrity, LinkState, State, Usage
from protocol.health.tolerance import Pair, failure_tolerance, majority, pair_of

DISK_FREE_BYTES_MIN: Final = 8_000_000
"""Free disk space for the next checkpoint: the write-ahead log grows to 4 MB, and is then copied to the database."""


class Problem(msgspec.Struct, frozen=True, kw_only=True):
    """Something that an operator should attend to."""

    kind: str
    """The `State` of the member, or a `Shortage`."""
    node: str
    """The member's ID."""
    text: str
    """A description for people."""
    peer: str = ""
    """The other end, if the problem is with a link."""


class LinkHealth(msgspec.Struct, frozen=True, kw_only=True):
    """The link between two reachable members."""

    node: str
    """The ID of one end."""
    peer: str
    """The ID of the other end."""
    state: str
    """`direct`, `relayed` or `down`."""
    round_trip_ms: int | None
    """The round-trip time; None if it is unknown."""


class MemberHealth(msgspec.Struct, frozen=True, kw_only=True):
    """The health of one member. A value is None if it is unknown."""

    node: str
    """The member's ID."""
    address: str
    """Its address."""
    role: str
    """`leader`, `follower`, `learner`, or `joining` for a new member that will vote once it has caught up."""
    state: str
    """Its `State`."""
    lag: int | None
    """Its lag in log entries; None if that is unknown, as for a node that is unreachable or has no data yet."""
    last_contact_ms: int | None
    """The time since the last contact with it."""
    release: str
    """Its release."""
    console_url: str
    """The URL of its console, if it has one."""
    usage: Usage | None
    """Its load and its limits."""
    leader_priority: int = 0
    """Its `--leader-priority`."""
    slow_sync_ms: int = 0
    """The duration of the disk's latest syncs if they are too slow for the election timeout; otherwise 0."""
    catch_up: CatchUp | None = None
    """The progress of a member that is catching up."""
    integrity: Integrity | None = None
    """The results of its scrubs and comparisons."""
    replaces: str | None = None
    """The ID of the member that this one replaces, until that member is removed; otherwise empty. It is None only in
    old audit trails.
    """
    is_diverged: bool = False
    """True if it has stopped with committed writes that the cluster has lost, and has not been healthy since."""

    @property
    def is_voter(self) -> bool:
        """True if the member counts towards a majority."""
        return self.role in {"leader", "follower"}

    @property
    def lacks_disk_space(self) -> bool:
        """True if its next checkpoint may not fit. Small writes reuse allocated blocks, so none need have failed."""
        usage = self.usage
        if usage is None or usage.disk_usage_error or not usage.disk_total_bytes:  # some file systems report no size
            return False
        return usage.disk_free_bytes + usage.disk_reserved_bytes < DISK_FREE_BYTES_MIN


class ClusterHealth(msgspec.Struct, frozen=True, kw_only=True):
    """The health of the cluster as the member `node` sees it."""

    cluster: str
    """The cluster's ID."""
    node: str
    """The ID of the node that made this assessment."""
    term: int
    """The current Raft term."""
    leader: str
    """The leader's ID; empty if there is none."""
    available: bool
    """True if the node sees a leader, and a majority that can store writes."""
    reason: str
    """The reason why the cluster is unavailable, if it is. The text is a phrase without commas."""
    voters: int
    """Number of voters."""
    healthy_voters: int
    """Number of healthy voters."""
    failure_tolerance: int
    """Number of further nodes, whichever they are, that can fail without stopping or delaying writes."""
    summary: str
    """A sentence on the healthy voters and the failure tolerance."""
    archive_age_s: int | None = None
    """The age in seconds of the newest state that the archive can restore. With several archives, it is the highest
    such age. None if no archiver is known.
    """
    archive: Coverage | None = None
    """The period that every archive can restore; None if no archiver has reported one."""
    archives: dict[str, Coverage] = {}
    """The period of each archive, by its ID."""
    members: tuple[MemberHealth, ...]
    """The health of each member."""
    problems: tuple[Problem, ...]
    """The current problems."""
    elections: tuple[ElectionEvent, ...] = ()
    """The latest ten elections and leadership transfers, the oldest first."""
    links: tuple[LinkHealth, ...] = ()
    """The link between each pair of reachable members."""

    def member(self, node: str) -> MemberHealth | None:
        """Return the member with this ID, if there is one."""
        return next((each for each in self.members if each.node == node), None)

    @property
    def has_lost_writes(self) -> bool:
        """True if a member has committed writes that the cluster lacks."""
        return any(each.is_diverged for each in self.members)


DISK_TROUBLE: Final[Mapping[str, str]] = {
    State.DISK_FULL: "the disk of node {} is full",
    State.DISK_STALLED: "the disk of node {} is stalled",
    State.DISK_FAILED: "the disk of node {} has failed",
    State.STORAGE_LOST: "the data files of node {} were deleted or replaced",
}


def tolerance_of(
    voters: int,
    members: Sequence[MemberHealth],
    links: Sequence[LinkHealth],
    slow_disks: AbstractSet[str] = frozenset(),
    slow_pairs: frozenset[Pair] = frozenset(),
) -> int:
    """Return the failure tolerance of an available cluster, without the nodes and the links that are given as slow."""
    bad_disks = {each.node for each in members if each.lacks_disk_space}.union(slow_disks)
    return failure_tolerance(
        majority(voters),
        frozenset(each.node for each in members if each.is_voter and each.state == State.HEALTHY) - bad_disks,
        frozenset(each.node for each in members if each.state not in {State.UNREACHABLE, State.STOPPING}),
        frozenset(pair_of(each.node, each.peer) for each in links if each.state != LinkState.DIRECT),
        slow_pairs,
    )


class Rates(msgspec.Struct, frozen=True, kw_only=True):
    """The cluster's traffic in a period. The rate and the latencies leave out the `failed` requests.

    Latencies are interpolated from histogram buckets. They are None without requests, and during an outage.
    """

    requests_per_s: float
    failed: int
    p50_ms: float | None
    p99_ms: float | None


def describe_skew(node: str, ahead_ms: int) -> str:
    """Return a text such as 'The clock of node 0002 is 3.1 s ahead of', which the caller completes."""
    return f"The clock of node {node} is {abs(ahead_ms) / 1000:.1f} s {'ahead of' if ahead_ms > 0 else 'behind'}"
