"""Virtual time: who runs next, what arrives when, and what passes in between, all of it decided by one seed."""

from __future__ import annotations

import heapq
import math
import traceback
from collections.abc import Iterable, Mapping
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
    Pause,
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
from simulator.virtual.world.result import Finding
from simulator.virtual.world.schedule import AnyMailbox, Schedulable
from storage.errors import DamageError

ASSERTIONS: Final = "every actor's assertions hold"
COMES_TO_REST: Final = "actors come to rest: they do not tell one another for ever at one instant"

_STEPS_AT_ONCE_MAX: Final = 200_000


class WorldCheck(Protocol):
    """Who looks at a world while it is played."""

    @property
    def needs_more_time(self) -> bool:
        """Whether the run goes on beyond its time, for something is still to be seen."""

    def conclude(self) -> None:
        """The run is over, and nothing was found: judge what can only be judged as a whole."""


class World(Environment):
    """Drives one run: the replicas' actors, the time, and what the run asks for.

    `factory` builds the actors of each node. `play` ends when the run is over, or as soon as anything broke a rule;
    at the latest at `ends_at`, unless it is still to be seen whether the cluster settles. After `steps_max` steps it
    ends whatever else there is, and `is_cut_short`.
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
        self._draw: Final = random.random
        self._haste = virtual.haste
        self._least_s: Final = virtual.latency_ms[0] / 1000
        self._tick_s: Final = virtual.tick_ms / 1000
        self._spread_s: Final = virtual.latency_ms[1] / 1000 - self._least_s
        self._last_step: Final = math.inf if steps_max is None else steps_max
        self.is_cut_short = False
        """Whether it was ended because of its steps."""
        self._steps_max = min(_STEPS_AT_ONCE_MAX, self._last_step)
        """Time must have passed by this step, or all is over."""
        self._ends_at: Final = ends_at
        self.world_check: WorldCheck
        self.operator: Operator | None = None
        """Where members come and go."""

    def attach_check(self, world_check: WorldCheck, events_until: float) -> None:
        """Be looked at by `world_check`; behind `events_until`, machines do at once what they have to do."""
        self.world_check = world_check
        self.at(events_until, self._end_haste, None)
        self.at(self._ends_at, self._end_unless_awaited, None)

    # --- time --------------------------------------------------------------------------------------------------

    def play(self) -> None:
        """Play the run to its end, or to the first finding."""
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
        """What follows upon a broken rule tells nothing."""
        self.run.journal.add(self.now, f"BROKEN: {first.rule}: {first.sentence}")
        self.end()

    def _step(self) -> None:
        """Somebody takes a message: any of those who have one, each as likely as it has messages."""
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
        """Whether its actor takes nothing before `wakes_at`: it is not scheduled, or its disk is at work."""
        slow = self.disturbances.slow
        is_asleep = slow is not None and self.disturbances.falls_asleep(mailbox, slow, self.now)
        return is_asleep or (mailbox.needs_disk and node.begins_commit(mailbox, self._draw))

    def _wake(self, mailbox: AnyMailbox) -> None:
        mailbox.is_rested = True
        self.ready.append(mailbox)

    def _take(self, node: Schedulable, mailbox: AnyMailbox) -> None:
        """A step: one message is handled."""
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
        except Exception as error:  # noqa: BLE001  # whatever it is, it stops the node
            self._fail(node, mailbox.name, error)
        if self._outbox:
            self._send_all()
        monitor.check()
        if monitor.findings:
            self._complete(node, [mailbox for mailbox in self.ready[told:] if mailbox.node is node])

    def _complete(self, node: Schedulable, told_to: Iterable[AnyMailbox]) -> None:
        """What was told in the step that broke a rule is taken, for its trail to show that; what follows is no finding.

        Nothing leaves the node any more.
        """
        found = len(self.monitor.findings)
        with suppress(Exception):
            for mailbox in () if node.is_dead else dict.fromkeys(told_to):
                for _ in range(mailbox.told):
                    mailbox.take()
        del self.monitor.findings[found:]
        self._outbox.clear()

    def _stand(self) -> None:
        """No more steps: too many were taken at one instant, or as many as there may be."""
        if self.steps >= self._last_step:
            self.is_cut_short = True
            self.end()
        else:
            sentence = f"{_STEPS_AT_ONCE_MAX} messages were taken at {self.now:.3f} s"
            self.monitor.report(COMES_TO_REST, sentence, "liveness")

    def _fail(self, node: Schedulable, actor: str, error: Exception) -> None:
        """A node that fails is a finding, whatever follows; what it sent before has left."""
        self._send_all()
        if isinstance(error, DiskError | DamageError):
            self._perform(self.run.exited(self.now, RunId(node.name), self.machines.fail(node.name, error)))
            return
        sentence = f"{actor} of {node.name} raises {type(error).__name__}: {error} ({_place_of(error)})"
        self.monitor.report(ASSERTIONS, sentence, "assertions")
        how = self.machines.fail(node.name, error)
        self._perform(self.run.exited(self.now, RunId(node.name), how))

    def _pass_time(self) -> None:
        """To what comes first: something that arrives or rings, or something that the run has on its agenda."""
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
        """Behind the last event, machines do at once what they have to do."""
        self._haste = 0.0

    def _end_unless_awaited(self, _: None) -> None:
        """The run's own time is over: it goes on only to see whether all settles."""
        if not self.world_check.needs_more_time:
            self.end()

    def _move_to(self, time: float) -> None:
        if time > self.now:
            self._steps_max = min(self.steps + _STEPS_AT_ONCE_MAX, self._last_step)
            self.now = self.monitor.now = time

    # --- what nodes ask ----------------------------------------------------------------------------------------

    def _refused(self, name: NodeId, how: Exit) -> None:
        """A process ends before it has begun."""
        self._perform(self.run.exited(self.now, RunId(name), how))

    def _send_all(self) -> None:
        outbox, self._outbox = self._outbox, []
        for node, payload in outbox:
            if not node.is_dead:  # what the first of them brings about may be its end; the others were never sent
                self._perform(self.run.receive(self.now, RunId(node.name), payload))

    # --- what the run asks -------------------------------------------------------------------------------------

    def _perform(self, actions: Iterable[Action]) -> None:
        for action in actions:
            match action:
                case Deliver():
                    arrives_at = self._tick(self.now + self._least_s + self._draw() * self._spread_s)
                    self.at(arrives_at, self.machines.nodes[NodeId(action.to)].arrive, action.payload)
                case Start():
                    self.machines.start(NodeId(action.replica))
                case Terminate():
                    how = self.machines.terminate(NodeId(action.replica))
                    self._perform(self.run.exited(self.now, action.replica, how))
                case Pause():
                    self.machines.nodes[NodeId(action.replica)].pause(stops_clock=action.stops_clock)
                case Resume():
                    self.machines.nodes[NodeId(action.replica)].resume()
                case Disturb():
                    self._disturb(action.event)
                case Wipe() | FailDisk():
                    self._strike_disk(action)
                case HandOver() | ChangeMembers():
                    self._govern(action)
                case _:
                    assert_never(action)

    def _govern(self, action: HandOver | ChangeMembers) -> None:
        if isinstance(action, HandOver):
            self.machines.hand_over(NodeId(action.replica))
            return
        assert self.operator is not None, "the configuration was checked"
        self.operator.wants(action.change, None if action.replica is None else NodeId(action.replica))

    def _strike_disk(self, action: Wipe | FailDisk) -> None:
        if isinstance(action, Wipe):
            self.machines.wipe(NodeId(action.replica))
        else:
            self.machines.inject_disk_fault(NodeId(action.replica), action.event)

    def _disturb(self, event: Slow | LateTimers | Buffers | None) -> None:
        self.disturbances.set(event, self.now)
        if event is None:
            self.machines.heal_disks()

    def _tick(self, time_s: float) -> float:
        """The next whole tick, where machines have ticks."""
        return math.ceil(time_s / self._tick_s) * self._tick_s if self._tick_s else time_s

    # --- how it stands -----------------------------------------------------------------------------------------

    def model(self) -> Mapping[str, str]:
        """What the committed log makes of an empty map (Raft §2)."""
        return self.monitor.model

    def end(self) -> None:
        """Nothing more will happen, or matter: the run need not go on."""
        self._perform(self.run.end(self.now))


def _place_of(error: Exception) -> str:
    """Where it was raised: the file, without what is above its folder, and the line."""
    last = traceback.extract_tb(error.__traceback__)[-1]
    return f"{'/'.join(last.filename.split('/')[-2:])}:{last.lineno}"
