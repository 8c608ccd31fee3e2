"""The workers and producers of six job queues, which take their settings from docs/frameworks.md.

A job is named `ROUND-KIND-BYTES`, and carries that many bytes. A producer takes such names as its arguments. Each
handler runs `job.sh`, which records the run, waits while the file `hold` exists, and fails the first run of a `retried`
job. All jobs may be retried, so one that its library wrongly takes for failed runs too often.
"""

import re
import shlex
import subprocess
from collections import Counter
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final, NamedTuple

from tests.harness.nodes import ROOT
from tests.harness.programs import running
from tests.harness.runner import MissingError, require

PAGE: Final = (ROOT / "docs/frameworks.md").read_text("utf-8")
HUEY_CONFIG: Final = (ROOT / "examples/frameworks/huey_config.py").read_text("utf-8")

_JOB: Final = """
echo "$1" >> started
while [ -e ../hold ]; do sleep 0.2; done
case $1 in *-retried-*) [ "$(grep -cx "$1" started)" -gt 1 ] || exit 1; esac
[ "${1##*-}" = "$2" ] && echo "$1" >> finished
"""
_PYTHON: Final = """
import datetime, subprocess, sys

def work(name, body):
    subprocess.run(["sh", "job.sh", name, str(body.count("x"))], check=True)

def produce():
    for name in sys.argv[1:]:
        submit((name, "x" * int(name.split("-")[2])), 2 if "delayed" in name else None)
"""
_CELERY: Final = """
from tasks import app
task = app.task(autoretry_for=(Exception,), default_retry_delay=1)(work)

def submit(arguments, delay):
    task.apply_async(arguments, countdown=delay)
"""
_RQ: Final = """
from queues import queue
from rq import Retry

def submit(arguments, delay):
    if delay:
        queue.enqueue_in(datetime.timedelta(seconds=delay), work, *arguments, retry=Retry(3, 1))
    else:
        queue.enqueue(work, *arguments, retry=Retry(3, 1))
"""
_HUEY: Final = """
from config import huey
task = huey.task(retries=3, retry_delay=1)(work)

def submit(arguments, delay):
    task.schedule(arguments, delay=delay) if delay else task(*arguments)
"""
_BULLMQ: Final = """
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Queue } from "bullmq";

if (process.argv.length > 2) {
  const queue = new Queue("mail", { connection: { host: "127.0.0.1", port: 6379 } });
  for (const name of process.argv.slice(2)) {
    const options = { attempts: 4, backoff: 1000, delay: name.includes("delayed") ? 2000 : 0 };
    await queue.add(name, { body: "x".repeat(name.split("-")[2]) }, options);
  }
  process.exit(0);
}
globalThis.work = ({ name, data }) => data.body && promisify(execFile)("sh", ["job.sh", name, data.body.length]);
await import("./jobs.mjs");
"""
_BULLMQ_HANDLER: Final = 'console.log("sent to", job.data.to)'
_SIDEKIQ: Final = """
require "sidekiq"
require "./config/initializers/sidekiq"

class Work
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(name, body)
    system("sh", "job.sh", name, body.count("x").to_s, exception: true)
  end
end

unless Sidekiq.server?
  ARGV.each { |name| Work.perform_in(name.include?("delayed") ? 2 : 0, name, "x" * name.split("-")[2].to_i) }
end
"""
LARAVEL: Final = r"""<?php
require 'Illuminate/autoload.php';

class Work {
    function fire($job, $data) {
        system("sh job.sh $data[0] " . substr_count($data[1], 'x'), $code);
        $code ? throw new Exception('the job has failed') : $job->delete();
    }
}
class Errors implements Illuminate\Contracts\Debug\ExceptionHandler {
    function report(Throwable $error) { echo $error->getMessage(), "\n"; }
    function shouldReport(Throwable $error) { return true; }
    function render($request, Throwable $error) {}
    function renderForConsole($output, Throwable $error) {}
}
function connect($config) {
    $queue = new Illuminate\Queue\Capsule\Manager;
    $app = $queue->getContainer();
    $app->instance('redis', new Illuminate\Redis\RedisManager($app, $config['redis']['client'], $config['redis']));
    $app->instance(Illuminate\Contracts\Events\Dispatcher::class, $events = new Illuminate\Events\Dispatcher($app));
    $queue->addConnection($config['connections']['redis']);
    return [$queue, $events];
}
"""
"""The start of a program that uses Laravel's queue without the rest of the framework."""
_LARAVEL: Final = r"""
$config = eval('return [' . file_get_contents('config/database.php') . file_get_contents('config/queue.php') . '];');
[$queue, $events] = connect($config);
if ($options = getopt('', ['timeout:'])) {
    $worker = new Illuminate\Queue\Worker($queue->getQueueManager(), $events, new Errors, fn () => false);
    $limits = new Illuminate\Queue\WorkerOptions(backoff: 1, timeout: (int) $options['timeout'], maxTries: 4);
    exit($worker->daemon('default', 'default', $limits));
}
$jobs = $queue->getConnection();
foreach (array_slice($argv, 1) as $name) {
    $data = [$name, str_repeat('x', explode('-', $name)[2])];
    str_contains($name, 'delayed') ? $jobs->later(2, 'Work', $data) : $jobs->push('Work', $data);
}
"""
_PRODUCE: Final = "venv/bin/python -c 'import program; program.produce()'"


