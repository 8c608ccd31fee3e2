"""A Starlette application with an embedded node, which each reload restarts. FastAPI takes the same `lifespan`.

uvicorn starlette_app:app --reload
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import PlainTextResponse
from starlette.routing import Route

import typed_raft


@asynccontextmanager
async def lifespan(_: Starlette) -> AsyncIterator[dict[str, object]]:
    """Run the node for as long as the application serves."""
    async with typed_raft.Node("data", address="127.0.0.1:7001") as node:
        yield {"store": await node.connect_async()}


async def count(request: Request) -> PlainTextResponse:
    """Count the visit."""
    return PlainTextResponse(f"Visit {await request.state.store.incr('visits')}")


app = Starlette(routes=[Route("/", count)], lifespan=lifespan)
