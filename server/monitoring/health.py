"""Liveness and readiness checks of a node, for `/livez` and `/readyz`."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from actors.consensus.role import Role
from actors.consensus.status import RaftStatus
from messages.ids import Instant, LogIndex, Term

BEHIND_MAX: Final = 10_000
"""Maximum number of committed but unapplied entries on a ready node; with more, its clients would have to wait."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckResult:
    """The result of one health check: `holds` is True if it passed, and `seen` describes the observation."""

    name: str
    holds: bool
    seen: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadinessState:
    """The inputs of the readiness checks, all sampled at the same instant."""

    at: Instant
    standing: RaftStatus
    serves: Term
    """The latest term in which the store can serve: it knows that term's leader, and has applied its first entry."""
    applied: LogIndex
    leader_timeout_s: float
    """Maximum seconds without contact to the leader; after that, a follower starts an election."""


def readiness(condition: ReadinessState) -> tuple[CheckResult, ...]:
    """Check that the node can serve clients: it has a leader, has applied the log, and its disk accepts writes."""
    standing = condition.standing
    return (_leader(condition), _log(condition), _disk(standing))


def _leader(condition: ReadinessState) -> CheckResult:
    standing = condition.standing
    leader = standing.leader
    silent_s = condition.at - standing.heard_at
    if leader is None:
        return CheckResult(name="leader", holds=False, seen=f"no known leader in term {standing.term}")
    if silent_s > condition.leader_timeout_s:
        return CheckResult(name="leader", holds=False, seen=f"no contact with leader {leader} for {silent_s:.1f} s")
    who = "this node" if standing.role is Role.LEADER else leader
    return CheckResult(name="leader", holds=True, seen=f"{who} is leader in term {standing.term}")


def _log(condition: ReadinessState) -> CheckResult:
    behind = condition.standing.commit_index - condition.applied
    if condition.serves != condition.standing.term:
        return CheckResult(name="log", holds=False, seen="entries from earlier terms are not applied yet")
    return CheckResult(name="log", holds=behind <= BEHIND_MAX, seen=f"{behind} committed entries not yet applied")


def _disk(standing: RaftStatus) -> CheckResult:
    seen = "writes are stalled: the disk is full or hung" if standing.disk_stands_still else "accepting writes"
    return CheckResult(name="disk", holds=not standing.disk_stands_still, seen=seen)


def liveness(ask: Callable[[], float], stuck: str = "") -> tuple[CheckResult, ...]:
    """Check that the core thread responds. `ask` returns its response time in seconds, or raises TimeoutError.

    `stuck` is the reason, if the core thread was stopped because the store or the gateway makes no progress.
    """
    if stuck:
        return (CheckResult(name="core", holds=False, seen=stuck),)
    try:
        seen, holds = f"the core thread responded in {ask() * 1000:.1f} ms", True
    except TimeoutError as error:
        seen, holds = str(error), False
    return (CheckResult(name="core", holds=holds, seen=seen),)


def as_text(findings: Iterable[CheckResult]) -> str:
    """Format the results as one line per check, followed by `ok` or `not ok`."""
    findings = tuple(findings)
    lines = [f"[{'+' if each.holds else '-'}] {each.name}: {each.seen}" for each in findings]
    return "\n".join((*lines, "ok" if all(each.holds for each in findings) else "not ok", ""))
