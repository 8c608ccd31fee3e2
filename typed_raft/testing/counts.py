"""How often each request of a machine has succeeded and been refused, and which lines have refused it."""

import dis
import linecache
import sys
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from types import TracebackType
from typing import Final

from actors.machines.machine import Machine
from simulator.virtual.checked_copy import Call

_INSTALLED: Final = frozenset({"site-packages", "dist-packages"})


@dataclass
class RequestCounts:
    """The executions of one class of requests."""

    succeeded: int = 0
    refused: int = 0
    lines: Counter[str] = field(default_factory=Counter)
    """The refusals by each of your lines that is no `raise`, such as a call of `min` or of `ip_address`."""


@dataclass(frozen=True)
class Exploration:
    """The counts of the requests that `explore` ran. Print them to see whether your generator reaches each one."""

    requests: dict[str, RequestCounts]
    """The counts of each request of the machine, by the name of its class."""

    def __str__(self) -> str:
        return "\n".join(
            f"{name}: {each.succeeded:,} succeeded, {each.refused:,} refused"
            + "".join(f"\n  {count:,} by {line}" for line, count in each.lines.most_common())
            for name, each in self.requests.items()
        )


class Tally:
    """Counts the requests of a machine."""

    def __init__(self, machine: Machine) -> None:
        self.exploration: Final = Exploration({name: RequestCounts() for name in machine.requests})
        self._package: Final = machine.cls.__module__.partition(".")[0]
        self._examples: Final[dict[str, str]] = {}
        self.has_command_succeeded = False

    def add(self, call: Call, refusal: ValueError | None) -> None:
        """Count one execution."""
        counts = self.exploration.requests[call.name]
        if refusal is None:
            counts.succeeded += 1
            self.has_command_succeeded |= call.kind == "command"
            return
        counts.refused += 1
        if (line := self._line(refusal)) is not None:
            counts.lines[line] += 1
            if call.kind == "command":
                self._examples.setdefault(call.name, f"{call} raises {refusal!r:.200} at {line}")

    def suspicion(self) -> str | None:
        """Describe a command of which one line that is no `raise` has refused every try."""
        for name, example in self._examples.items():
            counts = self.exploration.requests[name]
            if max(counts.lines.values()) == counts.succeeded + counts.refused:
                return (
                    f"{name} has never succeeded: {example}.\nEvery ValueError is a refusal, but that line is no "
                    f"`raise`. Fix it, or let the generator draw a request that passes it.\n{self.exploration}"
                )
        return None

    def _line(self, refusal: ValueError) -> str | None:
        """Return the user's innermost line in the traceback, unless that is the `raise` of this exception."""
        entries, entry = list[TracebackType](), refusal.__traceback__
        while entry is not None:
            entries.append(entry)
            entry = entry.tb_next
        own = next(filter(self._is_users, reversed(entries)), entries[-1])
        code = own.tb_frame.f_code
        if dis.opname[code.co_code[own.tb_lasti]] == "RAISE_VARARGS":
            return None
        source = linecache.getline(code.co_filename, own.tb_lineno).strip()
        return f"{Path(code.co_filename).name}:{own.tb_lineno}, `{source}`"

    def _is_users(self, entry: TracebackType) -> bool:
        package = entry.tb_frame.f_globals.get("__name__", "").partition(".")[0]
        is_installed = not _INSTALLED.isdisjoint(Path(entry.tb_frame.f_code.co_filename).parts)
        return package == self._package or not (is_installed or package in sys.stdlib_module_names)
