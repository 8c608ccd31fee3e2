"""Replicated objects: the rate and latency of a transfer, beside the same logic in Lua and in PySyncObj.

Three nodes run on loopback, and their leader gets one request at a time on each connection, without a session. The runs
are interleaved; the output has their medians, and the median of the ratios within a round.

PySyncObj is measured if `--pysyncobj` names a Python that has it. Its caller is in the leader's process. It runs
after the other rows, and its rate without batching varies by a factor of two between runs.
"""

import json
import subprocess
from argparse import Namespace
from collections.abc import Iterable
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Final

from benchmarks.support.throughput import Throughput, compare, send_requests
from client_failover.frames import encode
from tests.harness import bank
from tests.harness.bank import LUA_INCREMENTS, LUA_TRANSFER
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser

ACCOUNTS: Final = 1000
BALANCE: Final = 10**9
_FILL_STEP: Final = 10_000


def pairs(accounts: int) -> list[tuple[str, str]]:
    """Return sources and targets that are spread over all accounts."""
    return [(f"a{number * 7919 % accounts}", f"a{(number * 7919 + 1) % accounts}") for number in range(20_000)]


def calls(name: str, accounts: int) -> list[bytes]:
    """Return calls of `Bank.transfer`."""
    arguments = (json.dumps({"source": source, "target": target, "amount": 1}) for source, target in pairs(accounts))
    return [encode(["OCALL", f"object:Bank:{name}", "transfer", each]) for each in arguments]


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 5, "runs of each load")
    parser.number("--entries", 10**6, "size of the large Map; 0 for none", least=0)
    parser.add_argument("--against", metavar="CHECKOUT", type=Path, help="only compare the transfer with this code")
    parser.add_argument("--pysyncobj", metavar="PYTHON", help="also measure PySyncObj, with this interpreter")


def compare_checkouts(options: Namespace, directory: Path) -> None:
    """Measure `Bank.transfer` in interleaved runs on the nodes of another checkout and of this one."""
    clusters = {name: Nodes(directory / name, options=("--objects", bank.__file__)) for name in ("other", "this")}
    for node in clusters["other"].all:
        node.run_from(options.against)
    requests = cycle(calls("main", ACCOUNTS))

    def load(nodes: Nodes, connections: int) -> Throughput:
        return send_requests(nodes.leader().endpoint.port, nodes.all, lambda *_: requests, connections)

    with clusters["other"], clusters["this"]:
        for nodes in clusters.values():
            with nodes.leader().endpoint.connect() as store:
                store.hset("object:Bank:main/balances", mapping={f"a{n}": BALANCE for n in range(ACCOUNTS)})
        for count in 1, 64:
            loads = {f"{name} checkout": partial(load, nodes, count) for name, nodes in clusters.items()}
            compare(f"{count} at a time", loads, options.rounds)


def run(options: Namespace, directory: Path) -> Iterable[str]:
    (compare_checkouts if options.against else compare_kinds)(options, directory)
    return ()


def compare_kinds(options: Namespace, directory: Path) -> None:
    """Measure the transfer beside Lua, with a large Map, and in PySyncObj."""
    with (
        Nodes(directory, options=("--objects", "tests.harness.bank")) as nodes,
        (leader := nodes.leader()).endpoint.connect() as store,
    ):

        def fill(key: str, accounts: int) -> None:
            for first in range(0, accounts, _FILL_STEP):
                store.hset(key, mapping={f"a{n}": BALANCE for n in range(first, min(first + _FILL_STEP, accounts))})

        def load(requests: list[bytes], connections: int) -> Throughput:
            shared = cycle(requests)
            return send_requests(leader.endpoint.port, nodes.all, lambda *_: shared, connections)

        def measure(kinds: dict[str, list[bytes]]) -> None:
            for count in 1, 64:
                loads = {name: partial(load, requests, count) for name, requests in kinds.items()}
                compare(f"{count} at a time", loads, options.rounds)

        fill("object:Bank:main/balances", ACCOUNTS)
        fill("balances", ACCOUNTS)
        kinds = {"Bank.transfer": calls("main", ACCOUNTS)}
        for name, script in ("Lua, the same steps", LUA_TRANSFER), ("Lua, three HINCRBY", LUA_INCREMENTS):
            head = "EVALSHA", str(store.script_load(script)), "2", "balances", "bank"
            kinds[name] = [encode([*head, *pair, "1"]) for pair in pairs(ACCOUNTS)]
        measure(kinds)
        if options.entries:
            sizes = {"small": 10, "large": options.entries}
            for name, size in sizes.items():
                fill(f"object:Bank:{name}/balances", size)
            kinds = {f"{size:,} entries": calls(name, size) for name, size in sizes.items()}
            kinds[f"10 of {options.entries:,} entries"] = calls("large", 10)  # a batch logs each entry only once
            measure(kinds)
    if options.pysyncobj:
        program = Path(__file__).parent / "support" / "pysyncobj_bank.py"
        subprocess.run([options.pysyncobj, "-P", program, str(options.rounds)], check=True)
