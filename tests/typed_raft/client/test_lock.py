"""The lock's protocol and scripts in virtual time, with lost, delayed and refused requests."""

import asyncio
from random import Random

import pytest

from tests.sizes import sized
from tests.typed_raft.client.virtual import TTL_S, VirtualClient, acquire, cut_off, faults, now, virtual, waiting
from typed_raft import LockLostError, LockTimeoutError, UnavailableError
from typed_raft.client.feed import read_leader
from typed_raft.client.lock import read_waiters


@virtual
async def test_lock_waiters_wake_in_order_and_send_only_renewals_meanwhile(server):
    holder, clients = await acquire(VirtualClient(server)), [VirtualClient(server) for _ in range(4)]
    waiters = [await waiting(client) for client in clients]
    await asyncio.sleep(3 * TTL_S)
    assert max(client.requests for client in clients) <= 2 * (3 * 4 + 1)
    for waiter in waiters:
        assert holder.remaining_s
        assert not waiter.done()
        await holder.release()
        former, holder = holder, await asyncio.wait_for(waiter, 0.1)
        assert holder.token > former.token
    await holder.exit(None)
    await asyncio.sleep(7)
    assert server.run("KEYS", "*") == []


@pytest.mark.parametrize("last_reply", [None, "slow reply"])
@virtual
async def test_partitioned_lock_holder_learns_of_the_loss_before_its_successor_starts(server, last_reply):
    client = VirtualClient(server, faults(None, last_reply, then="unavailable"))
    holder, waiter = await acquire(client), await waiting(VirtualClient(server))
    assert not await holder.wait_lost(TTL_S)
    assert await holder.wait_lost(None)
    assert not waiter.done()
    assert (await asyncio.wait_for(waiter, 0.6)).token > holder.token
    with pytest.raises(LockLostError):
        await holder.exit(None)


@virtual
async def test_former_lock_holder_cannot_renew_or_release_its_successors_lease(server):
    former = await acquire(VirtualClient(server), value="former")
    server.run("DEL", *(key.decode() for key in server.run("KEYS", "job:lease:*")))
    holder = await acquire(VirtualClient(server), value="next one")
    assert await former.wait_lost(TTL_S / 3)
    await former.release()
    assert await read_leader(VirtualClient(server), "job") == (holder.token, "next one")


@pytest.mark.parametrize("fault", ["lost", "delayed", "unavailable"])
@virtual
async def test_lock_is_acquired_despite_a_failed_request_and_stays_released(server, fault):
    holder = await acquire(VirtualClient(server, faults(fault)), timeout_s=0.5)
    await holder.release()
    await asyncio.sleep(2)
    assert (await acquire(VirtualClient(server), timeout_s=0)).token > holder.token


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
async def test_lock_leases_never_overlap_and_fencing_tokens_grow(server, seed):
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
    await (await acquire(VirtualClient(server), timeout_s=0)).release()
    await asyncio.sleep(7)
    assert server.run("KEYS", "*") == []


@pytest.mark.parametrize("timeout_s", [0, 3])
@pytest.mark.parametrize("fault", ["unavailable", "lost"])
@virtual
async def test_lock_timeout_during_an_outage_is_not_reported_as_contention(server, timeout_s, fault):
    began = now()
    with pytest.raises(UnavailableError, match="if 'job' is free"):
        await acquire(VirtualClient(server, faults(then=fault)), timeout_s)
    assert now() - began < timeout_s + 0.2


@virtual
async def test_lock_timeout_is_reported_as_contention_while_the_holders_known_lease_lasts(server):
    await acquire(VirtualClient(server))
    with pytest.raises(LockTimeoutError):
        await acquire(VirtualClient(server, faults(None, then="unavailable")), timeout_s=1)


@virtual
async def test_lock_waiter_in_an_outage_backs_off_and_warns_once_a_minute(server, caplog):
    client = VirtualClient(server, faults(then="unavailable"))
    await waiting(client)
    await asyncio.sleep(90)
    assert client.requests < 2 * 90
    assert caplog.messages == ["An attempt to wait for 'job' has failed: UNAVAILABLE"] * 2


