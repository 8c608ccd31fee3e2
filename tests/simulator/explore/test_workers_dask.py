"""A Dask cluster gives the same results as local processes, and its failures are one-line errors."""

import importlib
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Protocol

import pytest

from simulator.explore.campaign.batches import BatchResult, Result, SeedBatch, code_digest
from simulator.explore.campaign.campaign import Campaign, Plan
from simulator.explore.campaign.workers import Pending, Processes, Work, Workers, WorkersError
from simulator.explore.campaign.workers_dask import Client, Dask
from tests.simulator.explore.fake_workers import Task, fail, fake_batch, play_other_code

pytestmark = [pytest.mark.processes, pytest.mark.filterwarnings("ignore")]  # the warnings come from distributed

PLAN = Plan(first=0, count=20, batch_seeds=3)


class Cluster(Protocol):
    scheduler_address: str

    def close(self) -> object: ...


class NewCluster(Protocol):
    def __call__(
        self, *, n_workers: int, threads_per_worker: int, processes: bool, dashboard_address: None
    ) -> Cluster: ...


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    new_cluster: NewCluster = importlib.import_module("distributed").LocalCluster
    cluster = new_cluster(n_workers=1, threads_per_worker=1, processes=False, dashboard_address=None)
    yield cluster.scheduler_address
    cluster.close()


def results_of(workers: Workers, plan: Plan = PLAN) -> list[Result]:
    campaign = Campaign(plan, workers, code=code_digest(), poll=lambda: None, has_time=lambda: True)
    return list(campaign.results())


def test_fuzzing_on_dask_gives_the_same_results_as_local_processes_for_fake_batches(address: str) -> None:
    assert results_of(Dask(address, fake_batch)) == results_of(Processes(1, fake_batch))


def test_fuzzing_on_dask_gives_the_same_results_as_local_processes_for_real_seeds(address: str) -> None:
    plan = Plan(first=1, count=4, batch_seeds=2)
    there, here = (results_of(workers, plan) for workers in (Dask(address), Processes(1)))
    assert [replace(each, cpu_s=0.0) for each in there] == [replace(each, cpu_s=0.0) for each in here]
    assert all(each.steps > 0 for each in there)


def test_dask_cluster_can_be_reused_after_an_aborted_fuzzing_campaign(address: str) -> None:
    results = Campaign(
        PLAN, Dask(address, fake_batch), code=code_digest(), poll=lambda: None, has_time=lambda: True
    ).results()
    next(results)
    results.close()
    assert len(results_of(Dask(address, fake_batch))) == 20


def test_failed_fuzzing_batch_on_dask_is_a_one_line_error(address: str) -> None:
    with pytest.raises(
        WorkersError, match=r"^The Dask workers at .* failed to finish a batch of seeds: seven is not lucky\.$"
    ):
        results_of(Dask(address, fail))


def test_late_dask_worker_with_different_code_is_detected_by_its_results(address: str) -> None:
    with pytest.raises(WorkersError, match=r"^A worker runs different code"):
        results_of(Dask(address, play_other_code))


def test_unreachable_dask_scheduler_is_a_one_line_error() -> None:
    with pytest.raises(
        WorkersError, match=r"^The Dask scheduler at tcp://127.0.0.1:9 cannot be reached within 0.2 s: .*\.$"
    ):
        Dask("tcp://127.0.0.1:9", timeout_s=0.2)


def test_invalid_dask_address_is_a_one_line_error() -> None:
    with pytest.raises(WorkersError, match=r"^The Dask scheduler at no://where cannot be reached within .*\.$"):
        Dask("no://where", timeout_s=0.2)


def test_fuzzing_on_dask_reports_a_missing_distributed_package(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "distributed", None)
    with pytest.raises(WorkersError, match=r"^--dask needs the package 'distributed', which is not installed; .*\.$"):
        Dask("tcp://127.0.0.1:9")


