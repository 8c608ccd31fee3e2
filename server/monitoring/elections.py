"""The latest elections and leadership transfers, each with its cause and outcome. It has no clock and does no I/O.

Only the candidate or the leader knows the cause. It describes the event, and the others learn it from its reports.
"""

from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from messages.causes import Cause
from messages.ids import NodeId
from messages.leadership import LeadershipReported
from protocol.health.report import ElectionEvent, NodeReport
from util.log_message import Level, LogMessage

KEPT_MAX: Final = 10
SHARED_MAX: Final = 4
"""Maximum number of events that a node keeps, and of its own events in its health report."""

REPEAT_S: Final = 3.0
"""Seconds within which a transfer that fails in the same way counts as a retry of the same transfer."""

NEWS_MS: Final = 10_000
"""Maximum age of another node's event at which it is still logged. A node that starts also learns of older ones."""

_LOGGED: Final[Mapping[str, tuple[Level, str]]] = {
    "elected": ("info", "election.won"),
    "not_elected": ("warning", "election.failed"),
    "withdrew": ("info", "election.withdrawn"),
    "stepped_down": ("warning", "leader.stepped_down"),
    "transferred": ("info", "transfer.completed"),
    "not_transferred": ("warning", "transfer.failed"),
    "postponed": ("warning", "transfer.postponed"),
}
_STEP_DOWNS: Final[Mapping[str, str]] = {
    Cause.NO_MAJORITY: "it got no replies from a majority",
    Cause.DISK_STALLED: "it could not write to its disk",
}
_TRANSFERS: Final[Mapping[str, str]] = {
    Cause.OPERATOR: " at an operator's request",
    Cause.PRIORITY: " because of --leader-priority",
    Cause.SHUTDOWN: " before shutting down",
    Cause.INTEGRITY: " because its data is damaged",
    Cause.REMOVAL: " because it was removed",
    Cause.TRANSFER: "",
}
_ELECTION_FAILURES: Final = {
    "not enough answers": "no majority replied in time",
    "a majority refused": "a majority refused its vote",
    "a leader of this term": "it heard from a leader",
    "nothing becomes durable here": "it could not write to its disk",
    "it has no vote": "it is no longer a voter",
}
"""The texts for the reasons of `role.changed`. With any other reason, the candidate has yielded to another one."""
_TRANSFER_FAILURES: Final = {
    "no other replica answers": "the successor did not reply",
    "it took too long": "no successor was elected in time",
    "it was elected again": "it was elected again itself",
}


@dataclass(frozen=True, slots=True)
class _Known:
    at: float
    event: ElectionEvent


