"""Monotonicity rules: terms and commit indexes never decrease (Raft §5.1, Figure 2)."""

from typing import Final

from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import HardState, Sent
from audit.rules.model.place import Place


class Monotonicity:
    """Checker of the terms that a replica saves and enters, and of the terms and commit indexes that its actors send.

    Each actor is tracked separately, because a replicator, or an acknowledgement that waits for storage, may lag behind
    Consensus. A gap cannot cause a false decrease, so incomplete trails are checked too.
    """

    def __init__(self, violations: Violations) -> None:
        self._violations: Final = violations

    def saved(self, replica: Replica, state: HardState, here: Place) -> None:
        """Check that a saved term is never replaced by a lower one."""
        term = replica.hard_state[0]
        if state.term < term:
            self._violations.report(Rule.TERM_MONOTONIC, f"{replica.node} saves term {state.term} after {term}", here)

    def entered(self, replica: Replica, term: int, here: Place) -> None:
        """Check that a replica enters only higher terms."""
        if term <= replica.term:
            self._violations.report(
                Rule.TERM_MONOTONIC, f"{replica.node} enters term {term} after {replica.term}", here
            )

    def sent(self, replica: Replica, actor: str, message: Sent, here: Place) -> None:
        """Check that the terms and commit indexes in one actor's outgoing messages never decrease."""
        term, commit_index, before = replica.said.get(actor, (0, 0, None))
        if 0 <= message.term < term:
            sentence = f"{actor} of {replica.node} sends {message.type} of term {message.term} after term {term}"
            self._violations.report(Rule.TERM_MONOTONIC, sentence, before, here)
        if 0 <= message.commit_index < commit_index:
            sentence = (
                f"{actor} of {replica.node} sends {message.type} with commit index {message.commit_index} "
                f"after {commit_index}"
            )
            self._violations.report(Rule.COMMIT_INDEX_MONOTONIC, sentence, before, here)
        replica.said[actor] = (max(term, message.term), max(commit_index, message.commit_index), here)
