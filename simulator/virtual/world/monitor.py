"""Online checking of Raft's invariants in virtual time, on every storage write, commit and message."""

from collections.abc import Callable, Iterable, Mapping
from typing import Final, Protocol

import msgspec
from msgspec import UNSET

from audit.reading.records import DISK
from audit.rules.invariants.replica import Replica
from audit.rules.invariants.rules import Rules
from audit.rules.invariants.violations import Violations
from audit.rules.model.facts import HardState, Sent
from audit.rules.model.processes import ObservedProcesses
from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry
from messages.ids import LogIndex, NodeId, Term
from messages.members import Configuration, InitialConfiguration, version_of
from messages.snapshot import Change, Record
from messages.state_machine import Apply, LoadChunk
from messages.versions import FLOOR
from messages.wire import (
    AppendAccepted,
    AppendEntries,
    Fail,
    GetOk,
    Hello,
    Outbound,
    PreVote,
    PutOk,
    Redirect,
    RequestVote,
    VoteReply,
)
from simulator.run.run import Run
from simulator.virtual.world.campaigns import Campaigns
from simulator.virtual.world.records import IN_VERSION, Records
from simulator.virtual.world.reply_check import ReplyCheck
from simulator.virtual.world.result import Checker, Finding


class MonitoredProcess(Protocol):
    """The interface of a simulated process that the invariant monitor needs."""

    @property
    def name(self) -> NodeId:
        """The id of the replica that the process runs."""

    @property
    def incarnation(self) -> int:
        """The number of this process among the replica's starts, from 1."""

    @property
    def has_disk(self) -> bool:
        """True if the process has a disk, so that its state survives a restart."""

    @property
    def syncs(self) -> bool:
        """True if writes to its storage count as durable only after a sync."""

    @property
    def last_applied(self) -> LogIndex:
        """The last log index that its state machine has applied."""


class Step(msgspec.Struct, frozen=True, gc=False):
    """The location of an observed fact in a virtual run: `line` is the number of the handled message, from 1."""

    line: int

    @property
    def file(self) -> str:
        """The label used in place of a trail's file name."""
        return "step"

    @property
    def place(self) -> str:
        """The location as shown in findings, such as `step 12`."""
        return f"step {self.line}"


