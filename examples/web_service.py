"""A FastAPI service with a lock per order, and a background task that runs in only one of all its workers.

pip install fastapi gunicorn uvicorn-worker
export STORE=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
gunicorn web_service:app -k uvicorn_worker.UvicornWorker -w 4 --preload
curl -X POST localhost:8000/orders/7/payment; curl localhost:8000/scheduler
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException

from typed_raft import LockTimeoutError, UnavailableError
from typed_raft.asyncio import Election, Lease, Lock, connect

store = connect(os.environ["STORE"])  # each worker opens its own connections
election = Election(store, "lock:scheduler", ttl_s=5)


async def schedule(token: int) -> None:
    """Do the work that must not run twice. Pass the token to the resource, so that it can reject a former leader."""
    while True:
        print(f"worker {os.getpid()} schedules with token {token}", flush=True)
        await asyncio.sleep(1)


async def schedule_when_elected() -> None:
    """Run `schedule` while this worker leads, and campaign again after a loss."""
    while True:
        try:
            async with await election.campaign(str(os.getpid())) as lease:
                work = asyncio.create_task(schedule(lease.token))
                lease.on_lost(work.cancel)
                try:
                    await asyncio.wait([work])
                finally:  # on shutdown, the work ends before the successor starts
                    work.cancel()
                    with suppress(asyncio.CancelledError):
                        await work
        except Exception as error:  # noqa: BLE001  # a lost lease or failed work must not end the campaign
            print(f"worker {os.getpid()} has stopped scheduling: {error!r}", flush=True)
            await asyncio.sleep(1)


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    """Campaign for as long as the worker runs. A lease belongs to one process, so this starts after the fork."""
    async with store:
        task = asyncio.create_task(schedule_when_elected())
        yield
        task.cancel()
        await asyncio.wait([task])


app = FastAPI(lifespan=lifespan)


async def order_lock(order: int) -> AsyncIterator[Lease]:
    """Hold the order's lock during the request."""
    try:
        lease = await Lock(store, f"lock:order:{order}").acquire(timeout_s=5)
    except LockTimeoutError:
        raise HTTPException(409, "The order is being changed.") from None
    except UnavailableError:
        raise HTTPException(503, "The lock service is unavailable.") from None
    async with lease:
        yield lease


@app.post("/orders/{order}/payment")
async def pay(order: int, lease: Annotated[Lease, Depends(order_lock)]) -> dict[str, int]:
    """Change an order, which no other request does meanwhile."""
    return {"order": order, "token": lease.token}


@app.get("/scheduler")
async def scheduler() -> dict[str, object]:
    """Report the worker that runs the background task, and those that stand by."""
    leader = await election.leader()
    return {"leader": leader and leader.value, "standby": [waiter.value for waiter in await election.waiters()]}
