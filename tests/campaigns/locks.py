"""`Lock` as applications use it, on three real nodes.

crowd    200 threads, each with its own client, wait for a lock with ttl_s=1. All must be served, in order.
names    10,000 lock names are used once. The store must return to its number of keys.
upgrade  A client of 0.2.0 and a current one contend 500 times. Needs --earlier, a checkout of 0.2.0.
web      FastAPI under gunicorn --preload serves 2,000 requests with a lock as a dependency, while its four workers are
         recycled and the leader is killed. Needs --web-python, with fastapi, gunicorn, uvicorn-worker, and the
         dependencies of typed-raft[client].

Holders must not overlap, and their tokens must grow.
"""

import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import islice, pairwise
from pathlib import Path
from typing import Final

import typed_raft
from tests.campaigns.support.lock_programs import CONTENDER, journal_violations, post, web_service
from tests.harness.faults import Faults
from tests.harness.nodes import ROOT, Nodes
from tests.harness.runner import MissingError, Parser

WAITERS: Final = 200
NAMES: Final = 10_000
ACQUISITIONS: Final = 500
REQUESTS: Final = 2000
TIMEOUT_S: Final = 120


def wait_until(condition: Callable[[], bool]) -> float:
    """Return the seconds until `condition` holds, or about `TIMEOUT_S`."""
    began = time.monotonic()
    while not condition() and time.monotonic() < began + TIMEOUT_S:
        time.sleep(0.2)
    return time.monotonic() - began


def crowd(nodes: Nodes) -> Iterator[str]:
    """Let all waiters queue behind a holder for ten TTLs, and then serve them."""
    served: list[str] = []

    def wait(value: str) -> None:
        with (
            typed_raft.connect(nodes.addresses) as own,
            typed_raft.Lock(own, "crowd", ttl_s=1, value=value).acquire(TIMEOUT_S),
        ):
            served.append(value)

    with typed_raft.connect(nodes.addresses) as store, ThreadPoolExecutor(WAITERS) as pool:
        with (lock := typed_raft.Lock(store, "crowd")):
            jobs = [pool.submit(wait, str(number)) for number in range(WAITERS)]
            wait_until(lambda: len(lock.waiters()) == WAITERS)
            queued = [waiter.value for waiter in lock.waiters()]
            before = store.info("stats")["total_commands_processed"]
            time.sleep(10)
            rate = (store.info("stats")["total_commands_processed"] - before) / 10
        began = time.monotonic()
        errors = [error for job in jobs if (error := job.exception())]
    print(f"crowd: {len(served)} served in {time.monotonic() - began:.1f} s; {rate:.0f} requests/s while all waited")
    yield from (f"crowd: {error!r}" for error in errors)
    if served != queued or len(served) != WAITERS:
        yield "crowd: the waiters were not all served in the order of the queue"


def names(nodes: Nodes) -> Iterator[str]:
    """Use each name once, and wait for the keys to go."""
    with typed_raft.connect(nodes.addresses) as store, ThreadPoolExecutor(16) as pool:

        def use(name: str) -> None:
            typed_raft.Lock(store, name).acquire().release()

        def size() -> str:
            return f"{store.dbsize()} keys, {store.info('memory')['used_memory']} bytes"

        use("order:first")  # the store caches the scripts
        wait_until(lambda: not store.keys("*:last-token"))
        keys, before, began = store.dbsize(), size(), time.monotonic()
        list(pool.map(use, (f"order:{number}" for number in range(NAMES))))
        rate = NAMES / (time.monotonic() - began)
        waited_s = wait_until(lambda: store.dbsize() == keys)
        print(f"names: {NAMES} at {rate:.0f}/s; before: {before}; {waited_s:.1f} s after the last: {size()}")
        if store.dbsize() != keys:
            yield "names: keys were left behind"


def upgrade(nodes: Nodes, earlier: Path, journal: Path) -> Iterator[str]:
    """Run one contender from each checkout, on a name that neither has used."""
    command = sys.executable, "-c", CONTENDER, ",".join(nodes.addresses), str(journal), str(ACQUISITIONS // 2)
    processes = [
        subprocess.Popen(command, cwd=checkout, env={"PYTHONDONTWRITEBYTECODE": "1"}) for checkout in (ROOT, earlier)
    ]
    try:
        codes = [process.wait(TIMEOUT_S) for process in processes]
    finally:
        for process in processes:
            process.kill()
    lines = journal.read_text("utf-8").splitlines()
    turns = sum(before != after for before, after in pairwise(line.split()[2] for line in lines))
    print(f"upgrade: {len(lines) // 2} acquisitions; the lock passed between the releases {turns} times")
    yield from (f"upgrade: {violation}" for violation in journal_violations(lines))
    if any(codes) or not turns > 1:
        yield f"upgrade: not exercised: the exit codes were {codes}, after {turns} turns"


def web(nodes: Nodes, python: Path, journal: Path) -> Iterator[str]:
    """Send the requests, to a threaded and an asynchronous endpoint in turn, and kill the leader three times."""
    with (
        typed_raft.connect(nodes.addresses) as store,
        web_service(python, nodes.addresses, journal) as port,
        ThreadPoolExecutor(16) as pool,
    ):
        jobs = [pool.submit(post, port, ("/threads", "/tasks")[number % 2]) for number in range(REQUESTS)]
        for quarter in (1, 2, 3):
            jobs[quarter * REQUESTS // 4].result()
            Faults(nodes).inject("kill", nodes.leader())
        failed = sum(job.result() != 200 for job in jobs)
        try:
            typed_raft.Lock(store, "web").acquire(timeout_s=5).release()
        except typed_raft.LockTimeoutError:
            yield "web: the lock was left held"
    lines = journal.read_text("utf-8").splitlines()
    workers = len({line.split()[2] for line in lines})
    print(
        f"web: {REQUESTS} requests, {failed} failed; {len(lines) // 2} holders in {workers} workers; 3 leaders killed"
    )
    yield from (f"web: {violation}" for violation in journal_violations(lines))
    if failed or workers <= 4:
        yield "web: requests have failed, or no worker was recycled"


def add_options(parser: Parser) -> None:
    parser.some_of("--only", ("crowd", "names", "upgrade", "web"))
    parser.path("--earlier", "a checkout of release 0.2.0")
    parser.path("--web-python", "the interpreter of the web service")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    if options.earlier and not (options.earlier / "typed_raft/client/lock.py").exists():
        raise MissingError(f"a checkout of release 0.2.0 in {options.earlier}")
    parts: dict[str, Callable[[Nodes], Iterator[str]] | None] = {
        "crowd": crowd,
        "names": names,
        "upgrade": options.earlier and partial(upgrade, earlier=options.earlier, journal=directory / "upgrade.txt"),
        "web": options.web_python and partial(web, python=options.web_python, journal=directory / "web.txt"),
    }
    for name in options.only:
        if part := parts[name]:
            with Nodes(directory / name) as nodes:
                nodes.elections.end()
                yield from islice(part(nodes), 20)
        else:
            print(f"{name}: not run; --help names the option that it needs")
