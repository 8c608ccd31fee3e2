"""CPU time of writes and of pub/sub commands beside unrelated listeners.

One node runs on loopback. Rounds with 0, n and 10 n listeners of each kind are interleaved; the kinds are subscribers,
pattern subscribers, idle CHANGES clients and clients blocked in BLPOP. One client sends sequential requests that
concern none of them. Figures are the median CPU time of the node's process per request. It needs Linux.

The exit code is 0 if 10 n listeners of each kind make a SET at most 1.2 times as expensive as none, otherwise 1.
"""

import resource
import signal
import socket
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Client, Endpoint, Node, Nodes, free_ports, until

RATIO_MAX: Final = 1.2
LISTENERS: Final = (
    "SUBSCRIBE room:{}",
    "PSUBSCRIBE user:{}:*",
    "CHANGES $ PREFIX config:{}: BLOCK 0",
    "BLPOP jobs:{} 0",
)
REQUESTS: Final[Mapping[str, Callable[[Client], object]]] = {
    "SET": lambda client: client.set("key", "value"),
    "PUBLISH": lambda client: client.publish("news", "hello"),
    "PUBSUB NUMSUB": lambda client: client.pubsub_numsub("news"),
    "SUBSCRIBE, RESET": lambda client: (client.execute_command("SUBSCRIBE", "news"), client.execute_command("RESET")),  # type: ignore[no-untyped-call]  # untyped in redis-py
}


def measure(node: Node, client: Client, listeners: int, requests: int) -> dict[str, float]:
    """Return the CPU microseconds per request of each kind, while `listeners` of each kind are connected."""
    costs = {}
    with ExitStack() as stack:
        for line in (kind.format(number) for number in range(listeners) for kind in LISTENERS):
            listener = stack.enter_context(socket.create_connection((node.endpoint.host, node.endpoint.port)))
            listener.sendall(f"{line}\r\n".encode())
        until(lambda: _listening(client) == listeners * len(LISTENERS), "not all listeners were waiting")
        for name, request in REQUESTS.items():
            request(client)
            before = node.cpu_s
            for _ in range(requests):
                request(client)
            costs[name] = (node.cpu_s - before) / requests * 1e6
    until(lambda: not _listening(client), "not all listeners were disconnected")
    return costs


def _listening(client: Client) -> int:
    return sum(each["flags"] != "N" for each in client.client_list())


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("listeners", __doc__)
    parser.add_argument(
        "--listeners", type=int, default=100, metavar="N", help="n, the listeners per kind (default: 100)"
    )
    parser.add_argument("--rounds", type=int, default=5, metavar="N", help="number of rounds (default: 5)")
    parser.add_argument("--requests", type=int, default=500, metavar="N", help="requests per figure (default: 500)")
    options = parser.parse_args()
    if min(options.listeners, options.rounds, options.requests) < 1:
        parser.error("--listeners, --rounds and --requests must be at least 1")
    sizes = 0, options.listeners, 10 * options.listeners
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, sizes[-1] * len(LISTENERS) + 100), hard))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    costs = defaultdict[tuple[str, int], list[float]](list)
    endpoints = [Endpoint(port=free_ports(1)[0], access={"protocol": 2})]
    with (
        tempfile.TemporaryDirectory() as directory,
        Nodes(Path(directory), endpoints) as nodes,
        endpoints[0].connect() as client,
    ):
        for size in sizes * options.rounds:
            for name, cost in measure(nodes.all[0], client, size, options.requests).items():
                costs[name, size].append(cost)
    print(f"{'Listeners of each kind':<24}" + "".join(f"{size:>11,}" for size in sizes) + "      ratio")
    ratios = {}
    for name in REQUESTS:
        medians = [median(costs[name, size]) for size in sizes]
        ratios[name] = medians[-1] / medians[0]
        print(f"{name:<24}" + "".join(f"{each:>8.0f} µs" for each in medians) + f"{ratios[name]:>11.2f}")
    return 0 if ratios["SET"] <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
