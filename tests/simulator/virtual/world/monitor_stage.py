"""A world's monitor, and nodes that report to it what a test says."""

from dataclasses import replace
from typing import Final, Literal

from actors.settings import Settings
from actors.state_machine import StateMachine
from messages.entry import Entry
from messages.ids import NOBODY, ClientId, NodeId, RequestId, Term
from messages.log_store import SaveSnapshot
from messages.state_machine import Apply, Read
from messages.wire import AppendAccepted, AppendEntries, Get, Outbound, RequestVote, VoteReply
from simulator.network.cluster import State
from simulator.scenarios.config import Virtual
from simulator.virtual.world.monitor import Step
from simulator.virtual.world.node import Node
from tests.actors.consensus import builders
from tests.actors.probes import AuditProbe, Probe, Wire
from tests.actors.samples import at, index
from tests.simulator.virtual.stage import FIRST, NAMES, as_the_run_sees, config, nothing, world


class MonitoredNodes:
    """Three nodes whose actions a test reports to the monitor, one per step."""

    def __init__(self, storage: Literal["memory", "synced"] = "memory") -> None:
        self._world: Final = world(nothing, config(virtual=Virtual(storage=storage)))
        self.monitor: Final = self._world.monitor
        self.nodes: Final = {name: self.enter(name) for name in NAMES}
        self._steps = 0

    def enter(self, name: NodeId, incarnation: int = 1) -> Node:
        """Start a process of that name."""
        node = Node(self._world, name, incarnation, clock_start=0.0, clock_rate=1.0)
        node.spawn(
            "state_machine",
            StateMachine,
            me=name,
            settings=Settings(),
            audit=AuditProbe().log,
            datagrams=Wire(),
            log_store=Probe[SaveSnapshot](),
        )
        self.monitor.enter(node)
        return node

    @property
    def found(self) -> list[str]:
        """The violated rules, in order."""
        return [finding.rule for finding in self.monitor.findings]

    def _step(self, name: NodeId) -> Node:
        self._steps += 1
        self.monitor.step = Step(self._steps)
        self.monitor.acting = "consensus"
        return self.nodes[name]

    def saves(self, name: NodeId, term: int, voted_for: NodeId | None) -> None:
        """A storage is told to keep a term and a vote."""
        self.monitor.saved(self._step(name), Term(term), voted_for)
        self.monitor.check()

    def appends(self, name: NodeId, *entries: Entry) -> None:
        """A storage is told to keep entries."""
        self.monitor.appended(self._step(name), entries)
        self.monitor.check()

    def truncates(self, name: NodeId, after: int) -> None:
        """A storage is told to forget entries."""
        self.monitor.truncated(self._step(name), index(after))
        self.monitor.check()

    def syncs(self, *names: NodeId) -> None:
        """Storages have made everything durable."""
        for name in names:
            self.monitor.synced(self._step(name))
        self.monitor.check()

    def applies(self, name: NodeId, first: int, *entries: Entry) -> None:
        """A state machine is told what is committed."""
        node, batch = self._step(name), Apply(first=index(first), entries=entries)
        self.monitor.told(node, batch)
        node.state_machine.on_receive(batch)
        self.monitor.check()

    def asks(self, at_s: float) -> Get:
        """A client sends a read request."""
        for name in NAMES:
            as_the_run_sees(self._world, name).state = State.UP
        clients = self._world.run.clients
        clients.ask(at_s, "get")
        (attempt,) = clients.attempts()
        client, mid = ClientId(attempt.request.client), RequestId(attempt.mid)
        return Get(src=client, dst=FIRST, leader=NOBODY, MID=mid, key=attempt.request.key)

    def reads(self, name: NodeId, request: Get) -> None:
        """A state machine is told what may be read."""
        self.monitor.told(self._step(name), Read(requests=(request,), leader=name))
        self.monitor.check()

    def sends(self, name: NodeId, message: Outbound) -> None:
        """A datagram leaves."""
        self.monitor.sent(self._step(name), message)
        self.monitor.check()

    def says(self, name: NodeId, event: str, **fields: object) -> None:
        """A node emits an audit event."""
        self.monitor.said(self._step(name), event, fields)
        self.monitor.check()

    def elects(self, name: NodeId, term: int, *voters: NodeId) -> None:
        """A replica leads a term, with its own vote and those of others."""
        for voter in (name, *voters):
            self.saves(voter, term, name)
        self.says(name, "term.advanced", term=term)
        self.says(name, "role.changed", role="leader", term=term)

    def steps_down(self, name: NodeId, term: int) -> None:
        """A leader steps down."""
        self.says(name, "role.changed", role="follower", term=term)


def granted(src: NodeId, dst: NodeId, term: int) -> VoteReply:
    return VoteReply(src=src, dst=dst, leader=NOBODY, term=Term(term), granted=True)


def append(src: NodeId, dst: NodeId, term: int, commit_index: int = 0) -> AppendEntries:
    return replace(builders.append(src, term=term, commit=commit_index), dst=dst)


def accepted(src: NodeId, dst: NodeId, term: int, match_index: int, commit_index: int = 0) -> AppendAccepted:
    return AppendAccepted(
        src=src,
        dst=dst,
        leader=dst,
        term=Term(term),
        match_index=index(match_index),
        commit_index=index(commit_index),
        at=at(1.0),
    )


def ask(src: NodeId, dst: NodeId, term: int) -> RequestVote:
    return RequestVote(src=src, dst=dst, leader=NOBODY, term=Term(term), last_log_index=index(0), last_log_term=Term(0))
