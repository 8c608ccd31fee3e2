"""Reconstruction of role changes, elections and leaderships from the named events of a run."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, Literal, TypeAlias

from audit.reading.records import Event

Outcome: TypeAlias = Literal["won", "lost", "open"]


@dataclass(slots=True, kw_only=True)
class Campaign:
    """One replica's attempt to become leader: a pre-vote for `term` and, if that succeeds, the election itself.

    Times are in seconds since the run began. `against` maps each replica that refused before the end to the reason.
    """

    node: str
    term: int
    began_at: float
    why: str
    voted: bool = False
    """True if the campaign got past the pre-vote to the real election."""
    pre_votes: set[str] = field(default_factory=set)
    votes: set[str] = field(default_factory=set)
    against: dict[str, str] = field(default_factory=dict)
    outcome: Outcome = "open"
    ended_at: float | None = None
    ending: str = ""

    @property
    def took_ms(self) -> float | None:
        """Milliseconds from the election timeout to the end of the campaign; None while it is undecided."""
        return None if self.ended_at is None else (self.ended_at - self.began_at) * 1000


@dataclass(slots=True, kw_only=True)
class Leadership:
    """The period in which a replica leads a term. `ended_at` is None if its trail ends before it steps down."""

    node: str
    term: int
    began_at: float
    ended_at: float | None = None
    ending: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class RoleChange:
    """A replica's change to `role` in `term`, at `at` seconds since the run began."""

    at: float
    role: str
    term: int


class Roles:
    """Collector of all replicas' roles and elections, keyed by trail name (`0001`, or `0001.2` after a restart)."""

    def __init__(self) -> None:
        self.campaigns: Final[list[Campaign]] = []
        self._latest: Final[dict[tuple[str, int], Campaign]] = {}
        """A replica's latest campaign for a term, in any incarnation. One that skips terms is listed under two."""
        self.leaderships: Final[list[Leadership]] = []
        self.turns: Final[dict[str, list[RoleChange]]] = {}
        self.terms: Final[dict[int, float]] = {}
        """Time at which any replica first entered each term."""
        self._campaign: Final[dict[str, Campaign]] = {}
        self._leadership: Final[dict[str, Leadership]] = {}

    def observe(self, name: str, event: Event, at: float) -> None:
        """Process the next event of the trail `name`; events other than role, term and vote events are ignored."""
        match event.event, event.fields:
            case "role.changed", {"role": str() as role, "term": int() as term, "reason": str() as reason}:
                self._change(name, RoleChange(at=at, role=role, term=term), reason)
            case "term.advanced", {"term": int() as term}:
                self.terms.setdefault(term, at)
                self._enter(name, term)
            case "pre_vote.answered", {"candidate": str() as candidate, "proposed": int() as term, **others}:
                self._answer(candidate, term, event.node, others.get("refusal"), at, is_vote=False)
            case "vote.granted", {"candidate": str() as candidate, "term": int() as term}:
                self._answer(candidate, term, event.node, None, at, is_vote=True)
            case "vote.refused", {"candidate": str() as candidate, "term": int() as term, **others}:
                self._answer(candidate, term, event.node, others.get("reason"), at, is_vote=True)
            case _:
                pass

    def terms_without_leader(self) -> tuple[int, ...]:
        """Return the terms that began but elected no leader."""
        led = {leadership.term for leadership in self.leaderships}
        return tuple(sorted(term for term in self.terms if term not in led))

    def terms_with_two_leaders(self) -> Iterator[tuple[int, tuple[str, ...]]]:
        """Yield each term with more than one leader, and those leaders: a violation of election safety (Raft §5.2)."""
        leaders: dict[int, list[str]] = {}
        for leadership in self.leaderships:
            leaders.setdefault(leadership.term, []).append(leadership.node)
        yield from ((term, tuple(names)) for term, names in leaders.items() if len(set(names)) > 1)

    def _change(self, name: str, turn: RoleChange, reason: str) -> None:
        self.turns.setdefault(name, []).append(turn)
        leadership = self._leadership.pop(name, None)
        if leadership is not None:
            leadership.ended_at, leadership.ending = turn.at, reason
        match turn.role:
            case "pre_candidate":
                self._begin(name, turn, reason).pre_votes.add(name)
            case "candidate":
                campaign = self._campaign.get(name)
                if campaign is None or campaign.voted or campaign.outcome != "open":  # it had no pre-vote
                    campaign = self._begin(name, turn, reason)
                campaign.voted = True
                campaign.votes.add(name)
            case "leader":
                self._end(name, turn.at, "won", reason)
                self._leadership[name] = Leadership(node=name, term=turn.term, began_at=turn.at)
                self.leaderships.append(self._leadership[name])
            case _:
                self._end(name, turn.at, "lost", reason)

    def _begin(self, name: str, turn: RoleChange, reason: str) -> Campaign:
        term = turn.term + 1 if turn.role == "pre_candidate" else turn.term
        campaign = Campaign(node=name, term=term, began_at=turn.at, why=reason)
        self._campaign[name] = campaign
        self.campaigns.append(campaign)
        self._latest[name.partition(".")[0], term] = campaign
        return campaign

    def _end(self, name: str, at: float, outcome: Outcome, reason: str) -> None:
        campaign = self._campaign.get(name)
        if campaign is not None and campaign.outcome == "open":
            campaign.ended_at, campaign.outcome, campaign.ending = at, outcome, reason

    def _enter(self, name: str, term: int) -> None:
        """Update a campaign to the term of its real election, which can be later than the term of its pre-vote."""
        campaign = self._campaign.get(name)
        if campaign is not None and campaign.voted and campaign.outcome == "open":
            campaign.term = term
            self._latest[name.partition(".")[0], term] = campaign

    def _answer(self, candidate: str, term: int, voter: str, refusal: object, at: float, *, is_vote: bool) -> None:
        campaign = self._latest.get((candidate, term))
        if campaign is None:
            return
        if refusal is None:
            (campaign.votes if is_vote else campaign.pre_votes).add(voter)
            campaign.against.pop(voter, None)
        elif voter not in campaign.votes and (campaign.ended_at is None or at <= campaign.ended_at):
            campaign.against[voter] = str(refusal)