def from_page(pattern: str) -> str:
    """Return the group of the pattern's only match in the page."""
    (found,) = re.findall(pattern, PAGE)
    return str(found)


class Recipe(NamedTuple):
    """A library's program and its two commands. `open_keys` exist only while a job is unfinished or has failed."""

    file: str
    source: str
    worker: str
    producer: str
    open_keys: str = ""


RECIPES: Final = {
    "Celery": Recipe(
        "program.py", _PYTHON + _CELERY, "venv/bin/celery -A program worker -c 2", _PRODUCE, "celery unacked"
    ),
    "BullMQ": Recipe(
        "program.mjs",
        _BULLMQ,
        "node program.mjs",
        "node program.mjs",
        "bull:mail:wait bull:mail:active bull:mail:delayed bull:mail:failed",
    ),
    "RQ": Recipe(
        "program.py",
        _PYTHON + _RQ,
        "venv/bin/" + from_page(r"`(rq worker .*?)`"),
        _PRODUCE,
        "rq:queue:default rq:wip:default rq:scheduled:default rq:failed:default",
    ),
    "huey": Recipe(
        "program.py",
        _PYTHON + _HUEY,
        "venv/bin/huey_consumer program.huey",
        _PRODUCE,
        "huey.redis.app huey.schedule.app",
    ),
    "Sidekiq": Recipe(
        "program.rb", _SIDEKIQ, "sidekiq -r ./program.rb -c 2", "ruby program.rb", "queue:default schedule retry dead"
    ),
    "Laravel": Recipe(
        "program.php",
        LARAVEL + _LARAVEL,
        "php program.php " + from_page(r"queue:work redis (.*?)`"),
        "php program.php",
        "queues:default queues:default:reserved queues:default:delayed",
    ),
}


def require_libraries(names: Sequence[str], packages: Path) -> None:
    """Raise MissingError unless Redis and these libraries are installed."""
    programs = (RECIPES[name].worker.split()[0] for name in names)
    require("redis-server", *(str(packages / each) if "/" in each else each for each in programs))
    if "BullMQ" in names and not (packages / "node_modules/bullmq").exists():
        raise MissingError("BullMQ in --packages")


def write_page_files(directory: Path, packages: Path, port: int) -> None:
    """Fill a new directory with the page's files and huey's configuration, for a server at `port`."""
    files = re.findall(r"```\w+\n(?:#|//) ([\w/]+\.\w+)\n(.*?)```", PAGE, re.DOTALL)
    for name, text in (*files, ("config.py", HUEY_CONFIG)):
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text.replace("6379", str(port)).replace(_BULLMQ_HANDLER, "work(job)"), "utf-8")
    for name in ("venv", "node_modules"):
        (directory / name).symlink_to(packages / name)


class Worker:
    """One library's worker for the server at `port`. It ends when `stack` closes."""

    def __init__(
        self,
        stack: ExitStack,
        name: str,
        directory: Path,
        packages: Path,
        port: int,
        *,
        starts: bool = True,
        recipe: Recipe | None = None,
    ) -> None:
        self.name: Final = name
        self.recipe: Final = recipe or RECIPES[name]
        self.starts = 0
        self._port: Final = str(port)
        self.directory: Final = directory / name
        self._resources: Final = stack.enter_context(ExitStack())
        write_page_files(self.directory, packages, port)
        for file, text in {self.recipe.file: self.recipe.source, "job.sh": _JOB, "started": "", "finished": ""}.items():
            (self.directory / file).write_text(text.replace("6379", self._port), "utf-8")
        if starts:
            self.start()

    def start(self) -> None:
        """Start the worker, after killing the previous one."""
        self._resources.close()
        self.starts += 1
        command = ("sh", "-c", f"exec {self.recipe.worker.replace('6379', self._port)} >&2")
        log = self.directory / f"worker{self.starts}.log"
        self._process = self._resources.enter_context(running(command, log, self.directory))

    def supervise(self) -> None:
        """Restart the worker if it has exited."""
        if self._process.poll() is not None:
            self.start()

    def stop(self) -> None:
        """Stop the worker with SIGTERM, as a service manager does."""
        self._process.terminate()
        self._process.wait(120)
        self._resources.close()

    def submit(self, jobs: Sequence[str]) -> None:
        """Enqueue the jobs with these names."""
        command = (*shlex.split(self.recipe.producer), *jobs)
        done = subprocess.run(command, cwd=self.directory, timeout=120, capture_output=True, text=True, check=False)
        if done.returncode:
            raise RuntimeError(f"The producer of {self.name} has failed: {(done.stdout + done.stderr)[-2000:]}")

    def runs(self) -> Counter[str]:
        """Return the number of times that each job has started."""
        return Counter((self.directory / "started").read_text("utf-8").split())

    def finished(self) -> set[str]:
        """Return the jobs whose handler has succeeded."""
        return set((self.directory / "finished").read_text("utf-8").split())
