"""Uses of the client that mypy must accept, and errors that it must find. Never run: it is read by mypy only."""

import threading
from contextlib import aclosing
from typing import assert_type

import typed_raft
import typed_raft.asyncio


def with_threads(stop: threading.Event) -> None:
    store = typed_raft.connect("127.0.0.1:7001")
    lock = typed_raft.Lock(store, "job")
    with lock.acquire(stop=stop) as lease:
        lease.on_lost(stop.set)
        lease.on_lost(lambda lost: lost)  # type: ignore[arg-type, misc]  # the callback takes no arguments
        lease.token = 1  # type: ignore[misc]  # read-only
    assert_type(lock.holder(), typed_raft.Leader | None)
    assert_type(lock.waiters(), list[typed_raft.Waiter])
    assert_type(typed_raft.ephemeral(store, "service", b"address"), typed_raft.EphemeralKey)


async def with_asyncio() -> None:
    store = typed_raft.asyncio.connect("127.0.0.1:7001")
    async with aclosing(typed_raft.asyncio.watch(store, b"config:")) as updates:
        assert_type(await anext(updates), typed_raft.Update[bytes])
    async with aclosing(typed_raft.asyncio.Election(store, "job").observe()) as leaders:
        assert_type(await anext(leaders), typed_raft.Leader | None)
    typed_raft.Lock(store, "job")  # type: ignore[arg-type]  # the client is for asyncio
