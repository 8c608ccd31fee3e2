"""Runs beginners' replicas deterministically in virtual time, without processes, and writes the network trail."""

import heapq
import json
import traceback
from pathlib import Path
from random import Random

import msgspec

from simulator.explain.conclusion import conclude
from simulator.network.actions import Action, Deliver, Disturb, Exit, Start, Terminate
from simulator.recording.network_trail import NetworkTrail
from simulator.report.report import Report, make_report
from simulator.run.run import Run
from simulator.scenarios.config import Config, Tests
from simulator.scenarios.events import AnyEvent
from simulator.scenarios.ids import NodeId
from tests.simulator.replicas.beginners.replica import Replica

START_WAIT_S = 4.0
FEW_MESSAGES = 0.01


def short(*events: AnyEvent, **fields: object) -> Config:
    """Five replicas for six seconds."""
    config = Config(
        lifetime=6.0,
        replicas=5,
        requests=60,
        mix=0.5,
        start_wait=START_WAIT_S,
        end_wait=0.5,
        tests=Tests(maximum_get_generation_fail_fraction=1.0, maximum_appends_batched_fraction=FEW_MESSAGES),
        extra_events=events,
    )
    return msgspec.structs.replace(config, **fields)


class VirtualRun:
    """One run; a datagram takes a millisecond or two, a process up to half a second to start."""

    def __init__(self, config: Config, kind: type[Replica], trails: Path, seed: int) -> None:
        self._observer = NetworkTrail(trails, clock=lambda: self._now, wall=lambda: self._now)
        self.run = Run(config, seed, observer=self._observer)
        self._trails = trails
        self._kind = kind
        self._seed = seed
        self._rng = Random(f"{seed}/theatre")
        self._now = 0.0
        self._count = 0
        self._scheduler: list[tuple[float, int, str, NodeId, bytes]] = []
        self._replicas: dict[NodeId, Replica] = {}
        self._observer.begin(config, scenario="test", program=kind.__name__, seed=seed)

    def play(self) -> Report:
        """Run to the end, and explain the result."""
        while (due := self.run.next_time) is not None:
            if self._scheduler and self._scheduler[0][0] <= due:
                self._now, _, what, name, payload = heapq.heappop(self._scheduler)
                self._step(what, name, payload)
            else:
                self._now = max(self._now, due)
                self._perform(self.run.advance(self._now))
        self._observer.close()
        return conclude(make_report(self.run, "test", self._kind.__name__), self._trails)

    def _step(self, what: str, name: NodeId, payload: bytes) -> None:
        if what == "to the simulator":
            self._perform(self.run.receive(self._now, name, payload))
        elif what == "begin" and self.run.cluster.replicas[name].exit is None:
            others = [other for other in self.run.cluster.replicas if other != name]
            self._replicas[name] = self._kind(name, others, Random(f"{self._seed}/{name}"), self._now)
            self._after(name)
        elif name in self._replicas:
            self._act(name, payload)

    def _act(self, name: NodeId, payload: bytes) -> None:
        """Deliver a message to the replica, or run its timers."""
        replica = self._replicas[name]
        replica.now = self._now
        try:
            if payload:
                replica.take(json.loads(payload))
            elif replica.due <= self._now:
                replica.tick()
            else:
                return
        except Exception:  # noqa: BLE001 (it is what ends a process)
            del self._replicas[name]
            self._perform(self.run.exited(self._now, name, Exit(code=1, last_words=traceback.format_exc().strip())))
            return
        self._after(name)

    def _after(self, name: NodeId) -> None:
        replica = self._replicas[name]
        arrives_at = self._now + self._rng.uniform(0.0005, 0.001)
        for payload in replica.outbox:
            self._at(arrives_at, "to the simulator", name, payload)
        replica.outbox.clear()
        self._at(max(replica.due, self._now + 0.001), "tick", name, b"")

    def _perform(self, actions: list[Action]) -> None:
        for action in actions:
            match action:
                case Deliver():
                    self._at(self._now + 0.001, "to a replica", action.to, action.payload)
                case Start():
                    self._at(self._now + self._rng.uniform(0.1, 0.6), "begin", action.replica, b"")
                case Terminate():
                    self._replicas.pop(action.replica, None)
                    self._perform(self.run.exited(self._now, action.replica, Exit(code=-15, took_ms=1.0)))
                case Disturb():
                    continue  # these machines are never slow
                case _:
                    raise AssertionError(f"these replicas cannot be told to {action}")

    def _at(self, time_s: float, what: str, name: NodeId, payload: bytes) -> None:
        self._count += 1
        heapq.heappush(self._scheduler, (time_s, self._count, what, name, payload))


def play(kind: type[Replica], trails: Path, config: Config | None = None, seed: int = 1) -> Report:
    """Run once and return the report with explanations; the trail is in `trails`."""
    return VirtualRun(config or short(), kind, trails, seed).play()
