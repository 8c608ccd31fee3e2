"""The keys of a lock: the application's keys beside them, tokens, and the memory limit."""

import asyncio

import pytest
import redis

from tests.typed_raft.client.virtual import TTL_S, Server, VirtualClient, acquire, virtual, waiting
from typed_raft import KeyConflictError
from typed_raft.client.feed import read_leader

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


@virtual
async def test_fencing_token_counter_that_release_0_2_0_has_stored_is_continued_and_kept(server):
    server.run("SET", "job:token", 2**52)
    await (last := await acquire(VirtualClient(server))).release()
    await asyncio.sleep(3 * TTL_S)
    assert server.run("KEYS", "*") == [b"job:token"]
    assert int(server.run("GET", "job:token")) == last.token == 2**52 + 1
