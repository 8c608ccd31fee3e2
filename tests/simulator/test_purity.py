"""The simulator's core uses no clock, socket, process or unseeded randomness, so virtual time can drive it."""

from __future__ import annotations

import ast
import subprocess
import sys
from collections.abc import Iterable, Iterator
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
OURS = {"actors", "audit", "kvstore", "messages", "node", "recording", "server", "storage", "trail"}
REPLICA_PACKAGES = {"simulator.explore", "simulator.virtual"}
"""The simulator's packages that import the replica."""
IMPURE = (FORBIDDEN - {"pathlib"}) | {"concurrent", "datetime", "importlib", "queue", "random", "uuid"}
"""Modules that would make a virtual run depend on more than its seed; of `random`, all but the class Random."""
OUTER_SHELL = {
    "explore/campaign/arguments": {"os", "random"},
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
OUTER = {
    path.relative_to(PACKAGE).with_suffix("").as_posix(): path
    for path in sorted(PACKAGE.rglob("*.py"))
    if path.relative_to(PACKAGE).parts[0] not in {"explore", "virtual"}
}
"""All other modules, which do not import the replica."""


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


def imported_at_once(path: Path) -> set[str]:
    """Those that are imported with the file; not those that only a call needs."""

    def outside(node: ast.AST) -> Iterator[ast.AST]:
        for child in ast.iter_child_nodes(node):
            if not isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
                yield child
                yield from outside(child)

    return names_in(outside(ast.parse(path.read_text())))


def tops(names: Iterable[str]) -> set[str]:
    """The root packages of these modules, except for the network trail, which does not depend on any replica."""
    return {name.partition(".")[0] for name in names if not name.startswith("trail.network")}


def replica_packages(names: Iterable[str]) -> set[str]:
    return {".".join(name.split(".")[:2]) for name in names} & REPLICA_PACKAGES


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
def test_simulator_core_imports_no_io_and_no_replica_code(name: str) -> None:
    names = imports_of(path_of(name))
    assert tops(names) & FORBIDDEN == set()
    assert replica_packages(names) == set()


def test_simulator_core_includes_clients_network_script_and_verdict() -> None:
    parts = ("clients.clients", "network.network", "network.router", "run.script", "report.verdict", "run.links")
    assert {f"simulator.{name}" for name in parts} <= core_modules()


@pytest.mark.parametrize("name", OUTER)
def test_generic_simulator_modules_do_not_import_the_replica(name: str) -> None:
    """The exception is the module that reads our replicas' trails, and only on request."""
    assert tops(imports_of(OUTER[name])) & OURS == ({"audit"} if name == "report/trails" else set())


@pytest.mark.parametrize("name", INNER)
def test_only_the_simulators_virtual_time_modules_import_audit_and_none_imports_node(name: str) -> None:
    allowed = OURS - ({"node"} if name.startswith("virtual/") else {"node", "audit"})
    assert tops(imports_of(INNER[name])) & OURS <= allowed


def test_virtual_time_simulator_does_not_import_the_fuzzer() -> None:
    found = {name: replica_packages(imports_of(path)) for name, path in INNER.items() if name.startswith("virtual/")}
    assert {name for name, known in found.items() if "simulator.explore" in known} == set()


def test_only_three_simulator_modules_import_replica_code_and_they_do_so_lazily() -> None:
    found = {name: replica_packages(imports_of(path)) for name, path in OUTER.items()}
    assert {name: known for name, known in found.items() if known} == {
        "cli/arguments": {"simulator.explore", "simulator.virtual"},
        "cli/program": {"simulator.explore"},
        "cli/job": {"simulator.virtual"},
    }
    assert {name for name, path in OUTER.items() if replica_packages(imported_at_once(path))} == set()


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


def test_standard_library_modules_that_the_simulator_core_must_not_import_all_exist() -> None:
    assert (FORBIDDEN | IMPURE) - {"pykka"} <= sys.stdlib_module_names
