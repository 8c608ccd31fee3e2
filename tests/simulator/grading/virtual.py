"""A driver that grades a fixture replica in simulated time, so that the verdict depends on the seed alone."""

import math
import traceback
from collections import defaultdict, deque
from functools import partial
from random import Random

from simulator.grading.attempts import Attempts
from simulator.grading.job import conclude
from simulator.grading.maelstrom.run import MaelstromRun
from simulator.grading.rules import RULES
from simulator.grading.run import CONFIG, DirectedRun
from simulator.network.actions import Deliver, Exit, Pause, Resume, Start, Terminate
from simulator.network.scheduler import Scheduler
from simulator.recording.network_trail import NetworkTrail
from tests.simulator.grading.base import MemoryDisk
from tests.simulator.grading.maelstrom import MaelstromNode


class VirtualCluster:
    """Replicas that handle each event after a random delay of up to `delay_s`, as on a busy machine."""

    def __init__(self, run, design, switches, delay_s):
        self.run, self.design, self.switches, self.delay_s = run, design, switches, delay_s
        self.rng, self.scheduler, self.now = Random(run.seed), Scheduler(), 0.0
        self.replicas, self.inboxes, self.wakes_at, self.paused = {}, {}, {}, set()
        self.disks = defaultdict(MemoryDisk)

    def run_to_end(self):
        while not self.run.over:
            self.now = min(each for each in (self.run.next_time, self.scheduler.next_time) if each is not None)
            self.perform(self.run.advance(self.now))
            self.scheduler.run_due(self.now)

    def perform(self, actions):
        for action in actions:
            match action:
                case Start(replica=name):
                    self.start(name)
                case Deliver(to=name):
                    self.inboxes[name].append(action.payload)
                    self.wake(name, self.now)
                case Pause(replica=name):
                    self.paused.add(name)
                case Resume(replica=name):
                    self.paused.discard(name)
                    self.wake(name, self.now)
                case Terminate(replica=name):
                    self.end(name, -9, "")

    def start(self, name):
        others = [other for other in self.run.names if other != name]
        self.inboxes[name], self.replicas[name] = deque(), None
        try:
            self.replicas[name] = self.design(name, others, self.switches, self.rng, self.now, self.disks[name])
        except LookupError:
            self.end(name, 1, traceback.format_exc().strip())
        self.wake(name, self.now)

    def end(self, name, code, last_words):
        self.paused.discard(name)
        if name in self.replicas:
            del self.replicas[name]
            how = Exit(code=code, took_ms=0.0, forced=False, cpu_s=0.0, memory_peak_kb=0, last_words=last_words)
            self.perform(self.run.exited(self.now, name, how))

    def wake(self, name, at, delay_s=None):
        at += self.delay_s * self.rng.random() if delay_s is None else delay_s
        if at < self.wakes_at.get(name, float("inf")):
            self.wakes_at[name] = at
            self.scheduler.at(at, partial(self.step, name, at))

    def step(self, name, at, _):
        if self.wakes_at.get(name) != at:
            return
        del self.wakes_at[name]
        if name in self.paused or name not in self.replicas:
            return
        replica, inbox = self.replicas[name], self.inboxes[name]
        try:
            sent = replica.step(self.now, inbox.popleft() if inbox else None)
        except LookupError, TypeError:
            self.end(name, 1, traceback.format_exc().strip())
            return
        for payload in sent:
            self.perform(self.run.receive(self.now, name, payload))
        if inbox:
            self.wake(name, self.now, 0.00005)
        elif replica.due < math.inf:
            self.wake(name, max(replica.due, self.now))


def run_type(design):
    return MaelstromRun if issubclass(design, MaelstromNode) else DirectedRun


def play(design, switches, rule, seed, delay_s=0.002):
    """Test one rule; return the finished run."""
    run = run_type(design)(lambda run: Attempts(RULES[rule], run).play(), seed)
    VirtualCluster(run, design, switches, delay_s).run_to_end()
    return run


def report(design, switches, rule, seed, directory):
    """Test one rule with a trail and a page in `directory`; return its result."""
    trail = NetworkTrail(directory, clock=lambda: cluster.now)
    run = run_type(design)(lambda run: Attempts(RULES[rule], run).play(), seed, trail)
    cluster = VirtualCluster(run, design, switches, 0.002)
    trail.begin(CONFIG, scenario=rule, program="fixture", seed=seed, ids=(run.NAMES, run.CLIENTS))
    cluster.run_to_end()
    trail.close()
    return conclude(RULES[rule], run.outcome, directory)


def rules_for(design):
    """Return the names of the rules that a fixture replica is built for."""
    is_maelstrom = issubclass(design, MaelstromNode)
    is_complete = (design.DESIGN if is_maelstrom else design).__name__ in {"Figure2", "Tutorial"}
    options = {"", "--durable" * is_complete, "--protocol maelstrom" * (is_complete and is_maelstrom)}
    return [name for name, rule in RULES.items() if rule.needs in options]


def names_rule(hint: str, name: str) -> bool:
    """Return True if a failure's hint ends with the advice of the rule `name`."""
    rule = RULES[name]
    return hint.endswith((rule.advice, rule.stall_advice or rule.advice))
