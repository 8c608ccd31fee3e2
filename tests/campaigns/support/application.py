"""The clients of an ordinary application, each with its user.

A job queue, locks, expiring sessions, a replicated object, and watchers of keys and of a query use
`typed_raft.connect`. Unmodified redis-py clients at the proxy work on the same queue and sessions, set the timers of
another object, count page views, and publish and receive messages.
"""

import math
import secrets
import statistics
import threading
import time
import traceback
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import count, pairwise
from random import Random
from typing import Any, Final, TypeAlias

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

import typed_raft
from tests.campaigns.support.reminders import Reminders
from tests.harness.bank import Bank
from tests.harness.evidence import EVIDENCE, LONG_WAIT_S, time_of_day
from tests.harness.nodes import READY_TIMEOUT_S

USERS: Final = {
    "jobs": "~jobs +@stream +@transaction +@connection",
    "locks": "~report* +@read +@write +@scripting +@connection",
    "web": "~session:* +@hash +@keyspace +@transaction +@connection",
    "watcher": "%R~session:* +@read +@connection",
    "bank": "~object:Bank:* +ocall +ocall_ro +@connection",
    "reminders": "~object:Reminders:* +ocall +ocall_ro +changes +@connection",
    "views": "~views &views +@string +@pubsub +@connection",
}
"""The ACL rules of each user."""

JOBS_PER_S: Final = 8
SESSIONS_PER_S: Final = 8
READS_PER_S: Final = 12
"""The rate of each of the two readers of sessions."""

TRANSFERS_PER_S: Final = 5
VIEWS_PER_S: Final = 2
TIMERS_PER_S: Final = 2
LOCKS_PER_S: Final = 1
"""The rate of each of the three contenders for the lock."""

