"""`RAFT_LOG` in real processes: `node.py`, the server, and the simulator in virtual time."""

import json
import os
import signal
import subprocess
import sys
from contextlib import closing
from hashlib import sha256

import pytest
import redis

from tests.end_to_end.launch import PATIENT, ROOT, Launched, run
from tests.typed_raft.objects.waiting import wait_until
from typed_raft.command import main
from typed_raft.launcher.ports import HOST, reserved_ports
from typed_raft.launcher.process import NodeProcess

pytestmark = pytest.mark.processes

REFUSAL = "RAFT_LOG must be info or debug, not 'loud'.\n"


def test_replica_prints_deliveries_as_they_happen_even_without_a_trail(tmp_path):
    with Launched(tmp_path, {**PATIENT, "RAFT_LOG": "debug", "RAFT_TRAIL_LEVEL": "off"}) as replica:
        assert b"node.started" in replica.process.stderr.readline()
        assert any(b"type='Start'" in line for line in replica.process.stderr)
        assert replica.end(signal.SIGTERM)[0] == 0
    assert list(tmp_path.iterdir()) == []


def test_replica_refuses_an_invalid_log_level():
    done = run("9", "0000", "0001", environment={"RAFT_LOG": "loud"})
    assert (done.returncode, done.stderr) == (2, REFUSAL)


def test_server_prints_records_in_its_log_format_without_passwords(tmp_path, monkeypatch):
    monkeypatch.setenv("RAFT_LOG", "debug")
    passwords = ("first-of-the-file", "second-of-a-user", "third-in-a-transaction")
    (tmp_path / "password").write_text(passwords[0])
    node = NodeProcess(tmp_path / "node")
    with reserved_ports(1) as (port,), closing(node), redis.Redis(HOST, port, password=passwords[0]) as client:
        node.run("--address", f"{HOST}:{port}", "--password-file", str(tmp_path / "password"), "--log-format", "json")
        wait_until(lambda: "became leader" in node.output)
        client.execute_command("ACL", "SETUSER", "ann", "on", f">{passwords[1]}", "+@all", "~*")
        client.pipeline().execute_command("ACL", "SETUSER", "ann", f">{passwords[2]}").execute(raise_on_error=False)
        client.execute_command("ACL", "LIST")
        client.execute_command("AUTH", "ann", passwords[1])
        client.set("the last key", "value")
        wait_until(lambda: "the last key" in node.output)
        output = node.output
    assert "trail.record" in {json.loads(line)["event"] for line in output.split("\n")[:-1]}
    assert "Ignoring" not in output
    assert [each for each in passwords if each in output or sha256(each.encode()).hexdigest() in output] == []


def test_virtual_run_prints_its_events_and_refuses_an_invalid_level():
    def simulate(level):
        command = [sys.executable, "-m", "typed_raft", "simulate", "kill-leader", "--virtual", "--seed", "1"]
        environment = {**os.environ, "RAFT_LOG": level}
        return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)

    printed, refused = simulate("info"), simulate("loud")
    assert (printed.returncode, refused.returncode) == (0, 2)
    assert "role.changed" in printed.stderr
    assert "RAFT_LOG" not in printed.stderr
    assert refused.stderr.endswith(REFUSAL)


@pytest.mark.parametrize("command", ["explore --seed 1 --for 1s --jobs 1", "shrink 1"])
def test_fuzzer_does_not_count_an_invalid_level_as_a_failure(command, monkeypatch, capsys):
    monkeypatch.setenv("RAFT_LOG", "loud")
    assert main(command.split()) == 2
    assert capsys.readouterr().err == REFUSAL
