"""Leader completeness: a leader's log contains every entry committed in earlier terms (Raft §5.4)."""

from dataclasses import dataclass
from typing import Final

from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.log_terms import LogTerms
from audit.rules.model.place import Place


@dataclass(slots=True, kw_only=True)
class _Election:
    """A leader and its log when elected. `checked` is the index up to which it was compared with the committed log."""

    term: int
    leader: str
    log: LogTerms
    place: Place
    checked: int = 0


class Completeness:
    """Checker that compares each leader's log at its election with all entries applied in earlier terms.

    A commit can appear in the trail after the election of a later term, if the committing replica did not know of that
    election yet. An entry that a replica applied in term T was committed in T or earlier, so every leader of a later
    term must have it. Entries are identified by index and term (log matching).
    """

    def __init__(self, committed: LogTerms, violations: Violations) -> None:
        self._committed: Final = committed
        self._violations: Final = violations
        self._elections: Final[list[_Election]] = []
        self._latest_term = 0
        self._applied_in: Final[dict[int, tuple[int, Place]]] = {}
        """For each term, the highest index that any replica applied while in that term, and where that was observed."""

    def elected(self, replica: Replica, term: int, here: Place) -> None:
        """Check that a new leader's log contains all entries applied in earlier terms.

        Its stored log is up to date at this point, because it wrote the log before its vote for itself.
        """
        if replica.gap_reason is not None:
            return
        election = _Election(term=term, leader=replica.node, log=replica.log.copy(), place=here)
        self._elections.append(election)
        self._latest_term = max(self._latest_term, term)
        for applied_term, (index, place) in self._applied_in.items():
            if applied_term < term:
                self._compare(election, index, place)

    def applied(self, replica: Replica, here: Place) -> None:
        """Note that a replica applied up to `last_applied` in its current term, and check leaders of later terms."""
        if replica.gap_reason is not None or replica.last_applied is None:
            return
        index = replica.last_applied
        term = max(replica.term, replica.hard_state[0], self._committed.term_at(index))
        if index <= self._applied_in.get(term, (0, here))[0]:
            return
        self._applied_in[term] = (index, here)
        if term < self._latest_term:
            for election in self._elections:
                if term < election.term:
                    self._compare(election, index, here)

    def _compare(self, election: _Election, index: int, committed_at: Place) -> None:
        if index <= election.checked:
            return
        self._violations.examined.add(Rule.LEADER_COMPLETENESS)
        election.checked = index
        missing = self._committed.first_difference(election.log, min(index, self._committed.last_index))
        if missing is not None:
            term = self._committed.term_at(missing)
            sentence = (
                f"{election.leader} was elected in term {election.term} without the entry of term {term} at {missing}, "
                "which was committed before that term"
            )
            self._violations.report(Rule.LEADER_COMPLETENESS, sentence, election.place, committed_at)
