"""Concurrent tasks of one real `typed_raft.asyncio.connect` client, with cancellations, while the nodes fail.

The client runs in an event loop that takes its time and its sockets from the stage. Each write pushes its own name to
a list, which shows at the end what has executed. Each task also has keys of its own, whose values it knows.
"""

import asyncio
import re
import selectors
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field
from random import Random
from typing import Final
from unittest.mock import patch

import redis

import typed_raft.asyncio
from client_failover.identity import ClusterIdentity
from client_failover.requests import EXHAUSTED
from client_failover.sharing.shared import LARGE_REPLIES_BYTES, NAME
from protocol.resp import notices
from tests.conversations.faults import Faults
from tests.conversations.proxy import StageProxy, StageSocket
from tests.conversations.stage import OWN_CLUSTER, ConversationStage, PlainClient
from typed_raft import UnavailableError, UnknownOutcomeError
from typed_raft.client.errors import is_outage
from typed_raft.client.places import OWN_MAX, PLACES_MAX

STEP_S: Final = 0.002
STUCK_S: Final = 90.0
PATIENT_S: Final = 30.0
"""A failover timeout that outlasts all faults, so that no request may fail."""

_NAME: Final = re.compile(rb"write-\d+-\d+")


class _StageSelector(selectors.SelectSelector):
    def __init__(self, cluster) -> None:
        super().__init__()
        self._cluster = cluster

    def select(self, timeout=None):
        if timeout != 0:
            self._cluster.run(STEP_S if timeout is None else min(timeout, STEP_S))
        return []


class _StageLoop(asyncio.SelectorEventLoop):
    def __init__(self, cluster) -> None:
        self._cluster = cluster
        super().__init__(_StageSelector(cluster))

    def time(self) -> float:
        return self._cluster.now

    def call_at(self, when, callback, *args, context=None):
        """Let time pass before a future timer. asyncio runs one a nanosecond early, which a real clock makes up for."""
        if when > self.time():
            when = max(when, self.time() + 1e-6)
        return super().call_at(when, callback, *args, context=context)


class _Socket(StageSocket):
    def write(self, data: bytes) -> None:
        network, names = self._proxy, _NAME.findall(data)
        network.sends.update(names)
        network.counts["tasks: runs of several tasks"] += len(names) > 1
        if self.sent and NAME.encode() in self.sent[0]:
            network.counts["tasks: recoveries of a shared run"] += b"RESULT" in data
        if b"RUN" in data:
            self._write_once_idle(data)
        else:
            super().write(data)
        if len(names) > 1 and (fault := network.at_next_run) is not None:
            network.at_next_run, network.latest_run = None, self
            network.call_soon(fault)

    def _write_once_idle(self, data: bytes) -> None:
        """Hold a request, and show signs of life, as a node does behind another client's long script."""
        network = self._proxy
        if network.time() >= network.busy_until:
            super().write(data)
        else:
            network.call_soon(lambda: self.hears(self.connection, notices.ALIVE.encode()))
            network.call_at(network.time() + notices.ALIVE_INTERVAL_S, lambda: self._write_once_idle(data))


class _Network(StageProxy):
    """The client's sockets. `sends` has the number of times that each write was sent."""

    socket_class = _Socket
    busy_until = 0.0
    at_next_run = latest_run = None
    """A fault to inject when a run of several writes is in flight, and the socket of that run."""

    def _start(self, surroundings, _timeout_s) -> None:
        self.dial, self.sends, self.counts = surroundings.dial, Counter(), Counter()

    @property
    def node(self):
        return next((each.node for each in self.used_sockets), None)

    def link_for_fault(self, rng: Random) -> StageSocket | None:
        if (aimed := self.latest_run) is not None:
            self.latest_run = None
            return aimed
        shared = [each for each in self.used_sockets if NAME.encode() in each.sent[0]]
        return rng.choice((shared if rng.random() < 0.8 else []) or self.used_sockets or [None])


class _Provider(redis.CredentialProvider):
    """A slow source of passwords. The user `default` has none, so it accepts each."""

    def __init__(self, rng: Random, counts: Counter[str]) -> None:
        self._rng, self._counts = rng, counts

    async def get_credentials_async(self):
        self._counts["tasks: logins from a provider"] += 1
        await asyncio.sleep(self._rng.choice((0, 0.01, 0.2)))
        return "default", f"password-{self._rng.random()}"


@dataclass(slots=True)
class _Write:
    """A push. `length` is its reply, and `sends` the number of times that it had been sent when it ended."""

    length: int | None = None
    executions: tuple[int, ...] = (0, 1)
    sends: int = 0


@dataclass(slots=True)
class Result:
    finding: str = ""
    story: list[str] = field(default_factory=list)
    counts: Counter[str] = field(default_factory=Counter)


