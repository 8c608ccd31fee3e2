"""After a kill or a disk failure at any moment, all acknowledged writes are there, and at most one step more."""

import itertools
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest

from messages.versions import JOURNALS
from storage.schema import VERSION
from tests.layout import ROOT
from tests.sizes import sized
from tests.storage.contract import Kept, Model
from tests.storage.places import found_in
from tests.storage.writer import FAILED_TWICE, steps, write

pytestmark = [pytest.mark.processes, pytest.mark.parametrize("version", [VERSION, JOURNALS])]

KILLS = 8


def started(directory: Path, seed: int, *more: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-m", "tests.storage.writer", str(directory), str(seed), *more]
    return subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)


def lives(before: Kept, seed: int, acknowledged: int) -> tuple[Kept, Kept]:
    """Return the expected state after that many steps from `before`, and after one more, unacknowledged step."""
    model = Model(before)
    found = [before]
    for step in itertools.islice(steps(seed, before), acknowledged + 1):
        write(step, model)
        model.sync()
        found.append(model.restart())
    return found[-2], found[-1]


def test_acknowledged_writes_survive_a_killed_process(tmp_path: Path, version: int) -> None:
    """The seed picks the number of acknowledgements; the kill comes at an arbitrary moment after them."""
    dice = Random(5)
    before = found_in(tmp_path, version)
    for seed in range(sized(KILLS)):
        assert before is not None
        process = started(tmp_path, seed, str(version))
        assert process.stdout is not None
        lines = [process.stdout.readline() for _ in range(dice.randint(1, 60))]
        process.kill()
        lines += process.stdout.readlines()
        process.wait()
        process.stdout.close()
        found = found_in(tmp_path, version)
        assert found in lives(before, seed, len(lines))
        before = found


def test_acknowledged_writes_survive_a_disk_failure(tmp_path: Path, version: int) -> None:
    """A file size limit causes an error that is not a full disk, so nothing is retried."""
    before = found_in(tmp_path, version)
    assert before is not None
    for seed, bytes_max in enumerate((50_000, 123_456, 300_001)):
        process = started(tmp_path, seed, str(version), str(bytes_max))
        said, _ = process.communicate(timeout=60)
        *acknowledged, last = said.splitlines()
        assert last == FAILED_TWICE
        assert process.returncode == 0
        found = found_in(tmp_path, version)
        assert found in lives(before, seed, len(acknowledged))
        assert found is not None
        before = found
