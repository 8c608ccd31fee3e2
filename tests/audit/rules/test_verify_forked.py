"""Parallel verification gives the same result as sequential verification."""

import json
import subprocess
import sys

import pytest

from audit.__main__ import main
from tests.audit import sealing, stories

pytestmark = pytest.mark.processes

BESIDE = """
import sys
from audit.__main__ import main
from audit.replaying.forked_task import can_fork_task
from audit.rules import verify
verify.PARALLEL_RECORDS_MIN = 0
assert can_fork_task()
sys.exit(main(["verify", sys.argv[1], "--json"]))
"""


@pytest.mark.parametrize("is_forged", [False, True])
def test_parallel_audit_verify_gives_the_same_verdict_as_sequential(is_forged: bool, tmp_path, capsys) -> None:
    stories.short(tmp_path)
    if is_forged:
        path = min(tmp_path.iterdir())
        lines = sealing.lines(path)
        number = next(at for at, line in enumerate(lines) if b'"type":"Append"' in line)
        lines[number] = lines[number].replace(b'"term":1', b'"term":2')
        sealing.write_sealed(path, lines)
    code = main(["verify", str(tmp_path), "--json"])
    beside = subprocess.run([sys.executable, "-c", BESIDE, str(tmp_path)], capture_output=True, text=True, check=False)
    assert (beside.returncode, beside.stderr) == (code, "")
    verdict = json.loads(beside.stdout)
    assert verdict == json.loads(capsys.readouterr().out)
    assert (code, len(verdict["divergences"])) == (int(is_forged), int(is_forged))


WORK = """
import os
from audit.replaying.forked_task import ForkedTask
first = os.getpid()
print(ForkedTask(lambda: os.getpid() != first).result())
print(ForkedTask(lambda: os._exit(7) if os.getpid() != first else "here").result())
try:
    ForkedTask(lambda: 1 // 0).result()
except ZeroDivisionError as error:
    print(error)
"""


def test_forked_audit_task_that_fails_is_rerun_in_the_parent_and_raises_there() -> None:
    done = subprocess.run([sys.executable, "-c", WORK], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines() == ["True", "here", "division by zero"]
    assert done.stderr == ""
