"""The load client: threads that send one request after another to a real cluster, and record each result."""

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import cycle, pairwise
from random import Random
from typing import Any, Final, NamedTuple

import redis

from tests.harness.background import Background
from tests.harness.evidence import EVIDENCE, LONG_WAIT_S
from tests.harness.nodes import Client, Node
from typed_raft.client.errors import is_transient

RETRY_TIMEOUT_S: Final = 60.0
BACKOFF_S: Final = 0.05
"""Pause after repeated errors, so that the clients of a node that is down do not slow the others."""

RECONNECT: Final = object()
"""The result with which a request asks for a new connection."""


class Sample(NamedTuple):
    """One request, with monotonic times. The first on a connection includes the time to connect."""

    sent_at: float
    ended_at: float
    error: redis.RedisError | None


class Load(Background):
    """Clients that run for the duration of a `with` block. A client connects again after an error.

    Requests that take long are noted in `EVIDENCE`.
    """

    notes_its_requests = False
    """True for a subclass that describes its long requests itself."""

    def __init__(self, pause_s: float) -> None:
        super().__init__(())
        self.pause_s = pause_s
        """Maximum random pause between two requests of a client, in seconds; may be changed while they run."""
        self.samples: Final[list[list[Sample]]] = []
        """The requests of each client."""

    def add(self, connect: Callable[[], redis.Redis], request: Callable[[redis.Redis], object]) -> list[Sample]:
        """Add a client before the block, and return the list that its samples go to."""
        samples: list[Sample] = []
        self.works.append(partial(self._run, connect, request, samples, Random(len(self.samples))))
        self.samples.append(samples)
        return samples

    def add_probes(self, nodes: Iterable[Node], *commands: str) -> None:
        """Add one client per node that sends these of GET, SET and INCR in turn, for a key `probe:PORT`."""
        for node in nodes:
            key = f"probe:{node.endpoint.port}"
            self.add(node.endpoint.connect, in_turn(*((name, key, "1")[: 2 + (name == "SET")] for name in commands)))

    @property
    def exceptions(self) -> list[redis.RedisError]:
        """The errors of all clients so far."""
        return [each.error for samples in self.samples for each in samples if each.error is not None]

    def latencies_s(self, since: float = 0.0, until: float = float("inf")) -> list[float]:
        """Return the latencies of the requests that ended in this interval, in ascending order."""
        found = (each for samples in self.samples for each in samples if since <= each.ended_at <= until)
        return sorted(each.ended_at - each.sent_at for each in found)

    def _run(
        self,
        connect: Callable[[], redis.Redis],
        request: Callable[[redis.Redis], object],
        samples: list[Sample],
        random: Random,
        is_over: threading.Event,
    ) -> None:
        while not is_over.wait(random.uniform(0, self.pause_s)):
            sent_at, store = time.monotonic(), None
            try:
                with connect() as store:
                    while True:
                        result = request(store)
                        samples.append(self._sample(store, sent_at, None))
                        if result is RECONNECT or is_over.wait(random.uniform(0, self.pause_s)):
                            break
                        sent_at = time.monotonic()
            except redis.RedisError as error:
                samples.append(self._sample(store, sent_at, error))
                if len(samples) > 1 and samples[-2].error is not None:
                    is_over.wait(BACKOFF_S)

    def _sample(self, store: redis.Redis | None, sent_at: float, error: redis.RedisError | None) -> Sample:
        """Return the sample of a request that has just ended. `store` is None if the client could not connect."""
        ended_at = time.monotonic()
        if ended_at - sent_at >= LONG_WAIT_S and (error is not None or not self.notes_its_requests):
            what = "a new connection" if store is None else "a request"
            if isinstance(store, Client):
                place = "{host}:{port}".format_map(store.get_connection_kwargs())
                what = f"{' '.join(map(str, store.last_command))[:100]} at {place}"
            EVIDENCE.note_wait(f"{what}, which {f'got {error!r}' if error else 'succeeded'}", ended_at - sent_at)
        return Sample(sent_at, ended_at, error)


def connect_to_next(nodes: Iterator[Node]) -> redis.Redis:
    """Return a client of the next of these nodes."""
    return next(nodes).endpoint.connect()


def in_turn(*commands: Sequence[str]) -> Callable[[Any], object]:
    """Return a request that sends the next of these commands each time."""
    remaining = cycle(commands)
    return lambda store: store.execute_command(*next(remaining))


def retrying[T](request: Callable[[], T]) -> T:
    """Repeat an idempotent request until it succeeds, for `RETRY_TIMEOUT_S` at most."""
    deadline = time.monotonic() + RETRY_TIMEOUT_S
    while True:
        try:
            return request()
        except redis.RedisError as error:
            may_pass = is_transient(error) or str(error).startswith(("UNAVAILABLE", "UNKNOWN"))
            if not may_pass or time.monotonic() > deadline:
                raise
            time.sleep(0.1)


def longest_gap_s(samples: Iterable[Sample], since: float, until: float) -> float:
    """Return the longest time without a successful reply between `since` and `until`."""
    times = (each.ended_at for each in samples if each.error is None and since < each.ended_at < until)
    return max(later - earlier for earlier, later in pairwise((since, *times, until)))


def describe_latencies(latencies_s: list[float]) -> str:
    """Return the number, median, 99th percentile and maximum of sorted latencies as text."""
    median, p99, longest = (1000 * latencies_s[int(share * (len(latencies_s) - 1))] for share in (0.5, 0.99, 1))
    return f"{len(latencies_s):,} replies: median {median:.2f} ms, p99 {p99:.1f} ms, longest {longest:.1f} ms"
