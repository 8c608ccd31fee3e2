"""Workers of a Dask cluster: the same lots, on as many machines as a scheduler knows.

The package `distributed` is imported when a scheduler is named, and not before: nothing else needs it.
"""

from __future__ import annotations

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
"""So many lots for each thread of a worker, that none waits for the next."""
_POLL_INTERVAL_S: Final = 1.0
_LOGGERS: Final = ("distributed", "distributed.client")
_START_IT: Final = (
    f"start it in {ROOT}, with the Python of this environment and PYTHONPATH=. set"
    if IS_CHECKOUT
    else "start it in an environment that has the same version of typed-raft installed"
)


class Client(Protocol):
    """As much of `distributed.Client` as is used here."""

    def submit(self, work: Work, batch: SeedBatch, /, *, pure: bool) -> Pending:
        """Have a worker call `work`."""

    def run(self, function: Callable[[], str], /) -> Mapping[str, str]:
        """Call `function` on every worker: what each said, by its address."""

    def wait_for_workers(self, n_workers: int, timeout: float) -> object:
        """Wait until there are so many; raises TimeoutError."""

    def nthreads(self, *, callback_timeout: float) -> Mapping[str, int]:
        """How many tasks each worker does at the same time; raises TimeoutError after so many seconds."""

    def close(self, timeout: float) -> object:
        """Leave the cluster; what is still to be done for this client is forgotten."""


class Connect(Protocol):
    """The constructor of `distributed.Client`."""

    def __call__(self, address: str, /, *, timeout: float, set_as_default: bool) -> Client:
        """Connect to a scheduler; raises OSError, which TimeoutError is, or ValueError for what is no address."""


class Dask:
    """The workers that the scheduler at `address` knows, those also that join later.

    The cluster may keep whoever asks it waiting, for ever when a worker has left with a result: so only threads of this
    class do. When no worker has been there for `timeout_s`, what is under way ends with a `WorkersError`.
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
        """As the cluster is at present: workers come and go."""
        return _BATCHES_PER_THREAD * max(1, self._threads)

    def submit(self, batch: SeedBatch) -> Future[BatchResult]:
        """Have a lot played wherever there is room."""
        result = Future[BatchResult]()
        self._in_flight.add(result)
        result.add_done_callback(self._in_flight.discard)

        def fetch(there: Pending) -> None:
            threading.Thread(target=_fetch, args=(there, result), daemon=True).start()

        self._client.submit(self._work, batch, pure=False).add_done_callback(fetch)
        return result

    def explain(self, error: Exception) -> WorkersError:
        """What the cluster says about a lot that it could not play."""
        if isinstance(error, WorkersError):
            return error
        what = (str(error) or type(error).__name__).partition("\n")[0].rstrip(". ")
        if "deserializ" in what:
            return WorkersError(f"The Dask scheduler at {self._address} cannot import this program: {_START_IT}.")
        return WorkersError(f"The Dask workers at {self._address} did not play a lot of seeds to its end: {what}.")

    def close(self, *, at_once: bool) -> None:
        """Leave the cluster; its workers stay, and a lot that is being played is played in vain."""
        del at_once
        self._left.set()
        self._client.close(timeout=self._timeout_s)

    def _watch(self) -> None:
        """Know how many workers there are, and end what waits for them in vain."""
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
        """Those of all workers; 0 also when the scheduler does not say."""
        try:
            return sum(self._client.nthreads(callback_timeout=self._timeout_s).values())
        except Exception:  # noqa: BLE001 (a lost scheduler shows in many ways)
            return 0

    def _check_workers(self) -> None:
        """Find out before the first lot what would spoil every one."""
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
    """Take what is over from the cluster, however long that takes."""
    try:
        played = there.result()
    except Exception as error:  # noqa: BLE001 (whoever waits for the result is told)
        _fail(result, error)
    else:
        with suppress(InvalidStateError):
            result.set_result(played)


def _fail(result: Future[BatchResult], error: Exception) -> None:
    """Whoever comes first says what became of it."""
    with suppress(InvalidStateError):
        result.set_exception(error)


def _distributed() -> Connect:
    try:
        module = importlib.import_module("distributed")
    except ImportError:
        raise WorkersError(
            "--dask needs the package 'distributed', which is not installed; it is the extra 'dask' of pyproject.toml."
        ) from None
    connect: Connect = module.Client
    return connect


def _connected(connect: Connect, address: str, timeout_s: float) -> Client:
    for name in _LOGGERS:  # what matters of what they say is said in one sentence
        logging.getLogger(name).setLevel(logging.CRITICAL)
    try:
        return connect(address, timeout=timeout_s, set_as_default=False)
    except (OSError, ValueError) as error:
        reason = str(error).partition("\n")[0].rstrip(". ") or "it does not answer"
        raise WorkersError(
            f"The Dask scheduler at {address} cannot be reached within {timeout_s:g} s: {reason}."
        ) from None
