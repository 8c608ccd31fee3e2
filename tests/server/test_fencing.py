"""A lock's holder may sleep past its end. With the number that docs/clients.md gives it, it then writes no more."""

import os
import signal
import subprocess
import sys
import time
from itertools import pairwise
from random import Random

import pytest

from benchmarks.support.nodes import READY_TIMEOUT_S, ROOT, Nodes
from tests.sizes import sized

pytestmark = pytest.mark.processes

ROUNDS = int(os.environ.get("FENCING_ROUNDS", "100"))
"""So often the file is written; a machine that is busy needs a fifth of a second for each."""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Nodes(tmp_path_factory.mktemp("cluster")) as nodes:
        yield nodes


def written(path) -> list[tuple[int, int]]:
    """Who has written the file, in order, and how many rounds there were by then."""
    lines = path.read_text().splitlines() if path.exists() else []
    return [(int(holder), int(rounds or 0)) for holder, _, rounds in (line.partition(" ") for line in lines)]


def worked(nodes, path, how: str, rounds: int) -> list[tuple[int, int]]:
    """Two processes write the file in turns, and are paused and killed, until there were so many rounds."""
    random, until = Random(how), time.monotonic() + READY_TIMEOUT_S + rounds

    def begun(place) -> subprocess.Popen:
        command = [
            sys.executable,
            "-m",
            "tests.server.lock_holder",
            str(place.port),
            str(path),
            str(random.random()),
            how,
        ]
        return subprocess.Popen(command, cwd=ROOT)

    places = [node.endpoint for node in nodes.all[:2]]
    holders = [begun(place) for place in places]
    try:
        while max((count for _, count in written(path)), default=0) < rounds and time.monotonic() < until:
            chosen = random.randrange(2)
            holders[chosen].send_signal(signal.SIGSTOP)
            time.sleep(random.uniform(0, 0.2))
            if random.random() < 0.1:
                holders[chosen].kill()
                holders[chosen].wait()
                holders[chosen] = begun(places[chosen])
            else:
                holders[chosen].send_signal(signal.SIGCONT)
            time.sleep(random.uniform(0, 0.5))
    finally:
        for holder in holders:
            holder.kill()
            holder.wait()
    return written(path)


def test_with_its_number_nobody_writes_whose_lock_has_run_out(nodes, tmp_path) -> None:
    rounds = sized(ROUNDS, sample=ROUNDS // 3)
    lines = worked(nodes, tmp_path / "file", "numbered", rounds)
    assert lines[-1][1] >= rounds
    assert all(before[0] <= after[0] for before, after in pairwise(lines))
    assert all(after[1] - before[1] in {0, 1} for before, after in pairwise(lines)), "no round is lost, or done twice"


def test_without_it_this_happens(nodes, tmp_path) -> None:
    lines = worked(nodes, tmp_path / "file", "blind", ROUNDS)
    assert any(before[0] > after[0] for before, after in pairwise(lines))
