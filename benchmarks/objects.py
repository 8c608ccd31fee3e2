"""Replicated objects: the rate and latency of a transfer, beside the same logic in Lua and in PySyncObj.

Three nodes run on loopback, and their leader gets one request at a time on each connection, without a session. The runs
are interleaved; the output has their medians, and the median of the ratios within a round.

PySyncObj is measured if `--pysyncobj` names a Python that has it. Its caller is in the leader's process.
"""

import json
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from kvstore.client.frames import encode
from tests.harness.bank import LUA_INCREMENTS, LUA_TRANSFER
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Nodes

SECONDS: Final = 2.0
ACCOUNTS: Final = 1000
BALANCE: Final = 10**9
_FILL_STEP: Final = 10_000


def run_load(port: int, requests: list[bytes], connections: int) -> tuple[float, float]:
    """Return the requests per second, and their median latency in milliseconds."""
    latencies: list[float] = []
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        sent_at: dict[socket.socket, float] = {}

        def send(stream: socket.socket) -> None:
            sent_at[stream] = time.monotonic()
            stream.sendall(requests[(len(latencies) + len(sent_at)) % len(requests)])

        started = time.monotonic()
        for _ in range(connections):
            stream = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            selector.register(stream, selectors.EVENT_READ, stream)
            send(stream)
        while (elapsed_s := time.monotonic() - started) < SECONDS:
            for key, _ in selector.select():
                if (reply := key.data.recv(1000))[:1] not in {b"$", b":"}:
                    sys.exit(f"A transfer got {reply!r}")
                latencies.append(time.monotonic() - sent_at[key.data])
                send(key.data)
    return len(latencies) / elapsed_s, 1000 * statistics.median(latencies)


def pairs(accounts: int) -> list[tuple[str, str]]:
    """Return sources and targets that are spread over all accounts."""
    return [(f"a{number * 7919 % accounts}", f"a{(number * 7919 + 1) % accounts}") for number in range(20_000)]


def calls(name: str, accounts: int) -> list[bytes]:
    """Return calls of `Bank.transfer`."""
    arguments = (json.dumps({"source": source, "target": target, "amount": 1}) for source, target in pairs(accounts))
    return [encode(["OCALL", f"object:Bank:{name}", "transfer", each]) for each in arguments]


def compare(title: str, loads: dict[str, Callable[[], tuple[float, float]]], rounds: int) -> None:
    """Print the table of interleaved runs, with each rate relative to the first."""
    runs = [{name: load() for name, load in loads.items()} for _ in range(rounds)]
    print(f"\n| {title} | Per second | Ratio | Median latency, ms |\n|---|---|---|---|")
    for name in loads:
        rate, latency_ms = (statistics.median(each[name][part] for each in runs) for part in (0, 1))
        ratio = statistics.median(each[name][0] / each[next(iter(loads))][0] for each in runs)
        print(f"| {name} | {rate:,.0f} | {ratio:.2f} | {latency_ms:.2f} |", flush=True)


def main() -> int:
    """Run the benchmark and print the result tables."""
    parser = benchmark_parser("objects", __doc__)
    parser.add_argument("--rounds", type=int, default=5, metavar="N", help="runs of each load (default: 5)")
    parser.add_argument("--entries", type=int, default=10**6, metavar="N", help="size of the large Map; 0 for none")
    parser.add_argument("--pysyncobj", metavar="PYTHON", help="also measure PySyncObj, with this interpreter")
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory() as directory,
        Nodes(Path(directory), options=("--objects", "tests.harness.bank")) as nodes,
        nodes.leader().endpoint.connect() as store,
    ):
        port = nodes.leader().endpoint.port

        def fill(key: str, accounts: int) -> None:
            for first in range(0, accounts, _FILL_STEP):
                store.hset(key, mapping={f"a{n}": BALANCE for n in range(first, min(first + _FILL_STEP, accounts))})

        def load(requests: list[bytes], connections: int) -> Callable[[], tuple[float, float]]:
            return lambda: run_load(port, requests, connections)

        fill("object:Bank:main/balances", ACCOUNTS)
        fill("balances", ACCOUNTS)
        kinds = {"Bank.transfer": calls("main", ACCOUNTS)}
        for name, script in ("Lua, the same steps", LUA_TRANSFER), ("Lua, three HINCRBY", LUA_INCREMENTS):
            head = "EVALSHA", str(store.script_load(script)), "2", "balances", "bank"
            kinds[name] = [encode([*head, *pair, "1"]) for pair in pairs(ACCOUNTS)]
        for count in 1, 64:
            loads = {name: load(requests, count) for name, requests in kinds.items()}
            compare(f"{count} at a time", loads, options.rounds)
        if options.entries:
            sizes = {"small": 10, "large": options.entries}
            for name, size in sizes.items():
                fill(f"object:Bank:{name}/balances", size)
            kinds = {f"{size:,} entries": calls(name, size) for name, size in sizes.items()}
            kinds[f"10 of {options.entries:,} entries"] = calls("large", 10)  # a batch logs each entry only once
            for count in 1, 64:
                loads = {name: load(requests, count) for name, requests in kinds.items()}
                compare(f"{count} at a time", loads, options.rounds)
    if options.pysyncobj:
        program = Path(__file__).with_name("pysyncobj_bank.py")
        subprocess.run([options.pysyncobj, "-P", program, str(options.rounds)], check=True)  # noqa: S603  # the user's
    return 0


if __name__ == "__main__":
    sys.exit(main())
