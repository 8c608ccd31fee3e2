"""The lock's protocol and scripts in virtual time, with lost, delayed and refused requests."""

import asyncio
import functools
from random import Random

import pytest

from tests.sizes import sized
from tests.typed_raft.client.virtual import Server, VirtualClient, VirtualLoop, now
from typed_raft import LockLostError, LockTimeoutError
from typed_raft.client.feed import read_leader
from typed_raft.client.lock import Contender

TTL_S = 10


def virtual(test):
    @functools.wraps(test)
    def run(**arguments):
        with asyncio.Runner(loop_factory=VirtualLoop) as runner:
            runner.run(test(**arguments))

    return run


@pytest.fixture
def server():
    return Server()


async def acquire(client, timeout_s=None, value=""):
    contender = Contender(client, "job", TTL_S)
    await contender.acquire(value, timeout_s)
    return contender


async def waiting(client):
    task = asyncio.create_task(acquire(client))
    await asyncio.sleep(0.1)
    return task


def faults(*names):
    return functools.partial(next, iter(names), None)


@virtual
async def test_lock_waiters_wake_in_order_and_send_only_renewals_meanwhile(server):
    holder, clients = await acquire(VirtualClient(server)), [VirtualClient(server) for _ in range(4)]
    waiters = [await waiting(client) for client in clients]
    await asyncio.sleep(3 * TTL_S)
    assert max(client.requests for client in clients) <= 2 * (3 * 4 + 1)
    for token, waiter in enumerate(waiters, 2):
        assert holder.remaining_s
        assert not waiter.done()
        await holder.release()
        holder = await asyncio.wait_for(waiter, 0.1)
        assert holder.token == token
    await holder.exit(None)
    assert server.run("KEYS", "*") == [b"job:token"]


@pytest.mark.parametrize("last_reply", [None, "slow reply"])
@virtual
async def test_partitioned_lock_holder_learns_of_the_loss_before_its_successor_starts(server, last_reply):
    client = VirtualClient(server, functools.partial(next, iter([None, last_reply]), "unavailable"))
    holder, waiter = await acquire(client), await waiting(VirtualClient(server))
    assert not await holder.wait_lost(TTL_S)
    assert await holder.wait_lost(None)
    assert not waiter.done()
    assert (await asyncio.wait_for(waiter, 0.6)).token == 2
    with pytest.raises(LockLostError):
        await holder.exit(None)


@virtual
async def test_a_former_holder_cannot_renew_or_release_its_successors_lease(server):
    former = await acquire(VirtualClient(server), value="former")
    server.run("DEL", *(key.decode() for key in server.run("KEYS", "job:lease:*")))
    await acquire(VirtualClient(server), value="next one")
    assert await former.wait_lost(TTL_S / 3)
    await former.release()
    assert await read_leader(VirtualClient(server), "job") == (2, "next one")


@pytest.mark.parametrize("fault", ["lost", "delayed", "unavailable"])
@virtual
async def test_lock_is_acquired_despite_a_failed_request_and_stays_released(server, fault):
    holder = await acquire(VirtualClient(server, faults(fault)), timeout_s=0.5)
    assert holder.token == 1
    await holder.release()
    await asyncio.sleep(2)
    assert (await acquire(VirtualClient(server), timeout_s=0)).token == 2


@pytest.mark.parametrize("timeout_s", [0, 4])
@virtual
async def test_lock_timeout_leaves_no_keys_or_queue_entry(server, timeout_s):
    await acquire(VirtualClient(server))
    keys, began = server.run("KEYS", "*"), now()
    with pytest.raises(LockTimeoutError):
        await acquire(VirtualClient(server), timeout_s)
    assert timeout_s <= now() - began < timeout_s + 0.1
    assert (server.run("KEYS", "*"), server.run("ZCARD", "job:queue")) == (keys, 1)


@pytest.mark.parametrize("after_s", [0.005, 0.015, 0.025, 1])
@virtual
async def test_lock_waiter_cancelled_twice_leaves_the_queue(server, after_s):
    await acquire(VirtualClient(server))
    waiter = asyncio.create_task(acquire(VirtualClient(server)))
    for pause_s in (after_s, 0.001):
        await asyncio.sleep(pause_s)
        waiter.cancel()
    await asyncio.sleep(0.1)
    assert waiter.cancelled()
    assert server.run("ZCARD", "job:queue") == 1


@pytest.mark.parametrize("seed", range(sized(20)))
@virtual
async def test_leases_never_overlap_and_tokens_grow(server, seed):
    random, holders = Random(seed), []

    async def contend():
        outage_until = 0

        def fault():
            nonlocal outage_until
            if random.random() < 0.03:
                outage_until = now() + random.uniform(0, 2 * TTL_S)
            fate = random.choice([None] * 8 + ["lost", "delayed", "slow reply"])
            return "unavailable" if now() < outage_until else fate

        for _ in range(4):
            holder = await acquire(VirtualClient(server, fault))
            assert not any(earlier.remaining_s or earlier.token >= holder.token for earlier in holders)
            holders.append(holder)
            await holder.wait_lost(random.choice([0, 1, 1.5 * TTL_S]))
            await holder.release()

    await asyncio.gather(*(contend() for _ in range(3)))
    await asyncio.sleep(TTL_S + 2)
    assert server.run("KEYS", "*") == [b"job:token"]
