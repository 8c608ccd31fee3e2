"""A `Runtime` in virtual time, whose requests run on the real command executor and can be lost or delayed."""

import asyncio
import functools
import math
import selectors

import hiredis
import redis

from kvstore.executor import BatchExecutor
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.single_leader import call
from typed_raft.asyncio import _Tasks
from typed_raft.client.errors import NoNodeError, NoReplyError
from typed_raft.client.lock import Contender
from typed_raft.client.registry import Registry

TTL_S = 10
LATENCY_S = 0.01
EPOCH_S = 1_800_000_000


class _Clock(selectors.SelectSelector):
    now = 1000.0

    def select(self, timeout=None):
        assert timeout is not None, "all tasks wait forever"
        self.now += timeout
        assert self.now < 5000, "the test does not end"
        return []


class VirtualLoop(asyncio.SelectorEventLoop):
    """An event loop that skips to the next timer."""

    def __init__(self) -> None:
        self._clock = _Clock()
        super().__init__(self._clock)

    def time(self) -> float:
        return self._clock.now


def virtual(test):
    """Run an asynchronous test in virtual time."""

    @functools.wraps(test)
    def run(**arguments):
        with asyncio.Runner(loop_factory=VirtualLoop) as runner:
            runner.run(test(**arguments))

    return run


def now() -> float:
    return asyncio.get_running_loop().time()


class Server:
    """The data, and the clients that block on it."""

    def __init__(self) -> None:
        self._state = AppliedState()
        self._written = asyncio.Event()
        self.memory_max = None
        self.clock_offset_s = 0

    def run(self, *words):
        index, usable = self._state.last_applied + 1, VersionEnabled(version=NEWEST)
        now_ms = int((EPOCH_S + now() + self.clock_offset_s) * 1000)
        batch = BatchExecutor(
            self._state.keyspace, index=index, now_ms=now_ms, usable=usable, memory_max=self.memory_max
        )
        reader = hiredis.Reader()
        reader.feed(batch.execute(call(*map(str, words))).encode("latin-1"))
        if batch.changes:
            self._state.apply(Entry(term=1, batch=Batch(changes=batch.changes, answers=())))
            self._written.set()
            self._written = asyncio.Event()
        reply = reader.gets()
        if isinstance(reply, hiredis.ReplyError) and "OOM " in str(reply):
            raise redis.exceptions.OutOfMemoryError(str(reply))
        assert not isinstance(reply, hiredis.ReplyError), reply
        return reply

    async def pop(self, key: str, timeout_s: float):
        try:
            async with asyncio.timeout(timeout_s):
                while (element := self.run("LPOP", key)) is None:
                    await self._written.wait()
        except TimeoutError:
            return None
        return [key, element]


class VirtualClient(_Tasks):
    """A client. `fault()` names the fate of each request: None, "unavailable", "lost", "delayed" or "slow reply"."""

    def __init__(self, server: Server, fault=lambda: None) -> None:
        self.server, self.fault, self.requests = server, fault, 0
        self._registry = Registry(self)
        self.replaced = 0

    def close_count(self) -> int:
        return 0

    def replacements(self) -> int:
        return self.replaced

    def registry(self) -> Registry:
        return self._registry

    def random(self) -> float:
        return 0.5

    def now(self) -> float:
        return now()

    async def execute(self, *command, timeout_s=math.inf):
        self.requests += 1
        fault = self.fault()
        await asyncio.sleep(LATENCY_S)
        if fault == "unavailable":
            raise NoNodeError("UNAVAILABLE")
        if fault == "delayed":
            if command[0] != "BLPOP":
                asyncio.get_running_loop().call_later(1, self.server.run, *command)
            raise NoReplyError("UNKNOWN")
        if command[0] == "BLPOP":
            reply = await self.server.pop(command[1], float(command[2]))
        else:
            reply = self.server.run(*command)
        await asyncio.sleep(0.9 * timeout_s if fault == "slow reply" else LATENCY_S)
        if fault == "lost":
            raise NoReplyError("UNKNOWN")
        return reply


async def acquire(client, timeout_s=None, value="", ttl_s=TTL_S, name="job"):
    contender = Contender(client.registry(), name, ttl_s, value)
    await contender.acquire(timeout_s)
    return contender


async def waiting(client, **options):
    """Return a task that has joined the queue."""
    task = asyncio.create_task(acquire(client, **options))
    await asyncio.sleep(0.1)
    return task


def faults(*names, then=None):
    return functools.partial(next, iter(names), then)


def cut_off(client) -> None:
    client.fault = faults(then="unavailable")
