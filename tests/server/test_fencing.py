"""A lock holder may sleep past the expiry. The fencing token of examples/fencing.py stops its writes."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from itertools import pairwise
from random import Random

import pytest

from tests.harness.nodes import ROOT, Nodes
from tests.sizes import sized

pytestmark = pytest.mark.processes

ROUNDS = int(os.environ.get("FENCING_ROUNDS", "100"))
"""Number of writes to the file; each takes a fifth of a second on a busy machine."""

HANG_S = 120
"""Maximum time without a write."""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with Nodes(tmp_path_factory.mktemp("cluster")) as nodes:
        yield nodes


def written(path) -> list[tuple[int, int]]:
    """Return the token and the round count of each write, in order."""
    lines = path.read_text().splitlines() if path.exists() else []
    return [(int(holder), int(rounds or 0)) for holder, _, rounds in (line.partition(" ") for line in lines)]


def rounds_in(lines) -> int:
    return max((rounds for _, rounds in lines), default=0)


def is_out_of_order(lines) -> bool:
    return any(before[0] > after[0] for before, after in pairwise(lines))


def run_writers(nodes, path, how: str, is_enough: Callable[[list], bool]) -> list[tuple[int, int]]:
    """Let two processes write the file, pausing and killing them, until `is_enough` accepts the writes."""
    random, count, written_at = Random(how), 0, time.monotonic()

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
        while not is_enough(lines := written(path)):
            if len(lines) > count:
                count, written_at = len(lines), time.monotonic()
            assert time.monotonic() < written_at + HANG_S, "the writers are stuck"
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
    lines = run_writers(nodes, tmp_path / "file", "numbered", lambda lines: rounds_in(lines) >= rounds)
    assert lines[-1][1] >= rounds
    assert not is_out_of_order(lines)
    assert all(after[1] - before[1] in {0, 1} for before, after in pairwise(lines)), "no round is lost, or done twice"


def test_expired_lock_holder_writes_out_of_order_without_a_fencing_token(nodes, tmp_path) -> None:
    lines = run_writers(nodes, tmp_path / "file", "blind", lambda lines: is_out_of_order(lines) or len(lines) > 1000)
    assert is_out_of_order(lines)
