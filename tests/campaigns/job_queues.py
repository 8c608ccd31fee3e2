"""Jobs that are lost, repeated or failed after faults, on typed-raft and on Redis. The parts are:

    kills     RQ and BullMQ use one cluster at the same time, in Sentinel mode. Each accepts 200 jobs per round, and the
              leader is killed and restarted in the middle of every round. Every accepted job must finish. With
              `--store redis`, there are one master, two replicas and three sentinels, with `appendonly yes`.
    defaults  Six libraries, configured as in their own tutorials, use a proxy with its defaults. A second set uses one
              Redis that syncs each write. Each has a worker with a backlog and an idle one, while Redis and two of the
              three nodes are frozen for each of --outages. No library may suffer a kind of harm that it never suffers
              with Redis, unless `support/known_harms.py` lists it with its caveat.

An accepted job is `lost` if it has not run 100 s after the last outage, `repeated` if it has started twice, and
`failed` if it has run, but its success is not stored. A job is `refused` if its producer got an error. The harm
depends on the command that is in flight at the freeze, so repeat the run before you blame one store for a single job.

Only the libraries' own recovery is used, and a worker that exits is restarted. The campaign needs the packages of the
campaign `frameworks`; the part `kills` only BullMQ and RQ.
"""

import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import redis

from tests.campaigns.support.frozen_stores import run_defaults
from tests.campaigns.support.job_libraries import LIBRARIES, JobQueue
from tests.campaigns.support.redis_sentinel import RedisWithSentinel
from tests.campaigns.support.tutorials import TUTORIALS
from tests.harness.faults import Faults
from tests.harness.nodes import Nodes, until
from tests.harness.runner import MissingError, Parser, require
from typed_raft.launcher.ports import HOST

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
    nodes = stack.enter_context(Nodes(directory))

    def kill_leader() -> None:
        with Faults(nodes).applied("kill", nodes.leader()):
            nodes.leader()

    return Store([node.endpoint.port for node in nodes.all], lambda: nodes.leader().endpoint.port, kill_leader)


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


def _report(client: redis.Redis, queue: JobQueue) -> Iterator[str]:
    """Print the result of one library, and yield a message for each unfinished job."""
    unfinished, executed = queue.unfinished(client), queue.executed()
    print(
        f"{queue.library.name}: {len(queue.accepted())} accepted, {len(unfinished)} unfinished, "
        f"{len(executed) - len(set(executed))} repeated executions, {queue.worker_starts - 1} worker restarts."
    )
    for job in sorted(unfinished):
        data = "is in the store" if client.exists(queue.library.job_prefix + job) else "is LOST"
        yield f"{job} is unfinished, after {executed.count(job)} executions; its data {data}."


def _run_kills(options: Namespace, directory: Path) -> Iterator[str]:
    require("node", *(["redis-server"] if options.store == "redis" else []))
    if not all((options.packages / name).exists() for name in ("node_modules/bullmq", "venv/bin/rq")):
        raise MissingError("BullMQ and RQ in --packages")
    with ExitStack() as stack:
        store = STORES[options.store](stack, directory)
        queues = [JobQueue(stack, library, store.sentinels, directory, options.packages) for library in LIBRARIES]
        for number in range(1, options.kills + 1):
            _run_round(store, queues, number)
        client = stack.enter_context(redis.Redis(HOST, store.leader_port(), decode_responses=True))
        _wait_for_jobs(client, queues)
        for queue in queues:
            yield from _report(client, queue)


PARTS: Final = {"kills": _run_kills, "defaults": run_defaults}


def add_options(parser: Parser) -> None:
    parser.some_of("--parts", tuple(PARTS))
    parser.add_argument("--store", choices=STORES, default="typed-raft", help="store for `kills` (default: typed-raft)")
    parser.number("--kills", 10, "number of rounds in `kills`")
    parser.some_of("--libraries", tuple(TUTORIALS))
    text = "seconds of each outage in `defaults` (default: 2 7 40 120)"
    parser.add_argument("--outages", nargs="+", type=int, default=(2, 7, 40, 120), metavar="S", help=text)
    parser.path("--packages", "directory with the queue packages (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    for part in options.parts:
        (directory / part).mkdir()
        yield from PARTS[part](options, directory / part)
