"""The examples of replicated objects, and the program of their tutorial, run as their texts say."""

import re
import signal
import subprocess
import sys
from contextlib import ExitStack

import pytest

from tests.layout import ROOT
from tests.typed_raft.objects.waiting import wait_until
from typed_raft.testing import LocalCluster
from typed_raft.testing.ports import reserved_ports
from util.installation import child_environment

pytestmark = pytest.mark.processes


def python(*words, cwd=ROOT / "examples"):
    return subprocess.run(
        [sys.executable, *words], cwd=cwd, env=child_environment(), capture_output=True, text=True, check=False
    )


def test_seat_reservation_example_does_not_sell_a_seat_twice():
    with LocalCluster(1, options=["--objects", f"{ROOT}/examples/seat_reservation.py"]) as cluster:
        assert python("seat_reservation.py", *cluster.addresses, "ann", "A1", "A2").stdout == "ann has A1 A2\n"
        assert python("seat_reservation.py", *cluster.addresses, "bob", "A3", "A2").stderr == "Sorry, A2 is taken.\n"


def test_three_copies_of_the_scheduler_example_run_each_job_once_and_survive_a_kill(tmp_path):
    def runs():
        return [int(line.split()[-1]) for line in output.read_text().splitlines()]

    with ExitStack() as stack:
        addresses = [f"127.0.0.1:{port}" for port in stack.enter_context(reserved_ports(3))]
        file, copies = stack.enter_context((output := tmp_path / "output").open("a")), []
        for number, address in enumerate(addresses):
            command = [sys.executable, ROOT / "examples/scheduler.py", f"data{number}", address, ",".join(addresses)]
            copies.append(
                stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=child_environment(), stdout=file))
            )
            stack.callback(copies[-1].kill)
        wait_until(runs)
        copies[0].kill()
        before = len(runs())
        wait_until(lambda: len(runs()) >= before + 2)
        copies[1].send_signal(signal.SIGINT)
        assert copies[1].wait(90) == 0
    assert len(set(runs())) == len(runs())


def test_code_of_the_replicated_objects_tutorial_runs(tmp_path):
    page = (ROOT / "docs/tutorial-objects.md").read_text("utf-8")
    files = re.findall(r"^```python\n# (\S+)\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    assert [name for name, _ in files] == ["bank.py", "test_bank.py", "pay.py", "app.py"]
    for name, code in files:
        (tmp_path / name).write_text(code)
    assert python("-c", "import app, test_bank; test_bank.test_overdraft_changes_nothing()", cwd=tmp_path).stderr == ""
    with LocalCluster(1, options=["--objects", f"{tmp_path}/bank.py"]) as cluster:
        code = re.sub(r"127\.0\.0\.1:700\d", cluster.addresses[0], dict(files)["pay.py"])
        assert python("-c", code, cwd=tmp_path).stdout == "1 5\n"
