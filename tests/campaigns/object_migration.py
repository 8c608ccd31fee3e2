"""The migration of a large Map of a replicated object, on three nodes.

`faults` migrates during a rolling restart under load, kills the leader halfway, and checks that every row was converted
once. `delay` migrates on an undisturbed cluster, and measures how long another client's writes take meanwhile.
"""

import json
import random
import signal
import statistics
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import typed_raft
from kvstore.keyspace.scan_cursor import SCAN_POSITIONS
from tests.campaigns.support.shop_after import Shop
from tests.harness.command_line import benchmark_parser
from tests.harness.node_faults import make_leader
from tests.harness.nodes import Node, Nodes, until
from typed_raft.objects.migrating import PROGRESS

_KEY: Final = "object:Shop:main"
_FILL_STEP: Final = 2000
_CALLERS: Final = 4


def restart(node: Node) -> None:
    """Stop a node if it runs, and start it with the code that is now on disk."""
    if node.is_running:
        node.signal(signal.SIGTERM)
        node.wait()
    node.start()
    node.wait_until_serving()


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
            follower, last = (node for node in nodes.all if node is not leader)
            restart(follower)
            make_leader(nodes, follower)
            restart(leader)
            with follower.endpoint.connect(retries=True) as client:

                def is_halfway() -> bool:
                    return bool(json.loads(client.hget(_KEY, PROGRESS) or "[0]")[-1] > SCAN_POSITIONS // 2)

                until(is_halfway, "the migration is not halfway", 600)
            (killed := nodes.leader()).kill()
            print(
                f"Killed the leader halfway; the next one has the {'old' if nodes.leader() is last else 'new'} class."
            )
            restart(killed)
            restart(last)
            migration.result()
        finally:
            stop.set()
    sales = sum((each.result() for each in callers), Counter[int]())
    print(f"{sales.total():,} calls succeeded meanwhile, and a leader with the old class refused {len(refused):,}.")
    return sales


def with_timing(nodes: Nodes, shop: Shop) -> Counter[int]:
    """Migrate with the new code on the leader, and print the latency of another client's writes."""
    leader = nodes.leader()
    restart(follower := next(node for node in nodes.all if node is not leader))
    make_leader(nodes, follower)  # followers run no methods
    latencies_ms = []
    with nodes.leader().endpoint.connect() as client, ThreadPoolExecutor(1) as pool:
        began, migration = time.monotonic(), pool.submit(shop.migrate_object)
        while not migration.done():
            sent = time.monotonic()
            client.incr("other")
            latencies_ms.append(1000 * (time.monotonic() - sent))
            time.sleep(0.002)
    print(
        f"Rewrote {migration.result():,} rows in {time.monotonic() - began:.0f} s. Another client's writes took "
        f"{statistics.median(latencies_ms):.1f} ms at the median, and at most {max(latencies_ms):.0f} ms."
    )
    return Counter()


def main() -> int:
    """Run the benchmark, and return 1 if a row is wrong."""
    parser = benchmark_parser("object-migration", __doc__)
    parser.add_argument("part", nargs="?", choices=("faults", "delay"), default="faults", help="(default: faults)")
    parser.add_argument("--rows", type=int, default=200_000, metavar="N", help="size of the Map (default: 200000)")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        (code := Path(directory, "served.py")).write_text(
            "from tests.campaigns.support.shop_before import Shop", "utf-8"
        )
        with (
            Nodes(Path(directory), options=("--objects", str(code))) as nodes,
            typed_raft.connect([node.name for node in nodes.all], failover_timeout_s=60) as store,
        ):
            for first in range(0, options.rows, _FILL_STEP):
                store.execute_command("OCALL", _KEY, "fill", f"[{first}, {min(first + _FILL_STEP, options.rows)}]")
            code.write_text("from tests.campaigns.support.shop_after import Shop", "utf-8")
            shop = Shop.open(store, "main")
            sales = with_faults(nodes, shop, options.rows) if options.part == "faults" else with_timing(nodes, shop)
            stored = {int(key): json.loads(row) for key, row in store.hscan_iter(f"{_KEY}/items", count=5000)}
    right = sum(stored.get(n) == ["v2", {"cents": 100 * n, "sold": sales[n]}] for n in range(options.rows))
    print(f"{right:,} of {options.rows:,} rows were converted exactly once, and have all their sales.")
    return int(not right == len(stored) == options.rows)


if __name__ == "__main__":
    sys.exit(main())
