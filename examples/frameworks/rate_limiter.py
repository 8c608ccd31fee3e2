"""A FastAPI service that allows each address 100 requests a minute, across all its workers and machines.

pip install fastapi uvicorn limits redis
uvicorn rate_limiter:app --workers 2
"""

import os

from fastapi import Depends, FastAPI, HTTPException, Request
from limits import parse
from limits.aio.storage import RedisStorage
from limits.aio.strategies import MovingWindowRateLimiter
from limits.errors import StorageError

LIMIT = parse("100/minute")

storage = RedisStorage(
    "async+" + os.environ.get("REDIS_URL", "redis://127.0.0.1:6379/0"),
    implementation="redispy",
    wrap_exceptions=True,
    socket_timeout=5,  # long enough for a failover; a client that is made from a URL does not resend
    max_connections=1000,  # one for each request that waits; the default is 100
)
limiter = MovingWindowRateLimiter(storage)


async def within_limit(request: Request) -> None:
    """Refuse the request if its client has used up the limit, or if that cannot be checked."""
    try:
        is_allowed = await limiter.hit(LIMIT, request.client.host)
    except StorageError:
        raise HTTPException(503, "The rate limiter is unavailable.") from None
    if not is_allowed:
        raise HTTPException(429, "Too many requests.")


app = FastAPI(dependencies=[Depends(within_limit)])


@app.get("/")
async def greet() -> str:
    """Answer a request that the limiter has allowed."""
    return "hello"
