"""Clients that load a real cluster and record their operations, to check afterwards for lost or duplicated writes."""

import threading
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from random import Random
from typing import Final, Literal, NamedTuple, TypeAlias

import redis

import typed_raft
from linearizability import Operation, check
from tests.harness.evidence import EVIDENCE, LONG_WAIT_S, time_of_day
from tests.harness.load import RECONNECT, Load, Sample
from tests.harness.nodes import READY_TIMEOUT_S, Client, Endpoint, Node
from tests.harness.reply_gaps import ReplyGaps

COUNTERS: Final = 3
REGISTERS: Final = 4
LARGE_SUFFIX: Final = "x" * 200_000
"""Appended to some values, so that the nodes also exchange large messages."""

LARGE_EVERY: Final = 40
"""One write in this many gets `LARGE_SUFFIX`."""

PAUSE_S: Final = 0.02
"""Maximum pause between two requests of a client, in seconds."""

SLOW_S: Final = 1.0
"""Seconds from which a request is noted although it has succeeded."""

PROXY_REPLY_TIMEOUT_S: Final = 60.0
"""Socket timeout of the proxy's clients. It is above the proxy's `--timeout`, as the proxy requires."""

Route: TypeAlias = Literal["pinned", "connect", "proxy"]
"""The way in which a client reaches the cluster: at one node, with `typed_raft.connect`, or through the proxy."""

ROUTES: Final[tuple[Route, ...]] = ("pinned", "connect", "proxy")

Outcome: TypeAlias = Literal["done", "not done", "unknown", "lost"]
"""The outcome of a request. `lost` means that the connection was lost, so the outcome is unknown too."""


def outcome_of(error: redis.RedisError) -> Outcome:
    """Classify a failed request by its error: only `UNAVAILABLE` guarantees that it was not executed."""
    if isinstance(error, typed_raft.UnavailableError):
        return "not done"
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


class SlowRequest(NamedTuple):
    """A request's duration, its route, and a description with the time at which it was sent."""

    seconds: float
    route: Route
    text: str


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


@dataclass(frozen=True, slots=True, kw_only=True)
class _Caller:
    """One client. `source` is its key in the tracker of its route's reply gaps."""

    name: str
    store: redis.Redis
    route: Route
    source: Node | str


