"""A rolling upgrade from release 0.3.0 to a class with timers."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from threading import Event

import pytest
from redis import ResponseError

import typed_raft
from tests.harness.faults import Faults
from tests.harness.nodes import Nodes, until
from tests.installed.counter import SOURCE, Counter
from tests.installed.releases import BEFORE_TIMERS, release_of
from tests.sizes import SOAK

pytestmark = [pytest.mark.processes, pytest.mark.skipif(not SOAK, reason="only in a soak run")]


def test_timers_are_refused_until_every_node_is_upgraded_and_then_run(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    older, stop, counts = release_of(BEFORE_TIMERS, tmp_path_factory.getbasetemp()), Event(), []
    (source := tmp_path / "counter.py").write_text(SOURCE)
    nodes = Nodes(tmp_path, options=("--objects", str(source)))
    newer = nodes.all[0].program
    for node in nodes.all:
        node.program = (str(older.folder / "bin" / "typed-raft"),)

    def add() -> None:
        while not stop.wait(0.02):
            counts.append(counter.add())

    def sets_timer() -> bool:
        with suppress(ResponseError):
            counter.ring_later(1)
            return True
        return False

    with nodes, typed_raft.connect(nodes.addresses, failover_timeout_s=90) as store, ThreadPoolExecutor() as pool:
        counter, faults = Counter.open(store, "main"), Faults(nodes)
        load = pool.submit(add)
        try:
            for node in nodes.all:
                with faults.applied("stop", node):
                    node.program = newer
                if node is not nodes.all[-1]:
                    nodes.transfer(node)
                    with pytest.raises(ResponseError, match="too new"):
                        counter.ring_later(0)
                    nodes.transfer(nodes.all[-1])
                    assert counter.rung == 0
        finally:
            stop.set()
        load.result()
        until(sets_timer, "timers are still refused")
        with faults.applied("kill", nodes.leader()):
            until(lambda: counter.rung, "the timer has not run")
        assert (counts, counter.rung) == (list(range(1, counter.count + 1)), 1)
