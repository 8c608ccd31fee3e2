"""Views of a cluster for tests of the assessment, without any node."""

from dataclasses import replace

import msgspec

from protocol.health.cluster import ClusterHealth
from protocol.health.report import NodeReport, State, Usage
from server.monitoring.cluster_health import ClusterView, Observed, assess

AMPLE = Usage(memory_bytes=10**6, memory_max_bytes=10**9, disk_free_bytes=10**11)
KILLED = {"is_silent": True, "is_connected": False, "contact_s": 0.5}
FROZEN = {"is_silent": True, "contact_s": 1.5}


def member(number: int, state=State.HEALTHY, usage=None, reports=None, **more) -> Observed:
    """Return a member whose report has this state, the fields `usage` in its usage, and the fields `reports`."""
    node = f"{number:04}"
    report = NodeReport(node=node, state=state, usage=msgspec.structs.replace(AMPLE, **usage or {}), **reports or {})
    return replace(Observed(node=node, address=f"db{number}:7001", report=report), **more)


def health_of(*unusual: Observed, size=3, leader="0001", term=2, **more) -> ClusterHealth:
    """Assess a cluster of `size` members from node 0001. All are healthy voters, except for the `unusual` ones."""
    members = {each.node: each for each in (*map(member, range(1, size + 1)), *unusual)}
    return assess(ClusterView(cluster="c", node="0001", term=term, leader=leader, members=[*members.values()], **more))
