"""The place in a user's code at which a request of a machine has crashed. Only the trail gets it, never a reply."""

import inspect
import sys
import traceback
from pathlib import Path
from types import FrameType, TracebackType
from typing import Final, NamedTuple

from actors.machines.errors import MachineError
from actors.machines.machine import Kind, Machine
from messages.descriptions import describe_request

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})
_CHARACTERS_MAX: Final = 1_000


class Crash(NamedTuple):
    """A request whose outcome is an `error`, as the fields of the event `machine.failed`."""

    request: str
    error: str
    file: str
    line: int
    traceback: str


def crash_of(machine: Machine, kind: Kind, name: str, arguments: str, error: Exception) -> Crash:
    """Describe the exception that `Machine.execute` has returned.

    Its place is the innermost line of the user's own code. An invalid result has the first line of the method.
    """
    cls = machine.requests[name].cls
    code = getattr(inspect.unwrap(getattr(cls, "apply" if kind == "command" else "query")), "__code__", None)
    places = [(inspect.getfile(cls), 1) if code is None else (code.co_filename, code.co_firstlineno)]
    frames = list(traceback.walk_tb(stack_of(error)))
    for frame, line in frames:
        if frame.f_code.co_filename == places[0][0] or _is_users(frame):
            places.append((frame.f_code.co_filename, line))
    request = describe_request({"type": kind, "name": name, "arguments": arguments})
    said = str(error) if isinstance(error, MachineError) else repr(error)
    stack = "".join(traceback.StackSummary.extract(iter(frames[1:])).format())  # the first is `Machine.execute`
    file, line = places[-1]
    return Crash(request[:_CHARACTERS_MAX], said[:_CHARACTERS_MAX], file, line, stack[-10 * _CHARACTERS_MAX :])


def stack_of(error: BaseException) -> TracebackType | None:
    """Return the traceback of a crash. A ValueError after a change of the state is the cause of a MachineError."""
    cause = error.__cause__ if isinstance(error, MachineError) else None
    return (cause or error).__traceback__


def _is_users(frame: FrameType) -> bool:
    module, file = str(frame.f_globals.get("__name__")), Path(frame.f_code.co_filename)
    is_library = module.partition(".")[0] in sys.stdlib_module_names or not _INSTALLED.isdisjoint(file.parts)
    return file.suffix == ".py" and not is_library and not file.is_relative_to(Path(__file__).parent)
