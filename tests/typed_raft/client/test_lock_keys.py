"""The keys of a lock: the application's keys beside them, tokens, the memory limit, and clients of 0.2.0."""

import asyncio
import uuid
from random import Random

import pytest
import redis

from tests.released import lock_scripts_0_2_0
from tests.sizes import sized
from tests.typed_raft.client.virtual import TTL_S, Server, VirtualClient, acquire, virtual, waiting
from typed_raft import KeyConflictError
from typed_raft.client.feed import read_leader
from typed_raft.client.lock import read_waiters

ID = "0123456789abcdef" * 2


def contents(server):
    keys = sorted(key.decode() for key in server.run("KEYS", "*"))
    return [(key, server.run("DUMP", key), server.run("PEXPIRETIME", key)) for key in keys]


@pytest.mark.parametrize(
    "commands",
    [
        "ZADD job:queue 1.5 mail",
        "ZADD job:queue 1 mail; EXPIRE job:queue 1000; SET job:token 7",
        f"ZADD job:queue 1 {ID}; SET job:token 7",
        f"ZADD job:queue 1 {ID}; EXPIRE job:queue 1000",
        "RPUSH job:queue mail",
        "SET job:owner ann",
        "SET job:owner ann EX 1000; SET job:token 7",
        "HSET job:owner name ann",
        "SET job:token secret",
        "SET job:token 123456 EX 1000",
        "SET job:token 9007199254740993",
        "SADD job:token a",
        "SET job:last-token 7",
    ],
)
@virtual
async def test_a_lock_is_refused_if_it_would_change_a_key_of_the_application(server, commands):
    for command in commands.split(";"):
        server.run(*command.split())
    before = contents(server)
    with pytest.raises(KeyConflictError, match=f"needs the key '{commands.split()[1]}'"):
        await acquire(VirtualClient(server))
    await asyncio.sleep(7)
    assert contents(server) == before


@virtual
async def test_keys_that_the_application_writes_while_a_lock_is_held_survive_it(server):
    holder = await acquire(client := VirtualClient(server))
    server.run("ZADD", "job:queue", 1.5, "mail")
    server.run("SET", "job:owner", "ann")
    server.run("SET", "job:token", "secret")
    assert not await holder.wait_lost(2 * TTL_S)
    with pytest.raises(KeyConflictError):
        await read_leader(client, "job")
    await holder.release()
    await asyncio.sleep(2 * TTL_S)
    assert [(key, expiry) for key, _, expiry in contents(server)] == [
        (key, -1) for key in ("job:owner", "job:queue", "job:token")
    ]
    assert server.run("ZRANGE", "job:queue", 0, -1) == [b"mail"]
    assert server.run("MGET", "job:owner", "job:token") == [b"ann", b"secret"]


@virtual
async def test_fencing_tokens_grow_after_a_restore_of_older_data():
    tokens = []
    for _ in range(2):
        server = Server()
        server.run("SET", "job:token", 1)
        for _ in range(3):
            await (holder := await acquire(VirtualClient(server))).release()
            tokens.append(holder.token)
    assert tokens == sorted(set(tokens))
    assert tokens[-1] < 2**53


@virtual
async def test_fencing_tokens_grow_if_cluster_time_steps_back_just_after_a_client_has_closed(server):
    former = await acquire(client := VirtualClient(server))
    await client.registry().close()
    assert server.run("KEYS", "*") == [b"job:last-token"]
    server.clock_offset_s = -3600
    assert (await acquire(client)).token == former.token + 1


@virtual
async def test_many_lock_names_leave_no_keys_and_are_cleaned_up_in_batches(server):
    client = VirtualClient(server)

    async def use(name):
        await (await acquire(client, name=name)).release()

    await asyncio.gather(*(use(f"order:{number}") for number in range(150)))
    await asyncio.sleep(7)
    assert (server.run("KEYS", "*"), client.requests) == ([], 2 * 150 + 2)


@virtual
async def test_at_the_memory_limit_a_lock_is_renewed_and_handed_over_but_takes_no_new_waiter(server):
    holder, waiter = await acquire(VirtualClient(server)), await waiting(VirtualClient(server), value="second")
    server.memory_max = 1
    assert not await holder.wait_lost(2 * TTL_S)
    with pytest.raises(redis.exceptions.OutOfMemoryError):
        await acquire(VirtualClient(server))
    await holder.release()
    holder = await asyncio.wait_for(waiter, 0.1)
    assert await read_leader(VirtualClient(server), "job") == (holder.token, "second")


@virtual
async def test_far_beyond_the_memory_limit_a_lock_with_a_waiter_is_still_released(server):
    holder, _ = await acquire(VirtualClient(server)), await waiting(VirtualClient(server))
    for number in range(18):
        server.run("SET", f"filler:{number}", "x" * 1_000_000)
    server.memory_max = 1
    await holder.release()
    assert await read_leader(VirtualClient(server), "job") is None


class EarlierContender:
    """A contender of 0.2.0 that polls."""

    def __init__(self, server) -> None:
        self._server, self._id, self.token = server, uuid.uuid4().hex, 0

    def _run(self, script, argument):
        return self._server.run("EVAL", script, 1, "job:queue", "job", self._id, TTL_S * 1000, argument)

    def enter(self) -> bool:
        token, predecessor_ms = self._run(lock_scripts_0_2_0.ENTER, "earlier")
        self.token = int(token)
        return predecessor_ms < 0

    async def hold(self, seconds: int) -> None:
        for _ in range(seconds):
            await asyncio.sleep(1)
            assert self._run(lock_scripts_0_2_0.RENEW, self.token)

    async def release(self) -> None:
        self._run(lock_scripts_0_2_0.LEAVE, 0)


@virtual
async def test_fencing_token_counter_that_a_client_of_release_0_2_0_has_used_is_kept(server):
    await (former := await acquire(VirtualClient(server))).release()
    first, second = EarlierContender(server), EarlierContender(server)
    assert first.enter()
    assert first.token > former.token
    await first.hold(3 * TTL_S)
    assert not second.enter()
    assert await read_waiters(VirtualClient(server), "job") == [(second.token, "")]
    for each in (first, second):
        await each.release()
    await (last := await acquire(VirtualClient(server))).release()
    await asyncio.sleep(3 * TTL_S)
    assert server.run("KEYS", "*") == [b"job:token"]
    assert int(server.run("GET", "job:token")) == last.token


@pytest.mark.parametrize("seed", range(sized(20)))
@virtual
async def test_lock_clients_of_release_0_2_0_and_new_ones_exclude_each_other_with_growing_tokens(server, seed):
    random, holding, tokens = Random(seed), [], []

    async def contend(is_earlier):
        await asyncio.sleep(random.uniform(0, 4))
        for _ in range(5):
            holder = EarlierContender(server) if is_earlier else await acquire(VirtualClient(server))
            while is_earlier and not holder.enter():
                await asyncio.sleep(0.3)
            assert not holding
            holding.append(holder)
            tokens.append(holder.token)
            seconds = random.choice([0, 1, 12])
            await (holder.hold(seconds) if is_earlier else asyncio.sleep(seconds))
            await holding.pop().release()
            await asyncio.sleep(random.choice([0, 2, 30]))

    await asyncio.gather(*(contend(is_earlier) for is_earlier in (False, True, False, True)))
    assert tokens == sorted(set(tokens))
