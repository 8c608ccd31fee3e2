"""Membership change rules: the majority that decides depends on the configuration at each log index (thesis §4.1)."""

from collections.abc import Iterator
from typing import Final

from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.membership import Membership
from audit.rules.model.place import Place
from audit.rules.model.processes import ObservedProcesses


class Members:
    """Checker of membership changes and source of quorums. If the log has no configuration, every replica votes."""

    def __init__(self, replicas: ObservedProcesses[Replica], violations: Violations) -> None:
        self._replicas: Final = replicas
        self._violations: Final = violations
        everybody = replicas.cluster
        self._everybody: Final = Membership(voters=everybody, names=everybody, next=0)

    def of(self, replica: Replica) -> Membership:
        """Return the membership that a replica uses: the latest configuration in its own log."""
        latest = replica.memberships.latest
        return self._everybody if latest is None else latest[1]

    def may_have_committed(self, said: tuple[int, Membership] | None) -> Iterator[Membership]:
        """Yield the cluster configurations whose majority may have committed an entry.

        `said` is the latest committed configuration with its log index. Later ones are included, because a leader uses
        a configuration as soon as it has appended it.
        """
        if said is None:
            yield self._everybody
            return
        yield said[1]
        latest = (replica.memberships.latest for replica in self._replicas)
        yield from {each[1] for each in latest if each is not None and each[0] > said[0]}

    def changed(self, replica: Replica, index: int, new: Membership, here: Place) -> None:
        """Check a configuration entry if it is appended by the leader that created it."""
        before = replica.memberships.latest
        if before is None or not replica.is_leading or replica.gap_reason is not None:
            return
        if replica.log.last_term != replica.leadership.term:
            return  # the entry is from an earlier term as leader, and the storage lags
        stands_at, old = before
        self._violations.examined.update(
            (Rule.SINGLE_SERVER_CHANGE, Rule.DATA_VERSION_MONOTONIC, Rule.CHANGE_AFTER_COMMIT)
        )
        if len(old.voters ^ new.voters) > 1:
            sentence = f"{replica.node} replaces the voters {_listed(old)} by {_listed(new)} at once"
            self._violations.report(Rule.SINGLE_SERVER_CHANGE, sentence, here)
        self._name(replica, old, new, here)
        for newcomer in sorted(new.voters - old.voters & old.names):
            self._votes(replica, newcomer, here)
        if new.version < old.version:
            sentence = f"{replica.node} lowers the data version from {old.version} to {new.version or 'the first'}"
            self._violations.report(Rule.DATA_VERSION_MONOTONIC, sentence, here)
        if stands_at and not self._is_stored(stands_at, replica.log.term_at(stands_at), old):
            sentence = f"{replica.node} changes the members at {index}, but the change at {stands_at} is not committed"
            self._violations.report(Rule.CHANGE_AFTER_COMMIT, sentence, here)
        term = replica.leadership.term
        first = next((first for first, begun in replica.log.runs(0, index) if begun == term), index)
        if first == index or not self._is_stored(first, term, old):
            sentence = f"{replica.node} changes the members at {index}, but no entry of term {term} is committed"
            self._violations.report(Rule.CHANGE_AFTER_COMMIT, sentence, here)

    def _name(self, replica: Replica, old: Membership, new: Membership, here: Place) -> None:
        """Check that a member name is never reused, and that no data directory has two names."""
        self._violations.examined.update((Rule.NODE_ID_NOT_REUSED, Rule.ONE_ID_PER_DIRECTORY))
        again = sorted(name for name in new.names - old.names if int(name, 16) < old.next)
        if new.next < old.next:
            again.append(f"{new.next:04X}")  # the name that the next new member would get
        if again:
            sentence = f"{replica.node} reuses the name {again[0]} for a new member"
            self._violations.report(Rule.NODE_ID_NOT_REUSED, sentence, here)
        if new.doubles:
            sentence = f"{replica.node} gives one data directory the names {' and '.join(sorted(new.doubles))}"
            self._violations.report(Rule.ONE_ID_PER_DIRECTORY, sentence, here)

    def _votes(self, replica: Replica, newcomer: str, here: Place) -> None:
        """Check that a learner that is promoted to voter stores the log entry that added it to the cluster.

        The check passes if the learner's trail is incomplete.
        """
        since = replica.memberships.newcomer_since(newcomer)
        if since is None or newcomer in self._replicas.unseen:
            return
        term = replica.log.term_at(since)
        if any(each.node == newcomer and each.holds(since, term) for each in self._replicas):
            self._violations.examined.add(Rule.CATCH_UP_BEFORE_VOTING)
        elif not any(each.node == newcomer and each.may_hold_unseen for each in self._replicas):
            sentence = (
                f"{replica.node} promotes {newcomer} to voter, although it lacks the entry at {since} that added it"
            )
            self._violations.report(Rule.CATCH_UP_BEFORE_VOTING, sentence, here)

    def _is_stored(self, index: int, term: int, membership: Membership) -> bool:
        """Return True if a majority may store the entry. Replicas with incomplete trails are assumed to store it."""
        there = {each.node for each in self._replicas if each.holds(index, term) or each.may_hold_unseen}
        return len(membership.voters & there.union(self._replicas.unseen)) >= membership.majority


def _listed(membership: Membership) -> str:
    return ", ".join(sorted(membership.voters)) or "(none)"
