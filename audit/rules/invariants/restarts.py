"""Restart rule: a new process starts with everything that the previous one had made durable (Raft Figure 2)."""

from collections.abc import Callable
from typing import Final

from audit.rules.invariants.logs import Logs
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import HardState, LogEntry
from audit.rules.model.place import Place
from audit.rules.model.processes import ObservedProcesses


class Restarts:
    """Checker that compares the state loaded at startup with the durable state of the replica's previous process.

    More may be loaded than was known to be durable, since a write can reach the disk without a recorded sync. The
    previous process may have run on after the end of its trail and changed its log, but it cannot have lowered its term
    or changed its vote within a term. Nothing is checked if the replica restarts with a different disk.
    """

    def __init__(self, replicas: ObservedProcesses[Replica], logs: Logs, violations: Violations) -> None:
        self._replicas: Final = replicas
        self._logs: Final = logs
        self._violations: Final = violations

    def restored(
        self,
        replica: Replica,
        state: HardState,
        first: int,
        entries: tuple[LogEntry, ...],
        disk: str | None,
        here: Place,
        voted: Callable[[Replica, HardState, Place], None],
    ) -> None:
        """Check the term, vote and one batch of entries loaded at startup. `voted` is called to register the vote."""
        before = self._replicas.before(replica)
        replica.first_index = min(replica.first_index, first)
        self._logs.restored(replica, first, entries, here)
        replica.restored(state.term, state.voted_for)
        replica.disk = disk
        voted(replica, state, here)
        if before is not None and before.disk == disk and not before.is_replaced:
            self._compare_state(before, state, here)

    def started(self, replica: Replica, here: Place) -> None:
        """Compare the log with the previous incarnation's, now that all stored state has been loaded."""
        before = self._replicas.before(replica)
        if before is not None and replica.gap_reason is None and (replica.is_volatile or before.disk != replica.disk):
            self._violations.examined.add(Rule.NO_VOTE_AFTER_DATA_LOSS)
        if before is None or replica.is_volatile:
            return
        is_lost = before.disk != replica.disk
        if before.is_fully_observed and not is_lost:
            self._compare_log(before, replica, here)
        before.replaced(is_lost=is_lost)

    def _compare_state(self, before: Replica, state: HardState, here: Place) -> None:
        self._violations.examined.add(Rule.RESTORED_AFTER_RESTART)
        term, vote = before.durable_state
        if state.term < term or (state.term == term and vote not in {None, state.voted_for}):
            sentence = (
                f"{before.node} restarts in term {state.term} with {_vote(state.voted_for)}, "
                f"but had made term {term} and {_vote(vote)} durable"
            )
            self._violations.report(Rule.RESTORED_AFTER_RESTART, sentence, here)

    def _compare_log(self, before: Replica, replica: Replica, here: Place) -> None:
        index = before.durable_index
        if replica.log.last_index < index or replica.log.term_at(index) != before.log.term_at(index):
            sentence = (
                f"{before.node} restarts with a log of {replica.log.last_index} entries, "
                f"but had made {index} durable, the last of term {before.log.term_at(index)}"
            )
            self._violations.report(Rule.RESTORED_AFTER_RESTART, sentence, here)
        if replica.snapshot_index < before.durable_snapshot_index:
            sentence = (
                f"{before.node} restarts with a snapshot up to {replica.snapshot_index}, "
                f"but had made one up to {before.durable_snapshot_index} durable"
            )
            self._violations.report(Rule.RESTORED_AFTER_RESTART, sentence, here)


def _vote(voted_for: str | None) -> str:
    return "no vote" if voted_for is None else f"a vote for {voted_for}"
