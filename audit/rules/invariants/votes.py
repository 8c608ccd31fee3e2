"""Voting and election rules, which ensure at most one leader per term, with an up-to-date log (Raft §5.2, §5.4.1)."""

from collections import defaultdict
from typing import Final

from audit.rules.invariants.members import Members
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import HardState, Sent
from audit.rules.model.place import Place
from audit.rules.model.processes import ObservedProcesses


class Votes:
    """Checker that tracks the leader of each term and each replica's votes, both as stored and as sent."""

    def __init__(self, replicas: ObservedProcesses[Replica], members: Members, violations: Violations) -> None:
        self._replicas: Final = replicas
        self._members: Final = members
        self._violations: Final = violations
        self._leaders: Final[dict[int, tuple[str, Place]]] = {}
        self._votes: Final[dict[tuple[str, int], tuple[str, Place]]] = {}
        self._granted: Final[set[tuple[str, int]]] = set()
        self._voters: Final[defaultdict[tuple[int, str], set[str]]] = defaultdict(set)
        self._candidacies: Final[dict[tuple[str, int], tuple[tuple[int, int], Place]]] = {}
        """The last term and index of each candidate's stored log when it voted for itself, by candidate and term."""
        self._forgetful: Final[set[str]] = set()
        self._disks: Final[dict[str, str]] = {}
        """The disk id with which each replica first voted."""
        self._restored_from: Final[dict[str, str | None]] = {}
        """The disk id with which each replica last restarted."""

    def saved(self, replica: Replica, state: HardState, here: Place) -> None:
        """Check a vote written to storage."""
        self._count(replica, state, here)
        if state.voted_for is not None and replica.gap_reason is None:
            self._up_to_date(replica, state.term, state.voted_for, here)

    def _up_to_date(self, replica: Replica, term: int, candidate: str, here: Place) -> None:
        """Compare the stored logs of a voter and its candidate, each as it was when that replica saved its vote.

        The storage gets votes and entries in order, so these are the logs that the voter had to compare. When the
        reply leaves, the voter may already have the winner's entries.
        """
        end = (replica.log.last_term, replica.log.last_index)
        known = self._candidacies.get((candidate, term))
        if candidate == replica.node:
            if known is None or known[0] < end:  # a restart can make it campaign twice for a term
                self._candidacies[candidate, term] = (end, here)
        elif known is not None:
            self._violations.examined.add(Rule.ELECTION_RESTRICTION)
            (last_term, last_index), place = known
            if (last_term, last_index) < end:
                sentence = (
                    f"{replica.node} votes for {candidate} in term {term}, but its own log ends at index {end[1]} of "
                    f"term {end[0]}, and the candidate's at index {last_index} of term {last_term}"
                )
                self._violations.report(Rule.ELECTION_RESTRICTION, sentence, place, here)

    def _count(self, replica: Replica, state: HardState, here: Place) -> None:
        """Check that a replica votes once per term, across all its incarnations."""
        if state.voted_for is None:
            return
        self._voters[state.term, state.voted_for].add(replica.node)
        self._once(replica, state.term, state.voted_for, here)
        self._not_forgotten(replica, state.term, here)

    def restored(self, replica: Replica, state: HardState, here: Place) -> None:
        """Handle a replica's restart with the term and vote in `state`.

        Votes that it neither made durable nor sent before the restart are discarded. The restored vote is then checked.
        """
        is_same_disk = self._restored_from.get(replica.node, replica.disk) == replica.disk
        self._restored_from[replica.node] = replica.disk
        lost = [
            term
            for (node, term), (candidate, _) in self._votes.items()
            if is_same_disk
            and node == replica.node
            and (node, term) not in self._granted
            and (term > state.term or (term == state.term and candidate != state.voted_for))
        ]
        for term in lost:
            candidate, _ = self._votes.pop((replica.node, term))
            self._voters[term, candidate].discard(replica.node)
        self._count(replica, state, here)

    def granted(self, replica: Replica, vote: Sent, here: Place) -> None:
        """Check a vote that a replica sent to a candidate."""
        self._granted.add((replica.node, vote.term))
        self._once(replica, vote.term, vote.dst, here)
        self._not_forgotten(replica, vote.term, here)

    def leads(self, replica: Replica, term: int, here: Place) -> bool:
        """Check evidence that a replica leads `term`. Return True if the term had no known leader before."""
        self._violations.examined.add(Rule.ELECTION_SAFETY)
        known = self._leaders.get(term)
        if known is None:
            self._leaders[term] = (replica.node, here)
            self._elected(replica, term, here)
            return True
        if known[0] != replica.node:
            sentence = f"{known[0]} and {replica.node} both lead term {term}"
            self._violations.report(Rule.ELECTION_SAFETY, sentence, known[1], here)
        return False

    def _once(self, replica: Replica, term: int, candidate: str, here: Place) -> None:
        self._violations.examined.add(Rule.ONE_VOTE)
        first, place = self._votes.setdefault((replica.node, term), (candidate, here))
        if first != candidate:
            sentence = f"{replica.node} voted for {first} and for {candidate} in term {term}"
            self._violations.report(Rule.ONE_VOTE, sentence, place, here)

    def _not_forgotten(self, replica: Replica, term: int, here: Place) -> None:
        """Report a vote by a restarted replica with volatile storage, which cannot know how it voted before."""
        if replica.disk is not None:
            self._not_with_another_disk(replica, replica.disk, term, here)
        if replica.incarnation == 1 or not replica.is_volatile or replica.name in self._forgetful:
            return
        self._forgetful.add(replica.name)
        sentence = (
            f"{replica.node} votes in term {term} as its incarnation {replica.incarnation}, "
            "although the previous incarnation's votes were lost with its memory"
        )
        self._violations.report(Rule.NO_VOTE_AFTER_DATA_LOSS, sentence, here)

    def _not_with_another_disk(self, replica: Replica, disk: str, term: int, here: Place) -> None:
        """Report a replica that votes with a different data directory than before: it has lost its earlier votes."""
        first = self._disks.setdefault(replica.node, disk)
        if first != disk:
            sentence = f"{replica.node} votes in term {term} with disk {disk}, but has voted with disk {first} before"
            self._violations.report(Rule.NO_VOTE_AFTER_DATA_LOSS, sentence, here)

    def _elected(self, replica: Replica, term: int, here: Place) -> None:
        """Check that a new leader has a majority. Votes are saved before they are sent, so all are known by now."""
        membership = self._members.of(replica)
        voters = self._voters[term, replica.node] & membership.voters
        unseen = {each.node for each in self._replicas if not each.is_fully_observed}.union(
            self._replicas.unseen
        ) - voters
        if replica.gap_reason is not None and replica.memberships.latest is not None:
            return
        may_be_needed = replica.memberships.is_removing_voter(replica.node, replica.last_applied or 0)
        self._violations.examined.add(Rule.LEADER_IS_VOTER)
        if replica.node not in membership.voters and not may_be_needed:
            self._violations.report(Rule.LEADER_IS_VOTER, f"{replica.node} leads term {term}, but is not a voter", here)
        if len(voters) >= membership.majority:
            self._violations.examined.add(Rule.ELECTED_BY_A_MAJORITY)
        if len(voters) + len(unseen & membership.voters) < membership.majority:
            names = ", ".join(sorted(voters)) or "no replica"
            sentence = f"{replica.node} leads term {term} with the votes of {names}, but needs {membership.majority}"
            self._violations.report(Rule.ELECTED_BY_A_MAJORITY, sentence, here)