class CheckedClients(Load):
    """A load of `each` clients per node that record their operations.

    Half of them increment counters, and half read and write registers. Each `seed` has its own keys. With `retries`
    they use redis-py's default policy, which sends a command up to 11 times; otherwise they never retry.

    These clients are pinned to their node. Another `failover` clients per node use `typed_raft.connect`, on the same
    keys, with that node as their first address. Another `proxied` clients are plain ones at `proxy`, and never retry.

    Failed and slow requests are noted in `EVIDENCE`. Several instances can share one tracker of `gaps`.
    """

    notes_its_requests = True

    def __init__(
        self,
        nodes: Iterable[Node],
        *,
        each: int = 4,
        failover: int = 0,
        proxied: int = 0,
        proxy: Endpoint | None = None,
        seed: int | str = 1,
        retries: bool = False,
        gaps: ReplyGaps | None = None,
    ) -> None:
        super().__init__(PAUSE_S)
        self.gaps_by_route: Final = {route: (route == "pinned" and gaps) or ReplyGaps() for route in ROUTES}
        """The reply gaps of each single client, except for the pinned ones."""
        self.gaps: Final = self.gaps_by_route["pinned"]
        """The reply gaps of each node, over all its pinned clients."""
        self.outcomes_by_route: Final = {route: Counter[Outcome]() for route in ROUTES}
        self.failures: Final[list[str]] = []
        """The errors that no fault excuses: all those through `connect` or the proxy, and every timeout."""
        self.slow: Final[deque[SlowRequest]] = deque()
        """The requests that took `SLOW_S` or more."""
        self.increments: Final[list[Increment]] = []
        self.history: Final[list[Operation]] = []
        self.outcomes: Final[Counter[Outcome]] = Counter()
        self.repeated = 0
        """The number of times that a request was resent."""
        self.errors: Final[Counter[str]] = Counter()
        """Error counts, keyed by the first six words of the error."""
        self._nodes: Final = tuple(nodes)
        self._progress: Final = threading.Condition()
        self._generation = 0
        """Failover clients are recreated whenever this changes."""
        self._served: Final[set[str]] = set()
        """The clients of `connect` and of the proxy that have had a successful reply in this generation."""
        self._seed: Final = seed
        self._unpinned: Final[dict[str, list[Sample]]] = {}
        """The samples of the clients of `connect` and of the proxy. Their only errors are failures to connect."""
        for start, node in enumerate(self._nodes):
            for number in range(each):
                self._add_client(f"{node.name}.", number, "pinned", partial(_connect_to, node, retries=retries), node)
            for number in range(failover):
                self._add_client(f"{node.name}.failover", number, "connect", partial(self._connect_to_all, start))
        for number in range(proxied):
            assert proxy is not None
            self._add_client("proxy.", number, "proxy", partial(proxy.connect, timeout_s=PROXY_REPLY_TIMEOUT_S))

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

    def reset_failover_clients(self) -> None:
        """Move each failover client back to its first node. Otherwise they would all gather at one node, and most
        faults would miss them. Wait for a successful reply to each, and to each client of the proxy; raises
        TimeoutError.
        """
        with self._progress:
            self._generation += 1
            self._served.clear()
            if not self._progress.wait_for(lambda: len(self._served) == len(self._unpinned), READY_TIMEOUT_S):
                raise TimeoutError(f"A failover client had no successful reply within {READY_TIMEOUT_S:.0f} s.")

    def _connect_to_all(self, start: int) -> redis.Redis:
        """Return a failover client that waits for a node for as long as nodes may take to start."""
        addresses = [(node.endpoint.host, node.endpoint.port) for node in self._nodes[start:] + self._nodes[:start]]
        options = {"decode_responses": True, "failover_timeout_s": READY_TIMEOUT_S, **self._nodes[0].endpoint.access}
        return typed_raft.connect(addresses, **options)

    def _add_client(
        self, prefix: str, number: int, route: Route, connect: Callable[[], redis.Redis], node: Node | None = None
    ) -> None:
        name, numbers, connected_in = f"{prefix}{number}", count(1), 0
        random = Random(f"{self._seed}/{name}")

        def reconnect() -> redis.Redis:
            nonlocal connected_in
            connected_in = self._generation
            return connect()

        def request(store: redis.Redis) -> object:
            caller = _Caller(name=name, store=store, route=route, source=node or name)
            generation = connected_in if route == "connect" else self._generation
            outcome = self._request(caller, random, numbers, counts=number % 2 == 0)
            if route == "pinned":
                return RECONNECT if outcome == "lost" else None
            if outcome == "done":
                self._mark_served(name, generation)
            return RECONNECT if route == "connect" and generation != self._generation else None

        samples = self.add(reconnect, request)
        if route != "pinned":
            self._unpinned[name] = samples

    def _mark_served(self, name: str, generation: int) -> None:
        with self._progress:
            if generation == self._generation:
                self._served.add(name)
                self._progress.notify_all()

    def _request(self, caller: _Caller, random: Random, numbers: Iterator[int], *, counts: bool) -> Outcome:
        if counts:
            return self._increment(caller, f"count{self._seed}.{random.randrange(COUNTERS)}")
        key, writes = f"register{self._seed}.{random.randrange(REGISTERS)}", random.random() < 0.5
        return self._access_register(caller, key, f"{caller.name}.{next(numbers)}", writes=writes)

    def _send(self, caller: _Caller, what: str, ask: Callable[[], object]) -> _Attempt:
        """Send one request, and record its outcome in the statistics.

        A failover client's request counts as one send, so the checks fail if it is executed twice.
        """
        pinned = caller.store if isinstance(caller.store, Client) else None
        asked_at, sent = time.monotonic(), pinned.sends if pinned else 0
        answer, failure = "", None
        outcome: Outcome = "done"
        try:
            answer = str(ask() or "")
        except redis.RedisError as error:
            outcome = "not done" if pinned and pinned.sends == sent else outcome_of(error)
            failure = error
        at, sends = time.monotonic(), pinned.sends - sent if pinned else 1
        if outcome == "done":
            self.gaps_by_route[caller.route].answered(caller.source, at)
        if failure is not None or at - asked_at >= SLOW_S:
            self._report(caller, what, at - asked_at, failure)
        with self._progress:
            self.outcomes[outcome] += 1
            self.outcomes_by_route[caller.route][outcome] += 1
            self.repeated += max(0, sends - 1)
            self._progress.notify_all()
        return _Attempt(outcome=outcome, answer=answer, asked_at=asked_at, at=at, sends=sends)

    def _report(self, caller: _Caller, what: str, seconds: float, error: redis.RedisError | None) -> None:
        """Record a request that has failed or was slow."""
        result = "succeeded" if error is None else f"got {type(error).__name__}({str(error)!r})"
        request = f"{what} of the {caller.route} client {caller.name}"
        text = f"{request}, sent at {time_of_day(seconds)}, {result} after {seconds:.2f} s"
        if seconds >= LONG_WAIT_S:
            EVIDENCE.note_wait(f"{request}, which {result}", seconds)
        else:
            EVIDENCE.note(f"{request} {result} after {seconds:.2f} s", seconds)
        if seconds >= SLOW_S:
            self.slow.append(SlowRequest(seconds, caller.route, text))
        if error is not None:
            with self._progress:
                self.errors[" ".join(str(error).split()[:6])] += 1
                if caller.route != "pinned" or isinstance(error, redis.TimeoutError):
                    self.failures.append(text)

    def _increment(self, caller: _Caller, counter: str) -> Outcome:
        asked = self._send(caller, f"INCR {counter}", lambda: caller.store.incr(counter))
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

    def _access_register(self, caller: _Caller, key: str, mid: str, *, writes: bool) -> Outcome:
        value = mid + LARGE_SUFFIX if int(mid.rpartition(".")[2]) % LARGE_EVERY == 0 else mid
        what = f"SET {key} with {len(value):,} bytes" if writes else f"GET {key}"
        asked = self._send(caller, what, lambda: caller.store.set(key, value) if writes else caller.store.get(key))
        if asked.outcome == "done" or (writes and asked.outcome != "not done"):
            operation = Operation(
                client=caller.name,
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
        for name, samples in self._unpinned.items():
            yield from (f"The client {name} could not connect: {each.error}" for each in samples if each.error)
        for node in self._nodes:
            with node.endpoint.connect() as client:
                caller = _Caller(name="last", store=client, route="pinned", source=node)
                for number in range(REGISTERS):
                    key = f"register{self._seed}.{number}"
                    self._access_register(caller, key, f"last.{node.name}.{number}", writes=False)
                final = {
                    name: int(client.get(name) or 0)
                    for name in (f"count{self._seed}.{number}" for number in range(COUNTERS))
                }
            yield from (f"{wrong}, at node {node.name}" for wrong in counter_violations(self.increments, final))
        violation = check(self.history)
        if violation is not None:
            yield violation.explanation


def _connect_to(node: Node, *, retries: bool) -> redis.Redis:
    """Return a client at the node's current endpoint, which changes when the node moves."""
    return node.endpoint.connect(retries=retries)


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
