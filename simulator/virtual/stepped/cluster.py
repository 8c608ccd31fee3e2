"""The actors of `node.py` in virtual time, which advances only while a command runs."""

import math
from collections.abc import Callable, Collection, Iterator, Sequence
from pathlib import Path
from random import Random
from typing import Any, Final

from structlog.typing import EventDict

from actors.machines.machine import Machine
from messages.ids import NodeId as ReplicaId
from messages.replicator import Replicate
from simulator.manual.cluster import WAIT_S, Cluster, ManualRun
from simulator.manual.profiles import EXTENDED, Profile
from simulator.manual.traffic import CLIENT, Flight, RecordedTraffic, Traffic
from simulator.manual.transcript import Transcript
from simulator.network.actions import Deliver
from simulator.network.wire import read_header
from simulator.report.verdict import Check
from simulator.scenarios.ids import NodeId
from simulator.virtual.checked_copy import Invariant
from simulator.virtual.factory import RecordedFactory, WiredFactory
from simulator.virtual.runner import PROGRAM
from simulator.virtual.stepped.activity import NETWORK, Activity
from simulator.virtual.stepped.narration import Narrator
from simulator.virtual.user_machine import UserMachine
from simulator.virtual.world.node import Node
from simulator.virtual.world.schedule import AnyMailbox, Schedulable
from simulator.virtual.world.world import World

_CAMPAIGN_S: Final = 0.2
"""Seconds in which a campaign is won, unless it lacks votes."""


class _Factory(WiredFactory):
    """A factory that gives each process a narrator, and a record of its activity."""

    transcript: Transcript
    narrators: dict[str, Narrator]
    activities: dict[str, Activity]

    def build(self, node: Node) -> None:
        self.narrators[node.name] = Narrator(node, self.transcript)
        self.activities[node.name] = Activity(node)
        super().build(node)

    def heard(self, node: Node, record: EventDict) -> None:
        super().heard(node, record)
        self.narrators[node.name].hear(record)


class _RecordedFactory(_Factory, RecordedFactory):
    """The same factory, with trails."""


class _SteppedWorld(World):
    """A world that can stop after a node has reacted, and before its messages leave, so that a fault can hit them."""

    transcript: Transcript
    traffic: Traffic
    activities: dict[str, Activity]

    def sent(self, node: Schedulable, payload: bytes) -> None:
        """Keep a message. New entries for up-to-date followers leave first, by index and then by follower.

        So the order in which the replicators happen to run does not change what a saved script does.
        """
        activity = self.activities[node.name]
        activity.add(self.monitor.acting, NETWORK, payload)
        if not self._outbox:
            self._ranks: dict[bytes, tuple[float, str]] = {}
        if isinstance(activity.handling, Replicate) and activity.handling.copies:
            self._ranks[payload] = activity.handling.first, self.monitor.acting
        super().sent(node, payload)
        self._outbox.sort(key=lambda each: self._ranks.get(each[1], (math.inf, "")))

    def flush(self) -> None:
        """Keep the outgoing messages for `send`."""

    def unsent(self) -> Iterator[Flight]:
        """Yield the kept messages that `send` would pass to a live node."""
        for node, payload in self._outbox:
            src, dst = NodeId(node.name), NodeId(read_header(payload).dst)
            is_received = dst in self.run.cluster.replicas and self.run.cluster.is_living(dst)
            if is_received and not (node.is_dead or self.run.network.partition.cuts(src, dst)):
                yield Flight(0, src, dst, payload, self.now)

    def _deliver(self, action: Deliver, arrives_at: float) -> None:
        flight = next(each for each in reversed(self.traffic.flights) if each.payload == action.payload)
        flight.arrives_at, node = arrives_at, self.machines.nodes[ReplicaId(action.to)]

        def arrive(payload: bytes) -> None:
            flight.has_arrived = True
            if flight.fate != "dropped":
                node.arrive(payload)

        self.at(arrives_at, arrive, action.payload)

    @property
    def next_time(self) -> float:
        """The earliest time at which something may happen."""
        return self.now if self.ready or self._outbox or not self._events else self._events[0][0]

    def _has_to_wait(self, node: Schedulable, mailbox: AnyMailbox) -> bool:
        """Let disks take no time, so that a node's log changes at the instant of the message that causes it."""
        del node, mailbox
        return False

    def send(self) -> None:
        for node, payload in self._outbox if self.transcript.shows_messages else ():
            header, cluster = read_header(payload), self.run.cluster
            if header.dst in cluster.replicas and not node.is_dead:
                is_cut = self.run.network.partition.cuts(NodeId(header.src), NodeId(header.dst))
                if is_cut or not cluster.is_living(header.dst):
                    cause = "partition" if is_cut else f"{header.dst} is down"
                    self.transcript.add(self.now, f"{header.src} → {header.dst} {header.type} is lost: {cause}")
        super().flush()

    def perform(self) -> None:
        self._perform(self.run.advance(self.now))

    def advance(self) -> None:
        """Let the actors handle their queued messages; if there are none, send the output, or else pass time."""
        if self.ready:
            self._step()
            while self.ready and not (self.transcript.shows_actors or self.monitor.findings):
                self._step()
        elif self._outbox:
            self.send()
        else:
            self._pass_time()
        if self.monitor.findings:
            self._stop(self.monitor.findings[0])


