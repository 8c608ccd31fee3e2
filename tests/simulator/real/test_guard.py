"""No replica outlives a killed simulator, however a script has started it."""

import os
import select
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from simulator.real.guard import Guard
from simulator.real.processes import Process
from tests.layout import ROOT
from tests.other_systems import require_linux
from tests.typed_raft.objects.waiting import wait_until

pytestmark = pytest.mark.processes

HANG_S = 60
REPLICA = "import os, time\nalive = open('alive', 'wb', 0)\nalive.write(b'%d\\n' % os.getpid())\ntime.sleep(120)\n"
WRAPPERS = {
    "child": "{}",
    "pipeline": "{} | cat",
    "no environment": "env -i {}",
    "own group": "timeout 120 {}",
    "daemon": '(setsid {} "$@" &); sleep 120',
}


@pytest.fixture
def replicas(tmp_path, monkeypatch):
    """Functions that await replicas, and their end. Each replica holds a named pipe open, and writes its ID to it."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "mine.py").write_text(REPLICA)
    os.mkfifo("alive")
    alive, running = os.open("alive", os.O_RDONLY | os.O_NONBLOCK), []

    def read():
        assert select.select([alive], [], [], HANG_S)[0], f"still running: {running}"
        return os.read(alive, 4096)

    def started(count):
        with open("alive", "wb"):  # noqa: PTH123  # a pipe without a writer may count as ended
            while len(running) < count:
                running.extend(map(int, read().split()))
        return running

    def ended():
        assert read() == b""
        running.clear()

    yield started, ended
    for each in running:
        with suppress(ProcessLookupError):
            os.kill(each, signal.SIGKILL)
    os.close(alive)


def script(wrapper, tmp_path, then="true"):
    if wrapper in {"own group", "daemon"}:
        require_linux("finding a process outside its group needs /proc")
    (tmp_path / "run").write_text(f"#!/bin/sh\n{WRAPPERS[wrapper].format(f'{sys.executable} -S mine.py')}\n{then}\n")
    (tmp_path / "run").chmod(0o755)
    return "./run"


@pytest.mark.parametrize(
    ("words", "wrapper"),
    [
        *(("simulate kill-leader", each) for each in WRAPPERS),
        ("play", "daemon"),
        ("grade election", "child"),
        ("grade election --protocol maelstrom", "own group"),
    ],
)
def test_replicas_end_with_a_simulator_whose_group_is_killed(words, wrapper, replicas, tmp_path):
    started, ended = replicas
    command = [sys.executable, "-m", "typed_raft", *words.split(), "--replica", script(wrapper, tmp_path)]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "TMPDIR": str(tmp_path)}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.DEVNULL}
    with subprocess.Popen(command, env=environment, process_group=0, **pipes) as simulator:
        try:
            os.kill(started(5)[0], signal.SIGSTOP)
        finally:
            os.killpg(simulator.pid, signal.SIGKILL)
    ended()


def test_crash_ends_a_replica_that_a_script_has_started_in_another_group(replicas, tmp_path):
    started, ended = replicas
    process = Process("0000", [script("own group", tmp_path)], os.environ)
    try:
        started(1)
    finally:
        process.crash()
        process.close()
    ended()


def test_group_that_has_ended_gets_no_signal_because_its_id_can_be_reused(replicas, tmp_path, monkeypatch):
    started, ended = replicas
    process, signalled = Process("0000", [script("own group", tmp_path, then="sleep 120")], os.environ), []
    try:
        group = os.getpgid(started(1)[0])
        process.pause()
        process.resume()
        os.killpg(group, signal.SIGKILL)
        ended()
        wait_until(lambda: not Path(f"/proc/{group}").exists())
        killpg = os.killpg
        monkeypatch.setattr(os, "killpg", lambda each, number: (signalled.append(each), killpg(process.pid, number)))
        process.pause()
    finally:
        process.crash()
        process.close()
    assert set(signalled) == {process.pid}


def test_daemon_that_a_replica_has_started_outlives_its_crash_and_the_run(replicas, tmp_path):
    require_linux("finding a process outside its group needs /proc")
    started, ended = replicas
    guard = Guard(["0000"])
    process = Process("0000", ["sh", "-c", f"setsid {sys.executable} -S mine.py; true"], os.environ | guard.environment)
    try:
        (daemon,) = started(1)
    finally:
        process.crash()
        process.close()
        guard.close()
    os.kill(daemon, signal.SIGSTOP)  # a killed process would never stop
    wait_until(lambda: "T (stopped)" in Path(f"/proc/{daemon}/status").read_text())
    os.kill(daemon, signal.SIGKILL)
    ended()


def test_guard_spares_the_processes_of_other_runs_and_groups_that_it_no_longer_watches():
    require_linux("finding a process outside its group needs /proc")
    guard = Guard(["0000"])
    ((name, mark),) = guard.environment.items()
    variables = [{name: mark}, {}, {name: "0" * len(mark)}, {name: f"{mark}0"}, {f"X{name}": mark}]
    own, *others = (subprocess.Popen(["sleep", "120"], env=os.environ | each, process_group=0) for each in variables)
    try:
        guard.watch([others[0].pid])
        guard.watch([])
        guard.close()
    finally:
        for each in (own, *others):
            each.terminate()
    assert [each.wait() for each in (own, *others)] == [-signal.SIGKILL, *[-signal.SIGTERM] * len(others)]
