"""The Python clients of `exactly_once.py`; `counting.py` describes their interface."""

import asyncio
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import redis

import typed_raft
import typed_raft.asyncio

PAUSE_S = 0.005


def main(name: str, at_once: int, key: str) -> None:
    """Count with the client `name`, which sends `at_once` increments in each turn."""
    settings: dict[str, Any] = {"username": os.environ["USERNAME"] or None, "password": os.environ["PASSWORD"]}
    if authority := os.environ["AUTHORITY"]:
        settings |= {"ssl": True, "ssl_ca_certs": authority}
    if name in {"connect-asyncio", "connect-tasks"}:
        return asyncio.run(_count_async(key, at_once, settings))
    if is_direct := name.startswith("connect"):
        store = typed_raft.connect(os.environ["NODES"], **settings)
    else:
        if timeout := os.environ["TIMEOUT"]:
            settings["socket_timeout"] = float(timeout)
        store = redis.Redis("localhost", int(os.environ["PORT"]), **settings)
    threads = ThreadPoolExecutor(at_once)
    while not Path("stop").exists():
        try:
            counts = [store.incr(key)] if at_once == 1 else threads.map(store.incr, [key] * at_once)
            print(*sorted(counts), sep="\n", flush=True)
            if is_direct and Path("locate").exists():
                print("at", store.info("raft")["address"], flush=True)
        except redis.RedisError as error:
            _report(error, at_once)
        time.sleep(PAUSE_S)
    return None


def _report(error: redis.RedisError, at_once: int) -> None:
    """Print the error once for each increment of its turn, since any of them may have executed."""
    print(*[f"{type(error).__name__}: {error}"] * at_once, sep="\n", flush=True)


async def _count_async(key: str, at_once: int, settings: dict[str, Any]) -> None:
    async with typed_raft.asyncio.connect(os.environ["NODES"], **settings) as store:
        while not Path("stop").exists():
            try:
                print(*sorted(await asyncio.gather(*map(store.incr, [key] * at_once))), sep="\n", flush=True)
                if Path("locate").exists():
                    print("at", (await store.info("raft"))["address"], flush=True)
            except redis.RedisError as error:
                _report(error, at_once)
            await asyncio.sleep(PAUSE_S)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3])
