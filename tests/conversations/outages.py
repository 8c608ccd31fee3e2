"""Applications on the models of `libraries`, through outages beyond the proxy's timeout, and restarts of the proxy.

The property: with the manual's settings, nothing executes twice, without its WATCH, without the rest of its transaction
or in another database; no element is lost without an error, or logged; no key returns without its expiry; and each
request ends. Workers that only pop may have a shorter timeout than the manual's.

`docs/proxy.md` has one exception, which Redis shares: a stop cuts a transaction that is open after 9 s, and logs it.
"""

import math
import re
from collections import Counter
from collections.abc import Generator, Iterator
from contextlib import suppress
from itertools import count
from random import Random
from typing import Final

from tests.client_failover.application import Application
from tests.conversations.busy import Episode
from tests.conversations.libraries import BLOCK_S, MARGIN_S, CallError, Celery, Huey, Ioredis, Library, RedisPy
from tests.conversations.play import Result
from tests.conversations.stage import ConversationStage, PlainClient
from typed_raft.proxy.graceful_stop import GIVE_UP_S

_TIMEOUTS_S: Final = (2.0, 2.0, 2.0, 6.0)
_FIRST_TIMEOUT_S: Final = 1.5
_IMPATIENT_S: Final = 0.8
_OUTAGES_S: Final = (0.5, 2.0, 3.0, 5.0, 7.0, 7.0, 9.0)
_LONG_TIMEOUT_S, _LONG_OUTAGE_S, _LONG_EVERY = 150.0, 125.0, 50
"""One seed in `_LONG_EVERY` has the proxy's default timeout, and an outage that outlasts Celery's."""
_FAULTS: Final = (("kill", "kill"), ("kill", "kill"), ("kill", "freeze"), ("freeze", "freeze"), ("kill", "none"))
_END_S: Final = 40.0
"""Maximum seconds from the end of the last outage until all calls have ended."""
_JOBS: Final = [f"job-{number}" for number in range(70)]
_TICKETS: Final = _JOBS[40:]
"""Each is the only element of a list or a sorted set of its own, which expires at `_EXPIRY_MS`."""
_EXPIRY_MS: Final = 9 * 10**12
_POPS: Final = (
    ("BLPOP", "jobs", str(BLOCK_S)),
    ("BRPOP", "none", "jobs", str(BLOCK_S)),
    ("BLMPOP", str(BLOCK_S), "1", "jobs", "LEFT", "COUNT", "2"),
    ("BZPOPMIN", "ranked", str(BLOCK_S)),
    ("BZMPOP", str(BLOCK_S), "1", "ranked", "MAX", "COUNT", "2"),
    ("BLPOP", "none", str(BLOCK_S)),
    ("LPOP", "jobs"),
    ("LMPOP", "2", "none", "jobs", "RIGHT", "COUNT", "2"),
    ("ZPOPMAX", "ranked", "2"),
)
_POPPED_MAX: Final = 2
_CUT: Final = "libraries: transactions beyond the end of a stop"
_WRITE: Final = re.compile(rb"write-\d+")
_JOB: Final = re.compile(rb"job-\d+")


def _create_ticket(number: int, job: str) -> list[tuple[str, ...]]:
    key = f"ticket-{number}"
    return [("ZADD", key, "1", job) if number % 2 else ("RPUSH", key, job), ("PEXPIREAT", key, str(_EXPIRY_MS))]


