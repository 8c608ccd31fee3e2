"""Whether a node lives, and whether it is ready for clients, with the reason for each."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

from actors.consensus.role import Role
from actors.consensus.status import RaftStatus
from messages.ids import Instant, LogIndex, Term

BEHIND_MAX: Final = 10_000
"""A node that has not applied so many committed entries would let its clients wait."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckResult:
    """One thing that must hold, whether it does, and what was seen."""

    name: str
    holds: bool
    seen: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadinessState:
    """What is looked at to say whether a node is ready, all at one instant."""

    at: Instant
    standing: RaftStatus
    serves: Term
    """The newest term whose leader the store knows, and whose first entry it has applied."""
    applied: LogIndex
    leader_timeout_s: float
    """A follower that has not heard its leader for so long campaigns."""


def readiness(condition: ReadinessState) -> tuple[CheckResult, ...]:
    """Whether clients of this node are served."""
    standing = condition.standing
    return (_leader(condition), _log(condition), _disk(standing))


def _leader(condition: ReadinessState) -> CheckResult:
    standing = condition.standing
    leader = standing.leader
    silent_s = condition.at - standing.heard_at
    if leader is None:
        return CheckResult(name="leader", holds=False, seen=f"nobody is known to lead term {standing.term}")
    if silent_s > condition.leader_timeout_s:
        return CheckResult(name="leader", holds=False, seen=f"{leader} was not heard for {silent_s:.1f} s")
    who = "this node" if standing.role is Role.LEADER else leader
    return CheckResult(name="leader", holds=True, seen=f"{who} leads term {standing.term}")


def _log(condition: ReadinessState) -> CheckResult:
    behind = condition.standing.commit_index - condition.applied
    if condition.serves != condition.standing.term:
        return CheckResult(name="log", holds=False, seen="what older leaders have committed is not all applied")
    return CheckResult(name="log", holds=behind <= BEHIND_MAX, seen=f"{behind} committed entries are not applied")


def _disk(standing: RaftStatus) -> CheckResult:
    seen = "nothing becomes durable: it is full, or hangs" if standing.disk_stands_still else "it takes what is written"
    return CheckResult(name="disk", holds=not standing.disk_stands_still, seen=seen)


def liveness(ask: Callable[[], float]) -> tuple[CheckResult, ...]:
    """Whether the thread that everything depends on goes on: `ask` says how long it took to answer, or TimeoutError."""
    try:
        seen, holds = f"the core has answered within {ask() * 1000:.1f} ms", True
    except TimeoutError as error:
        seen, holds = str(error), False
    return (CheckResult(name="core", holds=holds, seen=seen),)


def as_text(findings: Iterable[CheckResult]) -> str:
    """A line each, and what comes of all."""
    findings = tuple(findings)
    lines = [f"[{'+' if each.holds else '-'}] {each.name}: {each.seen}" for each in findings]
    return "\n".join((*lines, "ok" if all(each.holds for each in findings) else "not ok", ""))
