"""Clients that load a real cluster and record their operations, to check afterwards for lost or duplicated writes."""

import contextlib
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, replace
from itertools import count
from random import Random
from typing import Final, Literal, TypeAlias

import redis

from benchmarks.support.nodes import READY_TIMEOUT_S, Client, Node
from benchmarks.support.reply_gaps import ReplyGaps
from linearizability import Operation, check

COUNTERS: Final = 3
REGISTERS: Final = 4
LARGE_SUFFIX: Final = "x" * 200_000
"""Appended to some values, so that the nodes also exchange large messages."""

LARGE_EVERY: Final = 40
"""One write in this many gets `LARGE_SUFFIX`."""

PAUSE_S: Final = 0.02
"""Maximum pause between two requests of a client, in seconds."""

Outcome: TypeAlias = Literal["done", "not done", "unknown", "lost"]
"""The outcome of a request. `lost` means that the connection was lost, so the outcome is unknown too."""


def outcome_of(error: redis.RedisError) -> Outcome:
    """Classify a failed request by its error: only `UNAVAILABLE` guarantees that it was not executed."""
    if isinstance(error, redis.ConnectionError | redis.TimeoutError):
        return "lost"
    return "not done" if str(error).startswith("UNAVAILABLE") else "unknown"


@dataclass(frozen=True, slots=True, kw_only=True)
class Increment:
    """An INCR that was or may have been executed. `value` and `returned_at` are None if the outcome is unknown."""

    counter: str
    value: int | None
    asked_at: float
    returned_at: float | None
    sends: int = 1
    """The number of times that the command was sent, and so the maximum number of executions."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Attempt:
    """The outcome, reply and timing of one request."""

    outcome: Outcome
    answer: str
    asked_at: float
    at: float
    sends: int

    @property
    def returned_at(self) -> float | None:
        """The time of the successful reply, or None if there was none."""
        return self.at if self.outcome == "done" else None


class CheckedClients:
    """Client threads, `each` per node, that run for the duration of a `with` block and record their operations.

    Half of them increment counters, and half read and write registers. Each `seed` has its own keys. With `retries`
    they use redis-py's default policy, which sends a command up to 11 times; otherwise they never retry.
    """

    def __init__(self, nodes: Iterable[Node], *, each: int = 4, seed: int | str = 1, retries: bool = False) -> None:
        self.gaps: Final = ReplyGaps()
        self.increments: Final[list[Increment]] = []
        self.history: Final[list[Operation]] = []
        self.outcomes: Final[Counter[Outcome]] = Counter()
        self.pause_s = PAUSE_S
        """Maximum pause between two requests, in seconds; may be changed while the clients run."""
        self.repeated = 0
        """The number of times that a request was resent."""
        self.errors: Final[Counter[str]] = Counter()
        """Error counts, keyed by the first six words of the error."""
        self._nodes: Final = tuple(nodes)
        self._is_over: Final = threading.Event()
        self._progress: Final = threading.Condition()
        self._each: Final = each
        self._seed: Final = seed
        self._retries: Final = retries
        self._threads: Final = ThreadPoolExecutor(each * len(self._nodes))
        self._futures: Final[list[Future[None]]] = []

    def __enter__(self) -> "CheckedClients":
        """Start the client threads."""
        for node in self._nodes:
            for number in range(self._each):
                name, counts = f"{node.name}.{number}", number % 2 == 0
                self._futures.append(self._threads.submit(self._run_client, node, name, counts, self._seed))
        return self

    def __exit__(self, *_: object) -> None:
        """Stop the clients, wait for their last replies, and re-raise any exception from their threads."""
        self._is_over.set()
        self._threads.shutdown()
        for each in self._futures:
            each.result()

    @property
    def words(self) -> tuple[str, ...]:
        """Substrings that occur in the clients' keys and values, to search for in a packet capture."""
        return f"count{self._seed}.", f"register{self._seed}.", *(f"{node.name}." for node in self._nodes)

    def wait_for_replies(self, count: int) -> None:
        """Wait until `count` more requests have succeeded; raises TimeoutError."""
        with self._progress:
            wanted = self.outcomes["done"] + count
            if not self._progress.wait_for(lambda: self.outcomes["done"] >= wanted, READY_TIMEOUT_S):
                raise TimeoutError(f"Fewer than {count} requests succeeded within {READY_TIMEOUT_S:.0f} s.")

    def _run_client(self, node: Node, name: str, counts: bool, seed: int | str) -> None:
        """Send requests one at a time until stopped, and reconnect whenever the connection is lost."""
        random, numbers = Random(f"{seed}/{name}"), count(1)
        while not self._is_over.wait(random.uniform(0, self.pause_s)):
            with contextlib.suppress(redis.RedisError), node.endpoint.connect(retries=self._retries) as client:
                outcome: Outcome = "done"
                while outcome != "lost" and not self._is_over.wait(random.uniform(0, self.pause_s)):
                    if counts:
                        outcome = self._increment(client, node, f"count{seed}.{random.randrange(COUNTERS)}")
                    else:
                        key, writes = f"register{seed}.{random.randrange(REGISTERS)}", random.random() < 0.5
                        outcome = self._access_register(
                            client, node, key, name, f"{name}.{next(numbers)}", writes=writes
                        )

    def _send(self, client: Client, node: Node, ask: Callable[[], object]) -> "_Attempt":
        """Send one request, and record its outcome in the statistics."""
        asked_at, sent = time.monotonic(), client.sends
        answer = ""
        outcome: Outcome = "done"
        try:
            answer = str(ask() or "")
        except redis.RedisError as error:
            outcome = outcome_of(error) if client.sends > sent else "not done"
            with self._progress:
                self.errors[" ".join(str(error).split()[:6])] += 1
        at, sends = time.monotonic(), client.sends - sent
        if outcome == "done":
            self.gaps.answered(node, at)
        with self._progress:
            self.outcomes[outcome] += 1
            self.repeated += max(0, sends - 1)
            self._progress.notify_all()
        return _Attempt(outcome=outcome, answer=answer, asked_at=asked_at, at=at, sends=sends)

    def _increment(self, client: Client, node: Node, counter: str) -> Outcome:
        asked = self._send(client, node, lambda: client.incr(counter))
        if asked.outcome != "not done":
            value = int(asked.answer) if asked.outcome == "done" else None
            self.increments.append(
                Increment(
                    counter=counter,
                    value=value,
                    asked_at=asked.asked_at,
                    returned_at=asked.returned_at,
                    sends=asked.sends,
                )
            )
        return asked.outcome

    def _access_register(self, client: Client, node: Node, key: str, name: str, mid: str, *, writes: bool) -> Outcome:
        value = mid + LARGE_SUFFIX if int(mid.rpartition(".")[2]) % LARGE_EVERY == 0 else mid
        asked = self._send(client, node, lambda: client.set(key, value) if writes else client.get(key))
        if asked.outcome == "done" or (writes and asked.outcome != "not done"):
            operation = Operation(
                client=name,
                mid=mid,
                kind="put" if writes else "get",
                key=key,
                value=mid if writes else asked.answer.removesuffix(LARGE_SUFFIX),
                invoked_at=asked.asked_at,
                returned_at=asked.returned_at,
            )
            self.history.append(operation)
            if writes:  # each resend may also have executed, at any later time
                self.history.extend([replace(operation, returned_at=None)] * (asked.sends - 1))
        return asked.outcome

    def violations(self) -> Iterator[str]:
        """Yield a message for each consistency violation. Call this after the clients have stopped and all
        nodes serve.
        """
        for node in self._nodes:
            with node.endpoint.connect() as client:
                for number in range(REGISTERS):
                    self._access_register(
                        client,
                        node,
                        f"register{self._seed}.{number}",
                        "last",
                        f"last.{node.name}.{number}",
                        writes=False,
                    )
                final = {
                    name: int(client.get(name) or 0)
                    for name in (f"count{self._seed}.{number}" for number in range(COUNTERS))
                }
            yield from (f"{wrong}, at node {node.name}" for wrong in counter_violations(self.increments, final))
        violation = check(self.history)
        if violation is not None:
            yield violation.explanation


def counter_violations(increments: Iterable[Increment], final: dict[str, int]) -> Iterator[str]:
    """Yield a message for each sign of an increment that was lost, executed twice or reordered."""
    by_counter: defaultdict[str, list[Increment]] = defaultdict(list)
    for each in increments:
        by_counter[each.counter].append(each)
    for counter, asked in by_counter.items():
        known = [(each.value, each.asked_at, each.returned_at) for each in asked if each.value is not None]
        sends = sum(each.sends for each in asked)
        if not len(known) <= final[counter] <= sends:
            unknown = sends - len(known)
            yield f"{counter} is {final[counter]}, with {len(known)} increments acknowledged and {unknown} unknown"
        later, higher = float("inf"), final[counter] + 1
        for value, asked_at, returned_at in sorted(known, reverse=True):
            if value >= higher:
                yield f"{counter} returned {value} twice, or more than its final value"
            elif asked_at > later:
                yield f"{counter} returned {value} after a higher value"
            later, higher = min(later, returned_at or later), value
