"""What works without the modules of POSIX, and with the limits and units of macOS. Neither system itself is tested."""

import errno
import fcntl
import os
import resource
import shutil
import socket
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.layout import ROOT
from tests.other_systems import require_linux, run_in_imitation, without_posix
from util import systems


def test_soft_resource_limit_is_raised_although_the_hard_limit_is_infinite(monkeypatch) -> None:
    limits = [256, resource.RLIM_INFINITY]

    def setrlimit(_kind: int, new: tuple[int, int]) -> None:
        if not 0 <= new[0] <= 10_240:
            raise ValueError("current limit exceeds maximum limit")
        limits[:] = new

    monkeypatch.setattr(resource, "getrlimit", lambda _kind: tuple(limits))
    monkeypatch.setattr(resource, "setrlimit", setrlimit)
    systems.raise_file_limit()
    assert limits == [10_240, resource.RLIM_INFINITY]


def test_macos_reports_memory_in_bytes_and_needs_a_full_sync(monkeypatch) -> None:
    calls = []
    monkeypatch.setattr(systems, "sys", SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(resource, "getrusage", lambda _who: SimpleNamespace(ru_maxrss=2048))
    monkeypatch.setattr(os, "fsync", lambda _descriptor: None)
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda *arguments: calls.append(arguments))
    systems.full_sync(7)
    assert (systems.peak_memory_kb(), calls) == (2, [(7, 51)])


def test_failed_full_sync_on_macos_raises_unless_the_file_system_lacks_it(monkeypatch) -> None:
    monkeypatch.setattr(systems, "sys", SimpleNamespace(platform="darwin"))
    monkeypatch.setattr(os, "fsync", lambda _descriptor: None)
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    for number in (errno.ENOTSUP, errno.ENOTTY, errno.EINVAL):
        monkeypatch.setattr(fcntl, "fcntl", Mock(side_effect=OSError(number, "unsupported")))
        systems.full_sync(7)
    for number in (errno.EIO, errno.ENOSPC, errno.ENXIO):
        monkeypatch.setattr(fcntl, "fcntl", Mock(side_effect=OSError(number, "failed")))
        with pytest.raises(OSError, match="failed"):
            systems.full_sync(7)


@pytest.mark.processes
@pytest.mark.parametrize("command", ["start data", "demo", "node", "restore a b", "recover data", "simulate loss-5"])
def test_cli_commands_that_need_posix_say_so_on_other_systems(command) -> None:
    done = without_posix(*command.split())
    assert (done.returncode, systems.NEEDS_POSIX in done.stderr) == (2, True), done.stderr


@pytest.mark.processes
def test_simulations_and_audits_need_no_posix(tmp_path) -> None:
    for arguments in (
        ("simulate", "--virtual", "loss-5", "--seed", 1, "--trails", tmp_path / "trail", "--json", "-"),
        ("audit", "verify", tmp_path / "trail" / "loss-5-1"),
        ("audit", "summary", tmp_path / "trail" / "loss-5-1"),
        ("explore", "--seeds", 2, "--jobs", 2),
    ):
        done = without_posix(*arguments)
        assert done.returncode == 0, done.stderr
        assert done.stdout.startswith(("[", "{")) == ("--json" in arguments)


@pytest.mark.processes
def test_actor_tests_need_no_posix() -> None:
    done = run_in_imitation("without_posix", "pytest", ROOT / "tests/actors/consensus/test_votes.py")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.processes
@pytest.mark.repeat
def test_runtime_and_real_replicas_work_within_the_limits_of_macos() -> None:
    require_linux("the imitation of macOS")
    tests = ROOT / "tests/actors/runtime", ROOT / "tests/end_to_end/test_small_cluster.py"
    done = run_in_imitation("like_macos", "pytest", *tests)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "needs Linux" in done.stdout, "the imitation was not loaded"


@pytest.mark.processes
@pytest.mark.repeat
def test_demo_works_within_the_limits_of_macos() -> None:
    require_linux("the imitation of macOS")
    done = run_in_imitation("like_macos", "typed_raft", "demo", "--once")
    assert (done.returncode, done.stderr) == (0, ""), done.stdout


@pytest.mark.processes
@pytest.mark.parametrize("is_listening", [True, False])
def test_proxy_recognizes_an_activated_socket_on_macos(is_listening) -> None:
    require_linux("the imitation of macOS")
    shell = 'PYTHONPATH=tests/like_macos LISTEN_PID=$$ LISTEN_FDS=1 exec "$@" 3<&0'
    script = "from typed_raft.proxy.listeners import activated_sockets; (passed,) = activated_sockets()"
    command = ["sh", "-c", shell, "sh", sys.executable, "-c", script]
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        passed = listener if is_listening else client
        done = subprocess.run(command, stdin=passed, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0 if is_listening else "is not listening" in done.stderr, done.stderr


@pytest.mark.processes
@pytest.mark.skipif(not (shutil.which("git") and (ROOT / ".git").exists()), reason="needs git and a clone")
@pytest.mark.parametrize("name", ["Makefile", "node.py", "tools/make-environment"])
def test_git_for_windows_adds_no_carriage_returns(name) -> None:
    command = ["git", "-c", "core.autocrlf=true", "cat-file", "--filters", f"HEAD:{name}"]
    assert b"\r" not in subprocess.check_output(command, cwd=ROOT)
