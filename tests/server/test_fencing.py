"""A lock holder may sleep past the expiry. The fencing token of docs/clients.md then stops its writes."""

import os
import signal
import subprocess
import sys
import time
from itertools import pairwise
from random import Random

import pytest

from tests.harness.nodes import READY_TIMEOUT_S, ROOT, Nodes
from tests.sizes import sized

pytestmark = pytest.mark.processes

ROUNDS = int(os.environ.get("FENCING_ROUNDS", "100"))
"""Number of writes to the file; each takes a fifth of a second on a busy machine."""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Nodes(tmp_path_factory.mktemp("cluster")) as nodes:
        yield nodes


def written(path) -> list[tuple[int, int]]:
    """Return the token and the round count of each write, in order."""
    lines = path.read_text().splitlines() if path.exists() else []
    return [(int(holder), int(rounds or 0)) for holder, _, rounds in (line.partition(" ") for line in lines)]


def run_writers(nodes, path, how: str, rounds: int) -> list[tuple[int, int]]:
    """Let two processes write the file, pausing and killing them, until the given number of rounds."""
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


def test_fencing_token_blocks_writes_after_the_lock_expired(nodes, tmp_path) -> None:
    rounds = sized(ROUNDS, sample=ROUNDS // 3)
    lines = run_writers(nodes, tmp_path / "file", "numbered", rounds)
    assert lines[-1][1] >= rounds
    assert all(before[0] <= after[0] for before, after in pairwise(lines))
    assert all(after[1] - before[1] in {0, 1} for before, after in pairwise(lines)), "no round is lost, or done twice"


def test_expired_lock_holder_writes_out_of_order_without_a_fencing_token(nodes, tmp_path) -> None:
    lines = run_writers(nodes, tmp_path / "file", "blind", ROUNDS)
    assert any(before[0] > after[0] for before, after in pairwise(lines))
