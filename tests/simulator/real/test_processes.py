"""Replicas as processes: how they are started and ended, and that none is left behind."""

import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from simulator.real.processes import Process, ProgramError, command_of
from simulator.scenarios.ids import NodeId
from tests.other_systems import require_linux

pytestmark = pytest.mark.processes

Spawn = Callable[[str], Process]


@pytest.fixture
def spawn() -> Iterator[Spawn]:
    """Starts Python programs as replicas, and leaves none behind."""
    processes = []

    def start(program: str) -> Process:
        process = Process(NodeId("0000"), (sys.executable, "-u", "-c", program), os.environ)
        processes.append(process)
        return process

    yield start
    for process in processes:
        if process.poll() is None:
            process.kill()
        process.close()


def printed(process: Process, text: str) -> None:
    """Wait until the process has printed `text`."""
    limit = time.monotonic() + 30
    while text not in process.stdout.last_lines():
        assert time.monotonic() < limit
        process.drain()


def ended(process: Process) -> bool:
    limit = time.monotonic() + 30
    while process.poll() is None and time.monotonic() < limit:
        time.sleep(0.001)
    return process.poll() is not None


def test_simulator_reports_the_exit_code_and_last_output_of_an_exited_replica_process(spawn: Spawn) -> None:
    process = spawn("import sys; print('out'); print('first\\nlast', file=sys.stderr); sys.exit(7)")
    assert ended(process)
    how = process.poll()
    assert how is not None
    assert (how.code, how.last_words, how.took_ms, how.forced) == (7, "first\nlast", None, False)
    assert how.cpu_s is not None
    assert how.cpu_s > 0
    assert how.memory_peak_kb is not None
    assert how.memory_peak_kb > 1_000


def test_simulator_takes_a_replicas_last_output_from_stdout_when_stderr_is_empty(spawn: Spawn) -> None:
    process = spawn("print('only this')")
    assert ended(process)
    how = process.poll()
    assert how is not None
    assert how.last_words == "only this"


def test_simulator_ends_a_replica_process_by_sigterm_and_waits_for_it(spawn: Spawn) -> None:
    process = spawn("import time; print('up'); time.sleep(60)")
    printed(process, "up")
    began = time.monotonic()
    how = process.terminate(process.drain, grace_s=30)
    assert how.code == -signal.SIGTERM
    assert not how.forced
    assert how.took_ms is not None
    assert 0 < how.took_ms <= (time.monotonic() - began) * 1000


def test_simulator_kills_a_replica_process_that_ignores_sigterm_after_a_grace_period(spawn: Spawn) -> None:
    process = spawn("import signal, time; signal.signal(15, signal.SIG_IGN); print('up'); time.sleep(60)")
    printed(process, "up")
    how = process.terminate(process.drain, grace_s=0.1)
    assert how.forced
    assert how.code == -signal.SIGKILL


def test_simulator_can_terminate_a_paused_replica_process(spawn: Spawn) -> None:
    process = spawn("import time; print('up'); time.sleep(60)")
    printed(process, "up")
    process.pause()
    assert not process.terminate(process.drain, grace_s=30).forced


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_simulator_pauses_the_child_processes_of_a_replica_too(spawn: Spawn) -> None:
    process = spawn(
        "import signal, subprocess\n"
        "child = subprocess.Popen(['sleep', '60'])\n"
        "print(f'{child.pid} is up')\n"
        "signal.pause()"
    )
    printed(process, "is up")
    child = process.stdout.last_lines().split()[0]
    process.pause()
    limit = time.monotonic() + 30
    while "(stopped)" not in Path(f"/proc/{child}/status").read_text():
        assert time.monotonic() < limit
        time.sleep(0.01)


def test_simulator_does_not_block_a_replica_that_prints_much_and_keeps_only_the_end(spawn: Spawn) -> None:
    process = spawn("for n in range(100_000): print('line', n)\nprint('the end')")
    printed(process, "the end")
    assert len(process.stdout.tail) <= 16 * 4096


def test_simulator_terminates_the_child_processes_of_a_replica_with_it(spawn: Spawn) -> None:
    process = spawn(
        "import subprocess, sys, time\n"
        "child = subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(60)'])\n"
        "print(f'{child.pid} is up')\n"
        "time.sleep(60)"
    )
    printed(process, "is up")
    child = int(process.stdout.last_lines().split()[0])
    process.terminate(process.drain)
    limit = time.monotonic() + 30
    while is_running(child):
        assert time.monotonic() < limit


def is_running(pid: int) -> bool:
    """Whether a process runs; one that has ended and was not waited for yet does not."""
    require_linux("/proc")
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_simulator_knows_the_cpu_time_of_a_running_replica_process(spawn: Spawn) -> None:
    require_linux("/proc")
    process = spawn("sum(range(3_000_000)); print('up'); import time; time.sleep(60)")
    printed(process, "up")
    cpu_s = process.cpu_s()
    assert cpu_s is not None
    assert 0 < cpu_s < 10


def test_replica_executable_of_an_unknown_format_is_a_one_line_error(tmp_path: Path) -> None:
    program = tmp_path / "broken"
    program.write_bytes(b"nothing that can run\0")
    program.chmod(0o755)
    with pytest.raises(ProgramError, match="cannot start the program: exec format error"):
        Process(NodeId("0000"), command_of(program), os.environ)
