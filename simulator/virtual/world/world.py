"""The main loop of virtual time: one seed decides the order of actor steps, message latencies and time advances."""

import heapq
import math
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from random import Random
from typing import Final, Protocol, assert_never

from actors.settings import Settings
from messages.ids import NodeId
from simulator.network.actions import (
    Action,
    ChangeMembers,
    Deliver,
    Disturb,
    Exit,
    FailDisk,
    HandOver,
    HangStore,
    Pause,
    Reset,
    Resume,
    Start,
    Terminate,
    Wipe,
)
from simulator.run.run import Run
from simulator.scenarios.config import Virtual
from simulator.scenarios.events import Buffers, LateTimers, Slow
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.disk import DiskError
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.machines import Machines, ReplicaFactory
from simulator.virtual.world.monitor import Step
from simulator.virtual.world.operator import Operator
from simulator.virtual.world.peer_connections import PeerConnections
from simulator.virtual.world.result import Finding
from simulator.virtual.world.schedule import AnyMailbox, Schedulable
from storage.errors import DamageError

ASSERTIONS: Final = "every actor's assertions hold"
COMES_TO_REST: Final = "actors come to rest: they do not tell one another for ever at one instant"

_STEPS_AT_ONCE_MAX: Final = 200_000


class WorldCheck(Protocol):
    """A cluster-wide check that can extend a run, and that has a final step at its end."""

    @property
    def needs_more_time(self) -> bool:
        """True if the run must continue past its configured end, because the check is still undecided."""

    def conclude(self) -> None:
        """Run the end-of-run checks; called only if the run has no findings so far."""


