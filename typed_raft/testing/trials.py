"""Runs of a machine's requests on a single copy, without Raft."""

import inspect
from annotationlib import Format
from collections.abc import Callable, Iterable, Sequence
from random import Random
from typing import Any, Final, NamedTuple

from actors.machines.machine import Machine
from simulator.virtual.checked_copy import Call, CheckedCopy, Fault, Invariant, Listener
from simulator.virtual.class_attributes import Sampling, class_attributes

_REQUEST_WORK: Final = 2_000


class Step(NamedTuple):
    """A request with the seed that has drawn it. Without `call`, it is drawn from the state that it meets."""

    seed: float
    call: Call | None = None


class Failure(NamedTuple):
    """A fault, and the requests that lead to it."""

    fault: Fault
    steps: list[Step]


class Trials:
    """Draws requests with the user's `generator`, and executes lists of them."""

    def __init__(
        self, machine: Machine, generator: Callable[..., object], invariants: Sequence[Invariant[Any]]
    ) -> None:
        self.machine: Final = machine
        self.invariants: Final = invariants
        self.attributes: Final = class_attributes(machine)
        self.sampling: Final = Sampling()
        """Shared by the runs of the search. Those that shrink a failure make every check, as the pasted test will."""
        self.work = 0
        """A measure of the time spent, which is the same on every computer: roughly the bytes of JSON handled."""
        self._generator: Final = generator
        self._takes_state: Final = _needs_second_argument(generator)

    def draw(self, seed: float, snapshot: str) -> Call:
        """Return the request of a seed, for the state in `snapshot`."""
        state = (self.machine.load(snapshot),) if self._takes_state else ()
        return Call(*self.machine.encode(self._generator(Random(seed), *state)))

    def run(
        self, steps: Iterable[Step], listener: Listener | None = None, sampling: Sampling | None = None
    ) -> Failure | None:
        """Execute `steps` from the initial state up to the first fault. Leave out those that have changed nothing."""
        with self.attributes.restarted():
            return self._run(steps, listener, sampling)

    def _run(self, steps: Iterable[Step], listener: Listener | None, sampling: Sampling | None) -> Failure | None:
        copy, kept = CheckedCopy(self.machine, self.invariants, listener, sampling), list[Step]()
        if (fault := copy.check_start()) is not None:
            return Failure(fault, [])
        for seed, given in steps:
            before = copy.snapshot
            call = given or self.draw(seed, before)
            self.work += _REQUEST_WORK + len(before)
            if fault := copy.execute(call) or (copy.repeat(call) if call.kind == "query" else None):
                return Failure(fault, [*kept, Step(seed, call)])
            if copy.snapshot != before or (call.kind == "command" and self.attributes.changed):
                kept.append(Step(seed, call))
        return None


def _needs_second_argument(function: Callable[..., object]) -> bool:
    try:
        inspect.signature(function, annotation_format=Format.FORWARDREF).bind(None)
    except TypeError:
        return True
    return False
