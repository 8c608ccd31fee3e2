"""The redis-py client of long_outages.py; tellers.py describes its interface."""

import os
import random
import sys
import threading
import time
from itertools import count
from pathlib import Path
from typing import Any

import redis

NAME = sys.argv[1]


def transfer(store: Any, number: int) -> str:
    with store.pipeline() as pipeline:
        pipeline.watch("ledger")
        length, (ann, bob) = pipeline.llen("ledger"), map(int, pipeline.mget("ann", "bob"))
        time.sleep(random.uniform(0, 0.1))
        amount = random.randint(-bob, ann)
        pipeline.multi()
        pipeline.set("ann", ann - amount).set("bob", bob + amount).rpush("ledger", f"{length} {NAME} {number}")
        pipeline.execute()
    return "done"


def pop(store: Any, _number: int) -> str:
    job = store.blpop([f"jobs:{NAME}"], 1)
    return "empty" if job is None else f"done {int(job[1])}"


def repeat(step: Any) -> None:
    store = redis.Redis("127.0.0.1", int(os.environ["PORT"]), socket_timeout=int(os.environ["TIMEOUT"]))
    for number in count():
        if Path("stop").exists():
            return
        try:
            outcome = step(store, number)
        except redis.WatchError:
            outcome = "conflict"
        except redis.RedisError as error:
            outcome = f"error {type(error).__name__}: {error}"
        sys.stdout.write(f"{step.__name__} {number} {outcome}\n")
        sys.stdout.flush()
        time.sleep(0.02)


if __name__ == "__main__":
    sys.stdout.write(f"version 0 {redis.__version__}\n")
    for each in (transfer, pop):
        threading.Thread(target=repeat, args=(each,)).start()
