"""CPU time of writes and of pub/sub commands beside unrelated listeners.

One node runs on loopback. Rounds with 0, n and 10 n listeners of each kind are interleaved; the kinds are subscribers,
pattern subscribers, idle CHANGES clients and clients blocked in BLPOP. One client sends sequential requests that
concern none of them. Figures are the median CPU time of the node's process per request. It needs Linux.

Target: 10 n listeners of each kind make a SET at most 1.2 times as expensive as none.
"""

import resource
import socket
from argparse import Namespace
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.nodes import Client, Endpoint, Node, Nodes, free_ports, until
from tests.harness.runner import Parser, print_table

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


def add_options(parser: Parser) -> None:
    parser.number("--listeners", 100, "n, the listeners per kind")
    parser.number("--rounds", 5, "number of rounds")
    parser.number("--requests", 500, "requests per figure")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    sizes = 0, options.listeners, 10 * options.listeners
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, sizes[-1] * len(LISTENERS) + 100), hard))
    costs = defaultdict[tuple[str, int], list[float]](list)
    endpoints = [Endpoint(port=free_ports(1)[0], access={"protocol": 2})]
    with Nodes(directory, endpoints) as nodes, endpoints[0].connect() as client:
        for size in sizes * options.rounds:
            for name, cost in measure(nodes.all[0], client, size, options.requests).items():
                costs[name, size].append(cost)
    medians = {name: [median(costs[name, size]) for size in sizes] for name in REQUESTS}
    rows = ((name, *(f"{cost:.0f} µs" for cost in each), f"{each[-1] / each[0]:.2f}") for name, each in medians.items())
    print_table(("Listeners of each kind", *sizes, "Ratio"), *rows)
    if medians["SET"][-1] > RATIO_MAX * medians["SET"][0]:
        yield f"the target for SET is a ratio of {RATIO_MAX}"
