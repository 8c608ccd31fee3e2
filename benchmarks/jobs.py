"""Jobs per second of real BullMQ, Celery and RQ: through the proxy, and with one Redis that syncs each write.

One producer adds jobs that do nothing: first one at a time, and then in batches of 100 (BullMQ's `addBulk`, Celery's
`chunks`, RQ's `enqueue_many`). After each, one worker completes them. Its rate is measured from the first job to the
last, so it excludes the worker's start. BullMQ runs 20 jobs at once, Celery has two processes, and RQ forks for each
job. Only Celery also completes a batch as one message. The figures are the medians of interleaved rounds.

The benchmark needs `node`, `redis-server`, and packages in a directory outside the project:

    npm install --prefix DIR bullmq ioredis
    python -m venv DIR/venv && DIR/venv/bin/pip install 'celery[redis]' rq
"""

import shlex
import subprocess
import time
from argparse import Namespace
from collections.abc import Iterable
from itertools import product
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

import redis

from tests.harness.nodes import Nodes
from tests.harness.programs import redis_server, running
from tests.harness.proxy import Proxy
from tests.harness.runner import MissingError, Parser, print_table, require

BATCH: Final = 100
RUN_S: Final = 120
"""Maximum seconds for a producer or a worker."""

_BULLMQ: Final = """
import { openSync, writeSync } from "node:fs";
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: +process.env.PORT }, [count, batch] = process.argv.slice(2).map(Number);
if (count) {
  const queue = new Queue("jobs", { connection }), jobs = Array(batch).fill({ name: "work", data: {} });
  await queue.waitUntilReady();
  const began = performance.now();
  for (let added = 0; added < count; added += batch) await (batch > 1 ? queue.addBulk(jobs) : queue.add("work", {}));
  console.log((performance.now() - began) / 1000);
  await queue.close();
} else {
  const times = openSync("times", "a"), work = async () => void writeSync(times, `${performance.now() / 1000}\\n`);
  new Worker("jobs", work, { connection, concurrency: 20 });
}
"""
_PYTHON: Final = """
import os, sys, time
URL = f"redis://127.0.0.1:{os.environ['PORT']}"

def work():
    with open("times", "a") as times:
        times.write(f"{time.time()}\\n")

def produce():
    count, batch = map(int, sys.argv[1:])
    add(batch)  # untimed, because it connects
    began = time.monotonic()
    for _ in range(batch, count, batch):
        add(batch)
    print((time.monotonic() - began) * count / (count - batch))
"""
_CELERY: Final = """
from celery import Celery
app = Celery("program", broker=URL, backend=URL)
task = app.task(work)

def add(batch):
    task.chunks([()] * batch, batch).delay() if batch > 1 else task.delay()
"""
_RQ: Final = """
import redis, rq
queue = rq.Queue(connection=redis.from_url(URL))

def add(batch):
    queue.enqueue_many([queue.prepare_data(work)] * batch) if batch > 1 else queue.enqueue(work)
"""
_PRODUCE: Final = "venv/bin/python -c 'import program; program.produce()'"


class Library(NamedTuple):
    """A library's program, its two commands, and the number of jobs for each size of a batch."""

    file: str
    source: str
    producer: str
    worker: str
    counts: dict[int, int]


LIBRARIES: Final = {
    "BullMQ": Library("program.mjs", _BULLMQ, "node program.mjs", "node program.mjs", {1: 1000, BATCH: 1000}),
    "Celery": Library(
        "program.py",
        _PYTHON + _CELERY,
        _PRODUCE,
        "venv/bin/celery -A program worker -c 2 --without-mingle",
        {1: 200, BATCH: 5000},
    ),
    "RQ": Library(
        "program.py",
        _PYTHON + _RQ,
        _PRODUCE,
        "venv/bin/python -c 'from program import *; rq.Worker([queue]).work(logging_level=\"ERROR\")'",
        {1: 100, BATCH: 500},
    ),
}


def _measure(library: Library, batch: int, port: int, seconds: float, directory: Path) -> tuple[float, float]:
    """Return the jobs per second that are added, and that are completed in up to `seconds`."""
    count, file, environment = library.counts[batch], directory / "times", ("env", f"PORT={port}")
    with redis.Redis("127.0.0.1", port, socket_timeout=RUN_S) as client:
        client.flushall()
    file.write_bytes(b"")
    producer = (*environment, *shlex.split(library.producer), str(count), str(batch))
    adding_s = float(subprocess.check_output(producer, cwd=directory, timeout=RUN_S))
    with running((*environment, *shlex.split(library.worker)), directory / "worker.log", directory) as worker:
        times, ends_at = list[float](), time.monotonic() + RUN_S
        while not times or (len(times) < count and times[-1] - times[0] < seconds):
            if worker.poll() is not None or time.monotonic() > ends_at:
                raise RuntimeError(f"{library.worker} has completed only {len(times)} of {count} jobs")
            time.sleep(0.2)
            times = sorted(map(float, file.read_bytes().split(b"\n")[:-1]))
    return count / adding_s, (len(times) - 1) / (times[-1] - times[0])


def add_options(parser: Parser) -> None:
    parser.some_of("--libraries", tuple(LIBRARIES))
    parser.number("--rounds", 3, "rounds per case")
    parser.number("--seconds", 2, "maximum seconds for which a worker is measured", most=60)
    parser.path("--packages", "directory with the libraries (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    require("node", "redis-server")
    if not all(
        (options.packages / name).exists() for name in ("node_modules/bullmq", "venv/bin/celery", "venv/bin/rq")
    ):
        raise MissingError("BullMQ, Celery and RQ in --packages")
    rows = [("library", "batch", "added/s", "with Redis", "completed/s", "with Redis")]
    with Nodes(directory) as nodes, Proxy(nodes) as proxy, redis_server(directory, is_durable=True) as redis_port:
        for name, batch in product(options.libraries, (1, BATCH)):
            library, folder = LIBRARIES[name], directory / f"{name}-{batch}"
            folder.mkdir()
            (folder / library.file).write_text(library.source, "utf-8")
            for each in ("venv", "node_modules"):
                (folder / each).symlink_to(options.packages / each)
            rounds = []
            for _ in range(options.rounds):
                ours, theirs = (
                    _measure(library, batch, port, options.seconds, folder) for port in (proxy.port, redis_port)
                )
                rounds.append((ours[0], theirs[0], ours[1], theirs[1]))
            added, added_redis, done, done_redis = (f"{median(each):,.0f}" for each in zip(*rounds, strict=True))
            rows.append((name, str(batch), added, added_redis, done, done_redis))
    print_table(*rows)
    return ()