class Applications:
    """The programs of one seed, and what they were told. Each write pushes its own name to the list `log`."""

    def __init__(self, seed: int) -> None:
        self._rng = Random(f"outages {seed}")
        self._stage = ConversationStage(seed, size=3)
        self._cluster = self._stage.cluster
        self._story: list[str] = []
        self._counts = Counter[str]()
        self._findings: list[str] = []
        self._names = (f"write-{number}" for number in count())
        self._writes: dict[str, tuple[int, tuple[int, ...]]] = {}
        """The database of each write, and the numbers of times that it may have executed."""
        self._clients: list[Library] = []
        self._pairs: list[tuple[str, str]] = []
        self._popped: list[bytes] = []
        self._pops_in_doubt = 0
        self._latest = ""
        """The names of the latest commands, by which an outage chooses its moment."""
        self._until = float("inf")
        self._has_restarts = self._rng.random() < 0.5
        self._is_long = seed % _LONG_EVERY == _LONG_EVERY - 1
        self._timeout_s = _LONG_TIMEOUT_S if self._is_long else self._rng.choice(_TIMEOUTS_S)
        self._tickets = count()
        self._is_working = False

    def play(self) -> Result:
        rng, cluster = self._rng, self._cluster
        ranked = [word for score, job in enumerate(_JOBS[20:40]) for word in (str(score), job)]
        self._ask(("RPUSH", "jobs", *_JOBS[:20]), ("ZADD", "ranked", *ranked))
        self._ask(*(request for number, job in enumerate(_TICKETS) for request in _create_ticket(number, job)))
        self._episode = Episode(self._stage, rng, 0, self._counts, self._timeout_s, _FIRST_TIMEOUT_S)
        clients = [self._start_client() for _ in range(rng.randint(2, 3))]
        if rng.random() < 0.2:
            self._work_without_proxy()
        if self._is_long:
            clients.append(self._start(Celery, 0, Celery.TIMEOUT_S, [self._read_result]))
            cluster.run(3)
            self._outage(_LONG_OUTAGE_S)
        for _ in range(rng.choice((1, 1, 2))):
            cluster.run(rng.uniform(0.4, 1.2))
            self._outage(rng.choice(_OUTAGES_S))
        self._until = ended_at = cluster.now
        while self._is_working or not all(each.is_done for each in clients) or self._has_connections:
            if cluster.now > ended_at + _END_S:
                self._findings.append("a call or a connection has not ended")
                break
            cluster.run(0.2)
        self._findings += self._check()
        return Result(finding="; ".join(dict.fromkeys(self._findings)), story=self._story, counts=self._counts)

    @property
    def _has_connections(self) -> bool:
        return any(each.clients.open for each in self._episode.proxies)

    def _note(self, text: str) -> None:
        self._story.append(f"{self._cluster.now:7.3f} {text}")

    def _ask(self, *requests) -> list[bytes]:
        for _ in range(100):
            self._stage.run_until(lambda: self._stage.is_available)
            replies = PlainClient(self._stage, self._stage.leader().name).call(*requests)
            if not any(reply.startswith(b"-UNAVAILABLE") for reply in replies):
                break
        return replies

    # --- faults ------------------------------------------------------------------------------------------------

    def _outage(self, seconds: float) -> None:
        """Kill or freeze two or three nodes, and possibly restart the proxy shortly before or meanwhile."""
        rng, stage, cluster = self._rng, self._stage, self._cluster
        if self._has_restarts and rng.random() < 0.8:
            cluster.at(cluster.now + rng.choice((0.0, rng.uniform(0, seconds + 0.5))), self._restart_proxy)
        self._latest, aim, aims_until = "", rng.choice(("POP", "POP", "GET", "MULTI", "RPUSH")), cluster.now + 1
        while aim not in self._latest and cluster.now < aims_until:
            cluster.run(0.02)
        cluster.run(rng.choice((0.0, 0.02, rng.uniform(0, 0.3))))
        faults = dict(zip(rng.sample(sorted(cluster.nodes), 3), ("kill", *rng.choice(_FAULTS)), strict=True))
        self._note(f"outage for {seconds} s: {faults}")
        until = cluster.now + seconds
        for name, fault in faults.items():
            if fault == "kill":
                stage.kill(name)
            elif fault == "freeze":
                cluster.nodes[name].paused_until = until
            elif seconds > 1:
                cluster.at(cluster.now + 1, lambda n=name: stage.announce(n, is_up=False, dismissal="except_readonly"))
        cluster.run(seconds)
        for name, fault in faults.items():
            (stage.restart if fault == "kill" else stage.announce)(name)

    def _restart_proxy(self) -> None:
        self._note("restart of the proxy")
        self._episode.restart_proxy()

    # --- programs ----------------------------------------------------------------------------------------------

    def _start_client(self) -> Library:
        rng = self._rng
        steps = rng.sample([self._write, self._pipeline, self._transfer, self._open_transaction, self._pop], 2)
        steps = [self._pop] if rng.random() < 0.35 else steps
        db = 0 if self._pop in steps else rng.choice((0, 0, 1))
        library = RedisPy if steps == [self._pop] else rng.choice((RedisPy, Ioredis))
        is_impatient = steps == [self._pop] and rng.random() < 0.5 and not self._is_long
        timeout_s = _IMPATIENT_S if is_impatient else self._timeout_s + MARGIN_S
        if steps == [self._pop] and not is_impatient and self._timeout_s > Huey.TIMEOUT_S:
            library, timeout_s = Huey, Huey.TIMEOUT_S
        return self._start(library, db, timeout_s, steps)

    def _start(self, library: type[Library], db: int, timeout_s: float, steps: list) -> Library:
        rng = self._rng
        client = library(self._episode, rng, db, timeout_s, self._findings.append)

        def program() -> Generator:
            while self._cluster.now < self._until:
                with suppress(CallError):
                    yield from rng.choice(steps)(client)
                yield from client.sleep(rng.choice((0.0, 0.05, 0.3)))
            client.disconnect()

        self._clients.append(client)
        client.run(program())
        return client

    def _call(self, client: Library, *requests, is_watching: bool = False) -> Generator:
        name = f"{type(client).__name__} {self._clients.index(client)}"
        self._note(f"{name} sends {[' '.join(each)[:30] for each in requests]}")
        self._latest += requests[0][0]
        replies = yield from client.call(*requests, is_watching=is_watching)
        self._note(f"{name} gets {[each[:30] for each in replies]}")
        return replies

    def _new_write(self, client: Library) -> tuple[str, ...]:
        self._writes[name := next(self._names)] = client.db, (0, 1)
        return "RPUSH", "log", name

    def _settle(self, client: Library, write: tuple[str, ...], reply: bytes) -> None:
        if not reply.startswith(b"-UNKNOWN"):
            self._writes[write[2]] = client.db, (int(reply[:1] != b"-" and reply != b"*-1\r\n"),)

    def _write(self, client: Library) -> Generator:
        (reply,) = yield from self._call(client, write := self._new_write(client))
        self._settle(client, write, reply)

    def _pipeline(self, client: Library) -> Generator:
        others = (("GET", "version"), ("EXISTS", "x" * 7000), ("SET", "large", "x" * 7000))
        requests = [self._rng.choice((self._new_write(client), *others[:2], *others[1:])) for _ in range(3)]
        requests.insert(self._rng.randrange(4), self._new_write(client))
        for request, reply in zip(requests, (yield from self._call(client, *requests)), strict=True):
            if request[0] == "RPUSH":
                self._settle(client, request, reply)

    def _transfer(self, client: Library) -> Generator:
        """Increment `version` with WATCH, and record the value that was read. Some programs ignore WATCH's reply."""
        (watched,) = yield from self._call(client, ("WATCH", "version"))
        connection = client.connection
        (read,) = yield from self._call(client, ("GET", "version"), is_watching=True)
        if read[:1] == b"-" or (watched[:1] == b"-" and self._rng.random() < 0.5):
            yield from self._call(client, ("UNWATCH",), is_watching=True)
            return
        yield from client.sleep(self._rng.choice((0.0, 0.5)))
        version, write = max(int(read.split()[-1].lstrip(b"$")), 0), self._new_write(client)
        update = ("SET", "version", str(version + 1)), ("RPUSH", "versions", f"version-{version}")
        *_, reply = yield from self._call(client, ("MULTI",), *update, write, ("EXEC",), is_watching=True)
        self._settle(client, write, reply)
        is_guarded = client.connection is connection and watched[:1] != b"-"
        if reply.startswith(b"*3") and not is_guarded and not self._was_cut(connection):
            self._findings.append("a transaction executed without its WATCH")

    def _open_transaction(self, client: Library) -> Generator:
        """Send a transaction command by command. The application goes on after an error, except one for MULTI."""
        if isinstance(client, RedisPy):
            first, second = self._new_write(client), self._new_write(client)
            *_, reply = yield from self._call(client, ("MULTI",), first, second, ("EXEC",))
        else:
            if (yield from self._call(client, ("MULTI",))) != [b"+OK\r\n"]:
                return
            connection = client.connection
            yield from self._call(client, first := self._new_write(client))
            yield from client.sleep(self._rng.choice((0.0, 0.5)))
            yield from self._call(client, second := self._new_write(client))
            (reply,) = yield from self._call(client, ("EXEC",))
            if self._was_cut(connection):
                return
        self._pairs.append((first[2], second[2]))
        self._settle(client, first, reply)
        self._settle(client, second, reply)

    def _was_cut(self, connection) -> bool:
        """Return True if a stopping proxy could wait no longer for a transaction, which the manual describes."""
        is_late = connection.proxy.clients.drains_since + GIVE_UP_S <= connection.ended_at < math.inf
        was_cut = is_late and any("in a transaction" in line for line in connection.proxy.log)
        self._counts[_CUT] += was_cut
        return was_cut

    def _pop(self, client: Library) -> Generator:
        pop = self._rng.choice(_POPS)
        if self._rng.random() < 0.5:
            number = next(self._tickets)
            name, key = "ZPOPMIN" if number % 2 else "RPOP", f"ticket-{number}"
            pop = self._rng.choice(((name, key), (f"B{name}", key, str(BLOCK_S))))
        (reply,) = yield from self._call(client, pop)
        self._popped += _JOB.findall(reply)
        self._pops_in_doubt += reply.startswith(b"-UNKNOWN")
        if isinstance(client, Huey) and _JOB.search(reply):
            yield from client.check_job()

    def _read_result(self, client: Celery) -> Generator:
        yield from client.check_job() if client.connection else self._call(client, ("GET", "result"))

    def _work_without_proxy(self, worker: Application | None = None) -> None:
        """Pop as `connect` does, which must not give up a pop that may have taken a job."""
        if worker is None or not worker.core.requests:
            for reply in worker.replies if worker else ():
                self._popped += _JOB.findall(str(reply).encode())
                if str(reply).startswith("-UNKNOWN"):
                    self._findings.append("connect has given up a blocking pop")
            if worker is None or worker.close_reason is not None:
                worker = self._stage.application(self._rng.choice(sorted(self._cluster.nodes)), timeout_s=2.0)
            worker.replies.clear()
            self._is_working = self._cluster.now < self._until
            if not self._is_working:
                return
            worker.submit(["BLPOP", self._rng.choice(("jobs", "none", "none")), "0.3"])
        self._cluster.at(self._cluster.now + 0.1, self._work_without_proxy, worker)

    # --- the check ---------------------------------------------------------------------------------------------

    def _check(self) -> Iterator[str]:
        lists = [("LRANGE", key, "0", "-1") for key in ("log", "versions")]
        log, versions, _, other_log, other_versions = self._ask(*lists, ("SELECT", "1"), *lists)
        times = [Counter(name.decode() for name in _WRITE.findall(each)) for each in (log, other_log)]
        for name, (db, allowed) in self._writes.items():
            if times[db][name] not in allowed or times[1 - db][name]:
                yield f"{name} executed {times[db][name]} times, not {allowed}, and {times[1 - db][name]} elsewhere"
        if any((times[0] + times[1])[first] != (times[0] + times[1])[second] for first, second in self._pairs):
            yield "half of a transaction executed"
        lines = [line for proxy in self._episode.proxies for line in proxy.log]
        for read in (re.findall(rb"version-\d+", each) for each in (versions, other_versions)):
            if len(read) > len(set(read)) and not self._counts[_CUT]:
                yield "two transactions executed with the same watched value"
        yield from (line for line in lines if "unexpected error" in line)
        yield from self._check_jobs(lines)

    def _check_jobs(self, lines: list[str]) -> Iterator[str]:
        keys = ["jobs", "ranked", *(f"ticket-{number}" for number in range(len(_TICKETS)))]
        stored = self._ask(*(("ZRANGE" if number % 2 else "LRANGE", key, "0", "-1") for number, key in enumerate(keys)))
        for key, expiry in zip(keys, self._ask(*(("PEXPIRETIME", key) for key in keys)), strict=True):
            if int(expiry[1:]) not in {-2, _EXPIRY_MS if key.startswith("ticket") else -1}:
                yield "a key has returned without its expiry"
        if any("job-" in line for line in lines):
            yield "the log has the contents of a job"
        put_back = [line for line in lines if line.startswith("Put back")]
        self._counts["libraries: pops that were put back"] += len(put_back)
        self._counts["libraries: keys that returned with their expiry"] += sum("ticket" in line for line in put_back)
        found = [*self._popped, *_JOB.findall(b"".join(stored))]
        reported = self._pops_in_doubt + sum("may be lost" in line for line in lines)
        if len(set(found)) < len(found):
            yield "a job exists twice"
        if len(_JOBS) - len(set(found)) > _POPPED_MAX * (reported + sum(each.replies_missed for each in self._clients)):
            yield "a job was lost without an error"


def play(seed: int) -> Result:
    """Run the applications of a seed."""
    return Applications(seed).play()