DELAY_MAX_S: Final = 5
CANCEL_EVERY: Final = 4
"""One timer in this many is cancelled, unless it has run already."""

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
        self._timers_are_set: Final = threading.Event()
        self._watched_runs: Final[list[int]] = []

    @property
    def tasks(self) -> Sequence[Callable[[threading.Event], None]]:
        """The clients, spread over the nodes and the proxy."""
        clients: Sequence[Callable[[threading.Event], None]] = (
            self._add_jobs,
            self._create_sessions,
            partial(self._read_sessions, self.connect, ""),
            partial(self._read_sessions, self._connect_to_proxy, " (proxy)"),
            self._watch_sessions,
            self._transfer,
            self._set_timers,
            self._watch_timers,
            self._count_views,
            partial(self._work, self.connect, 1, ""),
            partial(self._work, self._connect_to_proxy, 2, " (proxy)"),
            *(partial(self._contend, number) for number in (0, 1, 2)),
        )
        return [partial(self._run, each) for each in clients]

    def _run(self, client: Callable[[threading.Event], None], stop: threading.Event) -> None:
        try:
            client(stop)
        except Exception as error:  # noqa: BLE001  # the other clients go on, so that the run still has a report
            traceback.print_exc()
            self._fail(f"a client has ended: {error!r}")

    def _fail(self, text: str) -> None:
        EVIDENCE.note(text)
        with self._lock:
            if text not in self._errors:
                print(f"{time_of_day()} {text}", flush=True)
            self._errors[text] += 1

    def _record(self, name: str, seconds: float) -> None:
        with self._lock:
            self._counts[name] += 1
            self._seconds[name].append(seconds)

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
            self._fail(f"{name}: {error!r}")
        else:
            self._record(name, time.monotonic() - began)
        EVIDENCE.note_wait(name, time.monotonic() - began)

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
                            if store.hgetall(key).get("user") != key:
                                raise redis.DataError("a recent session is missing or wrong")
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

    def _set_timers(self, stop: threading.Event) -> None:
        """Set timers through the proxy, and cancel some of them."""
        random = Random(2)
        try:
            with self._connect_to_proxy("reminders") as store:
                reminders = Reminders.open(store, "main")
                for number in _ticks(TIMERS_PER_S, stop):
                    with self._operation("set a timer (proxy)"):
                        reminders.set(number, random.randint(0, DELAY_MAX_S))
                    if number % CANCEL_EVERY == CANCEL_EVERY - 1:
                        with self._operation("cancel a timer (proxy)"):
                            is_cancelled = reminders.cancel(number - 1)
                            self._counts["cancelled timers"] += is_cancelled
        finally:
            self._timers_are_set.set()

    @property
    def _expected_runs(self) -> int:
        return self._counts["set a timer (proxy)"] - self._counts["cancelled timers"]

    def _watch_timers(self, _stop: threading.Event) -> None:
        """Watch a query for the runs of the timers until the last has run, and measure how late each result is."""
        with self.connect("reminders", 2) as store:
            watch, seen = Reminders.open(store, "main").latest.watch(), self._watched_runs
            gives_up_at = math.inf
            while gives_up_at == math.inf or (seen[-1:] != [self._expected_runs] and time.monotonic() < gives_up_at):
                with suppress(TimeoutError):
                    total, due_s = watch.next(timeout_s=1)
                    seen.append(total)
                    if total:
                        self._record("see a timer's run", late_s := time.time() - due_s)
                        if late_s >= LONG_WAIT_S:
                            EVIDENCE.note_wait(f"the run number {total} of a timer, and its watcher", late_s)
                            self._fail(f"a timer's run was seen over {LONG_WAIT_S:.0f} s after its time")
                if self._timers_are_set.is_set():
                    gives_up_at = min(gives_up_at, time.monotonic() + READY_TIMEOUT_S)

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
        yield from self.state_violations(self.connect)
        if self._watched_runs[-1:] != [self._expected_runs]:
            yield f"the watcher of a query ended at {self._watched_runs[-1:]} of {self._expected_runs:,} runs of timers"
        if any(before >= after for before, after in pairwise(self._watched_runs)):
            yield "the watcher of a query repeated a result or went back"
        if self._views_received != list(range(1, self._counts["publish a view (proxy)"] + 1)):
            yield "the subscriber did not receive each value of the view counter once and in order"
        if self._counts["watch resets"] != 1:
            yield f"the watcher read the whole state {self._counts['watch resets']} times instead of once"
        if not self._counts["watched expiries"]:
            yield "the watcher saw no session expire"

    def state_violations(self, connect: Callable[[str], redis.Redis]) -> Iterator[str]:
        """Yield a message for each stored value that differs from the replies. `connect` returns a user's client."""
        counts = self._counts
        with (
            connect("locks") as locks,
            connect("views") as views,
            connect("bank") as money,
            connect("reminders") as timers,
        ):
            bank, reminders = Bank.open(money, "main"), Reminders.open(timers, "main")
            values = {
                "the counter under the lock": (int(locks.get("reports") or 0), counts["update under the lock"]),
                "the counter of views": (int(views.get("views") or 0), counts["publish a view (proxy)"]),
                "the number of transfers": (bank.transfers, counts["transfer money"]),
                "the sum of the balances": (bank.total(), ACCOUNTS * BALANCE),
                "the number of runs of timers": (reminders.latest().total, self._expected_runs),
                "the number of early, repeated or cancelled runs of timers": (reminders.wrong_runs, 0),
                "the number of timers left": (len(reminders.list_timers() + reminders.list_timers(failed=True)), 0),
            }
        for name, (stored, expected) in values.items():
            if stored != expected:
                yield f"{name} is {stored:,} instead of {expected:,}"


def _ticks(per_s: float, stop: threading.Event) -> Iterator[int]:
    """Yield 0, 1, 2, ... at a fixed rate until `stop` is set."""
    began = time.monotonic()
    for number in count():
        if stop.wait(max(0.0, began + number / per_s - time.monotonic())):
            return
        yield number
