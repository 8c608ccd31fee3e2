"""The findings of the members' checks of their files and data. It has no clock and does no I/O."""

from collections.abc import Iterator, Sequence
from collections.abc import Set as AbstractSet

from protocol.health.cluster import MemberHealth, Problem
from protocol.health.digests import Verdict, verdict_on
from protocol.health.problem_kinds import Shortage
from protocol.health.report import Integrity, State


def verdicts(members: Sequence[MemberHealth]) -> dict[str, Verdict]:
    """Judge the latest digest of each member, as `verdict_on` does."""
    reports = {each.node: each.integrity for each in members if each.integrity is not None}
    voters = [each.node for each in members if each.is_voter]
    return {each.node: verdict_on(each.node, reports, voters) for each in members}


def outvoted_nodes(members: Sequence[MemberHealth]) -> frozenset[str]:
    """Return the nodes that any member knows to differ from the majority, including former members.

    The last report of an unreachable member counts only for itself, because it cannot correct what it said of others.
    """
    reports = {each.node: each.integrity for each in members if each.integrity is not None}
    current = (each.integrity for each in members if each.integrity and each.state != State.UNREACHABLE)
    named = (node for each in current for node in each.quarantined_peers)
    return frozenset((*named, *(node for node, each in reports.items() if each.is_quarantined)))


def disputed_nodes(members: Sequence[MemberHealth]) -> frozenset[str]:
    """Return the members whose data differs from another member's, while no majority has decided."""
    judged = verdicts(members)
    recorded = {each.node for each in members if each.integrity and each.integrity.is_disputed}
    found = (node for node, verdict in judged.items() if verdict is Verdict.DISPUTED)
    return frozenset((*recorded, *found)) - outvoted_nodes(members)


def integrity_problems(members: Sequence[MemberHealth]) -> Iterator[Problem]:
    """Yield the problems that the checks of the members' files and data have found."""
    outvoted, disputed = outvoted_nodes(members), disputed_nodes(members)
    for each in members:
        for kind, text in _findings(each.node, each.integrity or Integrity()):
            yield Problem(kind=kind, node=each.node, text=text)
        if each.is_diverged:
            text = (
                f"Node {each.node} at {each.address} has stopped as diverged. The cluster has lost committed writes, "
                "and that node's data directory may be their only copy. Keep it, and get the writes back as the "
                "node's log describes, before you replace or remove the node."
            )
            yield Problem(kind=State.DIVERGED, node=each.node, text=text)
        elif each.node in outvoted:
            text = (
                f"Node {each.node} is quarantined: its data differs from that of the majority. "
                "Replace it before you restart or upgrade another node."
            )
            yield Problem(kind=State.QUARANTINED, node=each.node, text=text)
        elif each.node in disputed:
            yield Problem(kind=Shortage.DATA_DIFFERS, node=each.node, text=_describe_difference(each, members))


def _describe_difference(member: MemberHealth, members: Sequence[MemberHealth]) -> str:
    own = member.integrity or Integrity()
    reports = {each.node: each.integrity for each in members if each.integrity and each is not member}
    digests = {node: each.digest for node, each in reports.items() if each.digest_index == own.digest_index}
    equal = {node for node, digest in digests.items() if digest and digest == own.digest}
    others = {*own.differs_from, *(node for node, digest in digests.items() if digest)} - equal

    def listed(nodes: AbstractSet[str], otherwise: str) -> str:
        return " and ".join(f"node {each}" for each in sorted(nodes)) or otherwise

    return (
        f"The data of node {member.node} differs from that of {listed(others, 'another node')}, and agrees with "
        f"{listed(equal, 'no other so far')}. No majority agrees, so no snapshot is sent and no node joins. "
        "If that lasts with all nodes up, copy their directories, and remove the node with the wrong data."
    )


def _findings(node: str, found: Integrity) -> Iterator[tuple[str, str]]:
    files = f"The data files of node {node}"
    if found.damage:
        repair = f"The repair failed, and is retried: {found.failure}" if found.failure else "They are being repaired"
        yield State.STORAGE_DAMAGED, f"{files} are damaged, so it could not restart: {found.damage}. {repair}."
    elif found.tls_fault:
        yield State.STORAGE_DAMAGED, f"Node {node} could not restart until its TLS files are fixed: {found.tls_fault}"
    elif found.failure:
        yield Shortage.SCRUB_FAILED, f"{files} cannot be verified: {found.failure}."
    elif found.repaired:
        yield Shortage.REPAIRED_DAMAGE, f"{files} were damaged, and are repaired: {found.repaired}. Check its disk."
    if found.damaged_copy:
        text = f"Node {node} has replaced a member with damaged files, which are kept in {found.damaged_copy}."
        yield Shortage.DAMAGED_COPY, f"{text} Check its disk, and delete that folder, or it will not heal again."
