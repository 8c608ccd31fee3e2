"""Other clients' longest wait while a large set is written: with one SADD, and in slices as in `docs/clients.md`.

Three nodes run on loopback, each with one reading and one writing client. Each measurement includes the seconds after
the last reply, in which the members are saved in the snapshot.
"""

import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from benchmarks.expiry import longest_latency_s, readers_and_writers
from benchmarks.members import WATCHED_S
from tests.documents import defined_in
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser


def _watch(write: Callable[[], object]) -> None:
    write()
    time.sleep(WATCHED_S)


def add_options(parser: Parser) -> None:
    parser.number("--members", 200_000, "size of the set")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    members = [f"member:{number:07d}" for number in range(options.members)]
    with Nodes(directory) as nodes, nodes.leader().endpoint.connect() as client, readers_and_writers(nodes) as load:
        writes = {
            "in slices": partial(defined_in("clients.md", "replace_set"), client, "sliced", members),
            "at once": partial(client.sadd, "whole", *members),
        }
        waits_s = {name: longest_latency_s(name, nodes, load, partial(_watch, each)) for name, each in writes.items()}
    print("The longest wait:", ", ".join(f"{wait_s:.2f} s {name}" for name, wait_s in waits_s.items()))
    yield from (f"a client got {error}" for error in sorted(set(map(repr, load.exceptions))))
