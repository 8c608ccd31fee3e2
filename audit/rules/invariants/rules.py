"""The combined checker of all Raft invariants, driven by trail records or directly by a running simulation."""

from typing import Final

from audit.rules.invariants.commits import Commits
from audit.rules.invariants.completeness import Completeness
from audit.rules.invariants.ledger import Ledger, PlaceTable
from audit.rules.invariants.logs import Logs
from audit.rules.invariants.members import Members
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.restarts import Restarts
from audit.rules.invariants.snapshots import Snapshots
from audit.rules.invariants.violations import Rule, Violations
from audit.rules.invariants.votes import Votes
from audit.rules.model.facts import Batch, HardState, LogEntry, LoggedConfiguration, Sent
from audit.rules.model.membership import to_membership
from audit.rules.model.place import Place
from audit.rules.model.processes import ObservedProcesses


class Monotonicity:
    """Checker of the terms that a replica saves and enters, and of the terms and commit indexes that its actors send.

    Each actor is tracked separately, because a replicator, or an acknowledgement that waits for storage, may lag behind
    Consensus. A gap cannot cause a false decrease, so incomplete trails are checked too.

    Terms and commit indexes never decrease (Raft §5.1, Figure 2).
    """

    def __init__(self, violations: Violations) -> None:
        self._violations: Final = violations

    def saved(self, replica: Replica, state: HardState, here: Place) -> None:
        """Check that a saved term is never replaced by a lower one."""
        term = replica.hard_state[0]
        self._violations.examined.add(Rule.TERM_MONOTONIC)
        if state.term < term:
            self._violations.report(Rule.TERM_MONOTONIC, f"{replica.node} saves term {state.term} after {term}", here)

    def entered(self, replica: Replica, term: int, here: Place) -> None:
        """Check that a replica enters only higher terms."""
        self._violations.examined.add(Rule.TERM_MONOTONIC)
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
        if commit_index and message.commit_index >= 0:
            self._violations.examined.add(Rule.COMMIT_INDEX_MONOTONIC)
        if 0 <= message.commit_index < commit_index:
            sentence = (
                f"{actor} of {replica.node} sends {message.type} with commit index {message.commit_index} "
                f"after {commit_index}"
            )
            self._violations.report(Rule.COMMIT_INDEX_MONOTONIC, sentence, before, here)
        replica.said[actor] = (max(term, message.term), max(commit_index, message.commit_index), here)


class Durability:
    """Checker that compares a replica's outgoing messages with its stored state, or its synced state if storage syncs.

    A reply from a term older than the stored term is not checked. It is equivalent to a message delayed by the network,
    and the newer term may have replaced the entries that it refers to.

    State is 'updated on stable storage before responding' (Raft Figure 2).
    """

    def __init__(self, violations: Violations) -> None:
        self._violations: Final = violations

    def vote(self, replica: Replica, vote: Sent, here: Place) -> None:
        """Check that a vote is durable before it is granted (Raft §5.2)."""
        term, voted_for = replica.durable_state
        if replica.gap_reason is not None or term > vote.term:
            return
        self._violations.examined.add(Rule.DURABLE_BEFORE_REPLY)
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
        self._violations.examined.add(Rule.DURABLE_BEFORE_REPLY)
        if term < accepted.term:
            self._report(replica, action, term, voted_for, here)
        elif accepted.match_index > replica.durable_index:
            sentence = f"{replica.node} {action}, but its storage holds them only up to {replica.durable_index}"
            self._violations.report(Rule.DURABLE_BEFORE_REPLY, sentence, here)

    def _report(self, replica: Replica, action: str, term: int, voted_for: str | None, here: Place) -> None:
        vote = "no vote" if voted_for is None else f"a vote for {voted_for}"
        sentence = f"{replica.node} {action}, but its storage holds term {term} and {vote}"
        self._violations.report(Rule.DURABLE_BEFORE_REPLY, sentence, here)