class InvariantMonitor:
    """Checks the invariants as the nodes report their writes, messages, commits and audit events, in order.

    `findings` lists the violations. `replicas` is the checker's own model of each node, independent of the actors'
    state. `step` and `acting` identify the message being handled and its actor.
    """

    def __init__(self, run: Run, names: Iterable[NodeId], *, open_max: int) -> None:
        self._run: Final = run
        self._violations: Final = Violations()
        self._witnesses: Final = ObservedProcesses(Replica, tuple(names), sees_all=True)
        self._rules: Final = Rules(self._witnesses, self._violations)
        self._answers: Final = ReplyCheck(
            run, lambda rule, sentence: self.report(rule, sentence, "answers"), open_max=open_max
        )
        self._seen = 0
        self.records: Final = Records() if run.config.redis is not None else None
        """The model of the store's records; None unless nodes serve Redis clients."""
        self.findings: Final[list[Finding]] = []
        self.only: frozenset[str] | None = None
        """The rules that still apply in a run that breaks Raft's assumptions; None if all do."""
        self.on_append: Callable[[NodeId, int, tuple[Entry, ...]], None] | None = None
        """A further check of each append, which gets the node, the index of the first entry and the entries."""
        self.replicas: Final[dict[NodeId, Replica]] = {}
        self.entries: Final[list[Entry]] = []
        """The committed log, each entry as the first replica to commit it had it."""
        self.committed_at: Final[list[float]] = []
        """The time at which each of these entries was first applied."""
        self.configuration: Configuration | None = None
        """The latest committed membership configuration; None if membership is fixed."""
        self.configured_at = 0
        """The log index of `configuration`."""
        self.logged: Final[set[str]] = set()
        """The message ids (MIDs) of all writes that were ever appended to any log."""
        self.sent_at: Final[dict[tuple[NodeId, NodeId], float]] = {}
        """The time of the last message for each (sender, receiver) pair of replicas."""
        self.campaigns: Final = Campaigns()
        self.now = 0.0
        self.step = Step(0)
        self.acting = ""

    def enter(self, node: MonitoredProcess) -> None:
        """Register a starting process; the in-memory state of the replica's previous process is discarded."""
        before = self.replicas.get(node.name)
        if before is not None and not node.has_disk:
            before.truncated(0)
        replica = self.replicas[node.name] = self._witnesses.enter(node.name, node.incarnation)
        if node.has_disk:
            replica.storage = DISK
        if node.syncs:
            replica.synced()

    def restored(
        self, node: MonitoredProcess, parts: Iterable[InitialConfiguration | RestoredChunk | Restored]
    ) -> None:
        """Check the state that a starting process restores from its disk."""
        replica = self.replicas[node.name]
        for part in parts:
            if isinstance(part, InitialConfiguration):
                self._rules.founded(replica, part.configuration)
            elif isinstance(part, RestoredChunk):
                chunk = part.chunk
                last, term = chunk.last_included_index, chunk.last_included_term
                self._rules.restored_snapshot(replica, last, term, chunk.records, chunk.done, self.step)
            else:
                state = HardState(part.term, part.voted_for)
                self._rules.restored(replica, state, part.first, part.entries, part.disk, self.step)
        self._rules.started(replica, self.step)

    @property
    def committed_index(self) -> int:
        """The highest log index that any replica has committed."""
        return len(self.entries)

    @property
    def model(self) -> Mapping[str, str]:
        """The state that results from applying the committed log: values by key, or records by name (Raft §2, §8)."""
        return self._answers.values if self.records is None else self.records.all

    # --- the storage -------------------------------------------------------------------------------------------

    def saved(self, node: MonitoredProcess, term: Term, voted_for: NodeId | None) -> None:
        """Check a write of term and vote to a node's storage."""
        self._rules.saved(self.replicas[node.name], HardState(term, voted_for), self.step)

    def appended(self, node: MonitoredProcess, entries: tuple[Entry, ...]) -> None:
        """Check an append of entries to a node's log."""
        self.logged.update(entry.write.MID for entry in entries if entry.write is not None)
        if self.on_append is not None:
            self.on_append(node.name, self.replicas[node.name].log.last_index + 1, entries)
        self._rules.appended(self.replicas[node.name], entries, self.step)

    def truncated(self, node: MonitoredProcess, after: LogIndex) -> None:
        """Check a truncation of a node's log."""
        self._rules.truncated(self.replicas[node.name], after, self.step)

    def snapshot_saved(
        self, node: MonitoredProcess, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex
    ) -> None:
        """Check a snapshot update and the log compaction that goes with it."""
        self._rules.snapshot_saved(self.replicas[node.name], last_included, changes, first, self.step)

    def snapshot_installed(
        self, node: MonitoredProcess, last_included: LogIndex, term: Term, records: tuple[Record, ...]
    ) -> None:
        """Check the installation of a received snapshot, which replaces the node's log."""
        self._rules.snapshot_installed(self.replicas[node.name], last_included, term, records, self.step)

    def synced(self, node: MonitoredProcess) -> None:
        """Record that all writes to a node's storage are now durable."""
        self.replicas[node.name].synced()

    # --- the state machine -------------------------------------------------------------------------------------

    def told(self, node: MonitoredProcess, message: object) -> None:
        """Check a message to a node's state machine: committed entries, or the last chunk of a snapshot."""
        if isinstance(message, Apply):
            replica = self.replicas[node.name]
            led = replica.leadership.term if replica.is_leading else None
            self._rules.applied(replica, message, led, self.step)
            self._commit(message)
        elif isinstance(message, LoadChunk) and message.chunk.done:
            self._rules.state_taken(self.replicas[node.name], message.chunk.last_included_index, self.step)

    def _commit(self, batch: Apply) -> None:
        known = len(self.entries)
        for index, entry in enumerate(batch.entries, start=batch.first):
            if index == known + 1:
                self.entries.append(entry)
                self.committed_at.append(self.now)
                if entry.configuration is not UNSET:
                    self.configuration, self.configured_at = entry.configuration, index
                self._answers.committed(self.now, index, entry)
                if self.records is not None and entry.batch is not UNSET:
                    self.records.apply(entry.batch.changes)
                    if self.configuration is not None and (version := version_of(self.configuration)) < FLOOR:
                        self.report(IN_VERSION, f"entry {index} holds a batch at version {version}", "answers")
                known = index

    # --- the network -------------------------------------------------------------------------------------------

    def sent(self, node: MonitoredProcess, message: Outbound) -> None:
        """Check an outgoing message: a reply against the committed log, or a peer message against Raft's rules."""
        match message:
            case PutOk() | Redirect() | Fail():
                self._answers.answered(message)
            case GetOk():
                self._answers.read(message, node.last_applied)
            case Hello():
                pass
            case _:
                self.sent_at[node.name, message.dst] = self.now
                self.campaigns.note(message, self.now)
                self._rules.sent(self.replicas[node.name], self.acting, _sent(message), self.step)

    # --- audit events ------------------------------------------------------------------------------------------

    def said(self, node: MonitoredProcess, event: str, fields: Mapping[str, object]) -> None:
        """Check an audit event that announces a change of role or term."""
        replica = self.replicas[node.name]
        term = fields.get("term")
        assert isinstance(term, int), "the audit event has no term"
        if event == "term.advanced":
            self._rules.entered(replica, term, self.step)
        elif fields["role"] == "leader":
            self._rules.led(replica, term, self.step)
        else:
            replica.step_down()

    # --- findings ----------------------------------------------------------------------------------------------

    def check(self) -> None:
        """Turn the rule violations of the step that has just ended into findings."""
        kept = self._violations.kept
        if self._answers.promised:
            self._answers.check_promised()
        while self._seen < len(kept):
            violation = kept[self._seen]
            self._seen += 1
            self.report(violation.rule, f"{violation.sentence} ({', '.join(violation.places)})", "Raft's rules")

    def report(self, rule: str, sentence: str, checker: Checker) -> None:
        """Record a finding at the current time and step."""
        if self.only is not None and rule not in self.only:
            return
        at = self.now - self._run.config.start_wait
        finding = Finding(rule=str(rule), sentence=sentence, at=at, step=self.step.line, checker=checker)
        self.findings.append(finding)

    def conclude(self) -> None:
        """Run the end-of-run check that all acknowledged puts are committed."""
        self._answers.conclude()


def _sent(message: Outbound) -> Sent:
    """Extract the fields of a peer message that the invariant rules need."""
    match message:
        case AppendAccepted():
            return Sent(
                type=message.type,
                src=message.src,
                dst=message.dst,
                term=message.term,
                match_index=message.match_index,
                commit_index=message.commit_index,
            )
        case AppendEntries():
            return Sent(
                type=message.type,
                src=message.src,
                dst=message.dst,
                term=message.term,
                commit_index=message.commit_index,
            )
        case VoteReply():
            return Sent(type=message.type, src=message.src, dst=message.dst, term=message.term, granted=message.granted)
        case PreVote() | RequestVote():
            return Sent(type=message.type, src=message.src, dst=message.dst, term=message.term)
        case _:
            return Sent(type=message.type, src=message.src, dst=message.dst, term=getattr(message, "term", -1))
