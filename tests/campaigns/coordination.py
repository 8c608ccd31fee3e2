"""`Lock`, `Election` and `watch` on three real nodes, while nodes and holders are killed and frozen.

- Eight processes contend for a lock, and three for an election. Leases must not overlap, tokens must grow, no token may
  have two holders, and a file that checks tokens must take no write from a former holder.
- A watch must report every write once, and its copy of keys of all six types must equal direct reads. At the end it
  falls behind a snapshot on every node, and must resync.

A run that has not exercised one of these cases fails too.
"""

import logging
import random
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

import redis

import typed_raft
from tests.campaigns.support.contention import Contention, shared_tokens
from tests.campaigns.support.watched_prefix import PREFIX, WRITES, WatchedPrefix
from tests.harness.faults import Faults
from tests.harness.load import retrying
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser

TIMEOUT_S: Final = 60.0
FREEZE_S: Final = 3.0
FILLER_MB: Final = 12
"""More than a node writes between two snapshots."""


def disturb_nodes(nodes: Nodes, kills: int) -> None:
    """Kill the leader and a random node in turn, and freeze the leader after every fifth kill."""
    faults, choose = Faults(nodes), random.Random(1).choice
    for number in range(1, kills + 1):
        time.sleep(1)
        faults.inject("kill", nodes.leader() if number % 2 else choose(nodes.all))
        if number % 5 == 0:
            faults.inject("freeze", nodes.leader(), seconds=FREEZE_S)


def force_snapshots(store: redis.Redis) -> None:
    """Make every node take a snapshot. After a restart, it then has no earlier changes."""
    for number in range(FILLER_MB):
        retrying(partial(store.set, f"filler:{number}", "x" * 1_000_000))


def check_contention(name: str, contention: Contention) -> Iterator[str]:
    """Print the figures of a lock or election, and yield its violations."""
    counts = contention.counts
    print(
        f"{name}: {contention.acquisitions} acquisitions; holders killed {counts['killed']}, frozen {counts['frozen']};"
        f" writes of former holders rejected: {counts['rejected']}"
    )
    yield from (f"{name}: {violation}" for violation in contention.violations())
    if not (counts["killed"] and counts["rejected"]):
        yield f"{name}: not exercised: no holder was killed, or no former holder wrote"


def check_watch(watched: WatchedPrefix, resyncs_before: int) -> Iterator[str]:
    """Print the figures of the watch, and yield its violations."""
    types = {kind for step in watched.compared for kind, _, _ in watched.stored[step].values()}
    print(
        f"watch: {watched.written} writes; {len(watched.compared)} states of {len(types)} types compared;"
        f" resyncs: {resyncs_before} during the kills, {watched.resyncs - resyncs_before} after the snapshot"
    )
    yield from watched.violations()
    if watched.written not in watched.compared:
        yield "watch has not reached the last write"
    if types != set(WRITES) or watched.resyncs == resyncs_before:
        yield "watch: not exercised: a type is missing, or there was no resync"


def check(nodes: Nodes, directory: Path, kills: int, acquisitions: int) -> Iterator[str]:
    """Run the clients under faults, and yield the violations."""
    stop, stop_watch = threading.Event(), threading.Event()
    lock = Contention(nodes.addresses, "lock", 8, directory / "lock")
    election = Contention(nodes.addresses, "election", 3, directory / "election")
    with (
        typed_raft.connect(nodes.addresses, decode_responses=True) as store,
        typed_raft.connect(nodes.addresses[::-1]) as reader,
        ThreadPoolExecutor(7) as pool,
    ):
        watched = WatchedPrefix(store, typed_raft.watch(reader, PREFIX, stop=stop_watch))
        try:
            observed = pool.submit(list, typed_raft.Election(reader, "election").observe(stop=stop))
            jobs = [pool.submit(job, stop) for job in (lock.run, election.run, watched.keep_writing)]
            jobs += [pool.submit(lock.guard_file), pool.submit(election.guard_file)]
            following = pool.submit(watched.follow, stop.is_set)
            disturb_nodes(nodes, kills)
            deadline = time.monotonic() + TIMEOUT_S
            while lock.acquisitions < acquisitions and time.monotonic() < deadline:
                time.sleep(0.5)
            stop.set()
            for job in jobs:
                job.result()
            watched.write()  # ends the watcher's wait
            following.result(TIMEOUT_S)
            resyncs_before = watched.resyncs
            for _ in range(10):
                watched.write()
            force_snapshots(store)
            for node in nodes.all:
                node.wait_until_serving()
                Faults(nodes).inject("kill", node)
            for _ in range(2):  # the resync, and changes after it
                pool.submit(watched.follow, lambda: watched.seen == watched.written).result(TIMEOUT_S)
                watched.write()
            pool.submit(watched.follow, lambda: watched.seen == watched.written).result(TIMEOUT_S)
        finally:
            stop.set()
            stop_watch.set()
    leaders = [leader for leader in observed.result() if leader]
    print(f"nodes killed {kills}, frozen {kills // 5}; leaders observed: {len(leaders)}")
    yield from check_contention("lock", lock)
    yield from check_contention("election", election)
    yield from shared_tokens([*leaders, *((hold.token, hold.holder) for hold in election.holds)])
    yield from check_watch(watched, resyncs_before)
    if lock.acquisitions < acquisitions or not leaders:
        yield f"not exercised: fewer than {acquisitions} acquisitions, or no observed leader"


def add_options(parser: Parser) -> None:
    parser.number("--kills", 20, "node kills")
    parser.number("--acquisitions", 500, "minimum acquisitions")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    logging.getLogger("typed_raft").setLevel(logging.ERROR)
    with Nodes(directory) as nodes:
        yield from islice(check(nodes, directory, options.kills, options.acquisitions), 20)
