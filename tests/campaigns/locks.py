"""`Lock` as applications use it, on three real nodes.

crowd    200 threads, each with its own client, wait for a lock with ttl_s=1. All must be served, in order.
names    10,000 lock names are used once. The store must return to its number of keys.
upgrade  A client of 0.2.0 and a current one contend 500 times. Needs --earlier, a checkout of 0.2.0.
web      FastAPI under gunicorn --preload serves 2,000 requests with a lock as a dependency, while its four workers are
         recycled and the leader is killed. Needs --web-python, with fastapi, gunicorn, uvicorn-worker and redis.

Holders must not overlap, and their tokens must grow. The exit code is 1 after a violation, otherwise 0.
"""

import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Final

import typed_raft
from tests.campaigns.support.lock_programs import CONTENDER, journal_violations, post, web_service
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import ROOT
from typed_raft.testing import LocalCluster

WAITERS: Final = 200
NAMES: Final = 10_000
ACQUISITIONS: Final = 500
REQUESTS: Final = 2000
PATIENCE_S: Final = 120


def wait_until(condition: Callable[[], bool]) -> float:
    """Return the seconds until `condition` holds, or about `PATIENCE_S`."""
    began = time.monotonic()
    while not condition() and time.monotonic() < began + PATIENCE_S:
        time.sleep(0.2)
    return time.monotonic() - began


def crowd(cluster: LocalCluster) -> Iterator[str]:
    """Let all waiters queue behind a holder for ten TTLs, and then serve them."""
    served: list[str] = []

    def wait(value: str) -> None:
        with (
            typed_raft.connect(cluster.addresses) as own,
            typed_raft.Lock(own, "crowd", ttl_s=1, value=value).acquire(PATIENCE_S),
        ):
            served.append(value)

    with typed_raft.connect(cluster.addresses) as store, ThreadPoolExecutor(WAITERS) as pool:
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


def names(cluster: LocalCluster) -> Iterator[str]:
    """Use each name once, and wait for the keys to go."""
    with typed_raft.connect(cluster.addresses) as store, ThreadPoolExecutor(16) as pool:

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


def upgrade(cluster: LocalCluster, earlier: Path, journal: Path) -> Iterator[str]:
    """Run one contender from each checkout, on a name that neither has used."""
    command = sys.executable, "-c", CONTENDER, ",".join(cluster.addresses), str(journal), str(ACQUISITIONS // 2)
    processes = [
        subprocess.Popen(command, cwd=checkout, env={"PYTHONDONTWRITEBYTECODE": "1"}) for checkout in (ROOT, earlier)
    ]
    try:
        codes = [process.wait(PATIENCE_S) for process in processes]
    finally:
        for process in processes:
            process.kill()
    lines = journal.read_text("utf-8").splitlines()
    turns = sum(before != after for before, after in pairwise(line.split()[2] for line in lines))
    print(f"upgrade: {len(lines) // 2} acquisitions; the lock passed between the releases {turns} times")
    yield from (f"upgrade: {violation}" for violation in journal_violations(lines))
    if any(codes) or not turns > 1:
        yield f"upgrade: not exercised: the exit codes were {codes}, after {turns} turns"


def web(cluster: LocalCluster, python: Path, journal: Path) -> Iterator[str]:
    """Send the requests, to a threaded and an asynchronous endpoint in turn, and kill the leader three times."""
    with (
        typed_raft.connect(cluster.addresses) as store,
        web_service(python, cluster.addresses, journal) as port,
        ThreadPoolExecutor(16) as pool,
    ):
        jobs = [pool.submit(post, port, ("/threads", "/tasks")[number % 2]) for number in range(REQUESTS)]
        for quarter in (1, 2, 3):
            jobs[quarter * REQUESTS // 4].result()
            cluster.leader().restart()
            cluster.wait_until_serving()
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


def main() -> int:
    """Run the parts, print their figures and violations, and return the exit code."""
    parser = benchmark_parser("locks", __doc__)
    parser.add_argument("--only", choices=("crowd", "names", "upgrade", "web"), help="run one part")
    parser.add_argument("--earlier", type=Path, metavar="DIR", help="a checkout of release 0.2.0")
    parser.add_argument("--web-python", type=Path, metavar="PYTHON", help="the interpreter of the web service")
    options, found = parser.parse_args(), list[str]()
    if options.earlier and not (options.earlier / "typed_raft/client/lock.py").exists():
        parser.error(f"{options.earlier} is not a checkout of release 0.2.0")
    with tempfile.TemporaryDirectory() as directory:
        parts: dict[str, Callable[[LocalCluster], Iterator[str]] | None] = {
            "crowd": crowd,
            "names": names,
            "upgrade": options.earlier
            and partial(upgrade, earlier=options.earlier, journal=Path(directory, "upgrade")),
            "web": options.web_python and partial(web, python=options.web_python, journal=Path(directory, "web")),
        }
        for name in [options.only] if options.only else parts:
            if part := parts[name]:
                with LocalCluster() as cluster:
                    found += part(cluster)
            else:
                print(f"{name}: not run; --help names the option that it needs")
    print(*found[:20], f"{len(found)} violations", sep="\n")
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
