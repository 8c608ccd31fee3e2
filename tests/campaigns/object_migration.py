"""The migration of a large Map of a replicated object, on three nodes.

`faults` migrates during a rolling restart under load, kills the leader halfway, and checks that every row was converted
once. `delay` migrates on an undisturbed cluster, and measures how long another client's writes take meanwhile.
"""

import json
import random
import threading
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import typed_raft
from protocol.scan_cursor import SCAN_POSITIONS
from tests.campaigns.support.shop_after import Shop
from tests.harness.load import Load, describe_latencies
from tests.harness.nodes import Nodes, until
from tests.harness.runner import Parser
from typed_raft.objects.execution.migrating import PROGRESS

_KEY: Final = "object:Shop:main"
_FILL_STEP: Final = 2000
_CALLERS: Final = 4


def with_faults(nodes: Nodes, shop: Shop, rows: int) -> Counter[int]:
    """Migrate during a rolling restart and a kill. Return the number of acknowledged sales of each row."""
    stop, refused = threading.Event(), []

    def sell() -> Counter[int]:
        sold: Counter[int] = Counter()
        while not stop.is_set():
            try:
                shop.sell(number := random.randrange(rows))
                sold[number] += 1
            except typed_raft.ObjectError as error:  # the node with the old class leads
                refused.append(error)
                stop.wait(0.05)
        return sold

    def migrate() -> None:
        while not stop.is_set():
            try:
                shop.migrate_object()
            except typed_raft.ObjectError:
                stop.wait(0.1)
            else:
                return

    with ThreadPoolExecutor(_CALLERS + 1) as pool:
        try:
            callers, migration = [pool.submit(sell) for _ in range(_CALLERS)], pool.submit(migrate)
            leader = nodes.leader()
            follower, last = nodes.followers()
            follower.restart()
            nodes.transfer(follower)
            leader.restart()
            with follower.endpoint.connect(retries=True) as client:

                def is_halfway() -> bool:
                    return bool(json.loads(client.hget(_KEY, PROGRESS) or "[0]")[-1] > SCAN_POSITIONS // 2)

                until(is_halfway, "the migration is not halfway", 600)
            (killed := nodes.leader()).kill()
            print(
                f"Killed the leader halfway; the next one has the {'old' if nodes.leader() is last else 'new'} class."
            )
            killed.restart()
            last.restart()
            migration.result()
        finally:
            stop.set()
    sales = sum((each.result() for each in callers), Counter[int]())
    print(f"{sales.total():,} calls succeeded meanwhile, and a leader with the old class refused {len(refused):,}.")
    return sales


def with_timing(nodes: Nodes, shop: Shop) -> Counter[int]:
    """Migrate with the new code on the leader, and print the latency of another client's writes."""
    (follower := nodes.followers()[0]).restart()  # with the code that is now on disk
    nodes.transfer(follower)  # followers run no methods
    (load := Load(pause_s=0.004)).add_probes([follower], "INCR")
    with load:
        began, rows = time.monotonic(), shop.migrate_object()
    print(f"Rewrote {rows:,} rows in {time.monotonic() - began:.0f} s.")
    print(f"Another client's writes: {describe_latencies(load.latencies_s())}")
    if load.exceptions:
        raise load.exceptions[0]
    return Counter()


def add_options(parser: Parser) -> None:
    parser.add_argument("part", nargs="?", choices=("faults", "delay"), default="faults", help="(default: faults)")
    parser.number("--rows", 200_000, "size of the Map")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    (code := directory / "served.py").write_text("from tests.campaigns.support.shop_before import Shop", "utf-8")
    with (
        Nodes(directory, options=("--objects", str(code))) as nodes,
        typed_raft.connect(nodes.addresses, failover_timeout_s=60) as store,
    ):
        for first in range(0, options.rows, _FILL_STEP):
            store.execute_command("OCALL", _KEY, "fill", f"[{first}, {min(first + _FILL_STEP, options.rows)}]")
        code.write_text("from tests.campaigns.support.shop_after import Shop", "utf-8")
        shop = Shop.open(store, "main")
        sales = with_faults(nodes, shop, options.rows) if options.part == "faults" else with_timing(nodes, shop)
        stored = {int(key): json.loads(row) for key, row in store.hscan_iter(f"{_KEY}/items", count=5000)}
    right = sum(stored.get(n) == ["v2", {"cents": 100 * n, "sold": sales[n]}] for n in range(options.rows))
    print(f"{right:,} of {options.rows:,} rows were converted exactly once, and have all their sales.")
    if not right == len(stored) == options.rows:
        yield f"{options.rows - right:,} rows are wrong, and {len(stored):,} are stored"
