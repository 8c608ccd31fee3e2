"""Commit rules: a committed entry is stored on a majority, and all replicas apply the same entries (Raft §5.4)."""

from array import array
from typing import Final, NamedTuple

from audit.rules.invariants.ledger import Ledger, PlaceTable
from audit.rules.invariants.members import Members
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import Batch, LogEntry
from audit.rules.model.log_terms import LogTerms
from audit.rules.model.membership import Membership, MembershipLog, membership_of
from audit.rules.model.place import Place
from audit.rules.model.processes import ObservedProcesses
from audit.rules.model.snapshot_content import SnapshotContent
from audit.rules.model.state_model import StateModel


class _SuspectCommit(NamedTuple):
    """An entry applied while too few replicas (`holders`) stored it; a pending membership change may be why."""

    holders: frozenset[str]
    sentence: str
    here: Place
    entries_left: int = 2
    """Maximum number of other entries that the leader may append before a membership change that explains this commit.

    The limit is small because the key-value store has only one entry in flight at a time.
    """


class Commits:
    """Checker of the commit rules, which rebuilds the committed log from the entries delivered to state machines."""

    def __init__(
        self,
        replicas: ObservedProcesses[Replica],
        members: Members,
        ledger: Ledger,
        places: PlaceTable,
        violations: Violations,
    ) -> None:
        self._replicas: Final = replicas
        self._members: Final = members
        self._rolls: Final = MembershipLog()
        self._suspects: Final[dict[int, list[_SuspectCommit]]] = {}
        """Entries that seem committed without a majority, by the term of the leader that committed them."""
        self._ledger: Final = ledger
        self._places: Final = places
        self._violations: Final = violations
        self.log: Final = LogTerms()
        """The term of each known committed entry: from a snapshot up to `model.base`, then from the applied entries."""
        self._terms: Final = array("q")
        """For each observed entry, the term of the replica that applied it first. It was committed in that term or
        earlier.
        """
        self.model: Final = StateModel()
        """The state that results from applying the committed log to an empty store."""
        self._fingerprints: Final = array("q")
        self._lines: Final = array("q")

    @property
    def are_all_shown(self) -> bool:
        """True if the trails are complete, so that no commit can have gone unobserved."""
        return self._replicas.are_fully_observed

    @property
    def may_be_hidden(self) -> bool:
        """True if a missing trail or a gap in one may hide commits."""
        return bool(self._replicas.unseen) or any(each.gap_reason is not None for each in self._replicas)

    def is_first(self, replica: Replica) -> bool:
        """Return True if this is the replica's first observed incarnation, whose stored state predates all trails."""
        return self._replicas.before(replica) is None

    def begin(self, last: int, read: SnapshotContent) -> None:
        """Restart the committed log from a snapshot up to index `last`, whose contents are trusted."""
        self.log.begin(last, read.terms)
        self._rolls.begin(last, read.membership)
        writes = {index: name for record in read.writes.values() for index, name in record.items()}
        self.model.begin(last, read.values, writes, read.records)
        del self._terms[:], self._fingerprints[:], self._lines[:]

    def is_committed_in(self, term: int, index: int) -> bool:
        """Return True if the committed entry at `index` is known to have been committed in `term` or earlier."""
        place = self._place(index)
        return place >= 0 and term >= self._terms[place]

    def _place(self, index: int) -> int:
        """Convert a log index to an array offset, which is negative for entries committed before observation began."""
        return index - self.model.base - 1

    def applied(self, replica: Replica, batch: Batch, led: int | None, here: Place) -> None:
        """Check a batch of applied entries. `led` is the replica's term if it committed them as leader, else None."""
        if replica.gap_reason is None:
            self._violations.examined.update((Rule.APPLIED_IN_ORDER, Rule.COMMITTED_NOT_TRUNCATED))
        self._in_order(replica, batch, here)
        self._own_term(replica, batch, led, here)
        self._safe(replica, batch, here)
        replica.last_applied = batch.first + len(batch.entries) - 1 if replica.gap_reason is None else None
        replica.applied_in = replica.term

    def taken(self, replica: Replica, last_included: int, here: Place) -> None:
        """Check that a snapshot loaded by the state machine is ahead of everything it has applied (Raft §7)."""
        last = replica.last_applied
        if last is not None and last_included <= last:
            sentence = f"{replica.node} loads a snapshot up to {last_included}, but has already applied {last}"
            self._violations.report(Rule.APPLIED_IN_ORDER, sentence, here)
        replica.last_applied = last_included if replica.gap_reason is None else None
        replica.taken.add(last_included)

    def _in_order(self, replica: Replica, batch: Batch, here: Place) -> None:
        """Check that entries are applied consecutively from index 1. Skipped if the replica's trail has gaps."""
        last = replica.last_applied
        if last is not None and batch.first != last + 1:
            sentence = f"{replica.node} applies {batch.first} after {last}"
            self._violations.report(Rule.APPLIED_IN_ORDER, sentence, here)

    def _own_term(self, replica: Replica, batch: Batch, led: int | None, here: Place) -> None:
        """Check that a leader's commit ends with an entry of its own term; earlier entries commit only with it."""
        if led is None or not batch.entries or replica.gap_reason is not None:
            return
        term, last = batch.entries[-1].term, batch.first + len(batch.entries) - 1
        self._violations.examined.add(Rule.COMMIT_OWN_TERM)
        if term != led:
            sentence = f"{replica.node}, leading term {led}, commits up to {last}, an entry of term {term}"
            self._violations.report(Rule.COMMIT_OWN_TERM, sentence, here)

    def _safe(self, replica: Replica, batch: Batch, here: Place) -> None:
        """Check that all replicas apply the same entry at each index, and that new entries are stored on a majority."""
        known = self.log.last_index
        for index, entry in enumerate(batch.entries, start=batch.first):
            if 0 < index <= known:
                self._same(replica, index, entry, here)
            elif index == self.log.last_index + 1:
                self._commit(replica, index, entry, here)
        if known < self.log.last_index:
            self._by_majority(replica, here)

    def _same(self, replica: Replica, index: int, entry: LogEntry, here: Place) -> None:
        stands = self._place(index)
        if stands < 0:
            return
        self._violations.examined.add(Rule.STATE_MACHINE_SAFETY)
        if self._fingerprints[stands] != hash(entry):
            sentence = f"{replica.node} applies a different entry at {index} than was applied before"
            place = self._places.place(self._lines[stands])
            self._violations.report(Rule.STATE_MACHINE_SAFETY, sentence, place, here)

    def _commit(self, replica: Replica, index: int, entry: LogEntry, here: Place) -> None:
        fingerprint = hash(entry)
        self.log.append(entry.term)
        if (membership := membership_of(entry)) is not None:
            self._rolls.append(index, membership)
        self.model.commit(entry)
        self._terms.append(max(replica.term, replica.hard_state[0], entry.term))
        self._fingerprints.append(fingerprint)
        self._lines.append(self._places.number(here))
        written = self._ledger.known(index, entry.term)
        if written is not None and written.fingerprint != fingerprint:
            sentence = f"{replica.node} applies a different entry of term {entry.term} at {index} than was written"
            self._violations.report(Rule.STATE_MACHINE_SAFETY, sentence, written.place, here)

    def _by_majority(self, replica: Replica, here: Place) -> None:
        """Check that a majority stores the last committed entry, and so by log matching all earlier ones.

        A replica with an incomplete trail is assumed to store it.
        """
        index, term = self.log.last_index, self.log.last_term
        holders = {each.node for each in self._replicas if each.holds(index, term)}
        unseen = {each.node for each in self._replicas if each.may_hold_unseen}.union(self._replicas.unseen) - holders
        said = self._rolls.at(index) or replica.memberships.at(index)
        memberships = list(self._members.may_have_committed(said))
        if not unseen or any(len(membership.voters & holders) >= membership.majority for membership in memberships):
            self._violations.examined.add(Rule.COMMIT_BY_MAJORITY)
        if any(len(membership.voters & (holders | unseen)) >= membership.majority for membership in memberships):
            return
        sentence = (
            f"{replica.node} applies up to {index}, an entry of term {term}, which is stored by "
            f"{', '.join(sorted(holders)) or 'no replica'}, but needs {memberships[0].majority}"
        )
        if said is None or said[0] == index:  # no further change can follow an uncommitted one
            self._violations.report(Rule.COMMIT_BY_MAJORITY, sentence, here)
        else:
            self._suspects.setdefault(term, []).append(_SuspectCommit(frozenset(holders | unseen), sentence, here))

    def appended(self, term: int, membership: Membership | None) -> None:
        """Re-check the commits of `term` that seemed to lack a majority, now that its leader has stored another entry.

        `membership` is the entry's configuration, if any. A leader uses a new configuration as soon as it hands it to
        its storage, so the append can be recorded after a commit that relied on it.
        """
        left = []
        for doubt in self._suspects.pop(term, ()):
            if membership is not None and len(membership.voters & doubt.holders) >= membership.majority:
                continue
            if doubt.entries_left:
                left.append(doubt._replace(entries_left=doubt.entries_left - 1))
            else:
                self._violations.report(Rule.COMMIT_BY_MAJORITY, doubt.sentence, doubt.here)
        if left:
            self._suspects[term] = left
