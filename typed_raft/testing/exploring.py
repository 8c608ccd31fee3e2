"""The fuzzer for a user's state machine."""

import os
import subprocess
from collections.abc import Callable, Iterable, Iterator
from itertools import count, tee
from pathlib import Path
from random import Random
from tempfile import mkdtemp
from typing import Final

from msgspec import json

from actors.machines.machine import VARIABLE, Machine, machine_of
from audit.rules.model import single_copy
from simulator.clients.requests import Content, machine_content
from simulator.explain.conclusion import conclude
from simulator.explore.generation.generator import machine_scenario
from simulator.virtual import simulate
from simulator.virtual.user_machine import UserMachine
from typed_raft.machine import Command, MachineError, Query
from typed_raft.testing.failures import TRAIL_PREFIX, findings_text, trail_note
from util.installation import child_environment, python_command

_HASH_SEEDS: Final = 2**32


def explore[S](
    machine: type[S],
    request: Callable[[Random], Command[S, object] | Query[S, object]],
    *,
    seeds: Iterable[int] = range(20),
) -> None:
    """Run the state class `machine` under the random faults of each seed, with the requests that `request` draws.

    Raises AssertionError, with the seed and a trail, if a rule of Raft is broken, a reply is not linearizable, the
    replicas differ, a snapshot would lose something, a query or a refused command writes, or a request raises anything
    but ValueError. Each log is also executed in a second process, where sets have another order.

    It cannot see what no drawn request reaches, or what is the same in all executions: today's date, a deadline that
    does not pass during the test, a file, a variable of the environment.
    """
    __tracebackhide__ = True
    loaded, seeds = machine_of(machine), list(seeds)
    if not seeds:
        raise ValueError("There are no seeds, so nothing would be checked.")
    if machine.__module__ == "__main__":
        raise MachineError(f"a second process must import {machine.__name__}, so move it to a module of its own")
    for seed in seeds:
        config, (first, again) = machine_scenario(seed), tee(_drawn(loaded, request, seed))
        user = UserMachine(loaded, first.__next__)
        if found := findings_text(simulate(config, seed, machine=user).findings) or _fault_elsewhere(user, seed):
            trail = Path(mkdtemp(prefix=TRAIL_PREFIX))  # recording is slow, so only a failed run is repeated with it
            conclude(simulate(config, seed, trails=trail, machine=UserMachine(loaded, again.__next__)).report, trail)
            raise AssertionError(f"{found}\nTo repeat it, pass seeds=[{seed}]. {trail_note(trail, loaded)}")


def _drawn(machine: Machine, request: Callable[[Random], object], seed: int) -> Iterator[Content]:
    random = Random(f"{seed}/requests")
    return map(lambda _: machine_content(*machine.encode(request(random))), count())  # noqa: C417


def _fault_elsewhere(user: UserMachine, seed: int) -> str:
    """Repeat the check in another Python. Replicas in one process share its globals, and the order of its sets."""
    hash_seed = seed % (_HASH_SEEDS - 1) + 1
    hash_seed *= os.environ.get("PYTHONHASHSEED") != str(hash_seed)
    environment = child_environment() | {"PYTHONHASHSEED": str(hash_seed), VARIABLE: user.machine.name}
    command, evidence = python_command(single_copy.__name__), json.encode(user.evidence())
    done = subprocess.run(command, input=evidence, env=environment, capture_output=True, check=False)  # noqa: S603
    if not done.returncode:
        return ""
    said = done.stderr.decode(errors="replace").strip() or f"it ended with the code {done.returncode}"
    return f"In a second process, where sets have another order and globals start afresh: {said}."
