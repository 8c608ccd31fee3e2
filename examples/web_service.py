"""A FastAPI service with a lock per order, and a background task that runs in only one of all its workers.

pip install fastapi gunicorn uvicorn-worker
export STORE=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
gunicorn web_service:app -k uvicorn_worker.UvicornWorker -w 4 --preload
curl -X POST localhost:8000/orders/7/payment; curl localhost:8000/scheduler
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated

from fastapi import Depends, FastAPI, HTTPException
from web_scheduler import campaigning

from typed_raft import LockTimeoutError, UnavailableError
from typed_raft.asyncio import Election, Lease, Lock, connect

store = connect(os.environ["STORE"])  # each worker opens its own connections
election = Election(store, "lock:scheduler", ttl_s=5)


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    """Campaign for as long as the worker runs. A lease belongs to one process, so this starts after the fork."""
    async with store, campaigning(election):
        yield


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
