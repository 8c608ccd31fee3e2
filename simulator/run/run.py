"""One run of a configuration, as a state machine without clock, sockets, processes or hidden randomness.

The driver (real processes or virtual time) reports inputs through `advance`, `receive` and `exited`, and executes the
actions that these return. Times are seconds since the run began and never decrease. The seed and the order of the calls
determine the whole run.
"""

import random
from collections import Counter
from dataclasses import dataclass, field
from typing import Final

from simulator.clients.client import AnswerError
from simulator.clients.clients import Clients
from simulator.clients.compare_and_set import Expectations
from simulator.clients.hostile import HostileSource
from simulator.clients.hostile_stream import HostileStream
from simulator.clients.repeats import Repeats
from simulator.clients.workload import RequestSource, Workload
from simulator.network.actions import Action, Deliver, Exit, Start, Terminate
from simulator.network.cluster import GONE, Cluster, State
from simulator.network.network import Faults, Network
from simulator.network.observer import NULL_OBSERVER, RunObserver
from simulator.network.partition import Partition
from simulator.network.router import Router
from simulator.network.scheduler import Scheduler
from simulator.network.selection import ReplicaSelector
from simulator.network.wire import HELLO, Header, MalformedError, excerpt, read_answer, read_header
from simulator.run.failover import Failovers
from simulator.run.notable_events import Entry, Journal
from simulator.run.scheduling_delay import SchedulingDelay
from simulator.run.script import Script
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent
from simulator.scenarios.ids import BROADCAST, NOBODY, NodeId, client_ids, outsider_ids
from util.crash_reports import error_in

_KEPT_MAX: Final = 20


@dataclass(slots=True)
class ProtocolViolations:
    """Protocol violations that fail a run regardless of its metrics; times are seconds from the first request."""

    incorrect: int = 0
    incorrect_shown: list[Entry] = field(default_factory=list)
    """The first incorrect responses, up to `_KEPT_MAX`."""
    early: list[Entry] = field(default_factory=list)
    """Messages addressed to replicas that had not yet sent their hello."""
    deaths: list[Entry] = field(default_factory=list)
    """Unexpected exits of replicas."""
    aborted: str = ""
    """The reason why the run was aborted; empty if it was not."""

    def note_incorrect(self, entry: Entry) -> bool:
        """Count an incorrect response, and return True if it is among the first ones, which are kept for the report."""
        self.incorrect += 1
        kept = self.incorrect <= _KEPT_MAX
        if kept:
            self.incorrect_shown.append(entry)
        return kept


