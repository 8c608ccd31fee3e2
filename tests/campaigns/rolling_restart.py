"""Write delays during a rolling restart that waits only for `/readyz`.

One follower is stopped and misses 200 MB. It is started again, and then the other two nodes are restarted, each as soon
as the previous one is ready. Meanwhile a client writes through a node that is running and ready.

No write may be delayed by more than 2 s.
"""

import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from tests.harness import real_data
from tests.harness.load import Load, longest_gap_s
from tests.harness.nodes import Node, Nodes, endpoints_with_metrics, until
from tests.harness.runner import Parser
from tests.harness.scraping import http_get

DELAY_MAX_S: Final = 2.0
VALUE_BYTES: Final = 200_000
CATCH_UP_TIMEOUT_S: Final = 240.0


def is_ready(node: Node) -> bool:
    """Return True if the node's `/readyz` is 200."""
    with suppress(OSError):
        return http_get(node.endpoint.options[1], "/readyz")[0] == 200
    return False


def restart(node: Node, name: str, through: Node) -> Iterator[str]:
    """Stop the node if it is running, start it, and wait until it is ready, while a client writes through another."""
    (load := Load(pause_s=0.02)).add_probes([through], "INCR")
    with load:
        began = time.monotonic()
        node.stop()
        node.start()
        started = time.monotonic()
        until(lambda: is_ready(node), f"the {name} is not ready", CATCH_UP_TIMEOUT_S)
        ready = time.monotonic()
    delay_s = longest_gap_s(load.samples[0], began, time.monotonic())
    print(f"{name}: ready after {ready - started:.1f} s, longest write delay {delay_s:.2f} s", flush=True)
    if delay_s > DELAY_MAX_S:
        yield f"a write was delayed by more than {DELAY_MAX_S:g} s"


def add_options(parser: Parser) -> None:
    parser.number("--missed", 200, "megabytes that one node misses")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory, endpoints_with_metrics()) as nodes:
        leader, (late, follower) = nodes.leader(), nodes.followers()
        late.stop()
        with leader.endpoint.connect(retries=True) as client:
            for number in range(options.missed * 10**6 // VALUE_BYTES):
                client.set(f"key:{number}", real_data.value(number, VALUE_BYTES))
        yield from restart(late, "late follower", through=leader)
        yield from restart(follower, "other follower", through=leader)
        yield from restart(leader, "leader", through=late)
