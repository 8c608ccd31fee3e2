"""Changes of the cluster's health as events: for the operator's log, and for the console's timeline."""

from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

import msgspec

from messages.ids import Instant
from protocol.health.cluster import ClusterHealth, Problem
from protocol.health.problem_kinds import Shortage, declaration_of
from protocol.health.report import State
from util.log_message import Level, LogMessage

CONFIRM_S: Final = 2.0
"""Seconds for which a problem must be present, or absent, before that is recorded. It hides brief stalls."""

REMIND_S: Final = 86_400.0
"""Interval in seconds at which a lasting problem is logged again."""

EVENTS_MAX: Final = 200

Kind: TypeAlias = Literal["election", "membership", "problem", "recovery", "outage"]

_SHORTAGES: Final = frozenset(Shortage)
_ROLES: Final = {"leader": "a voter", "follower": "a voter", "learner": "a learner", "joining": "a future voter"}


class Event(msgspec.Struct, kw_only=True):
    """Something that happened to the cluster, at the instant `at` of this node's monotonic clock."""

    at: float
    kind: Kind
    text: str


@dataclass(slots=True, kw_only=True)
class _Open:
    """A problem that was present recently. `logged` is the latest form of it that lasted long enough to be logged."""

    problem: Problem
    since: Instant
    seen_at: Instant
    logged: Problem | None = None
    logged_at: float = 0.0


@dataclass(slots=True, kw_only=True)
class _Outage:
    """An outage, which includes moments of availability that are shorter than `CONFIRM_S`."""

    since: Instant
    available_since: Instant | None = None
    available_s: float = 0.0
    """The total duration of the earlier such moments."""
    is_logged: bool = False


class HealthEvents:
    """Compares successive assessments, and keeps the latest `events`. Problems and outages are also logged."""

    def __init__(self, log: Callable[[str], None]) -> None:
        self.events: Final[deque[Event]] = deque(maxlen=EVENTS_MAX)
        self._log: Final = log
        self._open: Final[dict[tuple[str, str], _Open]] = {}
        """The recent problems by node and subject. A member has one for its state, and one per resource and link."""
        self._outage: _Outage | None = None
        self._roles: Mapping[str, str] | None = None
        self._has_seen_leader = False

    def record(self, health: ClusterHealth, at: Instant) -> None:
        """Record what has changed since the previous assessment."""
        self._record_members(health, at)
        self._has_seen_leader |= bool(health.leader)
        self._record_problems(health, at)
        self._record_outage(health, at)

    def add_election(self, at: float, text: str) -> None:
        """Record an event of `ElectionHistory`, which logs it."""
        self._add(at, "election", text)

    def _record_members(self, health: ClusterHealth, at: Instant) -> None:
        before, roles = self._roles, {each.node: _ROLES[each.role] for each in health.members}
        self._roles = roles
        if before is None or before == roles:
            return
        for each in health.members:
            if each.node not in before:
                self._add(at, "membership", f"Node {each.node} at {each.address} joined as {roles[each.node]}.")
            elif before[each.node] != roles[each.node]:
                self._add(at, "membership", f"Node {each.node} became {roles[each.node]}.")
        for node in sorted(before.keys() - roles.keys()):
            self._add(at, "membership", f"Node {node} was removed from the cluster.")

    def _record_problems(self, health: ClusterHealth, at: Instant) -> None:
        for problem in health.problems:
            key = problem.node, problem.peer or _subject_of(problem.kind)
            known = self._open.setdefault(key, _Open(problem=problem, since=at, seen_at=at))
            if known.problem.kind != problem.kind:
                known.since = at
            known.problem, known.seen_at = problem, at
            is_new = known.logged is None or known.logged.kind != problem.kind
            if at >= (known.since + CONFIRM_S if is_new else known.logged_at + REMIND_S):
                if is_new:
                    self._add(_onset(known, health, at), "problem", problem.text)
                known.logged, known.logged_at = problem, at
                self._say(declaration_of(problem.kind).level, "health.problem", problem.text, problem, health)
        for key, known in tuple(self._open.items()):
            if known.seen_at < at and self._has_ended(known, health, at):
                del self._open[key]

    def _has_ended(self, known: _Open, health: ClusterHealth, at: Instant) -> bool:
        """Return True if a problem that is now absent can be forgotten; log its end if it was logged and is resolved.

        A problem also disappears when it cannot be seen, such as a shortage of an unreachable member.
        """
        problem, member = known.logged, health.member(known.problem.node)
        other = health.member(known.problem.peer or known.problem.node)
        if problem is None or member is None or other is None:
            return True
        if problem.kind.startswith(("memory", "timers")) and health.leader not in {"", member.node}:
            return True  # it is now the new leader's problem
        if {member.state, other.state} != {State.HEALTHY}:
            known.seen_at = at
        if at - known.seen_at < CONFIRM_S:
            return False
        text = declaration_of(problem.kind).resolved.format(problem.node, problem.peer)
        self._add(known.seen_at, "recovery", text)
        self._say("info", "health.resolved", text, problem, health)
        return True

    def _say(self, level: Level, event: str, text: str, problem: Problem, health: ClusterHealth) -> None:
        """Log a problem or its end. Each node logs all members' states and links, but only its own shortages."""
        if problem.kind not in _SHORTAGES or problem.peer:
            text = f"{text} {health.summary}"
        elif problem.node != health.node:
            return
        fields = {"problem": problem.kind, "member": problem.node, "failure_tolerance": health.failure_tolerance}
        self._log(LogMessage(level, event, text, **fields, **({"peer": problem.peer} if problem.peer else {})))

    def _record_outage(self, health: ClusterHealth, at: Instant) -> None:
        outage = self._outage
        if outage is None:
            if not health.available and self._has_seen_leader:  # a node that starts has not seen a leader yet
                self._outage = _Outage(since=at)
        elif health.available:
            ended_at = outage.available_since = outage.available_since or at
            if at - ended_at >= CONFIRM_S:
                self._outage = None
                if outage.is_logged:
                    text = f"The cluster is available again after {ended_at - outage.since:.0f} s."
                    self._add(ended_at, "recovery", text)
                    self._log(LogMessage("info", "cluster.available", text))
        else:
            outage.available_s += at - (outage.available_since or at)
            outage.available_since = None
            if at - outage.since - outage.available_s >= CONFIRM_S and not outage.is_logged:
                outage.is_logged = True
                text = f"The cluster is unavailable through this node: {health.reason}."
                self._add(outage.since, "outage", text)
                self._log(LogMessage("error", "cluster.unavailable", text, reason=health.reason))

    def _add(self, at: float, kind: Kind, text: str) -> None:
        self.events.append(Event(at=at, kind=kind, text=text))


def _subject_of(kind: str) -> str:
    """Return the same text for kinds that replace each other, such as `memory_low` and `memory_full`."""
    if kind not in _SHORTAGES:
        return ""
    return kind if kind.startswith("timers") else kind.partition("_")[0]


def _onset(known: _Open, health: ClusterHealth, at: Instant) -> float:
    """Return the time at which a problem began. A member has been unreachable since its last contact."""
    member = health.member(known.problem.node)
    if known.problem.kind != State.UNREACHABLE or member is None or member.last_contact_ms is None:
        return known.since
    return min(known.since, at - member.last_contact_ms / 1000)