class FakeCluster:
    """A fake Dask cluster."""

    def __init__(self, codes: Mapping[str, str], *, lacks: str = "", workers: int = 1) -> None:
        self._codes = codes
        self._lacks = lacks
        self._workers = workers
        self.closed = False

    def submit(self, work: Work, batch: SeedBatch, /, *, pure: bool) -> Pending:
        assert not pure, "a resubmitted batch must run again"
        return Task(work, batch)

    def run(self, function: Callable[[], str], /) -> Mapping[str, str]:
        assert function is code_digest
        if self._lacks:
            raise Exception(self._lacks)  # noqa: TRY002 (as distributed does)
        return self._codes

    def wait_for_workers(self, n_workers: int, timeout: float) -> None:
        if self._workers < n_workers:
            raise TimeoutError

    def nthreads(self, *, callback_timeout: float) -> Mapping[str, int]:
        return {"a": 3, "b": 2}

    def close(self, timeout: float) -> None:
        self.closed = True

    def connect(self, address: str, /, *, timeout: float, set_as_default: bool) -> Client:
        return self


def test_dask_cluster_with_different_code_is_refused_before_any_run() -> None:
    cluster = FakeCluster({"a": code_digest(), "b": "other"})
    with pytest.raises(WorkersError, match=r"^A worker runs different code \(other\)"):
        Dask("tcp://there:1", connect=cluster.connect)
    assert cluster.closed


def test_dask_worker_that_cannot_import_the_program_is_a_one_line_error() -> None:
    cluster = FakeCluster({}, lacks="No module named 'simulator'")
    with pytest.raises(WorkersError, match=r"^A Dask worker cannot run this program .*\.$"):
        Dask("tcp://there:1", connect=cluster.connect)
    assert cluster.closed


def test_dask_scheduler_that_cannot_import_the_program_is_a_one_line_error() -> None:
    workers = Dask("tcp://there:1", connect=FakeCluster({"a": code_digest()}).connect)
    error = workers.explain(RuntimeError("Error during deserialization of the task graph. This frequently\noccurs"))
    assert str(error).startswith("The Dask scheduler at tcp://there:1 cannot import this program: start it in ")


def test_dask_cluster_without_workers_is_a_one_line_error() -> None:
    cluster = FakeCluster({}, workers=0)
    with pytest.raises(WorkersError, match=r"^The Dask scheduler at tcp://there:1 has no workers: .*\.$"):
        Dask("tcp://there:1", connect=cluster.connect)
    assert cluster.closed


def test_fuzzing_on_dask_queues_two_batches_per_thread() -> None:
    assert Dask("tcp://there:1", connect=FakeCluster({"a": code_digest()}).connect).capacity == 10


class Lost:
    """A batch whose worker left with the result: reading it blocks until `found`."""

    def __init__(self, found: threading.Event) -> None:
        self._found = found

    def add_done_callback(self, fn: Callable[[Pending], None], /) -> None:
        fn(self)

    def result(self) -> BatchResult:
        self._found.wait(10)
        raise TimeoutError


class AbandonedCluster(FakeCluster):
    """A cluster whose workers all leave as soon as a batch is submitted."""

    def __init__(self) -> None:
        super().__init__({"a": code_digest()})
        self.found = threading.Event()
        self._is_deserted = False

    def submit(self, work: Work, batch: SeedBatch, /, *, pure: bool) -> Pending:
        self._is_deserted = True
        return Lost(self.found)

    def nthreads(self, *, callback_timeout: float) -> Mapping[str, int]:
        return {} if self._is_deserted else super().nthreads(callback_timeout=callback_timeout)


class InterruptedLookError(Exception):
    pass


def test_wait_for_the_result_of_a_lost_dask_worker_can_be_interrupted() -> None:
    cluster = AbandonedCluster()
    looks = iter(range(3))

    def poll() -> None:
        if next(looks, None) is None:
            raise InterruptedLookError

    workers = Dask("tcp://there:1", connect=cluster.connect)
    with pytest.raises(InterruptedLookError):
        list(Campaign(PLAN, workers, code=code_digest(), poll=poll, has_time=lambda: True).results())
    assert cluster.closed
    cluster.found.set()


def test_loss_of_all_dask_workers_is_a_one_line_error() -> None:
    cluster = AbandonedCluster()
    with pytest.raises(WorkersError, match=r"^The Dask scheduler at tcp://there:1 has had no workers for 0.1 s: .*\.$"):
        results_of(Dask("tcp://there:1", timeout_s=0.1, connect=cluster.connect))
    cluster.found.set()
