"""The clients of an ordinary application, each with its user.

A job queue, locks, expiring sessions, a watcher and a replicated object use `typed_raft.connect`. Unmodified redis-py
clients at the proxy work on the same queue and sessions, count page views, and publish and receive messages.
"""

import secrets
import statistics
import threading
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import count
from random import Random
from typing import Any, Final, TypeAlias

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

import typed_raft
from tests.harness.bank import Bank
from tests.harness.nodes import READY_TIMEOUT_S

USERS: Final = {
    "jobs": "~jobs +@stream +@transaction +@connection",
    "locks": "~report* +@read +@write +@scripting +@connection",
    "web": "~session:* +@hash +@keyspace +@transaction +@connection",
    "watcher": "%R~session:* +@read +@connection",
    "bank": "~object:Bank:* +ocall +ocall_ro +@connection",
    "views": "~views &views +@string +@pubsub +@connection",
}
"""The ACL rules of each user."""

JOBS_PER_S: Final = 8
SESSIONS_PER_S: Final = 8
READS_PER_S: Final = 12
"""The rate of each of the two readers of sessions."""

TRANSFERS_PER_S: Final = 5
VIEWS_PER_S: Final = 2
LOCKS_PER_S: Final = 1
"""The rate of each of the three contenders for the lock."""

READS_PER_CONNECTION: Final = 100
ACCOUNTS: Final = 100
BALANCE: Final = 1_000_000
"""The initial balance of each account."""

Connect: TypeAlias = Callable[[str, int], redis.Redis]
"""A function that returns a client of a user, given the number of the node to try first."""


