"""The clients of an ordinary application: a job queue, locks, expiring sessions and a watcher, each with its user."""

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
from typing import Any, Final

import redis

import typed_raft

USERS: Final = {
    "jobs": "~jobs +@stream +@transaction +@connection",
    "locks": "~report* +@read +@write +@scripting +@connection",
    "web": "~session:* +@hash +@keyspace +@transaction +@connection",
    "watcher": "%R~session:* +@read +@connection",
}
"""The ACL rules of each user."""

JOBS_PER_S: Final = 15
SESSIONS_PER_S: Final = 15
READS_PER_S: Final = 40
LOCKS_PER_S: Final = 1
"""The rate of each of the three contenders for the lock."""

READS_PER_CONNECTION: Final = 100


class Application:
    """The workload. `tasks` are functions that run until their event is set, and `violations` checks them afterwards.

    `access` holds options of redis-py, such as those for TLS. All users have the same `password`.
    """

    def __init__(self, addresses: Sequence[str], access: Mapping[str, Any], password: str, session_ttl_s: int) -> None:
        self._addresses: Final = tuple(addresses)
        self._access: Final = {**access, "password": password, "decode_responses": True}
        self._session_ttl_s: Final = session_ttl_s
        self._recent_sessions: Final[deque[str]] = deque(maxlen=SESSIONS_PER_S * session_ttl_s // 4 + 1)
        self._lock: Final = threading.Lock()
        self._counts: Final[Counter[str]] = Counter()
        self._errors: Final[Counter[str]] = Counter()
        self._seconds: Final[defaultdict[str, list[float]]] = defaultdict(list)
        self._jobs_done: Final[Counter[int]] = Counter()

    @property
    def tasks(self) -> Sequence[Callable[[threading.Event], None]]:
        """The clients, spread over the nodes."""
        return (
            self._add_jobs,
            self._create_sessions,
            self._read_sessions,
            self._watch_sessions,
            *(partial(self._work, number) for number in (1, 2)),
            *(partial(self._contend, number) for number in (0, 1, 2)),
        )

    def connect(self, user: str, first: int = 0) -> redis.Redis:
        """Return a client that fails over, and tries node number `first` first."""
        first %= len(self._addresses)
        return typed_raft.connect(self._addresses[first:] + self._addresses[:first], username=user, **self._access)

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

    def _work(self, node: int, stop: threading.Event) -> None:
        with self.connect("jobs", node) as store:
            while True:
                is_last = stop.is_set()
                found: Any = store.xreadgroup("workers", f"worker-{node}", {"jobs": ">"}, count=10, block=1000)
                if is_last and not found:
                    return
                for job_id, fields in found[0][1] if found else ():
                    with self._operation("finish a job"):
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

    def _read_sessions(self, stop: threading.Event) -> None:
        """Read recent sessions and extend one in ten, over short connections to each node in turn."""
        random = Random(1)
        for node in count():
            with self.connect("web", node) as store:
                for number in _ticks(READS_PER_S, stop):
                    if number == READS_PER_CONNECTION:
                        break
                    if self._recent_sessions:
                        key = random.choice(self._recent_sessions)
                        with self._operation("read a session"):
                            store.hgetall(key)
                        if number % 10 == 0:
                            with self._operation("extend a session"):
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

    def report(self) -> Iterator[str]:
        """Yield a line for each kind of operation."""
        for name, number in sorted(self._counts.items()):
            line = f"{name:<22}{number:>9,}"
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
