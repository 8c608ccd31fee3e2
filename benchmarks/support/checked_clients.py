"""Clients that ask a cluster all the time, each at a node of its own, and what they can tell of it afterwards."""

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
"""Behind some values, so that there are large messages between the nodes, too."""

LARGE_EVERY: Final = 40
"""One in so many writes has it."""

PAUSE_S: Final = 0.02
"""A client thinks for so long at most before it asks again."""

Outcome: TypeAlias = Literal["done", "not done", "unknown", "lost"]
"""`lost`: the connection, and so nobody knows either."""


def outcome_of(error: redis.RedisError) -> Outcome:
    """What an error says of the request that it answers."""
    if isinstance(error, redis.ConnectionError | redis.TimeoutError):
        return "lost"
    return "not done" if str(error).startswith("UNAVAILABLE") else "unknown"


@dataclass(frozen=True, slots=True, kw_only=True)
class Increment:
    """One INCR that was not refused; `value` and `returned_at` are None when nobody knows what became of it."""

    counter: str
    value: int | None
    asked_at: float
    returned_at: float | None
    sends: int = 1
    """So often it was sent, and may have been done."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Attempt:
    """What came of one request."""

    outcome: Outcome
    answer: str
    asked_at: float
    at: float
    sends: int

    @property
    def returned_at(self) -> float | None:
        """None when nobody knows whether it was done."""
        return self.at if self.outcome == "done" else None


class CheckedClients:
    """So many for each node, half of which count, and half read and write; they stop with the `with` statement.

    Those of each `seed` have keys of their own. With `retries`, they are as redis-py makes them by default, and send a
    command up to 11 times; without, they ask nothing twice.
    """

    def __init__(self, nodes: Iterable[Node], *, each: int = 4, seed: int | str = 1, retries: bool = False) -> None:
        self.gaps: Final = ReplyGaps()
        self.increments: Final[list[Increment]] = []
        self.history: Final[list[Operation]] = []
        self.outcomes: Final[Counter[Outcome]] = Counter()
        self.pause_s = PAUSE_S
        """It may be changed while they ask."""
        self.repeated = 0
        """So often a request was sent once more."""
        self.errors: Final[Counter[str]] = Counter()
        """What clients were told, by its first words."""
        self._nodes: Final = tuple(nodes)
        self._is_over: Final = threading.Event()
        self._news: Final = threading.Condition()
        self._each: Final = each
        self._seed: Final = seed
        self._retries: Final = retries
        self._threads: Final = ThreadPoolExecutor(each * len(self._nodes))
        self._asking: Final[list[Future[None]]] = []

    def __enter__(self) -> "CheckedClients":
        """Begin to ask."""
        for node in self._nodes:
            for number in range(self._each):
                name, counts = f"{node.name}.{number}", number % 2 == 0
                self._asking.append(self._threads.submit(self._ask, node, name, counts, self._seed))
        return self

    def __exit__(self, *_: object) -> None:
        """Wait for the last answers; raise what a client has died of."""
        self._is_over.set()
        self._threads.shutdown()
        for each in self._asking:
            each.result()

    @property
    def words(self) -> tuple[str, ...]:
        """What is in every key, and what is in the values that clients of each node write."""
        return f"count{self._seed}.", f"register{self._seed}.", *(f"{node.name}." for node in self._nodes)

    def wait_for_replies(self, count: int) -> None:
        """Return when so many more requests were answered well; raises TimeoutError."""
        with self._news:
            wanted = self.outcomes["done"] + count
            if not self._news.wait_for(lambda: self.outcomes["done"] >= wanted, READY_TIMEOUT_S):
                raise TimeoutError(f"Fewer than {count} requests were answered within {READY_TIMEOUT_S:.0f} s.")

    def _ask(self, node: Node, name: str, counts: bool, seed: int | str) -> None:
        """Ask one thing after another, on a new connection whenever the old one is lost."""
        random, numbers = Random(f"{seed}/{name}"), count(1)
        while not self._is_over.wait(random.uniform(0, self.pause_s)):
            with contextlib.suppress(redis.RedisError), node.endpoint.connect(retries=self._retries) as client:
                outcome: Outcome = "done"
                while outcome != "lost" and not self._is_over.wait(random.uniform(0, self.pause_s)):
                    if counts:
                        outcome = self._count(client, node, f"count{seed}.{random.randrange(COUNTERS)}")
                    else:
                        key, writes = f"register{seed}.{random.randrange(REGISTERS)}", random.random() < 0.5
                        outcome = self._use(client, node, key, name, f"{name}.{next(numbers)}", writes=writes)

    def _do(self, client: Client, node: Node, ask: Callable[[], object]) -> "_Attempt":
        """Ask once, and see what comes of it."""
        asked_at, sent = time.monotonic(), client.sends
        answer = ""
        outcome: Outcome = "done"
        try:
            answer = str(ask() or "")
        except redis.RedisError as error:
            outcome = outcome_of(error) if client.sends > sent else "not done"
            with self._news:
                self.errors[" ".join(str(error).split()[:6])] += 1
        at, sends = time.monotonic(), client.sends - sent
        if outcome == "done":
            self.gaps.answered(node, at)
        with self._news:
            self.outcomes[outcome] += 1
            self.repeated += max(0, sends - 1)
            self._news.notify_all()
        return _Attempt(outcome=outcome, answer=answer, asked_at=asked_at, at=at, sends=sends)

    def _count(self, client: Client, node: Node, counter: str) -> Outcome:
        asked = self._do(client, node, lambda: client.incr(counter))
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

    def _use(self, client: Client, node: Node, key: str, name: str, mid: str, *, writes: bool) -> Outcome:
        value = mid + LARGE_SUFFIX if int(mid.rpartition(".")[2]) % LARGE_EVERY == 0 else mid
        asked = self._do(client, node, lambda: client.set(key, value) if writes else client.get(key))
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
            if writes:  # each other sending may have been done, too, and at any time
                self.history.extend([replace(operation, returned_at=None)] * (asked.sends - 1))
        return asked.outcome

    def violations(self) -> Iterator[str]:
        """What did not hold, once all clients have stopped and all nodes serve: a sentence each."""
        for node in self._nodes:
            with node.endpoint.connect() as client:
                for number in range(REGISTERS):
                    self._use(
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
    """Whether counters tell of an increment that was lost, done twice, or answered out of order; a sentence each."""
    by_counter: defaultdict[str, list[Increment]] = defaultdict(list)
    for each in increments:
        by_counter[each.counter].append(each)
    for counter, asked in by_counter.items():
        known = [(each.value, each.asked_at, each.returned_at) for each in asked if each.value is not None]
        sends = sum(each.sends for each in asked)
        if not len(known) <= final[counter] <= sends:
            unknown = sends - len(known)
            yield f"{counter} is {final[counter]}, with {len(known)} increments acknowledged and {unknown} unknown"
        later, behind = float("inf"), final[counter] + 1
        for value, asked_at, returned_at in sorted(known, reverse=True):
            if value >= behind:
                yield f"{counter} was {value} twice, or above its last value"
            elif asked_at > later:
                yield f"{counter} was {value} after it had been more"
            later, behind = min(later, returned_at or later), value
