"""The wait until all voters are healthy and no membership change is pending."""

import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import wait
from dataclasses import dataclass
from functools import partial
from typing import Final

from server.monitoring.cluster_health import ClusterHealth, MemberHealth
from server.monitoring.problem_kinds import Blocks, declaration_of
from server.monitoring.report import State
from server.net.address import HostPort
from server.net.errors import ClusterError
from typed_raft.admin.failover import in_background
from typed_raft.admin.membership import PermissionDeniedError, raft_command
from typed_raft.admin.node_client import Access, AccessError
from typed_raft.admin.status import ClusterStatus, status_of

POLL_S: Final = 0.5
NO_NEW_REPORT: Final = "Not all voters have reported since this command started."


@dataclass(frozen=True, slots=True)
class Progress:
    """The result of one poll. The wait is over if there are no `obstacles`. `status` is None if no node replied."""

    status: ClusterStatus | None
    obstacles: tuple[str, ...]


def wait_until_healthy(
    addresses: Sequence[HostPort], access: Access, timeout_s: float, say: Callable[[str], object] = lambda _: None
) -> Progress:
    """Poll until nothing is left to wait for, or until the timeout. `say` receives each new obstacle.

    Raises AccessError, since waiting does not correct a password, a permission or a CA.
    """
    began_at = time.monotonic()
    latest = Progress(None, (f"No reply from {', '.join(map(str, addresses))}.",))
    said: tuple[str, ...] = ()
    while (waited_s := time.monotonic() - began_at) < timeout_s:
        poll = in_background(partial(_poll, addresses, access, waited_s))
        if not wait([poll], timeout_s - waited_s).done:
            break
        latest = poll.result()
        if not latest.obstacles:
            break
        for each in latest.obstacles:
            if each not in {*said, NO_NEW_REPORT}:
                say(each)
        said = latest.obstacles
        time.sleep(POLL_S)
    return latest


def _poll(addresses: Sequence[HostPort], access: Access, waited_s: float) -> Progress:
    try:
        status = status_of(addresses[0], access, addresses[1:])
    except AccessError:
        raise
    except ClusterError as error:
        return Progress(None, tuple(str(error).splitlines()))
    return Progress(status, obstacles(status, waited_s) or tuple(_pending_changes(status, access)))


def obstacles(status: ClusterStatus, waited_s: float) -> tuple[str, ...]:
    """Return a sentence on each reason to keep waiting, for a status that was requested `waited_s` after the start.

    A node that has just died still counts as healthy at its peers. So each voter must have replied to this very query,
    and its health report must be newer than the start. A learner counts only if it is the queried node.
    """
    if not status.serves:
        return (f"The cluster is unavailable{': ' if status.missing else ''}{status.missing}.",)
    if (health := status.health) is None:  # releases before 0.3.0 do not assess the cluster
        return tuple(filter(None, (_own_reply(status, each.node) for each in status.nodes)))
    if {each.node for each in health.members} != {each.node for each in status.nodes}:
        return ("A membership change is not committed yet.",)
    if blocking := tuple(each.text for each in health.problems if declaration_of(each.kind).blocks is Blocks.ALWAYS):
        return blocking
    awaited = [each for each in health.members if each.role != "learner" or each.node == health.node]
    found = tuple(filter(None, (_state(health, each) or _own_reply(status, each.node) for each in awaited)))
    is_fresh = all(each.last_contact_ms is not None and each.last_contact_ms <= 1000 * waited_s for each in awaited)
    return found or (() if is_fresh else (NO_NEW_REPORT,))


def _state(health: ClusterHealth, member: MemberHealth) -> str:
    if member.state != State.HEALTHY:
        texts = (each.text for each in health.problems if (each.node, each.kind) == (member.node, member.state))
        return next(texts, f"Node {member.node} is not healthy.")
    if member.replaces and member.role in {"leader", "follower"}:
        return f"Node {member.node} replaces node {member.replaces}, which is not removed yet."
    return f"Node {member.node} is joining, and does not vote yet." if member.role == "joining" else ""


def _own_reply(status: ClusterStatus, node: str) -> str:
    reply = next(each for each in status.nodes if each.node == node)
    if reply.trouble:
        return f"Node {node} cannot be queried. {reply.trouble}"
    return "" if reply.leader == status.leader else f"Node {node} does not follow leader {status.leader} yet."


def _pending_changes(status: ClusterStatus, access: Access) -> Iterator[str]:
    """Yield the changes in the leader's member list. Up to 0.5.0, only that list shows a pending removal."""
    address = next((each.address for each in status.nodes if each.node == status.leader), None)
    if address is None:
        yield "No leader is elected yet."
        return
    try:
        members = raft_command(HostPort.parse(address), access, "MEMBERS")["members"]
    except PermissionDeniedError as error:
        if status.health is None or any(each.replaces is None for each in status.health.members):
            raise AccessError(f"{error} --wait needs that at a node of release 0.5.0 or earlier.") from None
        return
    except ClusterError as error:
        yield str(error)
        return
    if {each["node"] for each in members} != {each.node for each in status.nodes}:
        yield "A membership change is in progress."
    for each in members:
        if each["standing"] == "newcomer" or (each["standing"] == "voter" and each["replaces"]):
            yield f"Node {each['node']} has not finished joining."