class Run:
    """The state of one run: cluster, network, clients and scripted events. Its driver does all I/O."""

    def __init__(
        self, config: Config, seed: int, asking: RequestSource | None = None, observer: RunObserver = NULL_OBSERVER
    ) -> None:
        """Set up the run; `asking` replaces the default clients (with Redis clients), and `observer` gets all
        events.
        """
        self.observer = observer
        self.config = config
        self.seed = seed
        self.cluster = Cluster.of(config.replicas)
        self.scheduler = Scheduler()
        partition = Partition(names=tuple(self.cluster.replicas))
        self.network = Network(self._rng("network"), Faults(drops=config.drops), partition)
        self.router = Router(self.cluster, self.network, self.scheduler, self._deliver, observer)
        self.journal = Journal(config.start_wait, observer)
        self.failovers = Failovers()
        self.violations = ProtocolViolations()
        self.scheduling_delay = SchedulingDelay()
        self.repeats = Repeats(config.repeats / 100, self._rng("repeats"), self.scheduler)
        self.clients = Clients(
            client_ids(config.replicas),
            self.cluster,
            self._rng("clients"),
            self._ask,
            self.journal.add,
            self.repeats,
            value_size=config.value_size,
            shared_keys=config.shared_keys,
            expectations=Expectations(config.cas / 100, self._rng("cas")) if config.cas else None,
            observer=observer,
        )
        self.workload = Workload(config, asking or self.clients, self.scheduler, self._rng("workload"), self._finish)
        source = HostileSource(self._rng("hostile"), tuple(self.cluster.replicas))
        self.hostile_stream = HostileStream(source, self.cluster, self.scheduler, self._forge)
        self.over = False
        self.ended_at: float | None = None
        self.answers_to_outsiders = 0
        self._script = Script(
            cluster=self.cluster,
            network=self.network,
            clients=self.clients,
            journal=self.journal,
            failovers=self.failovers,
            choice=ReplicaSelector(self.cluster, self._rng("events")),
            act=self._act,
            set_hostility=self.hostile_stream.set,
            flood=self.workload.flood,
            ask=self.workload.one_more,
            restart_at=self._restart_at,
            durable=config.durable,
            scheduler=self.scheduler,
            rng=self._rng("unseating"),
        )
        self._outsiders = frozenset[str](outsider_ids())
        self._excused: set[NodeId] = set()
        self._actions: list[Action] = []
        self._enter()

    # The driver's interface.

    @property
    def next_time(self) -> float | None:
        """The latest time at which the driver must call `advance`; None once the run is over."""
        return None if self.over else self.scheduler.next_time

    def advance(self, now: float) -> list[Action]:
        """Run all scheduled tasks that are due by `now`, and return the resulting actions."""
        if not self.over:
            self.scheduler.run_due(now)
        return self._taken()

    def receive(self, now: float, sender: NodeId, payload: bytes) -> list[Action]:
        """Handle a datagram from a replica, and return the resulting actions."""
        if not self.over:
            try:
                self._dispatch(now, sender, read_header(payload), payload)
            except MalformedError as error:
                self.observer.incorrect(sender, payload, str(error))
                self._incorrect(now, f"{sender}'s datagram {error}: {excerpt(payload, error)}")
            except AnswerError as error:
                self.observer.reply_flagged(str(error))
                self._incorrect(now, f"{sender} {error}")
            self._script.leader_may_be_known(now)
        return self._taken()

    def exited(self, now: float, name: NodeId, how: Exit) -> list[Action]:
        """Handle the exit of a replica's process, and return the resulting actions."""
        replica = self.cluster.replicas[name]
        replica.exit = how
        is_expected = replica.state in GONE
        if not is_expected:
            self._end_by_itself(now, name, how)
        self.observer.ended(name, replica.incarnation, replica.state.value, how)
        if is_expected and replica.restarts_at is not None and replica.restarts_at <= now:
            self._start(now, name)
        return self._taken()

    def _end_by_itself(self, now: float, name: NodeId, how: Exit) -> None:
        replica = self.cluster.replicas[name]
        self.clients.forget_leader(name)
        if replica.may_fail:
            replica.state = State.KILLED
            self.journal.add(now, f"{name} ended itself: {how.last_words}")
            return
        replica.state = State.DIED
        error = error_in(how.last_words) or "it printed nothing"
        text = f"{name} died by itself (exit code {how.code}): {error}"
        self.journal.add(now, text)
        self.violations.deaths.append(Entry(at=now - self.config.start_wait, text=text))
        self._abort_if_nobody_is_left(now)

    def end(self, now: float) -> list[Action]:
        """End the run early, and return the actions that terminate the remaining replicas."""
        self._finish(now)
        return self._taken()

    @property
    def injected(self) -> Counter[str]:
        """The number of events injected into replicas and network, by event type."""
        return self._script.injected

    @property
    def is_unseating(self) -> bool:
        """True while an `unseat` event is deposing each newly elected leader."""
        return self._script.unseating.is_on

    @property
    def is_prepared(self) -> bool:
        """True if all started replicas have sent their hello and a leader has been seen."""
        is_starting = any(replica.state is State.STARTING for replica in self.cluster.replicas.values())
        return bool(self.cluster.leader_terms) and not is_starting

    def is_at_rest(self, now: float, room_s: float) -> bool:
        """Return True if no request is in flight and no task is due within `room_s` seconds."""
        due = self.next_time
        return self.clients.in_flight == 0 and (due is None or due - now >= room_s)

    def is_ready(self, name: NodeId) -> bool:
        """Return True if the replica has sent its hello."""
        return self.cluster.replicas[name].ready_at is not None

    def note_ready(self, name: NodeId, cpu_s: float | None, took_s: float) -> None:
        """Record the CPU time and the wall-clock time that a replica needed to send its hello."""
        self.cluster.replicas[name].ready_cpu_s = cpu_s
        self.cluster.replicas[name].took_s = took_s

    def note_silence(self, name: NodeId, why: str) -> None:
        """Record the diagnosis, from operating system data, of why a replica has sent nothing."""
        self.cluster.replicas[name].silence = why

    # Scheduling.

    def _enter(self) -> None:
        """Schedule the replica starts, the configured events, the first request and the end of the run."""
        config = self.config
        late = config.late_start
        for name in self.cluster.replicas:
            self._start_at(late.delay if late is not None and late.replica == name else 0.0, name)
        for event in config.all_events:
            self.play_at(config.start_wait + event.time, event)
        self.scheduler.at(config.start_wait, self._first_request)
        self.scheduler.at(config.start_wait + config.lifetime + config.end_wait, self._finish)

    def play_at(self, time_s: float, event: AnyEvent) -> None:
        """Schedule an event for this time of the run."""
        self.scheduler.at(time_s, lambda now: self._script.happen(now, event))

    def _start_at(self, time_s: float, name: NodeId) -> None:
        self.scheduler.at(time_s, lambda now: self._start(now, name))

    def _start(self, now: float, name: NodeId) -> None:
        """Start a replica's process; if its previous process has not exited yet, `exited` starts it later."""
        replica = self.cluster.replicas[name]
        is_again = replica.state is State.KILLED
        if self.over or not replica.is_expected or (is_again and replica.exit is None):
            return
        if is_again:
            self.journal.add(now, f"{name} is started again")
            self.failovers.give_back("killed")
        replica.begin(now)
        self.observer.started(name, replica.incarnation)
        self._act(Start(replica=name))

    def _restart_at(self, time_s: float, name: NodeId) -> None:
        self.cluster.replicas[name].restarts_at = time_s
        self._start_at(time_s, name)

    def _first_request(self, now: float) -> None:
        self.scheduling_delay.serve()
        self.observer.requests_begin()
        if not self.cluster.living():
            self._abort(now, "no replica had said hello when the first request was due")
        else:
            self.workload.begin(now)

    # Messages.

    def _dispatch(self, now: float, sender: NodeId, header: Header, payload: bytes) -> None:
        self._check(sender, header)
        if header.type == HELLO:
            self._hello(now, sender)
            return
        if not self.is_ready(sender):
            raise MalformedError("came before its hello")
        self.cluster.learn_leader(sender, header.leader)
        if self.clients.knows(header.dst):
            self._answer(now, sender, NodeId(header.dst), payload)
        elif header.dst == BROADCAST or header.dst in self.cluster.replicas:
            self._between_replicas(now, sender, header, payload)
        elif header.dst in self._outsiders and self.hostile_stream.sent:
            self.answers_to_outsiders += 1
        else:
            raise MalformedError(f"is for {header.dst!r}, which is neither a replica nor a client")

    def _check(self, sender: NodeId, header: Header) -> None:
        if header.src != sender:
            raise MalformedError(f"says that it comes from {header.src!r}")
        if header.leader != NOBODY and header.leader not in self.cluster.replicas:
            raise MalformedError(f"names {header.leader!r} as leader, which is no replica")

    def _hello(self, now: float, sender: NodeId) -> None:
        replica = self.cluster.replicas[sender]
        if replica.state is State.STARTING:
            replica.state = State.UP
            replica.ready_at = now
            self.observer.ready(sender, replica.incarnation)

    def _between_replicas(self, now: float, sender: NodeId, header: Header, payload: bytes) -> None:
        leader_term = self.cluster.observe(now, sender, header, payload)
        if leader_term is not None:
            self.observer.leader_changed(leader_term)
            term = "" if leader_term.term is None else f" in term {leader_term.term}"
            self.journal.add(now, f"{leader_term.leader} leads{term}")
            self._script.unseating.leads(now, leader_term.leader)
        self.hostile_stream.capture(payload)
        unready = self.router.route(now, sender, NodeId(header.dst), header.type, payload)
        for name in unready:
            self._lose_unready(now, sender, name)
        if self.router.traffic.total > self.config.max_packets:
            self._abort(now, f"more than {self.config.max_packets} messages were sent between replicas")

    def _lose_unready(self, now: float, sender: NodeId, name: NodeId) -> None:
        """Mark a replica as lost because it was sent a message before its hello, unless CPU contention delayed it."""
        replica = self.cluster.replicas[name]
        if self.scheduling_delay.of(name):
            if name not in self._excused:
                self._excused.add(name)
                self.journal.add(now, f"lost what others sent {name}, which the machine had not let say hello yet")
            return
        started = replica.state is State.STARTING
        replica.state = State.LOST
        text = f"{sender} sent {name} a message before {name} had said hello, {now:.3f} s after the start"
        self.journal.add(now, text)
        self.violations.early.append(Entry(at=now - self.config.start_wait, text=text))
        if started:
            self._act(Terminate(replica=name))

    def _answer(self, now: float, sender: NodeId, to: NodeId, payload: bytes) -> None:
        answer = read_answer(payload)
        self.observer.reply_sent(sender, payload)
        attempt = self.clients.answer(now, sender, to, answer)
        if attempt is not None:
            self.failovers.served(now, sender, attempt.sent_at)
        self.workload.answered(now)

    def _incorrect(self, now: float, text: str) -> None:
        if self.violations.note_incorrect(Entry(at=now - self.config.start_wait, text=text)):
            self.journal.add(now, f"incorrect: {text}")

    # Ending the run.

    def _abort_if_nobody_is_left(self, now: float) -> None:
        if all(each.state in GONE and not each.is_expected for each in self.cluster.replicas.values()):
            self._abort(now, "no replica was left")

    def _abort(self, now: float, why: str) -> None:
        if not self.over:
            self.violations.aborted = why
            self.journal.add(now, f"the run was ended: {why}")
            self._finish(now)

    def _finish(self, now: float) -> None:
        if self.over:
            return
        self.over = True
        self.ended_at = now
        self._script.give_up(now)
        for name, replica in self.cluster.replicas.items():
            if replica.state not in GONE and replica.state is not State.WAITING:
                replica.state = State.ENDED
                self._act(Terminate(replica=name))

    # Actions.

    def _rng(self, stream: str) -> random.Random:
        """Return a separate generator for each component, so that its use does not shift the others' sequences."""
        return random.Random(f"{self.seed}/{stream}")

    def _deliver(self, to: NodeId, payload: bytes) -> None:
        if self.cluster.is_living(to):
            self._act(Deliver(to=to, payload=payload))

    def _ask(self, to: NodeId, payload: bytes) -> None:
        if self.cluster.is_living(to):
            self._act(Deliver(to=to, payload=payload, is_request=True))

    def _forge(self, to: NodeId, payload: bytes) -> None:
        self.observer.forged(to, payload)
        self._deliver(to, payload)

    def _act(self, action: Action) -> None:
        self._actions.append(action)

    def _taken(self) -> list[Action]:
        actions, self._actions = self._actions, []
        return actions