class ElectionHistory:
    """Collects the events of this node and of its peers, and logs each once. Its methods must run on one thread.

    `on_event` is called with the time and the text of each new event.
    """

    def __init__(
        self, node: NodeId, log: Callable[[str], None], on_event: Callable[[float, str], object] = lambda *_: None
    ) -> None:
        self._node: Final = node
        self._log: Final = log
        self._on_event: Final = on_event
        self._known: list[_Known] = []
        self._own: Final[deque[_Known]] = deque(maxlen=SHARED_MAX)
        self._count = 0
        self._merged: Final[dict[str, tuple[str, int]]] = {}
        """For each peer, its process and the number of its latest event that is known."""
        self._previous: tuple[object, float] = None, 0.0
        self.priority_transfers_failed = 0
        """The number of this node's transfers because of a priority that have failed or were postponed."""

    def record(self, message: LeadershipReported, at: float) -> None:
        """Record an outcome on this node, unless it repeats the previous one, as on a node that is cut off."""
        outcome: str = message.outcome
        if outcome == "not_transferred" and message.cause == Cause.REMOVAL:
            return  # a removed leader may not hear of its successor; the winner's event explains that election
        if outcome == "not_elected" and message.reason not in _ELECTION_FAILURES:
            outcome = "withdrew"
        key = outcome, message.term, message.cause, message.peer, message.reason
        (previous, previous_at), self._previous = self._previous, (key, at)
        if key == previous and (outcome != "not_transferred" or at - previous_at < REPEAT_S):
            return
        self.add(outcome, message.term, message.cause, _describe(self._node, outcome, message), at)

    def add(self, outcome: str, term: int, cause: str, text: str, at: float) -> None:
        """Record an event of this node."""
        self._count += 1
        if cause == Cause.PRIORITY and outcome in {"not_transferred", "postponed"}:
            self.priority_transfers_failed += 1
        event = ElectionEvent(
            node=self._node, number=self._count, term=term, outcome=outcome, cause=str(cause), text=text
        )
        if outcome != "withdrew":  # the winner's event explains that election
            self._own.append(_Known(at, event))
            self._keep(event, at)
        self._say(event)

    def merge(self, report: NodeReport, at: float) -> None:
        """Record the new events in a peer's report."""
        process, number = self._merged.get(report.node, ("", 0))
        for event in report.elections or ():
            if process != report.process or event.number > number:
                self._merged[report.node] = report.process, event.number
                self._keep(event, at - event.age_ms / 1000)
                if event.age_ms <= NEWS_MS:
                    self._say(event)

    def own(self, at: float) -> tuple[ElectionEvent, ...]:
        """Return this node's latest events, for its report."""
        return tuple(_aged(each, at) for each in self._own)

    def latest(self, at: float) -> tuple[ElectionEvent, ...]:
        """Return the latest events of all nodes, the oldest first."""
        return tuple(_aged(each, at) for each in self._known)

    def _keep(self, event: ElectionEvent, at: float) -> None:
        self._known = sorted((*self._known, _Known(at, event)), key=lambda each: each.at)[-KEPT_MAX:]
        self._on_event(at, event.text)

    def _say(self, event: ElectionEvent) -> None:
        level, name = _LOGGED.get(event.outcome, ("info", "election.event"))
        self._log(LogMessage(level, name, event.text, member=event.node, term=event.term, cause=event.cause))


def _aged(known: _Known, at: float) -> ElectionEvent:
    return replace(known.event, age_ms=max(0, round((at - known.at) * 1000)))


def _describe(node: str, outcome: str, message: LeadershipReported) -> str:
    term, cause, reason = message.term, message.cause, message.reason
    transfer = f"leadership{f' to node {message.peer}' if message.peer else ''}{_TRANSFERS.get(cause, '')}"
    if outcome == "transferred":
        return f"Node {node} transferred {transfer}."
    if outcome == "not_transferred":
        return f"Node {node} tried to transfer {transfer}, and failed: {_TRANSFER_FAILURES.get(reason, reason)}."
    if outcome == "stepped_down" and cause == Cause.PAUSE:
        return (
            f"Node {node} lost its leadership of term {term} because it did not run for {message.duration_s:.1f} s: "
            "its process was paused or overloaded."
        )
    if outcome == "stepped_down":
        return f"Node {node} stepped down in term {term}{_because(cause)}."
    result = {"elected": "won", "not_elected": "did not win", "withdrew": "withdrew from"}[outcome]
    failure = f": {_ELECTION_FAILURES[reason]}" if outcome == "not_elected" else ""
    return f"Node {node} {result} the election in term {term}{failure}. Cause: {_election_cause(message)}."


def _because(cause: str) -> str:
    return f" because {_STEP_DOWNS[cause]}" if cause in _STEP_DOWNS else _TRANSFERS.get(cause, "")


def _election_cause(message: LeadershipReported) -> str:
    cause, leader = message.cause, f"leader {message.peer}" if message.peer else "the leader"
    if cause == Cause.START:
        return "no leader was known since the node started"
    if cause == Cause.TIMEOUT and message.peer is None:
        return "election timeout, with no known leader in its previous term"
    if cause == Cause.TIMEOUT:
        return f"election timeout, after {message.duration_s:.1f} s without a message from {leader}"
    if cause == Cause.CONNECTIONS_CLOSED:
        return f"the connections from {leader} closed, because its process ended or they were reset"
    if cause in _TRANSFERS:
        return f"{leader} handed over{_TRANSFERS[cause]}"
    return f"{leader} stepped down{_because(cause)}"
