"""Workers on a Dask cluster, which spread seed batches over several machines.

The optional package `distributed` is imported only when a scheduler address is given.

Run `pip install distributed`, and then these commands in a checkout:

    PYTHONPATH=. dask scheduler
    PYTHONPATH=. dask worker tcp://HOST:8786 --nworkers auto --nthreads 1   # on each machine
    typed-raft explore --for 2h --dask tcp://HOST:8786

Instead of using checkouts, you can install `typed-raft` on every machine and omit `PYTHONPATH`. All workers must run
the same code, so do not mix the two ways. Workers may join and leave at any time.
"""

import importlib
import logging
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from typing import Final, Protocol

from simulator.explore.campaign.batches import BatchResult, SeedBatch, code_digest, run_batch
from simulator.explore.campaign.campaign import code_mismatch
from simulator.explore.campaign.workers import Pending, Work, WorkersError
from util.installation import IS_CHECKOUT, ROOT

_TIMEOUT_S: Final = 10
_BATCHES_PER_THREAD: Final = 2
"""In-flight batches per worker thread, so that no thread idles between batches."""
_POLL_INTERVAL_S: Final = 1.0
_LOGGERS: Final = ("distributed", "distributed.client")
_START_IT: Final = (
    f"start it in {ROOT}, with the Python of this environment and PYTHONPATH=. set"
    if IS_CHECKOUT
    else "start it in an environment that has the same version of typed-raft installed"
)


class Client(Protocol):
    """The subset of `distributed.Client` that this module uses."""

    def submit(self, work: Work, batch: SeedBatch, /, *, pure: bool) -> Pending:
        """Schedule `work(batch)` on a worker."""

    def run(self, function: Callable[[], str], /) -> Mapping[str, str]:
        """Call `function` on every worker, and return the results by worker address."""

    def wait_for_workers(self, n_workers: int, timeout: float) -> object:
        """Wait until `n_workers` workers are connected, or raise `TimeoutError`."""

    def nthreads(self, *, callback_timeout: float) -> Mapping[str, int]:
        """Return each worker's thread count, or raise `TimeoutError` after `callback_timeout` seconds."""

    def close(self, timeout: float) -> object:
        """Disconnect from the cluster, which discards this client's pending tasks."""


class Connect(Protocol):
    """The signature of the `distributed.Client` constructor."""

    def __call__(self, address: str, /, *, timeout: float, set_as_default: bool) -> Client:
        """Connect to a scheduler. Raises `OSError` (including `TimeoutError`), or `ValueError` for an invalid
        address.
        """


