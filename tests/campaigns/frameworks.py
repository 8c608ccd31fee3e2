"""The recipes of docs/frameworks.md, with real workers, through a killed leader and outages.

The settings are taken from that page, with another port. All libraries share one cluster and its faults. The parts are:

    busy    Each library has plain, delayed and retried jobs of 1 kB, 100 kB and 2 MB, and is running one when the
            leader is killed. With as many new jobs, both followers are then frozen for --outage seconds. A second set
            of workers uses one Redis that syncs each write, which is down for as long. Every job must complete, and
            none may run more often than it must, unless it does so with Redis too.
    idle    Two outages last three times the proxy's timeout: first one node of three is left, and then none. After
            each, every worker must finish a new job, and Django must still have its session.
    limiter The FastAPI example gets a burst while the leader is killed. Exactly its limit must pass, and no request may
            fail. Without a majority, it must reply 503. This part needs only fastapi, uvicorn, limits and redis.

No worker of the cluster may exit. The campaign needs these packages, the last two in a directory outside the project:

    apt install nodejs redis-server ruby-sidekiq php-cli php-redis php-laravel-framework
    npm install --prefix DIR bullmq ioredis
    python -m venv DIR/venv && DIR/venv/bin/pip install django 'celery[redis]' rq huey fastapi uvicorn limits
"""

import signal
import subprocess
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import filterfalse
from pathlib import Path
from typing import Final

from tests.campaigns.support.rate_limiter import check_rate_limiter
from tests.campaigns.support.recipes import RECIPES, Worker, require_libraries, write_page_files
from tests.harness.nodes import Nodes
from tests.harness.programs import redis_server, running
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser, print_table, require

JOB_S: Final = 120
"""Maximum seconds for a round of jobs. A worker pauses for up to a minute between its attempts to connect."""
REDIS_S: Final = 20
"""Further seconds for the workers of Redis. They may have lost a job, which is no failure of this campaign."""
KINDS: Final = ("plain", "delayed", "retried")
SIZES: Final = (1000, 100_000, 2_000_000)

_DJANGO: Final = """
import os, time, redis
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
session = SessionStore()
session["user"] = "ann"
session.create()
while True:
    time.sleep(0.2)
    try:
        if cache.get("job") == "new":
            cache.set("job", SessionStore(session.session_key)["user"])
    except redis.RedisError:
        pass
"""
_DJANGO_JOB: Final = """
import os, time
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
from django.core.cache import cache
cache.set("job", "new")
while cache.get("job") != "ann":
    time.sleep(0.2)
"""


def _wait(workers: Sequence[Worker], is_done: Callable[[Worker], object], seconds: float = JOB_S) -> list[str]:
    """Supervise the workers until all are done or the time is over. Return the names of those that are not done."""
    ends_at = time.monotonic() + seconds
    while (late := [each.name for each in workers if not is_done(each)]) and time.monotonic() < ends_at:
        for each in workers:
            each.supervise()
        time.sleep(0.5)
    return late


def _begin(workers: Sequence[Worker], jobs: Sequence[str], *, of_redis: Sequence[Worker] = ()) -> None:
    """Give each worker the jobs, and wait until it has started one.

    Celery can hang after Redis has closed its connection, so a worker of Redis that starts none is restarted once.
    """

    def has_begun(worker: Worker) -> bool:
        return bool(worker.runs().keys() & jobs)

    everyone = [*of_redis, *workers]
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda each: each.submit(jobs), everyone))
    if _wait(everyone, has_begun) and all(map(has_begun, workers)):
        for worker in filterfalse(has_begun, of_redis):
            worker.start()
        _wait(of_redis, has_begun)
    if late := [f"{each.directory.parent.name}/{each.name}" for each in filterfalse(has_begun, everyone)]:
        raise TimeoutError(f"no job has started with {', '.join(late)}")


def _complete(workers: Sequence[Worker], jobs: Sequence[str], proxy: Proxy, fault: str) -> Iterator[str]:
    """Wait until the jobs have succeeded, and their libraries have stored that."""
    with proxy.endpoint.connect(timeout_s=JOB_S) as store:

        def rest(worker: Worker) -> list[str]:
            return sorted({*jobs} - worker.finished()) or list(filter(store.exists, worker.recipe.open_keys.split()))

        late = _wait(workers, lambda each: not rest(each))
        yield from (f"After {fault}, {each.name} has left {rest(each)}." for each in workers if each.name in late)
    yield from (f"After {fault}, the worker of {each.name} has exited." for each in workers if each.starts > 1)
    print(f"After {fault}, {len(workers) - len(late)} libraries have completed their jobs.", flush=True)


