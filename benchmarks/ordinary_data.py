"""Memory and recovery times with ordinary data: hashes of five fields with a TTL, like a web application's logins.

Two voters run on loopback. The steps, each of which is timed:

- `fill`: one client pipelines HSET and EXPIRE, until both nodes have applied all of them.
- `join`: a third node joins, receives all data, and becomes a voter.
- `restart`: a follower is killed and started, until it has caught up.
- `backup` and `export`: these commands read from a follower.
- `scrub`, only with `--scrub`: the command checks the files of all three nodes, and compares their data.

After each step, the benchmark prints the highest resident and peak memory of any node. Linux only. `large-store` and
`backup` measure large values instead.

Targets: no election, and no node exceeds the sizing rule of docs/operations.md.
"""

import hashlib
import socket
import subprocess
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Final

from benchmarks.churn import MEMORY_MB
from benchmarks.large_store import GIVE_UP_S, wait_for_catch_up
from protocol.net.resp_connection import encode_commands
from tests.harness import real_data
from tests.harness.nodes import READY_TIMEOUT_S, ROOT, Node, Nodes, until
from tests.harness.resource_usage import memory_mb
from tests.harness.runner import Parser

BATCH_SIZE: Final = 1000


def login(number: int) -> tuple[str, dict[str, str]]:
    """Return the key and the fields of one hash. The keys are distinct, and in no particular order."""
    noise, seen = hashlib.sha384(b"%d" % number).hexdigest(), str(1_700_000_000 + number)
    fields = {"user": str(number), "csrf": noise[:32], "seen": seen, "name": "Zoë", "cart": noise[32:72]}
    return f"login:{number * 3**29 % 10**14:014}", fields


def fill(nodes: Nodes, count: int) -> None:
    """Write the hashes over a plain socket, because redis-py would take much CPU time from the nodes."""
    leader = nodes.leader()
    address = leader.endpoint.host, leader.endpoint.port
    with socket.create_connection(address, READY_TIMEOUT_S) as connection, connection.makefile("rb") as replies:

        def succeeds(commands: Sequence[Sequence[str]]) -> bool:
            connection.sendall(encode_commands(commands, "utf-8"))
            return {replies.readline()[:1] for _ in commands} == {b":"}

        for first in range(0, count, BATCH_SIZE):
            commands: list[Sequence[str]] = []
            for number in range(first, min(first + BATCH_SIZE, count)):
                key, fields = login(number)
                commands += ("HSET", key, *chain(*fields.items())), ("EXPIRE", key, str(real_data.ttl_s(number)))
            until(partial(succeeds, commands), "writes still fail")
    wait_for_catch_up(nodes.other_than(leader), leader)


def join(nodes: Nodes) -> None:
    """Add a node, and wait until it has all data and votes."""
    leader = nodes.leader()
    (node := nodes.add("--join", leader.name)).start()
    wait_for_catch_up(node, leader)
    until(lambda: nodes.standing(leader).get(node.name) == "voter", "the new node is not a voter", GIVE_UP_S)


def restart(nodes: Nodes) -> None:
    """Kill and start a follower, and wait until it has caught up."""
    leader, node = nodes.leader(), nodes.followers()[0]
    node.kill()
    node.start()
    wait_for_catch_up(node, leader)


def run_tool(nodes: Nodes, command: str, *files: Path) -> None:
    """Run a command of the nodes' release at a follower; raises CalledProcessError."""
    node = nodes.followers()[0]
    subprocess.run((*node.program, command, node.name, *files), cwd=ROOT, check=True, stdout=subprocess.DEVNULL)


def has_data(node: Node, count: int) -> bool:
    """Return True if the node has the right number of keys, and the right fields in a sample of them."""
    with node.endpoint.connect() as client:
        sample = map(login, range(0, count, BATCH_SIZE))
        return client.dbsize() == count and all(client.hgetall(key) == fields for key, fields in sample)


def add_options(parser: Parser) -> None:
    parser.number("keys", 200_000, "number of hashes")
    parser.add_argument("--scrub", action="store_true", help="also time `typed-raft scrub`")
    parser.path("--checkout", "measure the code in this directory, such as an earlier release")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory, size=2, checkout=options.checkout) as nodes:
        nodes.elections.end()  # they are counted instead, also across the restart
        terms, data_mb, peak_mb = {nodes.leader().info()["term"]}, 0.0, 0.0
        steps: dict[str, Callable[[], None]] = {
            "fill": partial(fill, nodes, options.keys),
            "join": partial(join, nodes),
            "restart": partial(restart, nodes),
            "backup": partial(run_tool, nodes, "backup", directory / "data.backup"),
            "export": partial(run_tool, nodes, "export", directory / "data.rdb"),
        }
        if options.scrub:
            steps["scrub"] = partial(run_tool, nodes, "scrub")
        print(f"{options.keys:,} hashes of five fields with a TTL")
        print("step     seconds  used_memory MB  resident MB  peak MB  elections", flush=True)
        for name, step in steps.items():
            began = time.monotonic()
            step()
            took_s, leader = time.monotonic() - began, nodes.leader()
            terms.add(leader.info()["term"])  # terms can jump, so several elections in one step count as one
            data_mb, elections = leader.info("memory")["used_memory"] / 1e6, len(terms) - 1
            resident_mb = max(memory_mb(node.pid) for node in nodes.all)
            peak_mb = max(peak_mb, *(memory_mb(node.pid, "VmHWM") for node in nodes.all))
            print(f"{name:8}{took_s:8.1f}{data_mb:16,.0f}{resident_mb:13,.0f}{peak_mb:9,.0f}{elections:11}", flush=True)
        yield from (f"{node.name} has wrong data" for node in nodes.all if not has_data(node, options.keys))
    factor, constant_mb = MEMORY_MB
    limit_mb, backup_mb = factor * data_mb + constant_mb, (directory / "data.backup").stat().st_size / 1e6
    print(
        f"The peak is {peak_mb:,.0f} MB; the sizing rule allows {limit_mb:,.0f} MB. The backup has {backup_mb:,.0f} MB."
    )
    if len(terms) > 1 or peak_mb > limit_mb:
        yield f"the targets are no election and {limit_mb:,.0f} MB"
