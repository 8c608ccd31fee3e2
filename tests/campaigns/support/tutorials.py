"""The workers and producers of six job queues, each configured as in its own tutorial: with an address and no more.

Jobs are named and recorded as in `recipes`. A producer enqueues the job that each line of its input names, and appends
that name to the file `accepted`, or after an error to `refused`.
"""

import re
import shlex
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

import redis

from tests.campaigns.support.recipes import LARAVEL, Recipe, Worker
from tests.harness.programs import running
from typed_raft.launcher.ports import HOST

_PYTHON: Final = """
import subprocess, sys, traceback

def work(name):
    subprocess.run(["sh", "job.sh", name, "0"], check=True)
    return name

def produce():
    for name in map(str.strip, sys.stdin):
        try:
            submit(name)
            file = "accepted"
        except Exception:
            traceback.print_exc()
            file = "refused"
        with open(file, "a") as lines:
            print(name, file=lines)
"""
_CELERY: Final = """
from celery import Celery
app = Celery("program", broker="redis://127.0.0.1:6379/$DB", backend="redis://127.0.0.1:6379/$DB")
submit = app.task(work).delay
"""
_RQ: Final = """
from redis import Redis
from rq import Queue
queue = Queue(connection=Redis("127.0.0.1", 6379, $DB))

def submit(name):
    queue.enqueue(work, name)
"""
_HUEY: Final = """
from huey import RedisHuey
huey = RedisHuey("app", host="127.0.0.1", port=6379, db=$DB)
submit = huey.task()(work)
"""
_BULLMQ: Final = """
import { execFile } from "node:child_process";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: 6379, db: $DB };
if (process.argv[2] === "worker") {
  const work = ({ name }) => promisify(execFile)("sh", ["job.sh", name, "0"]);
  new Worker("mail", work, { connection }).on("error", console.error);
} else {
  const queue = new Queue("mail", { connection });
  for await (const name of createInterface({ input: process.stdin })) {
    appendFileSync(await queue.add(name, {}).then(() => "accepted", () => "refused"), `${name}\\n`);
  }
}
"""
_SIDEKIQ: Final = """
ENV["REDIS_URL"] = "redis://127.0.0.1:6379/$DB"
require "sidekiq"

class Work
  include Sidekiq::Worker

  def perform(name)
    system("sh", "job.sh", name, "0", exception: true)
  end
end

unless Sidekiq.server?
  $stdin.each_line do |line|
    Work.perform_async(line.strip)
    File.write("accepted", line, mode: "a")
  rescue => error
    warn error
    File.write("refused", line, mode: "a")
  end
end
"""
_LARAVEL: Final = r"""
[$queue, $events] = connect([
    'redis' => ['client' => 'phpredis', 'default' => ['host' => '127.0.0.1', 'port' => 6379, 'database' => $DB]],
    'connections' => ['redis' => ['driver' => 'redis', 'queue' => 'default', 'retry_after' => 90]],
]);
if ($argc > 1) {
    $events->listen(function (Illuminate\Queue\Events\JobFailed $event) {
        file_put_contents('failed', $event->job->payload()['data'][0] . "\n", FILE_APPEND);
    });
    $worker = new Illuminate\Queue\Worker($queue->getQueueManager(), $events, new Errors, fn () => false);
    exit($worker->daemon('default', 'default', new Illuminate\Queue\WorkerOptions));
}
while ($line = fgets(STDIN)) {
    try {
        $queue->getConnection()->push('Work', [trim($line), '']);
        file_put_contents('accepted', $line, FILE_APPEND);
    } catch (Throwable $error) {
        file_put_contents('refused', $line, FILE_APPEND);
    }
}
"""
_PRODUCE: Final = "venv/bin/python -c 'import program; program.produce()'"
_NAME: Final = re.compile(rb"job\d+-plain-0")

TUTORIALS: Final = {
    "Celery": Recipe("program.py", _PYTHON + _CELERY, "venv/bin/celery -A program worker -c 2", _PRODUCE),
    "BullMQ": Recipe("program.mjs", _BULLMQ, "node program.mjs worker", "node program.mjs"),
    "RQ": Recipe("program.py", _PYTHON + _RQ, "venv/bin/rq worker --url redis://127.0.0.1:6379/$DB", _PRODUCE),
    "huey": Recipe("program.py", _PYTHON + _HUEY, "venv/bin/huey_consumer program.huey", _PRODUCE),
    "Sidekiq": Recipe("program.rb", _SIDEKIQ, "sidekiq -r ./program.rb", "ruby program.rb"),
    "Laravel": Recipe("program.php", LARAVEL + _LARAVEL, "php program.php worker", "php program.php"),
}


def job_name(number: int) -> str:
    """Return the name of a job without a payload."""
    return f"job{number}-plain-0"


def _names_in(values: Iterable[bytes]) -> set[str]:
    return {name.decode() for value in values for name in _NAME.findall(value)}


class Application(Worker):
    """A library's worker and its producer, which use the database `db`."""

    def __init__(self, stack: ExitStack, name: str, directory: Path, packages: Path, port: int, db: int) -> None:
        recipe = Recipe(*(text.replace("$DB", str(db)) for text in TUTORIALS[name]))
        super().__init__(stack, name, directory, packages, port, recipe=recipe)
        self._store: Final[Any] = stack.enter_context(redis.Redis(HOST, port, db, socket_timeout=60))
        for file in ("accepted", "refused", "failed"):
            (self.directory / file).touch()
        command = shlex.split(self.recipe.producer)
        self._producer: Final = stack.enter_context(running(command, self.directory / "producer.log", self.directory))

    def submit(self, jobs: Sequence[str]) -> None:
        """Make the producer enqueue these jobs, without waiting for it."""
        print(*jobs, sep="\n", file=self._producer.stdin, flush=True)

    def listed(self, file: str) -> set[str]:
        """Return the jobs in one of the files `accepted`, `refused` and `failed`."""
        return set((self.directory / file).read_text("utf-8").split())

    def successes(self) -> set[str]:
        """Return the jobs that the library has stored as successes, or if it stores none, not as failures."""
        store = self._store
        match self.name:
            case "Celery":
                results = map(store.get, store.keys("celery-task-meta-*"))
                return _names_in(each for each in results if b'"SUCCESS"' in each)
            case "BullMQ":
                ids = store.zrange("bull:mail:completed", 0, -1)
                return _names_in(store.hget(b"bull:mail:" + each, "name") for each in ids)
            case "RQ":
                ids = store.zrange("rq:finished:default", 0, -1)
                return _names_in(store.hget(b"rq:job:" + each, "description") or b"" for each in ids)
            case "huey":
                return _names_in(store.hvals("huey.results.app"))
            case "Sidekiq":
                return self.finished() - _names_in(store.zunion(["retry", "dead"]))
            case _:
                return self.finished() - self.listed("failed")
