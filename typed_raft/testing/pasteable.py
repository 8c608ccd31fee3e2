"""A failure of a machine as the source of a test."""

import ast
import inspect
import textwrap
from collections import Counter, defaultdict, deque
from contextlib import suppress
from dataclasses import fields, is_dataclass
from datetime import date, time, timedelta
from enum import Enum
from types import FunctionType
from typing import Final

from actors.machines.machine import Machine
from typed_raft.testing.trials import Failure


def as_test(machine: Machine, failure: Failure) -> str:
    """Return a test that fails as `failure` does. It passes once the bug is fixed, even if the fix is a refusal."""
    source = _Source()
    arguments = source.name(machine.cls)
    if failure.fault.invariant is not None:
        arguments += f", invariants=[{source.function(failure.fault.invariant)}]"
    requests = [source.value(machine.decode(*each.call)) for each in failure.steps if each.call is not None]
    lines = [f"cluster.submit({each})" for each in requests] or ["cluster.settle()"]
    test = (
        "def test_shrunk_failure() -> None:\n"
        f"    with VirtualCluster({arguments}) as cluster, suppress(RefusedError):"
        + "".join(f"\n        {each}" for each in lines)
    )
    imports = (f"from {module} import {', '.join(sorted(names))}" for module, names in sorted(source.imports.items()))
    return "\n\n\n".join(("\n".join(imports), *source.definitions, test))


class _Source:
    """Writes expressions, and collects the imports and definitions that they need."""

    def __init__(self) -> None:
        self.imports: Final = defaultdict[str, set[str]](set)
        self.imports["contextlib"].add("suppress")
        self.imports["typed_raft.machine"].add("RefusedError")
        self.imports["typed_raft.testing"].add("VirtualCluster")
        self.definitions: Final[list[str]] = []

    def name(self, named: type | FunctionType) -> str:
        if named.__module__ not in {"builtins", "__main__"}:
            self.imports[named.__module__].add(named.__qualname__.partition(".")[0])
        return named.__qualname__

    def value(self, value: object) -> str:  # noqa: PLR0911
        name = self.name(type(value))
        if isinstance(value, Enum):
            return f"{name}.{value.name}" if (value.name or "").isidentifier() else f"{name}({value.value!r})"
        if isinstance(value, date | time):
            return f"{name}.fromisoformat({value.isoformat()!r})"
        if isinstance(value, timedelta):
            return repr(value).removeprefix("datetime.")
        if is_dataclass(value):
            given = (f"{each.name}={self.value(getattr(value, each.name))}" for each in fields(value) if each.init)
            return f"{name}({', '.join(given)})"
        if isinstance(value, dict):
            pairs = ", ".join(f"{self.value(key)}: {self.value(each)}" for key, each in value.items())
            return f"Counter({{{pairs}}})" if isinstance(value, Counter) else f"{{{pairs}}}"
        if not isinstance(value, list | tuple | deque):
            return repr(value)
        items = ", ".join(map(self.value, value))
        if isinstance(value, deque):
            return f"deque([{items}], maxlen={value.maxlen})"
        return f"[{items}]" if isinstance(value, list) else f"({items}{',' * (len(value) == 1)})"

    def function(self, function: object) -> str:
        """Import a function, or else copy it. If neither is possible, leave a name for the user to define."""
        if not isinstance(function, FunctionType):
            return "the_invariant"
        if "<" not in function.__qualname__:
            return self.name(function)
        with suppress(OSError):
            if function.__name__ == "<lambda>":
                return _lambda_source(function)
            self.definitions.append(textwrap.dedent(inspect.getsource(function)).rstrip())
            return function.__name__
        return "the_invariant"


def _lambda_source(function: FunctionType) -> str:
    """Return the innermost lambda in the function's file whose body has all its instructions."""
    spans = [each for each in function.__code__.co_positions() if each[2] != each[3]]
    holders = [
        node
        for node in ast.walk(ast.parse("".join(inspect.findsource(function)[0])))
        if isinstance(node, ast.Lambda)
        and node.lineno == function.__code__.co_firstlineno
        and all(_holds(node.body, line or 0, column or 0) for line, _, column, _ in spans)
    ]
    return ast.unparse(holders[-1]) if holders else "the_invariant"


def _holds(node: ast.expr, line: int, column: int) -> bool:
    return (node.lineno, node.col_offset) <= (line, column) < (node.end_lineno or 0, node.end_col_offset or 0)
