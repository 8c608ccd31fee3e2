"""The observer that decodes trail records and passes them to the invariant checks."""

from collections.abc import Collection, Mapping
from typing import Final

import msgspec

from audit.reading.records import Did, Event, Located, Took
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.rules import Rules
from audit.rules.invariants.violations import Rule, Violation, Violations
from audit.rules.model import facts
from audit.rules.model.processes import ObservedProcesses
from trail.format import VIRTUAL

_MACHINES: Final = frozenset({"state_machine", "store"})
"""Names of the actors that apply committed entries. A replica has one of them."""


class Invariants:
    """Checker of Raft's invariants over the records of the replicas named in `cluster`, fed in causal order.

    `gaps` maps incomplete trails to the reason, as returned by `feed.gaps`; gaps evident from the records themselves
    are detected here. Anything that a gap makes undecidable is listed in `unchecked` and not reported as a violation.
    `over_at` is the time at which the simulator ended the run, if that is known.
    """

    def __init__(
        self, cluster: Collection[str], gaps: Mapping[str, str] | None = None, over_at: float | None = None
    ) -> None:
        self._over_at: Final = over_at
        self._replicas: Final = ObservedProcesses(Replica, cluster, gaps)
        self._violations: Final = Violations()
        self._rules: Final = Rules(self._replicas, self._violations)

    @property
    def violations(self) -> tuple[Violation, ...]:
        """The violations found so far, in order of detection, up to a limit per rule."""
        return tuple(self._violations.kept)

    @property
    def examined(self) -> frozenset[Rule]:
        """The rules for which the records had evidence."""
        examined = frozenset(self._violations.examined)
        if self._violations.counts[Rule.STATE_MACHINE_SAFETY]:
            return examined - {Rule.COMMIT_BY_MAJORITY}  # it is checked only for the first entry applied at an index
        return examined

    @property
    def counts(self) -> Mapping[Rule, int]:
        """The number of violations of each rule; rules without violations are absent."""
        return self._violations.counts

    @property
    def unchecked(self) -> tuple[str, ...]:
        """One sentence per replica with a missing or incomplete trail, stating what could not be checked and why."""
        silent = (
            f"{name} left no trail: its actions were not checked, and it was assumed to be part of every majority."
            for name in self._replicas.silent
        )
        gap_reason = (
            f"For {replica.name}, {replica.gap_reason}: from there on its log, the durability of its replies and its "
            "log at election were not checked, and it was assumed to be part of every majority."
            for replica in self._replicas
            if replica.gap_reason is not None
        )
        return (*silent, *gap_reason)

    def ended(self, located: Located, /) -> None:
        """Mark the end of the trail whose last record is `located`. The replica may have kept running.

        The exception is a replica that was stopped at the end of a run in virtual time: nothing can follow that.
        """
        replica, record = self._replicas.of(located), located.record
        is_virtual = replica.opened is not None and replica.opened.version == VIRTUAL
        is_stop = isinstance(record, Event) and record.event == "node.stopped"
        replica.has_ended = not (is_virtual and self._over_at is not None and record.at >= self._over_at and is_stop)

    def observe(self, located: Located, /) -> None:
        """Check the next record."""
        replica = self._replicas.of(located)
        record = located.record
        try:
            if isinstance(record, Took):
                self._took(replica, record, located)
            elif isinstance(record, Did):
                self._did(replica, record, located)
            elif isinstance(record, Event):
                self._event(replica, record, located)
            else:
                replica.open(record)
        except msgspec.MsgspecError:
            replica.mark_gap(f"the record at {located.place} cannot be decoded")

    # --- deliveries --------------------------------------------------------------------------------------------

    def _took(self, replica: Replica, record: Took, here: Located) -> None:
        if record.actor == "consensus":
            replica.consensus_took = record.n
            self._consensus_took(replica, record, here)
        elif record.actor in _MACHINES and record.type == "Apply":
            self._rules.applied(replica, facts.applied(record.message), _led(replica, record), here)
        elif record.actor in _MACHINES and record.type == "TakeChunk":
            chunk = facts.with_chunk(record.message).chunk
            if chunk.done:
                self._rules.state_taken(replica, chunk.last_included_index, here)

    def _consensus_took(self, replica: Replica, record: Took, here: Located) -> None:
        """Handle the startup messages of Consensus: the initial configuration, the restored state and `Start`."""
        if record.type == "Founded":
            self._rules.founded(replica, facts.founded(record.message).configuration)
        elif record.type == "RestoredChunk" and replica.gap_reason is None:
            chunk = facts.with_chunk(record.message).chunk
            last, term = chunk.last_included_index, chunk.last_included_term
            self._rules.restored_snapshot(replica, last, term, chunk.records, chunk.done, here)
        elif record.type == "Restored" and replica.gap_reason is None:
            restored = facts.restored(record.message)
            state = facts.HardState(restored.term, restored.voted_for)
            self._rules.restored(replica, state, restored.first, restored.entries, restored.disk, here)
        elif record.type == "Start":
            self._rules.started(replica, here)

    # --- port calls --------------------------------------------------------------------------------------------

    def _did(self, replica: Replica, record: Did, here: Located) -> None:
        if record.port == "datagrams":
            self._rules.sent(replica, record.actor, facts.sent(record.value), here)
        elif record.port == "storage":
            self._stored(replica, record, here)

    def _stored(self, replica: Replica, record: Did, here: Located) -> None:
        match record.call:
            case "save_hard_state":
                self._rules.saved(replica, facts.hard_state(record.value), here)
            case "append" if replica.gap_reason is None:
                self._rules.appended(replica, facts.entries(record.value).entries, here)
            case "truncate" if replica.gap_reason is None:
                self._rules.truncated(replica, facts.truncation(record.value).after, here)
            case "save_snapshot" if replica.gap_reason is None:
                saved = facts.snapshot_saved(record.value)
                self._rules.snapshot_saved(replica, saved.last_included, saved.changes, saved.first, here)
            case "install_snapshot" if replica.gap_reason is None:
                new = facts.snapshot_installed(record.value)
                self._rules.snapshot_installed(replica, new.last_included, new.term, new.records, here)
            case "sync":
                replica.synced()
            case _:
                pass

    # --- named events ------------------------------------------------------------------------------------------

    def _event(self, replica: Replica, record: Event, here: Located) -> None:
        term = record.fields.get("term")
        match record.event:
            case "role.changed" if record.fields.get("role") == "leader" and isinstance(term, int):
                self._rules.led(replica, term, here)
            case "role.changed":
                replica.step_down()
            case "term.advanced" if isinstance(term, int):
                self._rules.entered(replica, term, here)
            case "trail.shed":
                replica.note(record)
            case _:
                pass


def _led(replica: Replica, apply: Took) -> int | None:
    """Return the term in which the replica, as leader, committed the entries in `apply`, or None if it was not leader.

    Consensus sends committed entries to the state machine as one batch, while handling the message that completed the
    majority. Its role at that moment counts, since it may have stepped down before the state machine received the
    batch.
    """
    is_told = apply.by is not None and apply.by[0] == "consensus" and replica.leadership.covers(apply.by[1])
    return replica.leadership.term if is_told else None
