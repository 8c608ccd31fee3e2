"""Whom each replica believed to lead, and in which terms replicas led, as their messages let show."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import msgspec

from simulator.explain.fields import ballot_in, fields_of, term_in
from simulator.explain.trace import Trace
from trail.network import events

NOBODY: Final = "FFFF"


class _Sent(msgspec.Struct):
    leader: str


_sent: Final = msgspec.json.Decoder(_Sent).decode


class Belief(NamedTuple):
    """From then on, a replica named this leader."""

    at: float
    leader: str


class Term(NamedTuple):
    """From then on, a replica was in this term, or a newer one."""

    at: float
    term: int


class LeaderTerm(NamedTuple):
    """A replica said for the first time that it leads in this term; None where its messages name none."""

    at: float
    leader: str
    term: int | None


@dataclass(slots=True)
class LeaderHistory:
    """What all of them believed, and when."""

    beliefs: dict[str, list[Belief]] = field(default_factory=lambda: defaultdict(list))
    terms: dict[str, list[Term]] = field(default_factory=lambda: defaultdict(list))
    leader_terms: list[LeaderTerm] = field(default_factory=list)
    last_sent: dict[str, float] = field(default_factory=dict)
    """When each replica sent anything for the last time."""

    def leader_of(self, replica: str, at: float) -> str:
        """Whom a replica named last by then."""
        beliefs = self.beliefs.get(replica, [])
        index = bisect_right(beliefs, at, key=lambda belief: belief.at)
        return beliefs[index - 1].leader if index else NOBODY

    def is_past(self, term: int | None, replica: str, at: float) -> bool:
        """Whether a replica was in a newer term by then, and so heeds nothing of this one."""
        return term is not None and any(each.term > term and each.at <= at for each in self.terms.get(replica, []))

    def leads(self, replica: str, at: float) -> bool:
        """Whether a replica said last that it leads itself."""
        return self.leader_of(replica, at) == replica

    def leader_term_at(self, at: float) -> LeaderTerm | None:
        """The newest by then: of the highest term, or the last where there are none."""
        begun = [leader_term for leader_term in self.leader_terms if leader_term.at <= at]
        return max(begun, key=lambda leader_term: (leader_term.term or 0, leader_term.at), default=None)

    def began_to_lead(self, replica: str, at: float) -> float:
        """When the last reign of a replica had begun by then; `at` where it had none."""
        return max(
            (
                leader_term.at
                for leader_term in self.leader_terms
                if leader_term.leader == replica and leader_term.at <= at
            ),
            default=at,
        )

    def term_of(self, replica: str, at: float) -> int | None:
        """The last term in which a replica led by then."""
        terms = [
            leader_term.term
            for leader_term in self.leader_terms
            if leader_term.leader == replica and leader_term.at <= at
        ]
        return terms[-1] if terms else None


def build_leader_history(trace: Trace) -> LeaderHistory:
    """Read them off all that was sent."""
    leaders = LeaderHistory()
    known: set[tuple[str, int | None]] = set()
    for event in trace.events:
        match event:
            case events.DatagramSent():
                _note_leader(leaders, event.at, event.src, event.message)
                _note_term(leaders, known, event)
            case events.RequestAnswered():
                _note_leader(leaders, event.at, event.replica, event.message)
            case events.DatagramIncorrect():
                leaders.last_sent[event.src] = event.at
            case _:
                continue
    return leaders


def _note_leader(leaders: LeaderHistory, at: float, replica: str, message: msgspec.Raw) -> None:
    leader = _sent(message).leader
    leaders.last_sent[replica] = at
    beliefs = leaders.beliefs[replica]
    if not beliefs or beliefs[-1].leader != leader:
        beliefs.append(Belief(at, leader))


def _note_term(leaders: LeaderHistory, known: set[tuple[str, int | None]], event: events.DatagramSent) -> None:
    """Of who leads, a reign may begin with it; a candidate may name itself, and does not lead yet."""
    fields = fields_of(event.message)
    term = term_in(fields)
    terms = leaders.terms[event.src]
    if term is not None and (not terms or terms[-1].term < term):
        terms.append(Term(event.at, term))
    is_leader = leaders.beliefs[event.src][-1].leader == event.src
    if is_leader and (event.src, term) not in known and not ballot_in(event.type, fields):
        known.add((event.src, term))
        leaders.leader_terms.append(LeaderTerm(event.at, event.src, term))
