"""Ephemeral keys in virtual time, with lost, delayed and refused requests."""

import asyncio

import pytest

from protocol.resp.constants import GRACE_MS
from tests.typed_raft.client.virtual import TTL_S, VirtualClient, cut_off, faults, now, virtual
from typed_raft import KeyConflictError, UnavailableError, UnknownOutcomeError
from typed_raft.client.ephemeral import Registration


async def register(client, value="a"):
    registration = Registration(client.registry(), "service", TTL_S, value)
    await registration.create()
    return registration


@pytest.mark.parametrize("fault", [None, "lost", "delayed", "unavailable"])
@virtual
async def test_an_ephemeral_key_lives_until_its_release_also_at_the_memory_limit(server, fault):
    registration = await register(VirtualClient(server, faults(fault)))
    await asyncio.sleep(2)
    server.memory_max = 1
    await asyncio.sleep(5 * TTL_S)
    assert (server.run("KEYS", "*"), server.run("GET", "service")) == ([b"service"], b"a")
    await registration.release()
    assert server.run("KEYS", "*") == []
    await asyncio.sleep(TTL_S)
    assert server.run("KEYS", "*") == []


@virtual
async def test_an_ephemeral_key_expires_in_an_outage_and_is_written_again_after_it(server):
    await register(client := VirtualClient(server))
    cut_off(client)
    await asyncio.sleep(TTL_S)
    assert server.run("GET", "service") is None
    client.fault = faults()
    await asyncio.sleep(1.1)
    assert server.run("GET", "service") == b"a"


@pytest.mark.parametrize("fault", ["lost", "delayed", "unavailable"])
@pytest.mark.parametrize("values", ["b", "bc"])
@virtual
async def test_the_last_update_of_an_ephemeral_key_takes_effect_despite_a_failed_request(server, fault, values):
    registration = await register(VirtualClient(server, faults(None, fault)))
    with pytest.raises((UnavailableError, UnknownOutcomeError)):
        await registration.update(values[0])
    for value in values[1:]:
        await registration.update(value)
    await asyncio.sleep(TTL_S / 3)
    assert server.run("GET", "service") == values[-1].encode()


@pytest.mark.parametrize("command", ["SET service a", "SET service b EX 1000", "SADD service a"])
@virtual
async def test_an_ephemeral_key_does_not_replace_a_key_of_the_application(server, command):
    server.run(*command.split())
    before, began = (server.run("DUMP", "service"), server.run("PEXPIRETIME", "service")), now()
    with pytest.raises(KeyConflictError):
        await register(VirtualClient(server))
    assert (server.run("DUMP", "service"), server.run("PEXPIRETIME", "service")) == before
    assert now() - began < 0.1


@virtual
async def test_an_ephemeral_key_passes_to_another_process_only_after_it_has_expired(server):
    first = await register(client := VirtualClient(server))
    with pytest.raises(KeyConflictError):
        await register(VirtualClient(server), "b")
    cut_off(client)
    await register(VirtualClient(server), "b")
    client.fault = faults()
    await asyncio.sleep(TTL_S)
    await first.release()
    assert server.run("GET", "service") == b"b"


@virtual
async def test_a_successor_waits_for_the_key_of_a_dead_process_that_was_extended_after_an_outage(server):
    server.run("SET", "service", "dead", "PX", int(TTL_S * 1000))
    successor = asyncio.ensure_future(register(VirtualClient(server), "b"))
    await asyncio.sleep(TTL_S - 0.1)
    server.run("PEXPIRE", "service", GRACE_MS)
    await successor
    assert server.run("GET", "service") == b"b"
