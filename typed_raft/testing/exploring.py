"""The fuzzer for a user's state machine."""

import os
import subprocess
import warnings
from collections.abc import Callable, Iterable
from itertools import takewhile
from pathlib import Path
from random import Random
from tempfile import mkdtemp
from typing import Final, overload

from msgspec import json
from rich.console import Console
from rich.progress import BarColumn, Progress, TextColumn

from actors.machines.machine import VARIABLE, machine_of
from simulator.explain.conclusion import conclude
from simulator.explore.generation.generator import machine_scenario
from simulator.virtual import simulate
from simulator.virtual.checked_copy import Call
from simulator.virtual.user_machine import UserMachine
from typed_raft.machine import Command, MachineError, Query
from typed_raft.testing import second_process
from typed_raft.testing.counts import Exploration, Tally
from typed_raft.testing.failures import TRAIL_PREFIX, as_sentence, findings_text, trail_note
from typed_raft.testing.pasteable import as_test
from typed_raft.testing.shrinking import shrunk
from typed_raft.testing.trials import Failure, Step, Trials
from util.installation import child_environment, python_command
from util.wording import counted

_HASH_SEEDS: Final = 2**32
_LENGTHS: Final = (10, 10, 10, 10, 30, 30, 200)
"""The requests in each of a seed's runs without Raft. Some bugs need a nearly empty state, others a full one."""
_WORK_MAX: Final = 1_000_000
"""The bound on those runs, which makes them shorter for a large state."""


@overload
def explore[S](
    machine: type[S],
    request: Callable[[Random], Command[S, object] | Query[S, object]],
    *,
    invariants: Iterable[Callable[[S], bool | None]] = (),
    seeds: Iterable[int] = range(20),
) -> Exploration: ...
@overload
def explore[S](
    machine: type[S],
    request: Callable[[Random, S], Command[S, object] | Query[S, object]],
    *,
    invariants: Iterable[Callable[[S], bool | None]] = (),
    seeds: Iterable[int] = range(20),
) -> Exploration: ...
def explore[S](
    machine: type[S],
    request: Callable[..., Command[S, object] | Query[S, object]],
    *,
    invariants: Iterable[Callable[[S], bool | None]] = (),
    seeds: Iterable[int] = range(20),
) -> Exploration:
    """Run the state class `machine` with the requests that `request` draws, and return how often each has succeeded.

    Each seed runs a single copy, and then a cluster under random faults. If `request` requires a second argument, it
    gets a copy of the current state; in a cluster, other commands may still come first. Each of the `invariants` gets
    the initial state and that after each command, and returns False or raises if something is wrong.

    Raises AssertionError if an invariant or a rule of Raft is broken, a reply is not linearizable, the replicas differ,
    a snapshot would lose something, a query or a refused command writes, a request depends on a class attribute that
    commands change, or a request raises anything but ValueError. If a line that is no `raise` refuses every try of a
    command, that is a warning, or a failure if no command has ever succeeded. Each log is also executed in a second
    process, where sets have another order and the clock is years ahead.

    A failure that a single copy shows is shrunk, and printed as a test. Any other has its seed and a trail. The fuzzer
    cannot see what no request reaches, or what is the same in all executions: a file, a variable of the environment.
    """
    __tracebackhide__ = True
    trials, seeds = Trials(machine_of(machine), request, tuple(invariants)), list(seeds)
    if not seeds:
        raise ValueError("There are no seeds, so nothing would be checked.")
    if machine.__module__ == "__main__":
        raise MachineError(f"a second process must import {machine.__name__}, so move it to a module of its own")
    tally = Tally(trials.machine)
    with _progress() as progress:
        task = progress.add_task(f"Exploring {machine.__name__}", total=len(seeds))
        for seed in seeds:
            found = _run_alone(trials, seed, tally) or _run_in_cluster(trials, seed, tally)
            if isinstance(found, Failure):
                progress.update(task, description="Shrinking a failure")
                found = _failure_text(trials, shrunk(trials, found), seed)
            if found:
                raise AssertionError(found)
            progress.advance(task)
    if (suspicion := tally.suspicion()) is not None:
        if not tally.has_command_succeeded:
            raise AssertionError(suspicion)
        warnings.warn(suspicion, stacklevel=2)  # the line may be right, and the generator only unlucky
    return tally.exploration


def _progress() -> Progress:
    console = Console(stderr=True)
    columns = TextColumn("{task.description}"), BarColumn(), TextColumn("{task.completed} of {task.total} seeds")
    return Progress(*columns, console=console, transient=True, redirect_stdout=False, disable=not console.is_terminal)


def _run_alone(trials: Trials, seed: int, tally: Tally) -> Failure | None:
    random, work_max = Random(f"{seed}/alone"), trials.work + _WORK_MAX
    for length in _LENGTHS:
        steps = takewhile(lambda _: trials.work < work_max, (Step(random.random()) for _ in range(length)))
        if (failure := trials.run(steps, tally.add, trials.sampling)) is not None:
            return failure
    return None


def _run_in_cluster(trials: Trials, seed: int, tally: Tally) -> Failure | str:
    """Return a failure that needs no Raft, or the text of any other; empty if there is none."""
    machine, config, random = trials.machine, machine_scenario(seed), Random(f"{seed}/requests")
    drawn: list[tuple[Call, float]] = []

    def draw(snapshot: str) -> Call:
        own_seed = random.random()
        drawn.append((trials.draw(own_seed, snapshot), own_seed))
        return drawn[-1][0]

    user = UserMachine(machine, trials.invariants, draw, tally.add, trials.sampling)
    with trials.attributes.restarted():
        found = findings_text(simulate(config, seed, machine=user).findings) or _fault_elsewhere(user, seed)
    if user.failure is not None:
        (fault, calls), seeds = user.failure, dict(drawn)
        return Failure(fault, [Step(seeds[call], call) for call in calls])
    if not found:
        return ""
    trail = Path(mkdtemp(prefix=TRAIL_PREFIX))  # recording is slow, so only a failed run is repeated with it
    calls = [call for call, _ in reversed(drawn)]
    again = UserMachine(machine, trials.invariants, lambda snapshot: calls.pop() if calls else draw(snapshot))
    conclude(simulate(config, seed, trails=trail, machine=again).report, trail)
    return f"{found}\nTo repeat it, pass seeds=[{seed}]. {trail_note(trail, machine)}"


def _failure_text(trials: Trials, failure: Failure, seed: int) -> str:
    how = f"To repeat it, pass seeds=[{seed}], or paste this test of {counted(len(failure.steps), 'request')}:"
    return f"{as_sentence(failure.fault.text)}\n{how}\n\n{as_test(trials.machine, failure)}"


def _fault_elsewhere(user: UserMachine, seed: int) -> str:
    """Repeat the check in another Python. Replicas in one process share its globals, clock and order of sets."""
    hash_seed = seed % (_HASH_SEEDS - 1) + 1
    hash_seed *= os.environ.get("PYTHONHASHSEED") != str(hash_seed)
    environment = child_environment() | {"PYTHONHASHSEED": str(hash_seed), VARIABLE: user.machine.name}
    command, evidence = python_command(second_process.__name__), json.encode(user.evidence())
    done = subprocess.run(command, input=evidence, env=environment, capture_output=True, check=False)  # noqa: S603
    if not done.returncode:
        return ""
    said = done.stderr.decode(errors="replace").strip() or f"it ended with the code {done.returncode}"
    differences = "sets have another order, globals start afresh and the clock is ten years ahead"
    return f"In a second process, where {differences}: {said}."
