"""A `Runtime` in virtual time, whose requests run on the real command executor and can be lost or delayed."""

import asyncio
import math
import selectors

import hiredis

from kvstore.executor import BatchExecutor
from kvstore.store.state import AppliedState
from messages.batch import Batch
from messages.entry import Entry
from messages.leadership import Usable
from messages.versions import NEWEST
from tests.kvstore.single_leader import call
from typed_raft.asyncio import _Tasks
from typed_raft.client.errors import NoNodeError, NoReplyError

LATENCY_S = 0.01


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


def now() -> float:
    return asyncio.get_running_loop().time()


class Server:
    """The data, and the clients that block on it."""

    def __init__(self) -> None:
        self._state = AppliedState()
        self._written = asyncio.Event()

    def run(self, *words):
        index, usable = self._state.last_applied + 1, Usable(version=NEWEST)
        batch = BatchExecutor(self._state.keyspace, index=index, now_ms=int(now() * 1000), usable=usable)
        reader = hiredis.Reader()
        reader.feed(batch.execute(call(*map(str, words))).encode("latin-1"))
        if batch.changes:
            self._state.apply(Entry(term=1, batch=Batch(changes=batch.changes, answers=())))
            self._written.set()
            self._written = asyncio.Event()
        reply = reader.gets()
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
