"""The verdict of `status --wait` on a cluster's health: whether a node may be stopped."""

from protocol.health.cluster import ClusterHealth, MemberHealth, tolerance_of
from protocol.health.problem_kinds import Blocks, declaration_of
from protocol.health.report import State
from protocol.health.tolerance import majority


def stop_obstacles(health: ClusterHealth) -> tuple[str, ...]:
    """Return a sentence on each reason not to stop a node; nothing if any one node may stop."""
    if blocking := problems_that_block(health, Blocks.ALWAYS):
        return blocking
    if not health.available:
        return (f"The cluster is unavailable: {health.reason}.",)
    if found := tuple(filter(None, (_member_obstacle(health, each) for each in awaited_members(health)))):
        return found
    # Slowness is left out of the tolerance, because its remedy is a rolling restart with a longer election timeout.
    if tolerance_of(health.voters, health.members, health.links) < _full_tolerance(health):
        return health.summary, *problems_that_block(health, Blocks.BY_TOLERANCE)
    return ()


def stop_warning(health: ClusterHealth) -> str:
    """Return the risk that remains without `stop_obstacles`; empty if the printed tolerance is the full one."""
    if health.failure_tolerance >= _full_tolerance(health):
        return ""
    return (
        "Only slowness lowers the failure tolerance, so a rolling restart may go on. Begin with the nodes whose disk "
        "or link is slow: stopping another node can interrupt the service."
    )


def _full_tolerance(health: ClusterHealth) -> int:
    return health.voters - majority(health.voters)


def awaited_members(health: ClusterHealth) -> list[MemberHealth]:
    """Return the members that must be healthy. A learner is among them only if it is the queried node."""
    return [each for each in health.members if each.role != "learner" or each.node == health.node]


def problems_that_block(health: ClusterHealth, blocks: Blocks, node: str | None = None) -> tuple[str, ...]:
    """Return the texts of the problems that are declared with `blocks`: those of `node`, or else of all nodes."""
    declared = (each for each in health.problems if declaration_of(each.kind).blocks is blocks)
    return tuple(each.text for each in declared if node in {None, each.node})


def _member_obstacle(health: ClusterHealth, member: MemberHealth) -> str:
    if texts := problems_that_block(health, Blocks.AT_VOTER, member.node):
        return " ".join(texts)
    if member.state != State.HEALTHY:  # a state of a later release
        return f"Node {member.node} is not healthy: {member.state}."
    if member.replaces and member.is_voter:
        return f"Node {member.node} replaces node {member.replaces}, which is not removed yet."
    return f"Node {member.node} is joining, and does not vote yet." if member.role == "joining" else ""
