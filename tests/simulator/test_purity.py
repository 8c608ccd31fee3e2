"""The simulator's core uses no clock, socket, process or unseeded randomness, so virtual time can drive it."""

import ast
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parent.parent.parent / "simulator"
FORBIDDEN = {
    "asyncio",
    "multiprocessing",
    "os",
    "pathlib",
    "pykka",
    "secrets",
    "select",
    "selectors",
    "signal",
    "socket",
    "subprocess",
    "sys",
    "threading",
    "time",
}
OURS = {
    "actors",
    "audit",
    "client_failover",
    "protocol",
    "kvstore",
    "messages",
    "node",
    "recording",
    "server",
    "storage",
    "trail",
}
OURS |= {"node_process"}
REPLICA_PACKAGES = {"simulator.explore", "simulator.virtual"}
"""The simulator's packages that import the replica."""
IMPURE = (FORBIDDEN - {"pathlib"}) | {"concurrent", "datetime", "importlib", "queue", "random", "uuid"}
"""Modules that would make a virtual run depend on more than its seed; of `random`, all but the class Random."""
OUTER_SHELL = {
    "explore/campaign/arguments": {"random"},
    "explore/campaign/campaign": {"queue"},
    "explore/campaign/command": {"sys", "time"},
    "explore/campaign/batches": {"time"},
    "explore/campaign/progress": {"sys"},
    "explore/shrinking/command": {"sys", "time"},
    "explore/campaign/workers": {"concurrent", "multiprocessing", "signal", "sys"},
    "explore/campaign/workers_dask": {"concurrent", "importlib", "threading", "time"},
}
"""The I/O modules around virtual runs, and the impure modules that each may import."""
INNER = {
    path.relative_to(PACKAGE).with_suffix("").as_posix(): path
    for room in ("explore", "virtual")
    for path in sorted((PACKAGE / room).rglob("*.py"))
}


def names_in(nodes: Iterable[ast.AST]) -> set[str]:
    """Every module that these statements import, by its full name; of `random`, what is not seeded."""
    names: set[str] = set()
    for node in nodes:
        if isinstance(node, ast.Import):
            names.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module is not None:
            is_seeded = node.module == "random" and {alias.name for alias in node.names} == {"Random"}
            names.update(() if is_seeded else (node.module,))
    return names


def imports_of(path: Path) -> set[str]:
    """Every module that a file imports, wherever it does."""
    return names_in(ast.walk(ast.parse(path.read_text())))


def tops(names: Iterable[str]) -> set[str]:
    """The root packages of these modules."""
    return {name.partition(".")[0] for name in names}


def core_modules() -> set[str]:
    """The modules that a run consists of: what `simulator.run.run` and `simulator.report.report` import, and so on."""
    found: set[str] = set()
    waiting = ["simulator.run.run", "simulator.report.report"]
    while waiting:
        name = waiting.pop()
        if name not in found:
            found.add(name)
            waiting += [each for each in imports_of(path_of(name)) if each.startswith("simulator.")]
    return found


def path_of(name: str) -> Path:
    return PACKAGE / f"{name.removeprefix('simulator.').replace('.', '/')}.py"


@pytest.mark.parametrize("name", sorted(core_modules()))
def test_simulator_core_imports_no_io(name: str) -> None:
    assert tops(imports_of(path_of(name))) & FORBIDDEN == set()


def test_simulator_core_includes_clients_network_script_and_verdict() -> None:
    parts = ("clients.clients", "network.network", "network.router", "run.script", "report.verdict", "run.links")
    assert {f"simulator.{name}" for name in parts} <= core_modules()


@pytest.mark.processes
def test_importing_the_simulator_cli_loads_no_replica_code() -> None:
    unwanted = sorted((OURS - {"trail"}) | REPLICA_PACKAGES)
    script = f"import sys, simulator.cli.program; sys.exit(', '.join(sys.modules.keys() & set({unwanted})))"
    done = subprocess.run(
        [sys.executable, "-c", script], cwd=PACKAGE.parent, capture_output=True, text=True, check=False
    )
    assert done.stderr.strip() == ""


@pytest.mark.parametrize("name", INNER)
def test_virtual_time_code_uses_no_clock_socket_thread_or_unseeded_randomness(name: str) -> None:
    """The exceptions are commands, progress displays and worker processes."""
    assert tops(imports_of(INNER[name])) & IMPURE == OUTER_SHELL.get(name, set())


@pytest.mark.parametrize("name", INNER)
def test_every_random_generator_in_virtual_time_code_is_seeded(name: str) -> None:
    calls = [node for node in ast.walk(ast.parse(INNER[name].read_text())) if isinstance(node, ast.Call)]
    unseeded = [
        call for call in calls if isinstance(call.func, ast.Name) and call.func.id == "Random" and not call.args
    ]
    assert [call.lineno for call in unseeded] == []


def test_every_simulator_module_exempt_from_the_import_restrictions_exists() -> None:
    assert OUTER_SHELL.keys() <= INNER.keys()


def test_simulator_core_uses_only_seeded_random_generators() -> None:
    for name in core_modules():
        for node in ast.walk(ast.parse(path_of(name).read_text())):
            if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "random":
                assert node.attr == "Random", f"{name} uses random.{node.attr} in line {node.lineno}"
