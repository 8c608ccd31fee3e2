"""Backlogs in six job queues, with real workers and the proxy. Each library gets a new cluster. The parts are:

    due     With the recipes of docs/frameworks.md, --jobs are due at once. The worker is stopped with SIGTERM when
            some have run, and so is its successor. Each job must have run or still be stored, except for the one that
            huey holds at each SIGTERM, which it also loses with Redis. Another client writes all the time.
    stuck   Without the recipes, BullMQ, huey and Laravel get a backlog whose script is aborted again and again, at a
            tenth of the usual time limit. After the steps of docs/runbook.md, jobs must run, and none may be missing.

The campaign needs the packages of the campaign `frameworks`. Laravel 8 ignores the recipe's `migration_batch_size`, so
it gets the runbook's command in both parts. PHP's `include_path` can name a newer Laravel.
"""

import re
import subprocess
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from threading import Event
from typing import Final

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.campaigns.support.backlog import fill, stored
from tests.campaigns.support.recipes import RECIPES, Worker, require_libraries
from tests.harness.background import Background
from tests.harness.nodes import ROOT, Nodes, until
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser

WAIT_S: Final = 600
RUNS: Final = 10
"""The number of jobs that a worker completes before it is stopped."""
STUCK: Final = {
    "BullMQ": (20_000, 100, "jobs.mjs", "{ age: 3600 }", "{ count: 1000 }"),
    "huey": (12_000, 2000, "config.py", "storage_class=Storage", "storage_class=RedisExpireStorage"),
    "Laravel": (20_000, 100, "config/queue.php", "'migration_batch_size' => 4", ""),
}
"""The number and the size of the jobs, and the file, old text and new text of an edit that undoes the recipe."""

_LARAVEL_VERSION: Final = r"require 'Illuminate/autoload.php'; echo Illuminate\Foundation\Application::VERSION;"


def _rescue(worker: Worker, port: int) -> None:
    """Run the runbook's code for BullMQ or Laravel."""
    section = (ROOT / "docs/runbook.md").read_text("utf-8").partition("## A job queue is stuck")[2]
    code = dict(re.findall(r"```(\w+)\n(.*?)```", section.partition("\n## ")[0], re.DOTALL))
    if worker.name == "BullMQ":
        queue = f'const queue = new (await import("bullmq")).Queue("mail", {{ connection: {{ port: {port} }} }});'
        command = ["node", "--input-type=module", "-e", f"{queue} {code['js']} process.exit(0);"]
    else:
        command = ["sh", "-c", code["sh"].replace("redis-cli", f"redis-cli -p {port}")]
    subprocess.run(command, cwd=worker.directory, timeout=WAIT_S, check=True, stdout=subprocess.DEVNULL)


def _work(worker: Worker) -> None:
    """Start the worker, and stop it when it has completed some jobs."""
    wanted = len(worker.finished()) + RUNS
    worker.start()
    until(lambda: len(worker.finished()) >= wanted, f"{worker.name} runs no jobs", WAIT_S)
    worker.stop()


def _check(store: redis.Redis, worker: Worker, jobs: set[str]) -> Iterator[str]:
    missing = jobs - worker.finished() - stored(store, worker)
    print(f"{worker.name}: of {len(jobs):,} jobs, {len(worker.finished())} have run, and {len(missing)} are missing.")
    if len(missing) > (worker.starts if worker.name == "huey" else 0):
        yield f"{worker.name} has lost {len(missing)} jobs, such as {min(missing)}."


def _due(store: redis.Redis, worker: Worker, port: int, count: int) -> Iterator[str]:
    jobs, waits_s = fill(store, worker, count, 100), [0.0]

    def write(is_over: Event) -> None:
        while not is_over.wait(0.05):
            began = time.monotonic()
            store.incr("bystander")
            waits_s.append(time.monotonic() - began)

    with Background([write]):
        if worker.name == "Laravel" and subprocess.check_output(("php", "-r", _LARAVEL_VERSION)).startswith(b"8."):
            print("Laravel 8 needs the runbook's command.")
            _rescue(worker, port)
        _work(worker)
        _work(worker)
    yield from _check(store, worker, jobs)
    print(f"Another client has waited up to {max(waits_s):.2f} s.", flush=True)


def _stuck(store: redis.Redis, worker: Worker, port: int, nodes: Nodes) -> Iterator[str]:
    count, size, file, old, new = STUCK[worker.name]
    jobs, recipe = fill(store, worker, count, size), (worker.directory / file).read_text("utf-8")
    (worker.directory / file).write_text(recipe.replace(old, new), "utf-8")
    if worker.name == "BullMQ":
        store.rename("bull:mail:delayed", "bull:mail:completed")
        worker.submit([f"{number}-plain-100" for number in range(RUNS)])
    worker.start()
    until(lambda: sum(node.output.count("and was aborted") for node in nodes.all) >= 2, "nothing is stuck", WAIT_S)
    worker.stop()
    if worker.name == "huey":
        (worker.directory / file).write_text(recipe, "utf-8")
    else:
        _rescue(worker, port)
    if worker.name == "BullMQ":
        jobs = {f"{number:07}-delayed-1" for number in range(2 * RUNS)}
        worker.submit(sorted(jobs))
        worker.start()
        until(lambda: worker.finished() >= jobs, "BullMQ runs no jobs", WAIT_S)
        until(lambda: store.zcard("bull:mail:completed") in range(len(jobs), 1000), "BullMQ completes no jobs", WAIT_S)
        worker.stop()
    else:
        _work(worker)
    yield from _check(store, worker, jobs)


def add_options(parser: Parser) -> None:
    parser.some_of("--parts", ("due", "stuck"))
    parser.some_of("--libraries", tuple(RECIPES))
    parser.number("--jobs", 100_000, "number of jobs in the part `due`", least=1000, most=1_000_000)
    parser.path("--packages", "directory with the libraries (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require_libraries(options.libraries, options.packages)
    for part in options.parts:
        for name in (each for each in options.libraries if part == "due" or each in STUCK):
            (folder := directory / f"{part}-{name}").mkdir()
            with (
                Nodes(folder, options=("--script-time-limit", "500") if part == "stuck" else ()) as nodes,
                Proxy(nodes) as proxy,
                redis.Redis("127.0.0.1", proxy.port, socket_timeout=WAIT_S, retry=Retry(NoBackoff(), 0)) as store,
                ExitStack() as stack,
            ):
                worker = Worker(stack, name, folder, options.packages, proxy.port, starts=False)
                if part == "due":
                    yield from _due(store, worker, proxy.port, options.jobs)
                else:
                    yield from _stuck(store, worker, proxy.port, nodes)
