"""Threads and asyncio tasks watch a query of a replicated object while the leader is killed again and again.

Each kill follows a write at once, and in every other round no further write follows. After each round, every watcher
must arrive at the true result. None may see a result twice, go back, or get an error.
"""

import asyncio
import time
from argparse import Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path
from typing import Final

import typed_raft
import typed_raft.asyncio
from tests.harness.bank import Bank
from tests.harness.runner import Parser
from typed_raft.testing import LocalCluster

PATIENCE_S: Final = 60


def add_options(parser: Parser) -> None:
    """Add the sizes of the campaign."""
    parser.number("--watchers", 100, "number of watchers, half of them threads")
    parser.number("--kills", 20, "number of kills of the leader")


def run(options: Namespace, directory: Path) -> Iterator[str]:  # noqa: C901  # its closures share the cluster
    """Run the kills, and yield the failures."""
    results: list[list[int]] = [[] for _ in range(options.watchers)]
    watches: list[typed_raft.Watch[int]] = []

    def watch_in_thread(seen: list[int]) -> None:
        watches.append(watch := Bank.open(store, "main").total.watch())
        for total in watch:
            seen.append(total)  # noqa: PERF402  # another thread reads the list meanwhile

    async def watch_in_tasks() -> None:
        async def follow(seen: list[int]) -> None:
            watches.append(watch := Bank.open(client, "main").total.watch())
            async for total in watch:
                seen.append(total)  # noqa: PERF401  # likewise

        async with typed_raft.asyncio.connect(cluster.addresses) as client:
            await asyncio.gather(*map(follow, results[1::2]))

    def count_behind() -> int:
        truth, deadline = bank.total(), time.monotonic() + PATIENCE_S
        while (behind := sum(seen[-1:] != [truth] for seen in results)) and time.monotonic() < deadline:
            time.sleep(0.05)
        return behind

    with (
        LocalCluster(objects=[Bank], directory=directory) as cluster,
        typed_raft.connect(cluster.addresses, failover_timeout_s=PATIENCE_S) as store,
        ThreadPoolExecutor(options.watchers) as pool,
    ):
        bank, kills = Bank.open(store, "main"), 0
        running = [pool.submit(watch_in_thread, seen) for seen in results[::2]]
        running.append(pool.submit(asyncio.run, watch_in_tasks()))
        try:
            while not (behind := count_behind()) and kills < options.kills:
                leader, kills = cluster.leader(), kills + 1
                bank.deposit("ann", 1)
                bank.deposit("bob", 1)
                leader.kill()
                if kills % 2:
                    bank.deposit("ann", 1)
                leader.restart()
                cluster.wait_until_serving()
        finally:
            for watch in watches:
                watch.close()
    print(f"{len(results) - behind} of {len(results)} watchers have the true result after {kills} kills.")
    print(f"They got {sum(map(len, results)):,} results.")
    if behind:
        yield f"{behind} watchers lacked the true result for {PATIENCE_S} s"
    if wrong := [seen for seen in results if any(before >= after for before, after in pairwise(seen))]:
        yield f"{len(wrong)} watchers repeated a result or went back, as in {wrong[0]}"
    yield from (f"a watcher failed: {error!r}" for each in running if (error := each.exception()))
