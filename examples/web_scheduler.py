"""The background task of `web_service.py`, which runs in only one of all its workers."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from typed_raft.asyncio import Election


async def schedule(token: int) -> None:
    """Do the work that must not run twice. Pass the token to the resource, so that it can reject a former leader."""
    while True:
        print(f"worker {os.getpid()} schedules with token {token}", flush=True)
        await asyncio.sleep(1)


async def schedule_when_elected(election: Election) -> None:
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
async def campaigning(election: Election) -> AsyncIterator[None]:
    """Campaign until the end of the block."""
    task = asyncio.create_task(schedule_when_elected(election))
    yield
    task.cancel()
    await asyncio.wait([task])