class Dask:
    """The workers of the Dask scheduler at `address`, including those that join later.

    Calls to the cluster can block forever if a worker leaves with a result, so results are fetched on background
    threads. After `timeout_s` without any worker, in-flight batches fail with `WorkersError`.
    """

    def __init__(
        self, address: str, work: Work = run_batch, *, timeout_s: float = _TIMEOUT_S, connect: Connect | None = None
    ) -> None:
        self._address: Final = address
        self._work: Final = work
        self._timeout_s: Final = timeout_s
        self._client: Final = _connected(connect or _distributed(), address, timeout_s)
        self._in_flight: Final[set[Future[BatchResult]]] = set()
        self._left: Final = threading.Event()
        try:
            self._check_workers()
            self._threads = self._count_threads()
        except BaseException:
            self.close(at_once=True)
            raise
        threading.Thread(target=self._watch, daemon=True).start()

    @property
    def capacity(self) -> int:
        """Number of in-flight batches that keeps the currently connected workers busy."""
        return _BATCHES_PER_THREAD * max(1, self._threads)

    def submit(self, batch: SeedBatch) -> Future[BatchResult]:
        """Queue a batch for any free Dask worker."""
        result = Future[BatchResult]()
        self._in_flight.add(result)
        result.add_done_callback(self._in_flight.discard)

        def fetch(there: Pending) -> None:
            threading.Thread(target=_fetch, args=(there, result), daemon=True).start()

        self._client.submit(self._work, batch, pure=False).add_done_callback(fetch)
        return result

    def explain(self, error: Exception) -> WorkersError:
        """Translate the cluster's error for a failed batch into an error for the user."""
        if isinstance(error, WorkersError):
            return error
        what = (str(error) or type(error).__name__).partition("\n")[0].rstrip(". ")
        if "deserializ" in what:
            return WorkersError(f"The Dask scheduler at {self._address} cannot import this program: {_START_IT}.")
        return WorkersError(f"The Dask workers at {self._address} failed to finish a batch of seeds: {what}.")

    def close(self, *, at_once: bool) -> None:
        """Disconnect from the cluster. Its workers keep running, and results of in-flight batches are discarded."""
        del at_once
        self._left.set()
        self._client.close(timeout=self._timeout_s)

    def _watch(self) -> None:
        """Track the number of worker threads, and fail in-flight batches when there have been no workers for
        too long.
        """
        seen_at = time.monotonic()
        while not self._left.wait(_POLL_INTERVAL_S):
            self._threads = self._count_threads()
            if self._threads:
                seen_at = time.monotonic()
            elif time.monotonic() - seen_at > self._timeout_s:
                gone = WorkersError(
                    f"The Dask scheduler at {self._address} has had no workers for {self._timeout_s:g} s: "
                    f"start some with 'dask worker {self._address}', and explore again."
                )
                for result in tuple(self._in_flight):
                    _fail(result, gone)

    def _count_threads(self) -> int:
        """Return the total number of worker threads, or 0 if the scheduler does not respond."""
        try:
            return sum(self._client.nthreads(callback_timeout=self._timeout_s).values())
        except Exception:  # noqa: BLE001 (a lost scheduler shows in many ways)
            return 0

    def _check_workers(self) -> None:
        """Check before the first batch that workers exist, can import this program, and run the same code."""
        try:
            self._client.wait_for_workers(1, timeout=self._timeout_s)
        except TimeoutError:
            raise WorkersError(
                f"The Dask scheduler at {self._address} has no workers: start some with 'dask worker {self._address}'."
            ) from None
        try:
            codes = self._client.run(code_digest)
        except Exception as error:  # noqa: BLE001 (an import that fails on a worker comes back as a plain Exception)
            raise WorkersError(f"A Dask worker cannot run this program ({error}): {_START_IT}.") from None
        for code in codes.values():
            if code != code_digest():
                raise code_mismatch(code, code_digest())


def _fetch(there: Pending, result: Future[BatchResult]) -> None:
    """Copy a finished task's result or exception from the cluster into `result`. This may block indefinitely."""
    try:
        played = there.result()
    except Exception as error:  # noqa: BLE001 (the future passes the exception on)
        _fail(result, error)
    else:
        with suppress(InvalidStateError):
            result.set_result(played)


def _fail(result: Future[BatchResult], error: Exception) -> None:
    """Fail `result` with `error`, unless it is already complete."""
    with suppress(InvalidStateError):
        result.set_exception(error)


def _distributed() -> Connect:
    try:
        module = importlib.import_module("distributed")
    except ImportError:
        raise WorkersError(
            "--dask needs the package 'distributed', which is not installed; run `pip install distributed`."
        ) from None
    connect: Connect = module.Client
    return connect


def _connected(connect: Connect, address: str, timeout_s: float) -> Client:
    for name in _LOGGERS:  # their errors are reported as a WorkersError instead
        logging.getLogger(name).setLevel(logging.CRITICAL)
    try:
        return connect(address, timeout=timeout_s, set_as_default=False)
    except (OSError, ValueError) as error:
        reason = str(error).partition("\n")[0].rstrip(". ") or "it does not answer"
        raise WorkersError(
            f"The Dask scheduler at {address} cannot be reached within {timeout_s:g} s: {reason}."
        ) from None
