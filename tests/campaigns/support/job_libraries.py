"""A producer and a supervised worker each for RQ and BullMQ, connected in Sentinel mode.

Each program takes its role and the sentinels' ports as arguments. A producer enqueues one job per line of its input,
and appends the job's ID to the file `accepted` after the acknowledgement. After an error it tries a new ID. A job
appends its ID to the file `executed`.
"""

import subprocess
import threading
from collections.abc import Sequence
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from typing import Final, NamedTuple

import redis

from tests.harness.programs import running

_RQ: Final = """
import sys, time, traceback, uuid
import redis, rq

def note(file, job_id):
    with open(file, "a") as lines:
        print(job_id, file=lines)

class Queue(rq.Queue):
    def acquire_maintenance_lock(self):  # RQ's own lasts 15 minutes, in which a dead holder stops all recovery
        return bool(self.connection.set(self.registry_cleaning_key, 1, nx=True, ex=10))

if __name__ == "__main__":
    role, *ports = sys.argv[1:]
    nodes = [("127.0.0.1", int(port)) for port in ports]
    sentinel = redis.Sentinel(nodes, sentinel_kwargs={"socket_timeout": 1, "retry": None})
    store = sentinel.master_for("typed-raft", socket_timeout=6, socket_connect_timeout=1)
    queue = Queue("jobs", connection=store, default_timeout=5)
    if role == "worker":
        rq.SimpleWorker([queue], connection=store, maintenance_interval=5, worker_ttl=20).work(logging_level="WARNING")
        sys.exit()
    for _ in sys.stdin:
        while True:
            time.sleep(0.02)
            job_id = uuid.uuid4().hex
            try:
                queue.enqueue("program.note", "executed", job_id, job_id=job_id, retry=rq.Retry(10), result_ttl=3600)
            except redis.RedisError:
                traceback.print_exc()
            else:
                note("accepted", job_id)
                break
"""
_BULLMQ: Final = """
import { randomUUID } from "node:crypto";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import Redis from "ioredis";

const note = (file, jobId) => appendFileSync(file, `${jobId}\\n`);
const [role, ...ports] = process.argv.slice(2);
const connection = new Redis({
  name: "typed-raft",
  sentinels: ports.map((port) => ({ host: "127.0.0.1", port: Number(port) })),
  maxRetriesPerRequest: null,
  failoverDetector: true,
  sentinelCommandTimeout: 1000,
  connectTimeout: 1000,
}).on("error", console.error);

if (role === "worker") {
  const options = { connection, lockDuration: 5000, stalledInterval: 5000, maxStalledCount: 10 };
  new Worker("jobs", async (job) => note("executed", job.id), options).on("error", console.error);
} else {
  const queue = new Queue("jobs", { connection }).on("error", console.error);
  for await (const _ of createInterface({ input: process.stdin })) {
    for (;;) {
      await setTimeout(20);
      const jobId = randomUUID();
      try {
        await queue.add("note", {}, { jobId, attempts: 10 });
        note("accepted", jobId);
        break;
      } catch (error) {
        console.error(error);
      }
    }
  }
}
"""


class Library(NamedTuple):
    """A library's program, and where the library keeps its jobs."""

    name: str
    command: tuple[str, str]
    """The interpreter and the name of the program's file."""
    source: str
    finished_key: str
    """The sorted set of finished jobs."""
    job_prefix: str
    """The prefix of the key of a job's data."""


LIBRARIES: Final = (
    Library("RQ", ("venv/bin/python", "program.py"), _RQ, "rq:finished:jobs", "rq:job:"),
    Library("BullMQ", ("node", "program.mjs"), _BULLMQ, "bull:jobs:completed", "bull:jobs:"),
)


class JobQueue:
    """The producer and the worker of one library, which end when `stack` closes."""

    def __init__(
        self, stack: ExitStack, library: Library, ports: Sequence[int], directory: Path, packages: Path
    ) -> None:
        self.library: Final = library
        self.worker_starts = 0
        self._directory: Final = directory / library.name
        self._directory.mkdir()
        for name in ("venv", "node_modules"):
            (self._directory / name).symlink_to(packages / name)
        for name in ("accepted", "executed"):
            (self._directory / name).touch()
        (self._directory / library.command[1]).write_text(library.source, "utf-8")
        self._ports: Final = tuple(map(str, ports))
        self._producer: Final = stack.enter_context(self._run("producer", "producer.log"))
        self._ending: Final = threading.Event()
        supervisor = threading.Thread(target=self._supervise)
        supervisor.start()
        stack.callback(supervisor.join)
        stack.callback(self._ending.set)

    def submit(self, count: int) -> None:
        """Make the producer enqueue `count` more jobs, without waiting for them."""
        print("\n" * count, end="", file=self._producer.stdin, flush=True)

    def accepted(self) -> list[str]:
        """Return the IDs of the jobs whose enqueueing was acknowledged."""
        return (self._directory / "accepted").read_text("utf-8").split()

    def executed(self) -> list[str]:
        """Return the job ID of each execution."""
        return (self._directory / "executed").read_text("utf-8").split()

    def unfinished(self, store: redis.Redis) -> set[str]:
        """Return the IDs of the accepted jobs that the store does not list as finished."""
        return set(self.accepted()).difference(map(str, store.zrange(self.library.finished_key, 0, -1)))

    def _run(self, role: str, log: str) -> AbstractContextManager[subprocess.Popen[str]]:
        return running((*self.library.command, role, *self._ports), self._directory / log, self._directory)

    def _supervise(self) -> None:
        """Restart the worker whenever it exits."""
        while not self._ending.wait(0.5):
            self.worker_starts += 1
            with self._run("worker", f"worker{self.worker_starts}.log") as worker:
                while worker.poll() is None and not self._ending.is_set():
                    self._ending.wait(0.1)
