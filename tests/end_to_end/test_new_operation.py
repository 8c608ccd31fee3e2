"""The recipe in CONTRIBUTING.md adds `delete` to a copy of the replica, which then stores, snapshots and replays it."""

import re
import shutil
import subprocess
import sys
import textwrap
import time

import pytest

from audit.rules.verify import INCOMPLETE
from tests.end_to_end import small_hub
from tests.end_to_end.launch import GENEROUS_S
from tests.layout import ROOT

pytestmark = pytest.mark.processes

IDS = ("0000", "0001", "0002")


def add_delete(code):
    for package in ROOT.glob("*/__init__.py"):
        if package.parent.name != "tests":
            shutil.copytree(
                package.parent, code / package.parent.name, ignore=shutil.ignore_patterns("__pycache__", "site")
            )
    shutil.copy(ROOT / "node.py", code)
    (code / ".venv").symlink_to(sys.prefix)
    recipe = (ROOT / "CONTRIBUTING.md").read_text("utf-8").partition("## Adding an operation")[2]
    message, effect, *_ = map(textwrap.dedent, re.findall(r"```python\n(.*?) *```", recipe, re.DOTALL))
    union, put = "WriteRequest: TypeAlias = Put", '            case "put":\n'
    for file, old, new in (
        ("messages/wire.py", union, f"{message}\n{union} | Delete"),
        ("messages/entry.py", 'Literal["put"', 'Literal["delete", "put"'),
        ("actors/key_values.py", put, textwrap.indent(effect, " " * 12) + put),
    ):
        text = (code / file).read_text("utf-8")
        assert old in text
        (code / file).write_text(text.replace(old, new), "utf-8")


def test_delete_from_the_recipe_survives_a_restart_and_replays(tmp_path, monkeypatch):
    add_delete(code := tmp_path / "code")
    monkeypatch.setattr(small_hub, "NODE", code / "node.py")
    environment = {"RAFT_DATA": "data", "RAFT_TRAIL": "trail", "RAFT_SNAPSHOT_ENTRIES": "4"}
    with small_hub.SmallHub(tmp_path, IDS, environment) as hub:
        for key in "abcdefg":
            hub.follow("0000", "put", f"put {key}", key=key, value=key)
        for key in "acdeg":
            assert hub.follow("0000", "delete", f"delete {key}", key=key)["result"] is True
        assert hub.follow("0000", "delete", "again", key="a")["result"] is False
        deadline = time.monotonic() + GENEROUS_S
        while not any(b"delete g" in path.read_bytes() for path in tmp_path.glob("trail/*.jsonl")):
            assert time.monotonic() < deadline, "no trail has recorded the requests"
            hub.follow("0000", "get", f"get {len(hub.answers)}", key="a")
        hub.restart(*IDS)
        assert "".join(hub.follow("0000", "get", f"get {key}", key=key)["value"] for key in "abcdefg") == "bf"
        hub.stop()
    command = [sys.executable, "-m", "audit", "verify", str(tmp_path / "trail")]
    done = subprocess.run(command, cwd=code, capture_output=True, text=True, timeout=GENEROUS_S, check=False)
    assert done.returncode == INCOMPLETE, done.stdout + done.stderr
    assert "The effect of 'delete' is unknown" in done.stdout


def test_last_step_of_the_recipe_sends_the_delete_in_play(tmp_path):
    add_delete(code := tmp_path / "code")
    recipe = (ROOT / "CONTRIBUTING.md").read_text("utf-8").partition("## Adding an operation")[2]
    script = re.search(r"printf '(.*)' \| typed-raft play --replica ./node.py", recipe)[1].replace("\\n", "\n")

    def run(*arguments, script=""):
        command = [sys.executable, "-m", "typed_raft", *arguments]
        return subprocess.run(command, input=script, cwd=code, capture_output=True, text=True, check=False)

    played = run("play", "--nodes", "3", "--replica", "./node.py", script=script)
    assert played.returncode == 0, played.stdout + played.stderr
    assert re.search("The reply has `(.*?)`", recipe)[1] in played.stdout
    assert '`get x`: "" (the key has no value)' in played.stdout
    assert "later reads were not judged for: x\n" in played.stdout
    assert run("audit", "verify").returncode == INCOMPLETE
