"""Any replica program as real processes, which are known only by their messages."""

import os
import shlex
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from actors.machines.machine import Machine
from actors.settings import PROFILE
from linearizability import Violation, check_with_cas
from simulator.cli.job import TRAIL_VARIABLE, NullDisplay
from simulator.clients.requests import Attempt
from simulator.clients.unmodelled import unjudged_keys
from simulator.manual.cluster import WAIT_S, Cluster, ManualRun
from simulator.manual.profiles import EXTENDED, PAPER, Profile
from simulator.manual.traffic import RecordedTraffic
from simulator.network.cluster import State
from simulator.real.hub import Hub
from simulator.real.interruption import Interruption
from simulator.real.orphans import adopting_orphans
from simulator.real.programs import command_of
from simulator.report.verdict import Check
from simulator.scenarios.ids import NOBODY, NodeId

_START_S: Final = 30.0
"""Maximum seconds to wait for the replicas' hello."""


class _SteppedHub(Hub):
    """A hub whose caller runs the event loop."""

    now, step, perform = Hub._now, Hub._step, Hub._perform


class RealCluster(Cluster):
    """A cluster of processes, which are killed when `stack` is closed. Setting `is_interrupted` ends all waiting."""

    def __init__(
        self,
        nodes: int,
        seed: int,
        trail: Path,
        program: str,
        stack: ExitStack,
        profile: Profile = EXTENDED,
        machine: Machine | None = None,
    ) -> None:
        self.profile: Final = profile
        self._wrong: Final[dict[str, Attempt]] = {}
        """The requests whose replies were marked as wrong, by the explanation."""
        traffic = RecordedTraffic(trail)
        traffic.watch(lambda: self.now)
        super().__init__(ManualRun(nodes, seed, traffic, program), traffic, machine)
        stack.callback(self.run.observer.close)
        data = Path(stack.enter_context(TemporaryDirectory(prefix="simulator-play-data-")))
        stack.enter_context(adopting_orphans())
        environment = {**os.environ, TRAIL_VARIABLE: str(trail.resolve())}
        if profile is PAPER:
            environment[PROFILE] = profile.name
        command = command_of(program)
        hub = _SteppedHub(self.run, command, environment, NullDisplay(), Interruption(), printed=trail, data=data)
        self._hub: Final = stack.enter_context(hub)
        self.is_interrupted = False
        self.perform()

    def await_start(self) -> None:
        """Wait until all replicas have sent their hello, and for the first election if it is still to come."""
        states = self.replicas.values()
        self.run_until(lambda: all(each.state is not State.STARTING for each in states), _START_S - self.now)
        if not self.run.cluster.leader_terms:
            ready_at = max(each.ready_at or 0.0 for each in states)
            self.run_until(self.leaders, ready_at + 2 * WAIT_S - self.now)

    @property
    def now(self) -> float:
        """Seconds since the start of the run."""
        return self._hub.now()

    @property
    def has_started(self) -> bool:
        """False if no replica has sent its hello or been sent a request, so that nothing was tested."""
        return bool(self.run.clients.requests) or any(each.ready_at is not None for each in self.replicas.values())

    def perform(self) -> None:
        """Execute the run's queued actions."""
        self._hub.perform(self.run.advance(self.now))
        self.collect()

    def run_until(self, is_done: Callable[[], object], seconds: float = WAIT_S) -> None:
        """Route messages until `is_done` returns true, for `seconds` at most."""
        deadline = self.now + seconds
        while self.now < deadline and not (self.run.over or self.is_interrupted or is_done()):
            self._hub.step()
            self.collect()

    def _describe(self, attempt: Attempt) -> str:
        """Mark a reply that contradicts the earlier ones. Wrong reads are left out when later replies are judged."""
        ignored = {each.mid for each in (*self._wrong.values(), *self.pending) if each.request.kind == "get"}
        of_key = (each for each in self.run.clients.history() if each.key == attempt.request.key)
        found = check_with_cas(each for each in of_key if each.mid not in ignored)
        outcome = super()._describe(attempt)
        if not isinstance(found, Violation) or found.explanation in self._wrong:
            return outcome
        self._wrong[found.explanation] = attempt
        return f"WRONG REPLY; {outcome}. {found.explanation}"

    def settle(self) -> None:
        """Run for a second, and then until a leader with a majority is the only one."""
        self.run_until(lambda: False, 1)
        self.run_until(self._is_settled, WAIT_S - 1)

    def _is_settled(self) -> bool:
        leaders = [name for name in self.leaders() if name in self.running()]
        return len(leaders) == 1 and self.has_majority(leaders[0])

    def leaders(self) -> list[NodeId]:
        """Return the live nodes whose latest message names themselves as leader; by term, then by their followers."""
        named = {name: self.replicas[name].named_leader for name in self.run.cluster.living()}
        names = [name for name, leader in named.items() if leader == name]
        return sorted(names, key=lambda name: (-(self.replicas[name].term or 0), -[*named.values()].count(name)))

    def status(self) -> Iterator[tuple[str, ...]]:
        """Yield the status table, from the fields `leader`, `term` and `commit_index` of each node's messages."""
        yield "node", "state", "role in its last message", "term", "committed"
        for name, each in self.replicas.items():
            roles: dict[str, str] = {name: "leader", NOBODY: "knows no leader"}
            numbers = ("?" if number is None else str(number) for number in (each.term, each.commit_index))
            yield name, each.state.value, roles.get(each.named_leader, f"follower of {each.named_leader}"), *numbers

    def finish(self) -> list[Check]:
        """Stop the processes, and check the run. A replica that has only just been started need not have sent hello."""
        for each in self.replicas.values():
            if each.state is State.STARTING and self.now - (each.started_at or 0.0) < WAIT_S:
                each.started_at = None
        self._hub.perform(self.run.end(self.now))
        checks = [each for each in self.checks() if self.has_started or not each.held]
        if self.machine is not None:
            return [
                *checks,
                Check(name="the machine's replies", held=True, examined=False, detail="use `audit verify`"),
            ]
        if keys := unjudged_keys(self.run.clients.attempts()):
            detail = f"the effect of `send` is unknown, so later reads were not judged for: {shlex.join(keys)}"
            unjudged = Check(name="keys of other requests", held=True, examined=False, detail=detail)
            return [*(each for each in checks if each.examined), unjudged]
        return checks
