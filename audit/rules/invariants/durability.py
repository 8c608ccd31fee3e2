"""Durability rules: state is 'updated on stable storage before responding' (Raft Figure 2)."""

from typing import Final

from audit.rules.invariants.replica import Replica
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.model.facts import Sent
from audit.rules.model.place import Place


class Durability:
    """Checker that compares a replica's outgoing messages with its stored state, or its synced state if storage syncs.

    A reply from a term older than the stored term is not checked. It is equivalent to a message delayed by the network,
    and the newer term may have replaced the entries that it refers to.
    """

    def __init__(self, violations: Violations) -> None:
        self._violations: Final = violations

    def vote(self, replica: Replica, vote: Sent, here: Place) -> None:
        """Check that a vote is durable before it is granted (Raft §5.2)."""
        term, voted_for = replica.durable_state
        if replica.gap_reason is not None or term > vote.term:
            return
        if (term, voted_for) != (vote.term, vote.dst):
            self._report(replica, f"gives {vote.dst} its vote of term {vote.term}", term, voted_for, here)

    def candidacy(self, replica: Replica, request: Sent, here: Place) -> None:
        """Check that a candidate's vote for itself is durable before it requests votes (Raft §5.2)."""
        term, voted_for = replica.durable_state
        if replica.gap_reason is None and (term, voted_for) != (request.term, replica.node):
            self._report(replica, f"asks {request.dst} for its vote of term {request.term}", term, voted_for, here)

    def acknowledgement(self, replica: Replica, accepted: Sent, here: Place) -> None:
        """Check that entries and the current term are durable before the entries are acknowledged (Raft §5.3)."""
        term, voted_for = replica.durable_state
        if replica.gap_reason is not None or term > accepted.term:
            return
        action = f"acknowledges entries up to {accepted.match_index} in term {accepted.term}"
        if term < accepted.term:
            self._report(replica, action, term, voted_for, here)
        elif accepted.match_index > replica.durable_index:
            sentence = f"{replica.node} {action}, but its storage holds them only up to {replica.durable_index}"
            self._violations.report(Rule.DURABLE_BEFORE_REPLY, sentence, here)

    def _report(self, replica: Replica, action: str, term: int, voted_for: str | None, here: Place) -> None:
        vote = "no vote" if voted_for is None else f"a vote for {voted_for}"
        sentence = f"{replica.node} {action}, but its storage holds term {term} and {vote}"
        self._violations.report(Rule.DURABLE_BEFORE_REPLY, sentence, here)
