"""Worker processes run batches, are recycled, are reported when they die, and do not outlive their parent."""

import multiprocessing
import os
import select
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from simulator.explore.campaign import workers as workers_module
from simulator.explore.campaign.batches import Result, code_digest
from simulator.explore.campaign.campaign import Campaign, Plan
from simulator.explore.campaign.workers import Processes, Work, WorkersError
from tests.simulator.explore.fake_workers import (
    FIFO_VARIABLE,
    end_the_process,
    fail,
    fake_batch,
    play_other_code,
    result,
)

pytestmark = pytest.mark.processes

ROOT = Path(__file__).resolve().parents[3]
PATIENCE_S = 60


def results_of(work: Work, plan: Plan, jobs: int = 2) -> list[Result]:
    campaign = Campaign(plan, Processes(jobs, work), code=code_digest(), poll=lambda: None, has_time=lambda: True)
    return list(campaign.results())


def test_two_fuzzing_worker_processes_give_the_same_results_as_one() -> None:
    found = results_of(fake_batch, Plan(first=0, count=30, batch_seeds=2))
    assert found == [result(seed, broken=seed % 10 == 7) for seed in range(30)]
    assert multiprocessing.active_children() == []


def test_fuzzing_worker_processes_are_recycled_after_a_number_of_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(workers_module, "_BATCHES_PER_POOL", 3)
    found = results_of(fake_batch, Plan(first=0, count=8, batch_seeds=1), jobs=1)
    assert [each.seed for each in found] == list(range(8))
    assert multiprocessing.active_children() == []


def test_fuzzing_worker_process_exit_is_a_one_line_error() -> None:
    with pytest.raises(WorkersError, match=r"^A worker process exited unexpectedly: .*\.$"):
        results_of(end_the_process, Plan(first=0, count=8), jobs=1)


def test_exception_in_a_fuzzing_batch_is_a_one_line_error() -> None:
    with pytest.raises(WorkersError, match=r"^A worker process failed: ArithmeticError: seven is not lucky\.$"):
        results_of(fail, Plan(first=0, count=8), jobs=1)


def test_fuzzing_worker_process_with_different_code_is_an_error() -> None:
    with pytest.raises(WorkersError, match="different code"):
        results_of(play_other_code, Plan(first=0, count=8), jobs=1)


def test_aborted_fuzzing_campaign_leaves_no_process_behind() -> None:
    campaign = Campaign(
        Plan(first=0, count=None),
        Processes(1, fake_batch),
        code=code_digest(),
        poll=lambda: None,
        has_time=lambda: True,
    )
    results = campaign.results()
    next(results)
    results.close()
    assert multiprocessing.active_children() == []


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux ends children with their parent")
def test_fuzzing_worker_process_exits_when_its_parent_is_killed(tmp_path: Path) -> None:
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    script = (
        "from simulator.explore.campaign.workers import Processes; "
        "from simulator.explore.campaign.batches import SeedBatch; "
        "from tests.simulator.explore.fake_workers import say_so_and_wait; "
        "Processes(1, say_so_and_wait).submit(SeedBatch(seeds=range(1))).result()"
    )
    guarded = f"if __name__ == '__main__':\n    {script}"
    (tmp_path / "parent.py").write_text(guarded)
    command = [sys.executable, str(tmp_path / "parent.py")]
    environment = os.environ | {FIFO_VARIABLE: str(fifo), "PYTHONPATH": str(ROOT)}
    with (
        subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as parent,
        fifo.open("rb", 0) as pipe,
    ):
        assert pipe.read(4) == b"here"
        parent.send_signal(signal.SIGKILL)
        parent.wait(PATIENCE_S)
        assert select.select([pipe], [], [], PATIENCE_S)[0], "the worker process is still running"
        assert pipe.read(4) == b""
