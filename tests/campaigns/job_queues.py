"""Jobs of RQ and BullMQ that are lost while the leader is killed, on typed-raft or on Redis with Sentinel.

Both libraries use one cluster at the same time, in Sentinel mode. Each accepts 200 jobs per round, and the leader is
killed and restarted in the middle of every round. Only the libraries' own recovery is used, and a worker that exits is
restarted. Redis has one master, two replicas, three sentinels and `appendonly yes`.

The exit code is 1 if an accepted job does not finish.

The benchmark needs `node`, and packages in a directory outside the project:

    npm install --prefix DIR bullmq ioredis
    python -m venv DIR/venv && DIR/venv/bin/pip install rq
"""

import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import redis

from tests.campaigns.support.job_libraries import LIBRARIES, JobQueue
from tests.campaigns.support.redis_sentinel import RedisWithSentinel
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import until
from typed_raft.launcher.ports import HOST
from typed_raft.testing import LocalCluster

JOBS_PER_ROUND: Final = 200
RECOVERY_S: Final = 150.0
"""Seconds without a newly finished job after which the wait ends. RQ may take two minutes to retry a job."""


class Store(NamedTuple):
    """A running cluster of either kind."""

    sentinels: Sequence[int]
    leader_port: Callable[[], int]
    kill_leader: Callable[[], None]
    """Kills the leader, and returns when it has rejoined the cluster."""


def _start_typed_raft(stack: ExitStack, directory: Path) -> Store:
    cluster = stack.enter_context(LocalCluster(directory=directory))

    def kill_leader() -> None:
        victim = cluster.leader()
        victim.kill()
        cluster.leader()
        victim.restart()
        cluster.wait_until_serving()

    return Store([node.port for node in cluster.nodes], lambda: cluster.leader().port, kill_leader)


def _start_redis(stack: ExitStack, directory: Path) -> Store:
    servers = RedisWithSentinel(stack, directory)
    return Store(servers.sentinels, servers.master, servers.kill_master)


STORES: Final = {"typed-raft": _start_typed_raft, "redis": _start_redis}


def _run_round(store: Store, queues: Sequence[JobQueue], number: int) -> None:
    """Submit one round of jobs, and kill the leader while all producers and workers are active."""
    wait = partial(until, timeout_s=RECOVERY_S)
    total = number * JOBS_PER_ROUND
    executed = {queue: len(queue.executed()) for queue in queues}
    for queue in queues:
        queue.submit(JOBS_PER_ROUND)
    wait(lambda: all(len(queue.executed()) > executed[queue] for queue in queues), "a worker executes no jobs")
    wait(lambda: any(len(queue.accepted()) >= total - JOBS_PER_ROUND // 2 for queue in queues), "no job is accepted")
    store.kill_leader()
    wait(lambda: all(len(queue.accepted()) == total for queue in queues), "a producer has not finished its round")
    print(f"Kill {number}: {total} jobs accepted per library.", flush=True)


def _wait_for_jobs(client: redis.Redis, queues: Sequence[JobQueue]) -> None:
    """Wait until all accepted jobs have finished, or none has for `RECOVERY_S`."""
    previous, changed_at = 0, time.monotonic()
    while (count := sum(len(queue.unfinished(client)) for queue in queues)) > 0:
        if count != previous:
            previous, changed_at = count, time.monotonic()
        elif time.monotonic() > changed_at + RECOVERY_S:
            return
        time.sleep(2)


def _report(client: redis.Redis, queue: JobQueue) -> int:
    """Print the result of one library, and return the number of unfinished jobs."""
    unfinished, executed = queue.unfinished(client), queue.executed()
    print(
        f"{queue.library.name}: {len(queue.accepted())} accepted, {len(unfinished)} unfinished, "
        f"{len(executed) - len(set(executed))} repeated executions, {queue.worker_starts - 1} worker restarts."
    )
    for job in sorted(unfinished):
        data = "is in the store" if client.exists(queue.library.job_prefix + job) else "is LOST"
        print(f"  {job}: executed {executed.count(job)} times; its data {data}.")
    return len(unfinished)


def main(arguments: list[str]) -> int:
    """Run the benchmark, and return the exit code."""
    parser = benchmark_parser("job-queues", __doc__)
    parser.add_argument("--store", choices=STORES, default="typed-raft", help="store to test (default: typed-raft)")
    parser.add_argument("--kills", type=int, default=10, metavar="N", help="number of rounds (default: 10)")
    parser.add_argument(
        "--packages", type=Path, default=Path(), metavar="DIR", help="directory with the queue packages (default: .)"
    )
    parser.add_argument("--keep", type=Path, metavar="DIR", help="a new directory in which data and logs are kept")
    options = parser.parse_args(arguments)
    packages = options.packages.resolve()
    if not (
        shutil.which("node") and (packages / "node_modules/bullmq").exists() and (packages / "venv/bin/rq").exists()
    ):
        parser.error("missing: node, or BullMQ or RQ in --packages. See --help.")
    if options.store == "redis" and not shutil.which("redis-server"):
        parser.error("missing: redis-server.")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        directory = Path(options.keep or stack.enter_context(tempfile.TemporaryDirectory())).resolve()
        directory.mkdir(exist_ok=options.keep is None)
        store = STORES[options.store](stack, directory)
        queues = [JobQueue(stack, library, store.sentinels, directory, packages) for library in LIBRARIES]
        for number in range(1, options.kills + 1):
            _run_round(store, queues, number)
        client = stack.enter_context(redis.Redis(HOST, store.leader_port(), decode_responses=True))
        _wait_for_jobs(client, queues)
        return 1 if sum(_report(client, queue) for queue in queues) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