def _busy(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes, Proxy(nodes) as proxy, ExitStack() as stack:
        redis = stack.enter_context(ExitStack())
        ports = {"cluster": proxy.port, "redis": redis.enter_context(redis_server(directory, is_durable=True))}
        ours, theirs = (
            [Worker(stack, name, directory / server, options.packages, port) for name in options.libraries]
            for server, port in ports.items()
        )
        holds, all_jobs = [directory / server / "hold" for server in ports], set[str]()
        for fault in ("kill", "outage"):
            all_jobs.update(jobs := [f"{fault}-{kind}-{size}" for size in SIZES for kind in KINDS])
            for hold in holds:
                hold.touch()
            _begin(ours, jobs, of_redis=theirs)
            victims = nodes.followers() if fault == "outage" else [nodes.leader()]
            for hold in holds:
                hold.unlink()
            for node in victims:
                node.signal(signal.SIGSTOP if fault == "outage" else signal.SIGKILL)
            redis.close()
            if fault == "outage":
                time.sleep(options.outage)
                for node in victims:
                    node.signal(signal.SIGCONT)
            else:
                victims[0].wait()
                victims[0].start()
            redis.enter_context(redis_server(directory, is_durable=True, port=ports["redis"]))
            for worker in theirs:
                worker.supervise()
            yield from _complete(ours, jobs, proxy, f"the {fault}")
            _wait(theirs, lambda each: each.finished() >= all_jobs, REDIS_S)
        yield from _compare(ours, theirs, sorted(all_jobs))


def _compare(ours: Sequence[Worker], theirs: Sequence[Worker], jobs: Sequence[str]) -> Iterator[str]:
    needed = {job: 2 if "retried" in job else 1 for job in jobs}
    rows: list[Sequence[object]] = [("library", "completed", "runs", "exits", "with Redis: completed", "runs", "exits")]
    for own, other in zip(ours, theirs, strict=True):
        counts = [(len(each.finished()), each.runs().total(), each.starts - 1) for each in (own, other)]
        rows.append((own.name, *counts[0], *counts[1]))
        for job, runs in own.runs().items():
            if runs > max(needed[job], other.runs()[job]):
                yield f"{own.name} ran {job} {runs} times, and {other.runs()[job]} times with Redis."
    print(f"Each library had {len(jobs)} jobs, which need {sum(needed.values())} runs.")
    print_table(*rows)


def _outages(nodes: Nodes, outage_s: float) -> Iterator[str]:
    """Cause one outage after another, and yield the name of each when the cluster can serve again."""
    yield "the start"
    for name, victims in (("an outage of two nodes", nodes.all[:2]), ("an outage of all", nodes.all)):
        time.sleep(3)  # RQ outlives an outage, also one of Redis, only between two jobs
        for node in victims:
            node.signal(signal.SIGKILL)
            node.wait()
        time.sleep(outage_s)
        for node in victims:
            node.start()
        for node in nodes.all:
            node.wait_until_serving()
        yield name


def _idle(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes, Proxy(nodes, "--timeout", f"{options.timeout}s") as proxy, ExitStack() as stack:
        workers = [Worker(stack, name, directory, options.packages, proxy.port) for name in options.libraries]
        write_page_files(site := directory / "Django", options.packages, proxy.port)
        stack.enter_context(running(("venv/bin/python", "-c", _DJANGO), site / "django.log", site))
        for number, fault in enumerate(_outages(nodes, 3 * options.timeout)):
            _begin(workers, jobs := [f"{number}-plain-1000"])
            yield from _complete(workers, jobs, proxy, fault)
            subprocess.run(("venv/bin/python", "-c", _DJANGO_JOB), cwd=site, timeout=JOB_S, check=True)


def _limiter(options: Namespace, directory: Path) -> Iterator[str]:
    return check_rate_limiter(options.packages, directory)


PARTS: Final = {"busy": _busy, "idle": _idle, "limiter": _limiter}


def add_options(parser: Parser) -> None:
    parser.some_of("--parts", tuple(PARTS))
    parser.some_of("--libraries", tuple(RECIPES))
    parser.number("--outage", 40, "seconds of the outage in the part `busy`")
    parser.number("--timeout", 5, "the proxy's --timeout in the part `idle`, in seconds", most=30)
    parser.path("--packages", "directory with the frameworks (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    if "limiter" in options.parts:
        require(str(options.packages / "venv/bin/uvicorn"))
    if set(options.parts) != {"limiter"}:
        require(str(options.packages / "venv/bin/django-admin"))
        require_libraries(options.libraries, options.packages)
    for part in options.parts:
        (directory / part).mkdir()
        yield from PARTS[part](options, directory / part)