class _Play:
    def __init__(self, seed: int) -> None:
        rng = self._rng = Random(f"tasks/{seed}")
        self.stage = ConversationStage(seed, size=3)
        self.network = _Network(self.stage, None, 0.0)
        self.result = Result(counts=self.network.counts)
        self._faults = Faults(self.stage, rng, self.result.story, self.result.counts)
        self._options = {
            "protocol": rng.choice((2, 3)),
            "decode_responses": rng.random() < 0.5,
            "db": rng.choice((0, 3)),
            "failover_timeout_s": rng.choice((PATIENT_S, PATIENT_S, 1.0)),
        }
        self._cancel_chance = rng.choice((0.0, 0.1, 0.4))
        self._pause_s = rng.choice((0.02, 0.1))
        own = Random(f"connections/{seed}")
        self.places = own.choice((1, 3, PLACES_MAX, PLACES_MAX))
        if own.random() < 0.15:
            self._options["credential_provider"] = _Provider(own, self.result.counts)
        self._is_only_busy = self.places < PLACES_MAX and own.random() < 0.3
        """True if there is no fault, but the cluster is busy for longer than the failover timeout."""
        if self._is_only_busy:
            self._options["failover_timeout_s"] = 1.0
        self.own_places = min(own.choice((1, OWN_MAX)), self.places)
        if self.own_places < min(self.places, OWN_MAX):
            self._options["max_connections"] = 2 * PLACES_MAX
        self._writes: dict[bytes, _Write] = {}
        self._length = 0
        """The greatest length of the list that any task has seen."""

    def _text(self, text: str) -> str | bytes:
        return text if self._options["decode_responses"] else text.encode()

    async def _attempt(self, request) -> tuple[str, object]:
        """Await a request, which may be cancelled. Return its fate, and its reply or error."""
        rng, reply, began_at = self._rng, None, self.stage.cluster.now
        limit_s = rng.choice((0, 0.001, 0.005, 0.02, 0.3)) if rng.random() < self._cancel_chance else None
        try:
            async with asyncio.timeout(limit_s):
                fate, reply = "done", await request
        except TimeoutError:
            fate = "cancelled"
        except (UnavailableError, UnknownOutcomeError) as error:
            fate = "unavailable" if isinstance(error, UnavailableError) else "unknown"
            timeout_s = self._options["failover_timeout_s"]
            is_early = is_outage(error) and self.stage.cluster.now < began_at + timeout_s - STEP_S
            if self._is_only_busy or is_early or (timeout_s == PATIENT_S and EXHAUSTED not in str(error)):
                raise
            self.result.counts["tasks: gave up in an outage with few places"] += is_outage(error) and self.places <= 3
        except redis.ResponseError as error:
            fate, reply = "done", error
        self.result.counts[f"tasks: {fate}"] += 1
        return fate, reply

    async def _push(self, store, name: bytes) -> None:
        write = self._writes[name] = _Write()
        before = self._length
        fate, reply = await self._attempt(store.rpush("log", name))
        write.sends = self.network.sends[name]
        self.result.story.append(f"{self.stage.cluster.now:7.3f} {name.decode()}: {fate} {reply}")
        if fate == "done":
            assert type(reply) is int, f"RPUSH got {reply!r}"
            assert reply > before, f"RPUSH got {reply} after {before}"
            write.length, write.executions, self._length = reply, (1,), max(self._length, reply)
        elif fate == "unavailable" or not write.sends:
            write.executions = (0,)
            self.result.counts["tasks: cancelled before it was sent"] += fate == "cancelled"

    async def _read_length(self, store) -> None:
        before = self._length
        fate, reply = await self._attempt(store.llen("log"))
        if fate == "done":
            assert type(reply) is int, f"LLEN got {reply!r}"
            assert reply >= before, f"LLEN got {reply} after {before}"
            self._length = max(self._length, reply)

    async def _expect(self, request, expected) -> bool:
        """Check a reply, or the start of an error's text. Return False if there is none."""
        fate, reply = await self._attempt(request)
        found = str(reply)[: len(str(expected))] if isinstance(reply, Exception) else reply
        assert fate != "done" or found == expected, f"{repr(expected)[:40]} was expected, not {repr(reply)[:80]}"
        return fate == "done"

    async def _use_own_key(self, store, key: str) -> None:
        rng = self._rng
        if rng.random() < 0.3:
            if await self._expect(store.zadd(key, {"é": (score := rng.random())}), 1):
                await self._expect(store.zscore(key, "é"), score)
                await self._expect(store.incr(key), "WRONGTYPE")
            return
        value = key + "é" * (LARGE_REPLIES_BYTES if rng.random() < 0.03 else 1)
        if await self._expect(store.set(key, value), expected=True):
            await self._expect(store.get(key), self._text(value))
            await self._expect(store.mget(key, "missing"), [self._text(value), None])

    async def _task(self, store, number: int, until: float) -> None:
        rng, turn = self._rng, 0
        while self.stage.cluster.now < until:
            turn, choice = turn + 1, rng.random()
            if choice < 0.55:
                await self._push(store, b"write-%d-%d" % (number, turn))
            elif choice < 0.8:
                await self._read_length(store)
            elif choice < 0.98:
                await self._use_own_key(store, f"key-{number}-{turn}")
            else:
                await self._expect(store.execute_command(rng.choice(("GET", "SET"))), "wrong number")
            await asyncio.sleep(rng.choice((0, 0, self._pause_s)))

    async def _inject(self, until: float) -> None:
        if self._is_only_busy:
            await asyncio.sleep(0.2)
            self.network.busy_until = self.stage.cluster.now + 2.5
            self.result.counts["tasks: busy clusters"] += 1
            return
        while self.stage.cluster.now < until:
            await asyncio.sleep(self._rng.random() / 5)
            if self._rng.random() < 0.5:
                self._faults.inject([self.network])
            else:
                self.network.at_next_run = lambda: self._faults.inject([self.network])

    async def run(self) -> None:
        rng, cluster = self._rng, self.stage.cluster
        addresses = [(name, 7001) for name in rng.sample(sorted(cluster.nodes), 3)]
        store = typed_raft.asyncio.connect(addresses, **self._options)
        known = store.connection_pool.connection_kwargs["nodes"].cluster
        known.adopt(ClusterIdentity(OWN_CLUSTER))  # a fault may give an address to another cluster
        until, count = cluster.now + rng.choice((0.3, 0.6, 1.5)), rng.choice((5, 8, 16))
        self.result.story.append(f"{count} tasks, {self._options}")
        async with asyncio.timeout(STUCK_S), store:
            await asyncio.gather(self._inject(until), *(self._task(store, each, until) for each in range(count)))
            self.network.at_next_run, own_max = None, len(store.connection_pool._made)
            await asyncio.sleep(max(self._faults.until - cluster.now, 0) + 1)
        self.result.counts["tasks: clients that used all their places"] += own_max >= self.places
        assert own_max <= self.places, f"the client had {own_max} connections of its own, not {self.places}"
        self.result.finding = next(self._findings(), "")

    def _findings(self) -> Iterator[str]:
        if self.network.used_sockets:
            self.stage.cluster.run(1.0)  # a question to a witness may be open
            yield from ("a socket of the closed client is open" for _ in self.network.used_sockets)
        reply = b"-"
        while reply[:1] == b"-":
            self.stage.run_until(lambda: self.stage.is_available)
            reader = PlainClient(self.stage, self.stage.leader().name)
            reply = reader.call(["SELECT", str(self._options["db"])], ["LRANGE", "log", "0", "-1"])[1]
        executed = _NAME.findall(reply)
        times = Counter(executed)
        for name, write in self._writes.items():
            if times[name] not in write.executions:
                yield f"{name.decode()} executed {times[name]} times instead of {write.executions}"
            elif write.length is not None and executed.index(name) + 1 != write.length:
                yield f"{name.decode()} got the reply {write.length}, but is at {executed.index(name) + 1}"
            elif self.network.sends[name] != write.sends:
                yield f"{name.decode()} was sent after its caller had left"


def play(seed: int) -> Result:
    """Play one seed."""
    game, errors = _Play(seed), []
    with ExitStack() as stack:
        for module in ("sharing", "asyncio_connection"):
            stack.enter_context(patch(f"typed_raft.client.{module}.Dialer", lambda *_: game.network.dial))
        stack.enter_context(patch("typed_raft.client.pools.ALONE_S", 0.1))
        stack.enter_context(patch("typed_raft.client.places.PLACES_MAX", game.places))
        stack.enter_context(patch("typed_raft.client.places.OWN_MAX", game.own_places))
        stack.enter_context(patch("typed_raft.client.places.REQUESTS_PER_LOAN", 2))
        stack.enter_context(patch("typed_raft.client.places.SHRINK_S", 0.1))
        runner = stack.enter_context(asyncio.Runner(loop_factory=lambda: _StageLoop(game.stage.cluster)))
        runner.get_loop().set_exception_handler(lambda _, context: errors.append(context))
        try:
            runner.run(game.run())
        except (AssertionError, TimeoutError, redis.RedisError) as error:
            game.result.finding = repr(error)
    game.result.finding = game.result.finding or "".join(f"the event loop reports {each}" for each in errors[:1])
    return game.result
