"""A user's machine on real replicas."""

import json
import os
import shutil
import subprocess
import sys
import time

import pytest

from tests.end_to_end.launch import GENEROUS_S
from tests.end_to_end.small_hub import SmallHub
from tests.layout import ROOT
from typed_raft.command import main

pytestmark = pytest.mark.processes

IDS = ("0000", "0001", "0002")
NOTES = {"RAFT_MACHINE": "faulty:Notes", "RAFT_DATA": "data", "RAFT_TRAIL": "trail", "RAFT_SNAPSHOT_MARGIN": "0"}


@pytest.fixture
def source(tmp_path):
    return shutil.copy(ROOT / "tests/machines/faulty.py", tmp_path)


def command(hub, mid, name="Note", **arguments):
    reply = hub.insist("command", mid, within_s=GENEROUS_S, name=name, arguments=json.dumps(arguments))
    return json.loads(reply["result"])


def until_one_stops(hub, **request):
    """Keep the cluster busy, and return the exit code of the first replica that ends."""
    deadline = time.monotonic() + GENEROUS_S
    while time.monotonic() < deadline:
        hub.insist(mid=f"busy {len(hub.answers)}", within_s=1, **request)
        if codes := [each.poll() for each in hub.processes.values() if each.poll() is not None]:
            return codes[0]
    return None


@pytest.mark.usefixtures("source")
def test_invalid_request_gets_fail_and_a_reason(tmp_path):
    with SmallHub(tmp_path, IDS, NOTES) as hub:
        for number, (kind, fields, reason) in enumerate(
            [
                ("command", {"name": "Nöte"}, "Notes has no command 'Nöte'; it has the command Note"),
                ("query", {"name": "Note"}, "Notes has no query 'Note'"),
                ("command", {"name": "Note"}, "missing required field `text`"),
                ("command", {"name": "Note", "arguments": '{"text": "a", "txet": 1}'}, "no field 'txet'"),
                ("command", {"name": "Note", "arguments": {"text": "a"}}, "Expected `str`, got `object`"),
                ("command", {"name": "Stamp", "arguments": '{"loaded_at": 1}'}, "Stamp lacks the field 'at'"),
                ("command", {"name": "Stamp", "arguments": '{"at": 1}'}, "Stamp lacks the field 'loaded_at'"),
                ("put", {"key": "k", "value": "v"}, "takes only `command` and `query`"),
            ]
        ):
            reply = hub.request("0001", kind, f"m{number}", **fields)
            assert reply["type"] == "fail"
            assert reason in reply["reason"]
        assert "KeyError" in command(hub, "bug", "Make", mistake="KeyError")["error"]
        assert "result" in command(hub, "valid", text="a")


@pytest.mark.usefixtures("source")
def test_state_without_an_exact_snapshot_stops_the_replica_before_compaction(tmp_path, capfd):
    with SmallHub(tmp_path, IDS, NOTES | {"RAFT_SNAPSHOT_ENTRIES": "8"}) as hub:
        command(hub, "shared", "Make", mistake="shared")
        assert until_one_stops(hub, kind="command", name="Note", arguments='{"text": "a"}') == 1
    printed = capfd.readouterr().err
    assert "stopped: the state after entry 8 has no exact snapshot: Notes.others and Notes.texts are one" in printed
    assert "Traceback" not in printed


def test_replica_with_other_code_stops_and_says_why(source, tmp_path, capfd):
    with SmallHub(tmp_path, IDS, NOTES) as hub:
        hub.insist("query", "elected", within_s=GENEROUS_S, name="Ask", arguments='{"mistake": "result"}')
        hub.kill("0002")
        command(hub, "all others have loaded their code", text="a")
        text = (tmp_path / source).read_text("utf-8")
        (tmp_path / source).write_text(text.replace("append(self.text)", "insert(0, self.text)"), "utf-8")
        hub.restart("0002")
        assert until_one_stops(hub, kind="query", name="Ask", arguments='{"mistake": "result"}') == 1
        assert [name for name, each in hub.processes.items() if each.poll() is not None] == ["0002"]
    (line,) = (each for each in capfd.readouterr().err.splitlines() if " stopped: " in each)
    assert line.startswith("Replica 0002 stopped: entry ")
    assert "but this replica runs faulty:Notes@" in line


@pytest.mark.parametrize(
    ("written_by", "opened_by", "text"),
    [
        ("faulty:Notes", "", "the data belongs to a user's machine"),
        ("", "faulty:Notes", "the data belongs to the key-value map"),
        ("faulty:Notes", "edited:Notes", "but this replica runs edited:Notes@"),
    ],
)
def test_log_of_other_code_is_refused_before_the_replica_could_add_to_it(written_by, opened_by, text, tmp_path, capfd):
    original = (ROOT / "tests/machines/faulty.py").read_text("utf-8")
    (tmp_path / "faulty.py").write_text(original, "utf-8")
    (tmp_path / "edited.py").write_text(original + "EDITED = True\n", "utf-8")
    with SmallHub(tmp_path, IDS[:2], NOTES | {"RAFT_MACHINE": written_by}) as hub:
        if written_by:
            command(hub, "m", text="a")
        else:
            assert hub.insist("put", "m", within_s=GENEROUS_S, key="k", value="v")
            assert "name your machine in RAFT_MACHINE" in hub.request("0000", "query", "q", name="Ask")["reason"]
    with SmallHub(tmp_path, IDS[:2], NOTES | {"RAFT_MACHINE": opened_by}) as hub:
        assert [each.wait(GENEROUS_S) for each in hub.processes.values()] == [2, 2]
    assert text in capfd.readouterr().err


@pytest.mark.usefixtures("source")
def test_verify_finds_a_divergence_that_reached_no_reply_and_no_snapshot(tmp_path):
    with SmallHub(tmp_path, IDS, NOTES) as hub:
        assert command(hub, "m", "Make", mistake="clock") == {"result": 0}
        hub.stop()
    verify, environment = [sys.executable, "-m", "typed_raft", "audit", "verify", "trail"], os.environ | NOTES
    environment["PYTHONPATH"] = str(ROOT)
    done = subprocess.run(verify, cwd=tmp_path, env=environment, capture_output=True, encoding="utf-8", check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "has another state than a single copy" in " ".join(done.stdout.split())


def test_machine_survives_a_kill_and_a_snapshot_transfer_in_play_and_replays(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT), prepend=":")
    for name, value in {"MACHINE": "tests.machines.bank:Bank", "SNAPSHOT_ENTRIES": "4", "SNAPSHOT_MARGIN": "0"}.items():
        monkeypatch.setenv(f"RAFT_{name}", value)
    deposits = ["send Deposit name=żona amount=5"] * 9
    script = "\n".join(["kill 2", *deposits, "restart 2", *deposits, "kill leader", *["wait", "send Balances"] * 3])
    play = [sys.executable, "-m", "typed_raft", "play", "--nodes", "3", "--replica", str(ROOT / "node.py")]
    played = subprocess.run(play, input=script, capture_output=True, encoding="utf-8", check=False)
    assert played.returncode == 0, played.stdout + played.stderr
    assert '`send Balances`: ok {"żona": ' in played.stdout
    assert any(b'"snapshot.installed"' in each.read_bytes() for each in tmp_path.glob("runs/*/0002*.jsonl"))
    assert main(["audit", "verify"]) in {0, 3}  # a killed replica may not have written its last records
    assert "all match the trail" in capsys.readouterr().out
