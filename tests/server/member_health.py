"""The health of a member with a given integrity report."""

from protocol.health.cluster import MemberHealth
from protocol.health.report import Integrity, State


def member(node: str, report: Integrity | None, state: str = "") -> MemberHealth:
    unknown = dict.fromkeys(("lag", "last_contact_ms", "usage"))
    state = state or (State.UNREACHABLE if report is None else State.HEALTHY)
    return MemberHealth(
        node=node, address="", role="follower", state=state, release="", console_url="", integrity=report, **unknown
    )