class World(Environment):
    """Drives one virtual run: schedules the actors, advances time and executes the run's actions.

    `factory` builds each node's actors. `play` returns when the run is over or a rule is violated, and at the latest at
    `ends_at`, unless convergence is still undecided. After `steps_max` steps it returns regardless, and sets
    `is_cut_short`.
    """

    def __init__(
        self,
        run: Run,
        settings: Settings,
        factory: ReplicaFactory,
        random: Random,
        *,
        ends_at: float = math.inf,
        steps_max: int | None = None,
    ) -> None:
        virtual: Virtual = run.config.virtual
        super().__init__(run, settings, random.random)
        self.steps = 0
        self.machines: Final = Machines(self, factory, random, self._refused)
        self.peer_connections: Final = PeerConnections(self, self.machines.nodes, random)
        self._draw: Final = random.random
        self._haste = virtual.haste
        self._least_s: Final = virtual.latency_ms[0] / 1000
        self._tick_s: Final = virtual.tick_ms / 1000
        self._spread_s: Final = virtual.latency_ms[1] / 1000 - self._least_s
        self._last_step: Final = math.inf if steps_max is None else steps_max
        self.is_cut_short = False
        """True if the run was ended because it reached `steps_max`."""
        self._steps_max = min(_STEPS_AT_ONCE_MAX, self._last_step)
        """The step count at which the run stops as livelocked; it is raised whenever virtual time advances."""
        self._ends_at: Final = ends_at
        self.world_check: WorldCheck
        self.operator: Operator | None = None
        """The simulated operator; None if membership is fixed."""
        self.is_settling: Callable[[], bool] = bool
        """Returns True while the control actors may still change the leader or the members."""
        self.unusable_peers: Callable[[NodeId, Collection[NodeId]], set[NodeId]] = lambda _leader, _voters: set()
        """Returns the peers that a leader knows to be useless to a majority of these voters, because data differs."""

    def attach_check(self, world_check: WorldCheck, events_until: float) -> None:
        """Attach the cluster-wide check; after the time `events_until`, time advances only when all actors are idle."""
        self.world_check = world_check
        self.at(events_until, self._end_haste, None)
        self.at(self._ends_at, self._end_unless_awaited, None)

    # --- time --------------------------------------------------------------------------------------------------

    def play(self) -> None:
        """Execute the run until its end or its first finding."""
        run, ready, findings, draw = self.run, self.ready, self.monitor.findings, self._draw
        while not (run.over or findings):
            if ready and not (self._haste and draw() < self._haste):
                self._step()
            else:
                self._pass_time()
        if findings:
            self._stop(findings[0])
        elif not self.is_cut_short:
            self.monitor.conclude()
            self.world_check.conclude()

    def _stop(self, first: Finding) -> None:
        """Log the first finding and end the run, because behaviour after a violation is meaningless."""
        self.run.journal.add(self.now, f"BROKEN: {first}")
        self.end()

    def _step(self) -> None:
        """Schedule a random ready actor, with a probability proportional to its number of queued messages."""
        ready = self.ready
        chosen = int(self._draw() * len(ready))
        mailbox = ready[chosen]
        ready[chosen] = ready[-1]
        ready.pop()
        node = mailbox.node
        if node.is_dead:
            return
        if node.is_paused:
            node.park(mailbox)
        elif mailbox.needs_disk and node.is_hung(mailbox):
            return
        elif mailbox.wakes_at > self.now:
            self.at(mailbox.wakes_at, self.ready.append, mailbox)
        elif (mailbox.needs_disk or self.disturbances.slow) and self._has_to_wait(node, mailbox):
            self.at(mailbox.wakes_at, self._wake, mailbox)
        else:
            self._take(node, mailbox)

    def _has_to_wait(self, node: Schedulable, mailbox: AnyMailbox) -> bool:
        """Return True if the actor must wait until `wakes_at`, for a scheduling delay or a disk sync."""
        slow = self.disturbances.slow
        is_asleep = slow is not None and self.disturbances.falls_asleep(mailbox, slow, self.now)
        return is_asleep or (mailbox.needs_disk and node.begins_commit(mailbox, self._draw))

    def _wake(self, mailbox: AnyMailbox) -> None:
        mailbox.is_rested = True
        self.ready.append(mailbox)

    def _take(self, node: Schedulable, mailbox: AnyMailbox) -> None:
        """Execute one step: the actor handles one message, and the invariants are checked."""
        if self.steps >= self._steps_max:
            self._stand()
            return
        self.steps += 1
        monitor = self.monitor
        monitor.step = Step(self.steps)
        monitor.acting = mailbox.name
        mailbox.is_rested = False
        told = len(self.ready)
        try:
            mailbox.take()
        except Exception as error:  # noqa: BLE001 # any exception stops the node
            self._fail(node, mailbox.name, error)
        if self._outbox:
            self.flush()
        monitor.check()
        if monitor.findings:
            self._complete(node, [mailbox for mailbox in self.ready[told:] if mailbox.node is node])

    def _complete(self, node: Schedulable, told_to: Iterable[AnyMailbox]) -> None:
        """Deliver the node's internal messages from the step that violated a rule, so that its trail shows them.

        Further findings and outgoing messages from these deliveries are discarded.
        """
        found = len(self.monitor.findings)
        with suppress(Exception):
            for mailbox in () if node.is_dead else dict.fromkeys(told_to):
                for _ in range(mailbox.told):
                    mailbox.take()
        del self.monitor.findings[found:]
        self._outbox.clear()

    def _stand(self) -> None:
        """Stop at a step limit: cut the run short at `steps_max`, or report a livelock if time has not advanced."""
        if self.steps >= self._last_step:
            self.is_cut_short = True
            self.end()
        else:
            sentence = f"{_STEPS_AT_ONCE_MAX} messages were handled at {self.now:.3f} s"
            self.monitor.report(COMES_TO_REST, sentence, "liveness")

    def _fail(self, node: Schedulable, actor: str, error: Exception) -> None:
        """Stop a node whose actor raised an exception, after sending the messages that it had already queued.

        The exception is reported as a finding unless an injected disk fault caused it.
        """
        self.flush()
        self.peer_connections.end_process(node.name)
        if isinstance(error, DiskError | DamageError):
            self._perform(self.run.exited(self.now, RunId(node.name), self.machines.fail(node.name, error)))
            return
        sentence = f"{actor} of {node.name} raises {type(error).__name__}: {error} ({_place_of(error)})"
        self.monitor.report(ASSERTIONS, sentence, "assertions")
        how = self.machines.fail(node.name, error)
        self._perform(self.run.exited(self.now, RunId(node.name), how))

    def _pass_time(self) -> None:
        """Advance time to the next timed event (a delivery or timer) or the run's next task, and execute it."""
        events, due = self._events, self.run.next_time
        if due is None or events[0][0] < due:
            self._move_to(events[0][0])
            while events and events[0][0] <= self.now:
                _, _, event, value = heapq.heappop(events)
                event(value)
        else:
            self._move_to(max(due, self.now))
            self._perform(self.run.advance(self.now))

    def _end_haste(self, _: None) -> None:
        """From the scenario's last event on, let virtual time advance only when no actor has a message to handle."""
        self._haste = 0.0

    def _end_unless_awaited(self, _: None) -> None:
        """End the run at its configured time, unless convergence is still undecided."""
        if not self.world_check.needs_more_time:
            self.end()

    def _move_to(self, time: float) -> None:
        if time > self.now:
            self._steps_max = min(self.steps + _STEPS_AT_ONCE_MAX, self._last_step)
            self.now = self.monitor.now = time

    # --- output of nodes ---------------------------------------------------------------------------------------

    def _refused(self, name: NodeId, how: Exit) -> None:
        """Report to the run that a process has exited by itself."""
        self._perform(self.run.exited(self.now, RunId(name), how))

    def exit(self, name: NodeId, how: Exit) -> None:
        """End a process that has decided to stop, and keep it from starting again."""
        self.machines.bar(name, how)
        self.peer_connections.end_process(name)
        self.machines.terminate(name)
        self._refused(name, how)

    def flush(self) -> None:
        """Hand the queued outgoing datagrams to the network."""
        outbox, self._outbox = self._outbox, []
        for node, payload in outbox:
            if not node.is_dead:  # an earlier datagram may have triggered its kill; the rest are then not sent
                self._perform(self.run.receive(self.now, RunId(node.name), payload))

    # --- actions of the run ------------------------------------------------------------------------------------

    def _perform(self, actions: Iterable[Action]) -> None:
        for action in actions:
            match action:
                case Deliver():
                    self._deliver(action, self._tick(self.now + self._least_s + self._draw() * self._spread_s))
                case Start():
                    self.machines.start(NodeId(action.replica))
                case Terminate():
                    self.peer_connections.end_process(NodeId(action.replica))
                    how = self.machines.terminate(NodeId(action.replica))
                    self._perform(self.run.exited(self.now, action.replica, how))
                case Pause():
                    self.machines.nodes[NodeId(action.replica)].pause(stops_clock=action.stops_clock)
                case Resume():
                    self.machines.nodes[NodeId(action.replica)].resume()
                case Disturb():
                    self._disturb(action.event)
                case Wipe() | FailDisk() | HangStore() | Reset():
                    self._strike(action)
                case HandOver() | ChangeMembers():
                    self._govern(action)
                case _:
                    assert_never(action)

    def _deliver(self, action: Deliver, arrives_at: float) -> None:
        self.at(arrives_at, self.machines.nodes[NodeId(action.to)].arrive, action.payload)

    def _govern(self, action: HandOver | ChangeMembers) -> None:
        if isinstance(action, HandOver):
            self.machines.hand_over(NodeId(action.replica))
            return
        assert self.operator is not None, "a membership event needs a simulated operator, but there is none"
        self.operator.wants(action.change, None if action.replica is None else NodeId(action.replica))

    def _strike(self, action: Wipe | FailDisk | HangStore | Reset) -> None:
        if isinstance(action, Wipe):
            self.machines.wipe(NodeId(action.replica))
        elif isinstance(action, Reset):
            self.peer_connections.reset(NodeId(action.replica), action.peers)
        elif isinstance(action, HangStore):
            self.machines.hang_store(NodeId(action.replica), action.seconds)
        else:
            self.machines.inject_disk_fault(NodeId(action.replica), action.event)

    def _disturb(self, event: Slow | LateTimers | Buffers | None) -> None:
        self.disturbances.set(event, self.now)
        if event is None:
            self.machines.heal_disks()

    def _tick(self, time_s: float) -> float:
        """Round a time up to the next multiple of the tick interval, if one is configured."""
        return math.ceil(time_s / self._tick_s) * self._tick_s if self._tick_s else time_s

    # --- state -------------------------------------------------------------------------------------------------

    def model(self) -> Mapping[str, str]:
        """Return the state that results from applying the committed log (Raft §2)."""
        return self.monitor.model

    def end(self) -> None:
        """End the run now, and terminate all replicas."""
        self._perform(self.run.end(self.now))


def _place_of(error: Exception) -> str:
    """Return the location where the exception was raised, as `folder/file:line`."""
    last = traceback.extract_tb(error.__traceback__)[-1]
    return f"{'/'.join(last.filename.split('/')[-2:])}:{last.lineno}"
