"""A backlog for a worker of `recipes.py`: copies of one delayed job that its library has stored."""

import base64
import json
import re
import zlib
from typing import Any, Final, TypeAlias

from tests.campaigns.support.recipes import Worker

_Client: TypeAlias = Any
"""A redis-py client that returns bytes, which its annotations cannot express."""

_BATCH: Final = 500
_NAME: Final = re.compile(rb"\d{7}-delayed-\d+")
_UUID_START: Final = re.compile(rb"[0-9a-f]{7}(?=[0-9a-f](-[0-9a-f]{4}){3})")
_HASH_PREFIXES: Final = {"BullMQ": b"bull:mail:", "RQ": b"rq:job:"}
"""The libraries whose queues hold only IDs, with the prefix of a job's hash. A copy's ID is its name."""


def fill(store: _Client, worker: Worker, count: int, size: int) -> set[str]:
    """Store `count` due jobs that carry `size` bytes each, and return their names. The worker must not be running."""
    first, *_ = names = [f"{number:07}-delayed-{size}".encode() for number in range(count)]
    worker.submit([first.decode()])
    (key,) = filter(store.exists, worker.recipe.open_keys.split())
    job = store.lpop(key) if store.type(key) == b"list" else store.zpopmin(key)[0][0]
    key = key.replace("huey.redis", "huey.schedule")  # in huey, it is the worker that schedules a job
    prefix = _HASH_PREFIXES.get(worker.name)
    fields = store.hgetall(prefix + job) if prefix else {}

    def copy(data: bytes, name: bytes) -> bytes:
        return _UUID_START.sub(name[:7], data.replace(first, name))

    for start in range(0, count, _BATCH):
        batch, pipeline = names[start : start + _BATCH], store.pipeline(transaction=False)
        if worker.name == "Celery":
            body = json.loads(job)["body"].encode()
            bodies = {name: base64.b64encode(copy(base64.b64decode(body), name)) for name in batch}
            pipeline.lpush(key, *(copy(job, name).replace(body, bodies[name]) for name in batch))
        elif prefix:
            for name in batch:
                own = {field: value.replace(first, name) for field, value in fields.items()}
                if worker.name == "RQ":
                    own[b"data"] = zlib.compress(copy(zlib.decompress(fields[b"data"]), name))
                pipeline.hset(prefix + name, mapping=own)
            pipeline.zadd(key, dict.fromkeys(batch, 1))
        else:
            pipeline.zadd(key, {copy(job, name): 1 for name in batch})
        pipeline.execute()
    return {name.decode() for name in names}


def stored(store: _Client, worker: Worker) -> set[str]:
    """Return the names of the jobs that are scheduled, queued or reserved. The worker must not be running.

    Its last script may still move jobs between two pages, so this reads until the result repeats.
    """
    found = _read_jobs(store, worker)
    while (again := _read_jobs(store, worker)) != found:
        found = again
    return found


def _read_jobs(store: _Client, worker: Worker) -> set[str]:
    found: set[str] = set()
    for key in worker.recipe.open_keys.split():
        if key.endswith(("failed", "failed:default", "dead")):
            continue
        type_, start = store.type(key), 0
        if type_ == b"hash":
            found.update(name.decode() for _, job in store.hscan_iter(key) for name in _NAME.findall(job))
            continue
        while jobs := (store.lrange if type_ == b"list" else store.zrange)(key, start, start + _BATCH - 1):
            found.update(name.decode() for name in _NAME.findall(b" ".join(jobs)))
            start += _BATCH
    return found
