"""A node's real supervisor of scripts, on the virtual clock: its seconds become Lua instructions."""

from collections.abc import Callable
from typing import Final

from msgspec.structs import replace

from kvstore.commands.scripting.scripts import STEPS_PER_UNIT
from kvstore.lua.engine import STEPS_MAX
from kvstore.lua.node_supervisor import SHARED_BATCH_S, NodeSupervisor
from kvstore.lua.supervisor import Allowance, Cause, ScriptCall
from simulator.virtual.world.threaded_node import ThreadedNode

TIME_LIMIT_S: Final = 7.0
"""The time limit of a script. It is longer than the timeouts of impatient clients."""

_NOMINAL_UNITS: Final = STEPS_MAX // STEPS_PER_UNIT
"""The units of work that the store counts for a stopped script, and again for a long one. They take no time."""


def steps_in(seconds: float, unit_s: float) -> int:
    """Return the number of Lua instructions that take this long, if a unit of work takes `unit_s`."""
    return round(seconds / unit_s * STEPS_PER_UNIT)


class VirtualSupervisor(NodeSupervisor):
    """The supervisor of one process. `record` writes a port's call to its trail."""

    def __init__(self, node: ThreadedNode, record: Callable[[str, str, object], None]) -> None:
        super().__init__(
            round(TIME_LIMIT_S * 1000),
            extends=False,
            clock=lambda: node.now() + node.handler_s,
            report=lambda _: None,
            address_of=lambda *_: None,
            record=record,
        )
        self._threads: Final = node
        self._steps_max, self._began_s = 0, 0.0

    def begin(self, call: ScriptCall, _left_s: float, /) -> Allowance:
        """Return the real allowance, in steps."""
        self._threads.send_output()
        self._began_s = self._threads.handler_s
        self._threads.world.first_scripts.setdefault(call.keys, self._threads.world.now)
        allowance = super().begin(call, TIME_LIMIT_S)
        seconds = TIME_LIMIT_S if allowance.seconds_max is None else allowance.seconds_max
        self._steps_max = min(steps_in(seconds, self._threads.unit_s), STEPS_MAX)
        commands_max = allowance.commands_max if self._steps_max else 0
        return replace(allowance, seconds_max=None, steps_max=self._steps_max, commands_max=commands_max)

    def end(self, commands: int, error: str, /, *, cause: Cause | None, is_long: bool) -> bool:  # noqa: ARG002
        """Measure the call. `is_long` depends on the real clock, so only the virtual one decides."""
        world, ended_s = self._threads.world, self._threads.handler_s
        if cause is None and ended_s < self._began_s + SHARED_BATCH_S:
            world.short_scripts.append((world.now, world.now + ended_s))
        if cause is Cause.TIME:
            self._threads.refund(_NOMINAL_UNITS - self._steps_max / STEPS_PER_UNIT)
        if is_recorded := super().end(commands, error, cause=cause, is_long=False):
            self._threads.refund(_NOMINAL_UNITS)
        return is_recorded
