"""A single copy of a user's machine that checks each request. It needs no Raft."""

import traceback
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

from actors.machines.errors import MachineError
from actors.machines.machine import Kind, Machine
from audit.rules.model.single_copy import excerpts
from simulator.virtual.class_attributes import Sampling, class_attributes

CAUSES: Final = "A request may depend only on the state and on its own fields: not on a clock, `random` or a global"

type Invariant[S] = Callable[[S], bool | None]


class Call(NamedTuple):
    """A request, as `Machine.encode` returns it."""

    kind: Kind
    name: str
    arguments: str

    def __str__(self) -> str:
        return f"the {self.kind} {self.name} {self.arguments:.80}"


type Listener = Callable[[Call, ValueError | None], None]
"""Is told of each request that has succeeded, and of each that an exception has refused."""


class Fault(NamedTuple):
    """A mistake of the machine. Two faults with the same `cause` count as one bug."""

    cause: object
    text: str
    invariant: Invariant[Any] | None = None


class CheckedCopy:
    """An instance of a machine, which is of no further use after a fault.

    It is rebuilt from its snapshot after each command, which exposes anything that a snapshot would lose. A twin that
    is never rebuilt shows which command is not deterministic. Without `sampling`, no check is left out.
    """

    def __init__(
        self,
        machine: Machine,
        invariants: Sequence[Invariant[Any]] = (),
        listener: Listener | None = None,
        sampling: Sampling | None = None,
    ) -> None:
        self._machine: Final = machine
        self._invariants: Final = invariants
        self._listener: Final = listener
        self._attributes: Final = class_attributes(machine)
        self._sampling: Final = sampling
        self._state: object = machine.new_state()
        self._twin: Final[object] = machine.new_state()
        self.snapshot = machine.snapshot(self._state)
        self.outline = machine.outline(self._state)

    def check_start(self) -> Fault | None:
        """Check the invariants before any command."""
        return next(self._broken_invariants(self._machine.load(self.snapshot), "in the initial state"), None)

    def execute(self, call: Call) -> Fault | None:
        """Execute a command or a query, and return its first fault."""
        return next(self._command(call), None) if call.kind == "command" else self.query(call, self.snapshot)

    def query(self, call: Call, snapshot: str) -> Fault | None:
        """Execute a query on the state in `snapshot`, which may be an earlier one."""
        state = self._machine.load(snapshot)
        outcome, error = self._execute(state, call)
        if (fault := self._lost_attribute(call, snapshot, outcome, state)) is not None:
            return fault
        if error is not None:
            return _raised(call, error)
        try:
            if (after := self._machine.snapshot(state)) == snapshot:
                return None
            change = f" from {' to '.join(excerpts(snapshot, after))}"
        except MachineError as reason:
            change = f": {reason}"
        return Fault((call.name, "writes"), f"{call} changes the state{change}")

    def repeat(self, query: Call) -> Fault | None:
        """Check that a query gives the same outcome twice. A cluster needs no such check: it compares the replies."""
        first, second = (self._machine.execute(each, *query)[0] for each in (self._state, self._twin))
        return None if first == second else _differs(query, "outcome", first, second)

    def _execute(self, state: object, call: Call) -> tuple[str, Exception | None]:
        refusals: list[ValueError] = []
        outcome, error = self._machine.execute(state, *call, refusals)
        if self._listener is not None and error is None:
            self._listener(call, next(iter(refusals), None))
        return outcome, error

    def _command(self, call: Call) -> Iterator[Fault]:
        machine, state, before = self._machine, self._state, self.snapshot
        skips_large = self._skips(comparison := (call.name, "large attributes"), call, before)
        if self._sampling is not None:
            self._sampling.note_cost(comparison)
        with self._attributes.watched(skips_large=skips_large):
            outcome, error = self._execute(state, call)
        if (fault := self._lost_attribute(call, before, outcome, state)) is not None:
            yield fault
        if error is not None:
            yield _raised(call, error)
        try:
            self.snapshot = machine.snapshot(state)
            self._state = machine.load(self.snapshot)
            self.outline = machine.outline(self._state)
        except MachineError as reason:
            yield Fault((call.name, "snapshot"), f"after {call}, the state has no exact snapshot: {reason}")
        if (again := machine.execute(self._twin, *call)[0]) != outcome:
            yield _differs(call, "outcome", outcome, again)
        if (other := outline_of(machine, self._twin)) != self.outline:
            yield _differs(call, "state", self.outline, other)
        yield from self._broken_invariants(state, f"after {call}")  # the copy no longer uses `state`

    def _skips(self, check: object, call: Call, snapshot: str) -> bool:
        return self._sampling is not None and self._sampling.skips(check, call.arguments, snapshot)

    def _lost_attribute(self, call: Call, before: str, outcome: str, after: object) -> Fault | None:
        """Return a fault if a replica that has restarted from the snapshot `before` would do something else."""
        if not (names := " or ".join(self._attributes.changed)) or self._skips(call.name, call, before):
            return None
        own, other = (outcome, outline_of(self._machine, after)), self._after_restart(call, before)
        if other == own or other != self._after_restart(call, before):  # then the cause is another, such as a clock
            return None
        what, part = ("outcome", 0) if own[0] != other[0] else ("state", 1)
        shown = ", but after a restart ".join(excerpts(own[part], other[part]))
        reason = f"{call} depends on the class attribute {names}, which commands change and no snapshot holds"
        advice = "Make it a field: annotate it, and give a list or dict as `field(default_factory=...)`"
        return Fault((call.name, "class attribute"), f"{reason}: it gives the {what} {shown}. {advice}")

    def _after_restart(self, call: Call, snapshot: str) -> tuple[str, str]:
        with self._attributes.restarted():
            state = self._machine.load(snapshot)
            outcome = self._machine.execute(state, *call)[0]
            if self._sampling is not None and self._attributes.was_restart_costly():
                self._sampling.note_cost(call.name)
            return outcome, outline_of(self._machine, state)

    def _broken_invariants(self, state: object, when: str) -> Iterator[Fault]:
        for number, invariant in enumerate(self._invariants):
            try:
                if (result := invariant(state)) in (True, None):  # a tuple, since it need not be hashable
                    continue
                how = "does not hold" if result is False else f"returns {result!r:.80}, not True or None"
            except Exception as error:  # noqa: BLE001
                how = f"raises {error!r:.500} at {_place(error)}"
            name = getattr(invariant, "__name__", invariant)
            yield Fault(number, f"{when}, the invariant {name} {how}. The state is {state!r:.500}", invariant)


def outline_of(machine: Machine, state: object) -> str:
    """Return the outline of `state`, or the reason why it has none."""
    try:
        return machine.outline(state)
    except MachineError as error:
        return str(error)


def _differs(call: Call, what: str, first: str, second: str) -> Fault:
    shown = " and then ".join(excerpts(first, second))
    return Fault((call.name, "differs"), f"{call} is not deterministic: it gives the {what} {shown}. {CAUSES}")


def _raised(call: Call, error: Exception) -> Fault:
    cause = call.name, type(error), _place(error)
    if isinstance(error, MachineError):
        return Fault(cause, f"{call}: {error}")
    return Fault(cause, f"{call} raises {error!r} at {_place(error)}. To refuse a request, raise ValueError")


def _place(error: Exception) -> str:
    *_, (frame, line) = traceback.walk_tb(error.__traceback__)
    return f"{Path(frame.f_code.co_filename).name}:{line}"