class Rules:
    """Dispatcher of observed facts, in causal order, to the individual checkers, which report to `violations`.

    The facts are what was written to storage, sent and committed. The actors' internal state is not trusted.
    """

    def __init__(self, replicas: ObservedProcesses[Replica], violations: Violations) -> None:
        places = PlaceTable()
        ledger = Ledger(places)
        members = Members(replicas, violations)
        self._votes: Final = Votes(replicas, members, violations)
        self._commits: Final = Commits(replicas, members, ledger, places, violations)
        self._logs: Final = Logs(ledger, self._commits, members, places, violations)
        self._completeness: Final = Completeness(self._commits.log, violations)
        self._promises: Final = Durability(violations)
        self._restarts: Final = Restarts(replicas, self._logs, violations)
        self._snapshots: Final = Snapshots(self._commits, violations)
        self._progress: Final = Monotonicity(violations)

    def founded(self, replica: Replica, configuration: LoggedConfiguration) -> None:
        """Set a process's initial membership, which applies until its log contains a configuration."""
        replica.memberships.begin(0, to_membership(configuration))

    def restored_snapshot(
        self,
        replica: Replica,
        last_included: int,
        term: int,
        records: tuple[tuple[str, str], ...],
        done: bool,
        here: Place,
    ) -> None:
        """Collect a chunk of the snapshot loaded at startup, before the log; check the snapshot after the last one."""
        replica.restoring.extend(records)
        if done:
            self._snapshots.restored(replica, last_included, term, replica.restoring, here)
            replica.restoring.clear()

    def restored(
        self,
        replica: Replica,
        state: HardState,
        first: int,
        entries: tuple[LogEntry, ...],
        disk: str | None,
        here: Place,
    ) -> None:
        """Check the term, vote and entries loaded at startup. A long log arrives in several calls."""
        self._restarts.restored(replica, state, first, entries, disk, here, self._votes.restored)

    def started(self, replica: Replica, here: Place) -> None:
        """Check a replica that has finished loading its stored state and starts running."""
        self._restarts.started(replica, here)

    def saved(self, replica: Replica, state: HardState, here: Place) -> None:
        """Check a term and vote that were written to storage."""
        self._votes.saved(replica, state, here)
        self._progress.saved(replica, state, here)
        replica.hard_state = (state.term, state.voted_for)

    def appended(self, replica: Replica, entries: tuple[LogEntry, ...], here: Place) -> None:
        """Check entries that were appended to the stored log."""
        self._logs.appended(replica, entries, here)

    def truncated(self, replica: Replica, after: int, here: Place) -> None:
        """Check a truncation of the stored log after index `after`."""
        self._logs.truncated(replica, after, here)
        replica.truncated(after)

    def snapshot_saved(
        self, replica: Replica, last_included: int, changes: tuple[tuple[str, str | None], ...], first: int, here: Place
    ) -> None:
        """Check an incremental snapshot and the log compaction that accompanies it."""
        self._snapshots.saved(replica, last_included, changes, first, here)

    def snapshot_installed(
        self, replica: Replica, last_included: int, term: int, records: tuple[tuple[str, str], ...], here: Place
    ) -> None:
        """Check the installation of a leader's snapshot, which also discards any entries after it."""
        if replica.log.last_index > last_included:
            self._logs.truncated(replica, last_included, here)
        self._snapshots.installed(replica, last_included, term, records, here)

    def state_taken(self, replica: Replica, last_included: int, here: Place) -> None:
        """Check a state machine that replaced its state with a snapshot."""
        self._commits.taken(replica, last_included, here)
        self._completeness.applied(replica, here)

    def applied(self, replica: Replica, batch: Batch, led: int | None, here: Place) -> None:
        """Check applied entries. `led` is the replica's term if it committed them as leader, otherwise None."""
        self._commits.applied(replica, batch, led, here)
        self._completeness.applied(replica, here)

    def sent(self, replica: Replica, actor: str, message: Sent, here: Place) -> None:
        """Check a sent datagram. Replies to clients carry no term and are ignored."""
        if message.term < 0:
            return
        match message.type:
            case "append" | "install_snapshot":
                self._leads(replica, message.term, here)
            case "append_accepted":
                self._promises.acknowledgement(replica, message, here)
                replica.acknowledged = max(replica.acknowledged, message.match_index)
            case "request_vote":
                self._promises.candidacy(replica, message, here)
            case "vote_reply" if message.granted:
                self._votes.granted(replica, message, here)
                self._promises.vote(replica, message, here)
            case _:
                pass
        self._progress.sent(replica, actor, message, here)

    def entered(self, replica: Replica, term: int, here: Place) -> None:
        """Check a replica's event that it entered `term`."""
        self._progress.entered(replica, term, here)
        replica.term = max(replica.term, term)

    def led(self, replica: Replica, term: int, here: Place) -> None:
        """Check a replica's event that it became leader of `term`."""
        replica.led(term)
        self._leads(replica, term, here)

    def _leads(self, replica: Replica, term: int, here: Place) -> None:
        """Handle evidence of leadership. A leader's message suffices, since a replica might not log its role change."""
        if term > replica.leadership.term:
            replica.led(term)
        if self._votes.leads(replica, term, here):
            self._completeness.elected(replica, term, here)
