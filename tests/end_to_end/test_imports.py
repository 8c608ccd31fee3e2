"""A process imports only what its subcommand and options need, and a node imports nothing while it serves."""

import subprocess
import sys
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

import pytest
import redis

from tests.layout import ROOT
from tests.typed_raft.objects.waiting import wait_until
from typed_raft.launcher.ports import HOST, reserved_ports
from typed_raft.launcher.process import NodeProcess

pytestmark = pytest.mark.processes

IMPORT_TIME = (sys.executable, "-X", "importtime")
OPTIONAL = (
    *("cryptography", "email", "http", "prometheus_client", "redis", "urllib.request"),
    *("audit", "linearizability", "simulator", "server.console", "server.metrics_endpoint", "server.security.ca"),
    *("typed_raft.archive", "typed_raft.client", "typed_raft.import_export", "typed_raft.objects", "typed_raft.proxy"),
)
"""Modules and packages that neither a node with the default options nor an administrative command needs."""
NODE = ("actors", "kvstore", "server", "storage", "lupa", "pykka", "sqlite3")


def imported(output: str) -> list[str]:
    """The modules in the output of `-X importtime`."""
    return [line.rpartition("|")[2].strip() for line in output.splitlines() if line.startswith("import time:")]


def among(modules: Iterable[str], packages: Iterable[str]) -> list[str]:
    prefixes = tuple(f"{package}." for package in packages)
    return [module for module in modules if f"{module}.".startswith(prefixes)]


@pytest.mark.parametrize(
    ("command", "unneeded"),
    [
        ("node.py", ("kvstore", "protocol", "server")),
        ("-m typed_raft node", ("kvstore", "protocol", "server")),
        ("-m typed_raft status", NODE),
        ("-m typed_raft members", NODE),
    ],
)
def test_command_imports_no_optional_modules(command: str, unneeded: tuple[str, ...]) -> None:
    done = subprocess.run(
        [*IMPORT_TIME, *command.split(), "--help"], cwd=ROOT, capture_output=True, text=True, check=True
    )
    assert "msgspec" in imported(done.stderr)
    assert not among(imported(done.stderr), (*OPTIONAL, *unneeded))


@pytest.mark.parametrize(
    ("arguments", "own"),
    [
        (("-m", "typed_raft", "proxy", "--help"), "typed_raft.proxy"),
        (("-c", "from typed_raft import Lock, Replicated, connect; import typed_raft.asyncio"), "client_failover"),
    ],
)
def test_client_imports_no_code_of_a_node(arguments: tuple[str, ...], own: str) -> None:
    done = subprocess.run([*IMPORT_TIME, *arguments], cwd=ROOT, capture_output=True, text=True, check=True)
    assert among(imported(done.stderr), [own])
    assert not among(imported(done.stderr), NODE)


def test_plain_node_imports_no_optional_modules_and_nothing_while_it_serves(tmp_path: Path) -> None:
    """An import while serving would fail without free file descriptors, or load code of another release."""
    node = NodeProcess(tmp_path / "node")
    node.program = (*IMPORT_TIME, "-m", "typed_raft")
    with reserved_ports(1) as (port,), closing(node), redis.Redis(HOST, port) as client:
        node.run("--address", f"{HOST}:{port}")
        wait_until(lambda: "became leader" in node.output)
        at_start = imported(node.output)
        client.set("key", "value", ex=100)
        client.restore("copy", 0, client.dump("key"))
        assert client.eval("return cjson.encode(cmsgpack.unpack(cmsgpack.pack({1})))", 0) == b"[1]"
        assert client.info("everything")["role"] == "master"
        assert imported(node.output) == at_start
    assert "kvstore.wiring" in at_start
    assert not among(at_start, OPTIONAL)


def test_garbage_collector_is_enabled_again_when_the_subcommand_runs() -> None:
    program = (
        "import gc, typed_raft.cli.status as status; from typed_raft.command import main;"
        "status.main = lambda _: print(gc.isenabled(), gc.get_freeze_count() > 0); main()"
    )
    assert subprocess.check_output([sys.executable, "-c", program, "status"], cwd=ROOT, text=True) == "True True\n"
