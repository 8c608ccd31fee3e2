"""A node as a real process: its log, the modes of its files, and the failure of a thread."""

import json
import os
import socket
import stat
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.harness.nodes import ROOT, free_ports
from tests.server.full_pipe import PATIENCE_S, fill

pytestmark = [pytest.mark.processes, pytest.mark.real_starts]

START = "import sys; from typed_raft.cli.start import main; sys.exit(main(sys.argv[1:]))"
FAILING_THREAD = f"from server.node_files import NodeFiles; NodeFiles._measure = lambda _: 1 / 0; {START}"
PATIENT_STOP = f"import server.process; server.process.STOP_ACTORS_S = {PATIENCE_S}"
FAILING_REPLICA = (
    "import sys, threading, node; wire = node.wire;"
    "node.wire = lambda *a, **k: (wire(*a, **k), threading.Thread(target=lambda: 1 / 0).start());"
    "node.main(sys.argv[1:])"
)


@contextmanager
def running(*command: object, **options) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([*map(str, command)], cwd=ROOT, umask=0, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def start(script: str, directory: Path, port: int, *more: str) -> tuple[object, ...]:
    return sys.executable, "-c", script, directory, "--address", f"127.0.0.1:{port}", *more


def events_until(process: subprocess.Popen[bytes], last: str) -> dict[str, dict]:
    events = {}
    while last not in events:
        line = json.loads(process.stderr.readline())
        events[line["event"]] = line
    return events


def open_to_others(directory: Path) -> list[Path]:
    return [path for path in directory.rglob("*") if stat.S_IMODE(path.stat().st_mode) & 0o077]


def test_first_start_and_restart_log_events_and_keep_files_private(tmp_path: Path) -> None:
    """One test for the log, the file modes and a half-close, so that they share two starts."""
    tmp_path.chmod(0o755)
    (port,) = free_ports(1)
    command = start(START, tmp_path, port, "--log-format", "json")
    with running(*command, stderr=subprocess.PIPE) as node:
        events = events_until(node, "leader.elected")
        assert events["node.starting"]["first_start"] is True
        assert (events["leader.elected"]["leader"], events["leader.elected"]["node"]) == ("0001", "0001")
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as client:
            client.sendall(b"RPUSH l x\r\n" * 1000)
            client.shutdown(socket.SHUT_WR)
            with client.makefile("rb") as replies:
                assert len(replies.readlines()) == 1000
        assert {"node.json", "raft.sqlite-wal", "0001.jsonl"} <= {path.name for path in tmp_path.rglob("*")}
        assert open_to_others(tmp_path) == []
    for path in tmp_path.rglob("*"):
        path.chmod(0o755 if path.is_dir() else 0o644)  # as earlier releases left them
    with running(*command, stderr=subprocess.PIPE) as node:
        assert events_until(node, "leader.elected")["node.starting"]["first_start"] is False
        assert open_to_others(tmp_path) == []
        node.terminate()
        assert events_until(node, "node.stopping")["node.stopping"]["signal"] == "SIGTERM"
        assert node.wait(PATIENCE_S) == 0


def test_a_thread_that_dies_stops_the_node_with_the_reason(tmp_path: Path) -> None:
    with running(
        *start(FAILING_THREAD, tmp_path, *free_ports(1), "--log-format", "json"), stderr=subprocess.PIPE
    ) as node:
        assert node.wait(PATIENCE_S) == 1
        failed = events_until(node, "node.failed")["node.failed"]
    assert (failed["level"], failed["thread"]) == ("critical", "space")
    assert failed["exception"].endswith("ZeroDivisionError: division by zero")


@pytest.mark.parametrize("program", ["start", "node.py"])
def test_a_thread_that_dies_stops_the_node_although_stderr_is_full(program: str, tmp_path: Path) -> None:
    (port,) = free_ports(1)
    replica = sys.executable, "-c", FAILING_REPLICA, port, "0000", "0001"
    command = start(FAILING_THREAD, tmp_path, port) if program == "start" else replica
    reading, writing = os.pipe()
    fill(writing)
    with running(*command, stderr=writing, env={**os.environ, "RAFT_TRAIL_LEVEL": "off"}) as node:
        assert node.wait(PATIENCE_S) == 1
    os.close(reading)
    os.close(writing)


def test_closed_standard_streams_are_not_reused_for_other_files(tmp_path: Path) -> None:
    script = (
        "import os, sys; from util.log_stream import open_standard_streams; open_standard_streams();"
        "print('lost'); print('lost', file=sys.stderr); sys.exit(os.open(os.devnull, os.O_RDONLY))"
    )
    with running("sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh", sys.executable, "-c", script) as process:
        assert process.wait(PATIENCE_S) == 3


@pytest.mark.parametrize("hangs", [False, True])
def test_sigterm_runs_on_stop_of_each_actor_but_does_not_wait_for_a_hung_one(tmp_path: Path, hangs: bool) -> None:
    hook = "time.sleep(3600)" if hangs else f"os.write(1, type(self).__name__.encode() + b' '); {PATIENT_STOP}"
    script = f"import os, time, pykka; pykka.Actor.on_stop = lambda self: {hook}; {START}"
    command = start(script, tmp_path / "data", *free_ports(1), "--log-format", "json")
    with running(*command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as node:
        events_until(node, "leader.elected")
        node.terminate()
        stopped, _ = node.communicate(timeout=PATIENCE_S)
    raft, control = b"Consensus ElectionTimer LogStore SocketReader", b"Archivers DataIntegrity Health NamedMaster"
    expected = b"" if hangs else b" ".join((raft, control, b"Passwords Gateway Store"))
    assert (node.returncode, sorted(stopped.split())) == (0, sorted(expected.split()))
