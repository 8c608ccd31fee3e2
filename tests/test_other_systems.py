"""What works without the modules of POSIX, and with the limits and units of macOS. Neither system itself is tested."""

import fcntl
import os
import resource
from types import SimpleNamespace

import pytest

from tests.other_systems import without_posix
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