@virtual
async def test_loss_of_a_lock_is_logged_and_reported_to_callbacks_before_the_successor_starts(server, caplog):
    client, calls = VirtualClient(server), []
    holder, waiter = await acquire(client), await waiting(VirtualClient(server))
    holder.on_lost(lambda: 1 / 0)
    holder.on_lost(lambda: calls.append(waiter.done()))
    client.execute = lambda *_, **__: asyncio.sleep(TTL_S)  # a renewal that outlasts the lease
    await (successor := await waiter).release()
    assert calls == [False]
    holder.on_lost(lambda: calls.append("late"))
    successor.on_lost(lambda: calls.append("released"))
    await asyncio.sleep(TTL_S)
    assert calls == [False, "late"]
    assert caplog.messages == [
        "The on_lost callback of 'job' has failed.",
        f"The lease on 'job' with token {holder.token} was lost.",
    ]


@virtual
async def test_lock_that_is_released_right_after_its_loss_still_reports_the_loss(server, caplog):
    client, calls = VirtualClient(server), []
    holder = await acquire(client)
    holder.on_lost(lambda: calls.append("lost"))
    client.execute = lambda *_, **__: asyncio.sleep(TTL_S)
    await holder.wait_lost(None)
    await holder.release()
    await asyncio.sleep(TTL_S)
    assert (calls, caplog.messages) == (["lost"], [f"The lease on 'job' with token {holder.token} was lost."])


@virtual
async def test_delayed_lock_request_does_not_undo_a_later_change_of_the_holders_value(server):
    client = VirtualClient(server, faults("delayed", None, "delayed"))
    holder = await acquire(client, value="first")
    await holder.proclaim("second")
    await holder.proclaim("third\nline")
    await asyncio.sleep(2 * TTL_S)
    assert await read_leader(client, "job") == (holder.token, "third\nline")
    cut_off(client)
    with pytest.raises(LockLostError):
        await holder.proclaim("fourth")


@virtual
@pytest.mark.sweep
async def test_200_lock_waiters_with_a_short_ttl_send_few_requests_and_are_served_in_order(server):
    holder, client = await acquire(VirtualClient(server), ttl_s=1), VirtualClient(server)
    waiters = [asyncio.create_task(acquire(client, ttl_s=1, value=str(number))) for number in range(200)]
    await asyncio.sleep(1)
    queued, client.requests = await read_waiters(client, "job"), 0
    await asyncio.sleep(5)
    assert client.requests < 5 * 100, "at four renewals per TTL, they would send 1,600 requests a second"
    for waiter in queued:
        await holder.release()
        holder = await asyncio.wait_for(waiters[int(waiter.value)], 0.1)
    assert len(queued) == 200


@pytest.mark.parametrize("dead", ["holder", "next holder", "first waiter"])
@virtual
async def test_dead_lock_waiter_delays_a_long_queue_by_only_its_ttl(server, dead):
    clients = [VirtualClient(server) for _ in range(100)]
    holder = await acquire(clients[0], ttl_s=1)
    waiters = [asyncio.create_task(acquire(client, ttl_s=1)) for client in clients[1:3]]
    await asyncio.sleep(0.1)
    waiters += [asyncio.create_task(acquire(client, ttl_s=1)) for client in clients[3:]]
    await asyncio.sleep(1)
    first, second = waiters[:2]
    if dead == "first waiter":
        cut_off(clients[1])
        await holder.release()
    else:
        cut_off(clients[0])
        await asyncio.wait_for(first, 1.1)
        if dead == "holder":
            return
        cut_off(clients[1])
    await asyncio.wait_for(second, 1.1)


@virtual
async def test_lock_waiter_that_renews_too_late_keeps_its_place_unless_its_turn_has_passed(server):
    holder, late = await acquire(VirtualClient(server)), VirtualClient(server)
    first, second = await waiting(late, value="first"), await waiting(VirtualClient(server), value="second")
    queued = await read_waiters(late, "job")
    for has_turn_passed in (False, True):
        cut_off(late)
        await asyncio.sleep(2 * TTL_S)
        assert await read_waiters(VirtualClient(server), "job") == queued[1:]
        if has_turn_passed:
            await holder.release()
            holder = await second
        late.fault = faults()
        await asyncio.sleep(2)
        assert has_turn_passed or await read_waiters(late, "job") == queued
    assert not first.done()
    await holder.release()
    assert (await first).token > holder.token


@virtual
async def test_lease_is_lost_when_its_client_follows_a_restored_cluster_that_still_has_the_lock(server, caplog):
    client = VirtualClient(server)
    holder, waiter = await acquire(client), await waiting(client)
    client.replaced += 1
    assert await holder.wait_lost(0)
    with pytest.raises(LockLostError):
        await holder.exit(None)
    successor = await asyncio.wait_for(waiter, 1)
    assert not await successor.wait_lost(3 * TTL_S)
    assert "was lost" in caplog.text
