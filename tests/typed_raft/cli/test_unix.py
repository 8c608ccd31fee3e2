"""Signals, pipes, volumes and printed command lines, with one real node."""

import os
import shlex
import signal
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.harness.nodes import ROOT, free_ports
from tests.other_systems import without_posix
from typed_raft.cli import restore

pytestmark = pytest.mark.processes

COMMAND = [sys.executable, "-m", "typed_raft"]


@contextmanager
def node(*arguments: object, until: str, before: tuple[str, ...] = ()) -> Iterator[subprocess.Popen[str]]:
    command = [*before, *COMMAND, "start", *map(str, arguments)]
    with subprocess.Popen(command, cwd=ROOT, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stderr is not None
            assert any(until in line for line in process.stderr)
            yield process
        finally:
            process.kill()


def status_of(url: str) -> int:
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        error.close()
        return error.code


def test_node_waiting_for_its_peers_answers_probes_and_ends_on_sigterm_as_pid_1(tmp_path) -> None:
    before = ("unshare", "--map-root-user", "--pid", "--fork", "--kill-child")
    if sys.platform != "linux" or subprocess.run([*before, "true"], check=False).returncode:
        pytest.skip("needs a PID namespace")
    own, other, metrics = (f"127.0.0.1:{port}" for port in free_ports(3))
    options = ("--address", own, "--cluster", f"{own},{other}", "--metrics", metrics)
    with node(tmp_path, *options, until="Waiting", before=before) as outer:
        assert [status_of(f"http://{metrics}/{path}") for path in ("livez", "readyz")] == [200, 503]
        with open(f"/proc/{outer.pid}/task/{outer.pid}/children", encoding="ascii") as children:  # noqa: PTH123
            os.kill(int(children.read()), signal.SIGTERM)
        assert outer.wait(60) == 143


def test_backup_can_be_piped_into_a_restore_on_a_new_volume(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", f"127.0.0.1:{free_ports(1)[0]}")
    with node(tmp_path / "data", until="became leader") as process:
        backup = subprocess.run([*COMMAND, "backup", "-"], cwd=ROOT, capture_output=True, check=True).stdout
        for arguments in (["status"], ["members"], ["backup", tmp_path / "file"]):
            done = without_posix(*arguments)
            assert done.returncode == 0, done.stderr
        process.send_signal(signal.SIGHUP)
        assert process.wait(60) == 0
    volume = tmp_path / "a volume"
    (volume / "lost+found").mkdir(parents=True)
    for content, code in ((backup[:-3], 2), (backup, 0)):  # a failed attempt does not block the next
        (tmp_path / "piped").write_bytes(content)
        with (tmp_path / "piped").open(encoding="utf-8") as piped:
            monkeypatch.setattr(sys, "stdin", piped)
            assert restore.main(["-", str(volume)]) == code
    advice = capsys.readouterr().out.partition("one node, run: ")[2].splitlines()[0]
    assert shlex.split(advice) == ["typed-raft", "start", str(volume)]