class SteppedCluster(Cluster):
    """A cluster that has elected 0000 as its leader. The seed and the commands determine all that it does."""

    def __init__(
        self,
        nodes: int,
        seed: int,
        trail: Path | None = None,
        dropped: Collection[int] = (),
        profile: Profile = EXTENDED,
        machine: Machine | None = None,
        *,
        invariants: Sequence[Invariant[Any]] = (),
    ) -> None:
        self.profile: Final = profile
        self._now: Callable[[], float] = lambda: 0.0
        traffic = Traffic() if trail is None else RecordedTraffic(trail, clock=lambda: self.now, wall=lambda: 0.0)
        traffic.watch(lambda: self.now, dropped)
        super().__init__(ManualRun(nodes, seed, traffic, PROGRAM), traffic, machine)
        self.on_instant: Callable[[], None] = lambda: None
        """Called before time passes."""
        names, settings = tuple(map(ReplicaId, self.replicas)), profile.settings
        factory = _Factory(names, settings, seed) if trail is None else _RecordedFactory(names, settings, seed, trail)
        self._factory: Final = factory
        factory.machine = None if machine is None else UserMachine(machine, invariants)
        self.events: Final = factory.events
        self._random: Final = Random(f"{seed}/world")
        self._world: Final = _SteppedWorld(self.run, settings, factory, self._random)
        self._now = lambda: self._world.now
        self.findings: Final = self._world.monitor.findings
        self.nodes: Final[dict[str, Narrator]] = {}
        self.activities: Final[dict[str, Activity]] = {}
        factory.narrators, self._world.traffic = self.nodes, traffic
        factory.activities = self._world.activities = self.activities
        factory.transcript = self._world.transcript = self.transcript
        self.run_until(lambda: len(self.running()) == nodes)
        self.run_until(lambda: all(map(self._world.machines.is_introduced, names)))
        self.time_out(self.running()[0])
        self.settle()

    @property
    def now(self) -> float:
        """Virtual seconds since the start of the run."""
        return self._now()

    def perform(self) -> None:
        """Execute the run's queued actions."""
        self._world.perform()
        self.collect()

    def run_until(self, is_done: Callable[[], object], seconds: float = WAIT_S) -> None:
        """Run the actors until `is_done` returns true, for `seconds` of virtual time at most."""
        self.run_to(self.now + seconds, is_done)

    def run_to(self, time_s: float, is_done: Callable[[], object] = lambda: False) -> None:
        """Run the actors until the time is `time_s`, or `is_done` returns true."""
        expired: list[None] = []
        self._world.at(time_s, expired.append, None)
        while not (expired or self.run.over or is_done()):
            if self._world.next_time > self.now:
                self.on_instant()
            self._world.advance()
            self.collect()

    @property
    def next_time(self) -> float:
        """The earliest time at which something may happen."""
        return self._world.next_time

    def in_flight(self) -> list[Flight]:
        """Return the messages between nodes that are on their way or about to leave, the oldest first."""
        left = (each for each in self.traffic.flights if each.fate == "delivered" and not each.has_arrived)
        return [*(each for each in left if CLIENT not in {each.src, each.dst}), *self._world.unsent()]

    def drop(self, src: NodeId, dst: NodeId, place: int) -> None:
        """Lose the message at this place among those in flight from `src` to `dst`. Unsent messages leave first."""
        self._world.send()
        flight = [each for each in self.in_flight() if (each.src, each.dst) == (src, dst)][place]
        flight.fate = "dropped"
        self.traffic.dropped.add(flight.number)
        self.run.journal.add(self.now, f"{src} → {dst} {read_header(flight.payload).type} is lost: dropped")
        self.collect()

    def settle(self) -> None:
        """Run until there is one leader, and all nodes that it reaches have committed its whole log."""
        self.run_until(self.is_settled)

    def is_settled(self) -> bool:
        """Return True if `settle` has nothing to wait for."""
        leaders = [name for name, each in self.nodes.items() if each.role == "leader" and name in self.running()]
        if len(leaders) != 1 or self._world.ready or not self.has_majority(NodeId(leaders[0])):
            return False
        leader, reached = self.nodes[leaders[0]], self.reached_by(NodeId(leaders[0]))
        goal = (leader.term, leader.node.storage.last_index())
        return not any(each.replica in reached for each in self.pending) and all(
            (node.term, node.commit_index) == goal and node.role in {"leader", "follower"}
            for node in (self.nodes[name] for name in reached)
        )

    def time_out(self, *names: NodeId) -> None:
        """Run until these nodes campaign, and delay all other timers meanwhile, including those of heartbeats.

        A timeout that is merely injected would have no effect: a node does not campaign while it hears from a leader.
        Late timers are a fault that Raft tolerates, so the actors need no special message.
        """
        chosen = {self.nodes[name]: self.nodes[name].campaigns for name in names}
        settings = self.profile.settings
        min_s, max_s = settings.election_timeout_min_ms / 1000, settings.election_timeout_max_ms / 1000
        earliest = self._align(names) if len(names) > 1 else 0.0

        def is_done() -> bool:
            has_won = any(each.role == "leader" for each in chosen)
            return has_won or all(each.campaigns > before for each, before in chosen.items())

        while not (is_done() or self.run.over):  # a node that has just started or campaigned needs several rounds
            due = max(self.now + max_s + _CAMPAIGN_S, earliest)
            for each in self.nodes.values():
                later_s = _CAMPAIGN_S if each.role == "leader" else self._random.uniform(min_s, max_s)
                each.node.timers_held_until = due if each in chosen else due + later_s
            self.run_until(is_done, due - self.now + _CAMPAIGN_S / 2)

    def _align(self, names: Sequence[NodeId]) -> float:
        """Let these nodes finish repeating their requests for votes. Return the time by which all their timers end."""
        settings = self.profile.settings
        retries_s = (settings.campaign_tries + 1) * settings.campaign_retry_ms / 1000
        while not self.run.over and any(self.activities[name].is_retrying for name in names):
            if any(self.nodes[name].role == "leader" for name in names):
                break
            for name, each in self.nodes.items():
                if not (name in names and self.activities[name].is_retrying):
                    each.node.timers_held_until = self.now + retries_s + _CAMPAIGN_S
            self.run_until(lambda: False, retries_s)
        return max(self.activities[name].timeout_at() or 0.0 for name in names)

    def leaders(self) -> list[NodeId]:
        """Return the live nodes in the role of leader, the highest term first."""
        names = [name for name in self.run.cluster.living() if self.nodes[name].role == "leader"]
        return sorted(names, key=lambda name: -self.nodes[name].term)

    def status(self) -> Iterator[tuple[str, ...]]:
        """Yield the status table. A killed node has only what is on its disk."""
        yield "node", "state", "role", "term", "voted for", "last entry", "committed"
        for name, replica in self.replicas.items():
            each, disk = self.nodes[name], self._world.machines.disks[ReplicaId(name)]
            state = ("-", disk.term, "-") if each.node.is_dead else (each.role, each.term, each.commit_index)
            role, term, commit_index = map(str, state)
            vote = disk.voted_for or "-" if str(disk.term) == term else "(saving)"
            last = str(max(each.log(), default=0))
            yield name, replica.state.value, role.replace("_", "-"), term, vote, last, commit_index

    def logs(self) -> Iterator[tuple[str, ...]]:
        """Yield the table of all logs, with a row for each index, and then each leader's nextIndex and matchIndex."""
        _, *rows = self.status()
        yield "", *(f" {name}" for name in self.replicas)
        yield "index", *(f" {role if state == 'up' else state}" for _, state, role, *_ in rows)
        columns = [self.nodes[name].cells() for name in self.replicas]
        for index in sorted({index for column in columns for index in column}):
            yield str(index), *(column.get(index, "") for column in columns)
        for leader in self.leaders():
            known = self.activities[leader].follower_indexes()
            for at, title in enumerate(("nextIndex", "matchIndex")):
                yield title, *(" (kept here)" if name == leader else f" {known[name][at]}" for name in self.replicas)

    def _journal_line(self, at: float, text: str) -> None:
        if " leads in term " not in text:  # the narrator has already reported the election
            super()._journal_line(at, text)

    def finish(self) -> list[Check]:
        """End the run, complete its trail, and check it."""
        world = self._world
        world.send()
        world.end()
        world.monitor.conclude()
        if (user := self._factory.machine) is not None:
            user.conclude()
        self.run.observer.close()
        self._factory.close()
        found = "; ".join(map(str, world.monitor.findings))
        name = "Raft's rules at every step" if user is None else "Raft's rules, and the machine's states and replies"
        rules = Check(name=name, held=not found, detail=found or f"{world.steps:,} steps")
        return [*self.checks(), rules]