class Application:
    """The workload. `tasks` are functions that run until their event is set, and `violations` checks them afterwards.

    `access` holds options of redis-py, such as those for TLS. All users have the same `password`.
    """

    def __init__(
        self, addresses: Sequence[str], proxy: str, access: Mapping[str, Any], password: str, session_ttl_s: int
    ) -> None:
        self._addresses: Final = tuple(addresses)
        self._proxy: Final = proxy
        self._access: Final = {**access, "password": password, "decode_responses": True}
        self._session_ttl_s: Final = session_ttl_s
        self._recent_sessions: Final[deque[str]] = deque(maxlen=SESSIONS_PER_S * session_ttl_s // 4 + 1)
        self._lock: Final = threading.Lock()
        self._counts: Final[Counter[str]] = Counter()
        self._errors: Final[Counter[str]] = Counter()
        self._seconds: Final[defaultdict[str, list[float]]] = defaultdict(list)
        self._jobs_done: Final[Counter[int]] = Counter()
        self._views_received: Final[list[int]] = []

    @property
    def tasks(self) -> Sequence[Callable[[threading.Event], None]]:
        """The clients, spread over the nodes and the proxy."""
        return (
            self._add_jobs,
            self._create_sessions,
            partial(self._read_sessions, self.connect, ""),
            partial(self._read_sessions, self._connect_to_proxy, " (proxy)"),
            self._watch_sessions,
            self._transfer,
            self._count_views,
            partial(self._work, self.connect, 1, ""),
            partial(self._work, self._connect_to_proxy, 2, " (proxy)"),
            *(partial(self._contend, number) for number in (0, 1, 2)),
        )

    def connect(self, user: str, first: int = 0) -> redis.Redis:
        """Return a client that fails over, and tries node number `first` first."""
        first %= len(self._addresses)
        return typed_raft.connect(self._addresses[first:] + self._addresses[:first], username=user, **self._access)

    def _connect_to_proxy(self, user: str, _first: int = 0) -> redis.Redis:
        """Return a plain client of the proxy. It never retries, so that every error is counted."""
        access = {name: value for name, value in self._access.items() if not name.startswith("ssl")}
        once = Retry(NoBackoff(), 0)
        return redis.Redis.from_url(f"redis://{self._proxy}", username=user, retry=once, **access)

    @contextmanager
    def _operation(self, name: str) -> Iterator[None]:
        """Count and time an operation, or count its error."""
        began = time.monotonic()
        try:
            yield
        except redis.RedisError as error:
            with self._lock:
                self._errors[f"{name}: {error!r}"] += 1
        else:
            with self._lock:
                self._counts[name] += 1
                self._seconds[name].append(time.monotonic() - began)

    def _add_jobs(self, stop: threading.Event) -> None:
        with self.connect("jobs") as store:
            for number in _ticks(JOBS_PER_S, stop):
                with self._operation("add a job"):
                    store.xadd("jobs", {"number": number, "payload": secrets.token_hex(100)})

    def _work(self, connect: Connect, node: int, suffix: str, stop: threading.Event) -> None:
        with connect("jobs", node) as store:
            while True:
                is_last = stop.is_set()
                found: Any = store.xreadgroup("workers", f"worker-{node}", {"jobs": ">"}, count=10, block=1000)
                if is_last and not found:
                    return
                for job_id, fields in found[0][1] if found else ():
                    with self._operation(f"finish a job{suffix}"):
                        store.pipeline().xack("jobs", "workers", job_id).xdel("jobs", job_id).execute()
                    with self._lock:
                        self._jobs_done[int(fields["number"])] += 1

    def _contend(self, node: int, stop: threading.Event) -> None:
        """Increment a counter with separate GET and SET, which loses updates unless the lock excludes the others."""
        with self.connect("locks", node) as store:
            lock = typed_raft.Lock(store, "report")
            for _ in _ticks(LOCKS_PER_S, stop):
                with self._operation("update under the lock"), lock:
                    store.set("reports", int(store.get("reports") or 0) + 1)

    def _create_sessions(self, stop: threading.Event) -> None:
        with self.connect("web", 1) as store:
            for _ in _ticks(SESSIONS_PER_S, stop):
                key = f"session:{secrets.token_hex(16)}"
                with self._operation("create a session"):
                    pipeline = store.pipeline().hset(key, mapping={"user": key, "cart": secrets.token_hex(200)})
                    pipeline.expire(key, self._session_ttl_s).execute()
                    self._recent_sessions.append(key)

    def _read_sessions(self, connect: Connect, suffix: str, stop: threading.Event) -> None:
        """Read recent sessions and extend one in ten, over short connections that begin at each node in turn."""
        random = Random(suffix)
        for node in count():
            with connect("web", node) as store:
                for number in _ticks(READS_PER_S, stop):
                    if number == READS_PER_CONNECTION:
                        break
                    if self._recent_sessions:
                        key = random.choice(self._recent_sessions)
                        with self._operation(f"read a session{suffix}"):
                            store.hgetall(key)
                        if number % 10 == 0:
                            with self._operation(f"extend a session{suffix}"):
                                store.expire(key, self._session_ttl_s)
            if stop.is_set():
                return

    def _watch_sessions(self, stop: threading.Event) -> None:
        with self.connect("watcher", 2) as store:
            for update in typed_raft.watch(store, "session:", stop=stop):
                with self._lock:
                    self._counts["watch resets"] += update.is_reset
                    self._counts["watched changes"] += len(update.changes)
                    self._counts["watched expiries"] += sum(change.type is None for change in update.changes)

    def _transfer(self, stop: threading.Event) -> None:
        """Move money between the accounts of a replicated object, and sum them up once a second."""
        random = Random(1)
        with self.connect("bank", 1) as store:
            bank = Bank.open(store, "main")
            for account in range(ACCOUNTS):
                bank.deposit(str(account), BALANCE)
            for number in _ticks(TRANSFERS_PER_S, stop):
                source, target = random.sample(range(ACCOUNTS), 2)
                with self._operation("transfer money"):
                    bank.transfer(str(source), str(target), random.randrange(1, 100))
                if number % TRANSFERS_PER_S == 0:
                    with self._operation("sum the balances"):
                        if (total := bank.total()) != ACCOUNTS * BALANCE:
                            raise redis.DataError(f"the sum is {total:,}")

    def _count_views(self, stop: threading.Event) -> None:
        """Increment a counter through the proxy, publish each value, and receive it as a subscriber of the proxy."""
        with self._connect_to_proxy("views") as store, store.pubsub() as subscriber:
            subscriber.subscribe("views")
            subscriber.get_message(timeout=READY_TIMEOUT_S)  # the confirmation
            for _ in _ticks(VIEWS_PER_S, stop):
                with self._operation("publish a view (proxy)"):
                    store.publish("views", store.incr("views"))
                    if message := subscriber.get_message(timeout=READY_TIMEOUT_S):
                        self._views_received.append(int(message["data"]))

    def report(self) -> Iterator[str]:
        """Yield a line for each kind of operation."""
        for name, number in sorted(self._counts.items()):
            line = f"{name:<26}{number:>9,}"
            if len(seconds := self._seconds[name]) > 1:
                p50, p99 = statistics.quantiles(seconds, n=100, method="inclusive")[49::49]
                line += f"   p50 {p50 * 1000:.1f} ms, p99 {p99 * 1000:.0f} ms, max {max(seconds) * 1000:.0f} ms"
            yield line

    def violations(self) -> Iterator[str]:
        """Yield a message for each error and each wrong result."""
        yield from (f"{number:,} times: {error}" for error, number in self._errors.items())
        if wrong := sum(self._jobs_done[number] != 1 for number in range(self._counts["add a job"])):
            yield f"{wrong:,} jobs were not done exactly once"
        with self.connect("locks") as store:
            stored, updates = int(store.get("reports") or 0), self._counts["update under the lock"]
        if stored != updates:
            yield f"the counter under the lock is {stored:,} after {updates:,} updates"
        with self.connect("bank") as store:
            stored, transfers = Bank.open(store, "main").transfers, self._counts["transfer money"]
        if stored != transfers:
            yield f"the bank has counted {stored:,} of {transfers:,} transfers"
        if self._views_received != list(range(1, self._counts["publish a view (proxy)"] + 1)):
            yield "the subscriber did not receive each value of the view counter once and in order"
        if self._counts["watch resets"] != 1:
            yield f"the watcher read the whole state {self._counts['watch resets']} times instead of once"
        if not self._counts["watched expiries"]:
            yield "the watcher saw no session expire"


def _ticks(per_s: float, stop: threading.Event) -> Iterator[int]:
    """Yield 0, 1, 2, ... at a fixed rate until `stop` is set."""
    began = time.monotonic()
    for number in count():
        if stop.wait(max(0.0, began + number / per_s - time.monotonic())):
            return
        yield number
