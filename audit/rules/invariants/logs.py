"""Log rules, checked on logs that are rebuilt from each replica's storage calls (Raft §5.3)."""

from typing import Final

from audit.rules.invariants.commits import Commits
from audit.rules.invariants.ledger import Known, Ledger, PlaceTable
from audit.rules.invariants.members import Members
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import LogEntry
from audit.rules.model.membership import membership_of
from audit.rules.model.place import Place


class Logs:
    """Checker that records all appended entries in one ledger, and compares truncations with the committed log."""

    def __init__(
        self, ledger: Ledger, commits: Commits, members: Members, places: PlaceTable, violations: Violations
    ) -> None:
        self._members: Final = members
        self._ledger: Final = ledger
        self._commits: Final = commits
        self._places: Final = places
        self._violations: Final = violations

    def appended(self, replica: Replica, entries: tuple[LogEntry, ...], here: Place) -> None:
        """Check log matching: entries with the same index and term are identical and follow entries of the same term.

        By induction, two logs that share an entry are then identical up to that entry.
        """
        log = replica.log
        if entries:
            self._violations.examined.update((Rule.LOG_MATCHING, Rule.LOG_TERMS_MONOTONIC))
        line = self._places.number(here)
        for entry in entries:
            term, before = entry.term, log.last_term
            log.append(term)
            membership = membership_of(entry)
            if replica.leadership.term == term:
                self._violations.examined.add(Rule.LEADER_APPEND_ONLY)
                self._commits.appended(term, membership)
            if membership is not None:
                self._members.changed(replica, log.last_index, membership, here)
                replica.memberships.append(log.last_index, membership)
            known = self._ledger.write(log.last_index, term, before, hash(entry), line)
            if known is not None:
                self._differs(replica, log.last_index, entry, before, known, here)
            if term < before:
                sentence = f"{replica.node} writes an entry of term {term} at {log.last_index}, after one of {before}"
                self._violations.report(Rule.LOG_TERMS_MONOTONIC, sentence, here)

    def restored(self, replica: Replica, first: int, entries: tuple[LogEntry, ...], here: Place) -> None:
        """Check the entries that a replica loads at startup, from index `first`. Its snapshot may overlap them."""
        included = replica.log.last_index + 1 - first
        if included < 0:
            sentence = f"{replica.node} restarts with a gap in its log between {replica.log.last_index} and {first}"
            self._violations.report(Rule.RESTORED_AFTER_RESTART, sentence, here)
        for index, entry in enumerate(entries[: max(included, 0)], start=first):
            known = self._ledger.known(index, entry.term)
            if entry.term != replica.log.term_at(index) or (known is not None and known.fingerprint != hash(entry)):
                sentence = f"{replica.node} restarts with a different entry at {index} than its snapshot includes"
                self._violations.report(Rule.RESTORED_AFTER_RESTART, sentence, here)
        self.appended(replica, entries[max(included, 0) :], here)

    def _differs(
        self, replica: Replica, index: int, entry: LogEntry, previous_term: int, known: Known, here: Place
    ) -> None:
        if known.fingerprint != hash(entry):
            sentence = f"{replica.node} writes a different entry of term {entry.term} at {index} than was seen before"
        else:
            sentence = (
                f"{replica.node} writes the entry of term {entry.term} at {index} after one of term {previous_term}, "
                f"but it previously followed one of term {known.previous_term}"
            )
        self._violations.report(Rule.LOG_MATCHING, sentence, known.place, here)

    def truncated(self, replica: Replica, after: int, here: Place) -> None:
        """Check that a leader never truncates, and that no replica removes an entry committed in its term or earlier.

        A replica still in an earlier term may follow an older leader and remove the entry; a majority keeps it anyway.
        Removing conflicting entries is no loss: if the first removed entry is not the committed one, neither are those
        after it. The term that counts is the storage's own, because the storage receives terms and truncations in order
        and may lag: a truncation in an older term may have been decided before the replica applied anything.
        """
        if replica.is_leading:
            sentence = f"{replica.node} truncates its log after {after} while it leads term {replica.leadership.term}"
            self._violations.report(Rule.LEADER_APPEND_ONLY, sentence, here)
        term, committed = replica.log.term_at(after + 1), self._commits.log
        if term == 0 or term != committed.term_at(after + 1):
            return
        applied, own_term = replica.last_applied, replica.hard_state[0]
        is_applied = applied is not None and after < applied and own_term >= replica.applied_in
        if is_applied or self._commits.is_committed_in(own_term, after + 1):
            last = committed.last_index
            sentence = f"{replica.node} truncates its log after {after}, but the log is committed up to {last}"
            self._violations.report(Rule.COMMITTED_NOT_TRUNCATED, sentence, here)
