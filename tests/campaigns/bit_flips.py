"""Flipped bits and bad sectors in the files of one node after another, under load, with `--auto-replace`.

Each round flips a bit in a value, a key, the journal, the header of a page or the first pages, or zeroes a sector of
those.

- In a running node, `typed-raft scrub` follows, and then a restart. Every other time the node is the leader, and a
  follower is replaced at once, whose catch-up meets the damage.
- A stopped or killed node is only started again. There, the write-ahead log can be the target too.

Each flip in a value or key must be found; other bytes may be unused or overwritten in time. After each round, the
cluster must return to three healthy voters by itself. No acknowledged write may be lost, and writes may not pause for
more than 5 s.
"""

import shutil
import signal
import time
from argparse import Namespace
from collections.abc import Iterator
from functools import partial
from itertools import count, cycle
from pathlib import Path
from random import Random
from typing import Final

import redis

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from server.bootstrap.damaged_copy import DAMAGED
from storage.directory.journal import BLOCK_BYTES
from storage.schema import JOURNAL, PAGE_BYTES, WAL
from tests.harness import real_data
from tests.harness.damage import database_of, flip, flip_in, scrub
from tests.harness.load import Load, connect_to_next, longest_gap_s, retrying
from tests.harness.nodes import Node, Nodes, until
from tests.harness.runner import Parser
from typed_raft.admin.membership import raft_command

KEYS: Final = 10_000
GAP_MAX_S: Final = 5.0

RUNNING: Final = ("value", "journal", "key", "page", "first pages", "sector")
STOPPED: Final = (*RUNNING, "write-ahead log")
_FIRST_BYTES: Final = 8 * PAGE_BYTES
_SECTOR_BYTES: Final = 512


def damage(node: Node, kind: str, random: Random) -> None:
    """Damage a node's files. A value or key is one that is never written again."""
    database, bit = database_of(node), random.randrange(8)
    if kind == "page":
        flip(node, random.randrange(database.stat().st_size // PAGE_BYTES) * PAGE_BYTES + random.randrange(12), bit)
    elif kind == "write-ahead log":
        flip(node, random.randrange(min(database.with_name(WAL).stat().st_size, _FIRST_BYTES)), bit, WAL)
    elif kind == "journal":  # its label, or one of the first records of the latest round
        content = database.with_name(JOURNAL).read_bytes()[:_FIRST_BYTES]
        start = random.choice([at for at in range(0, _FIRST_BYTES, BLOCK_BYTES) if any(content[at : at + 64])])
        flip(node, start + random.randrange(64), bit, JOURNAL)
    elif kind in {"first pages", "sector"}:
        with database.open("r+b", buffering=0) as file:
            at = random.choice([at for at, byte in enumerate(file.read(_FIRST_BYTES)) if byte])
            if kind == "sector":
                file.seek(at - at % _SECTOR_BYTES)
                file.write(bytes(_SECTOR_BYTES))
            else:
                flip(node, at, bit)
    else:
        until(lambda: flip_in(node, f"{kind}-{random.randrange(KEYS):05}".encode(), bit))


def is_healthy(nodes: Nodes) -> bool:
    """Return True if each node sees three members, which are healthy voters."""
    try:
        views = [raft_command(HostPort.parse(each.name), each.endpoint.admin_access, "MEMBERS") for each in nodes.all]
    except ClusterError:
        return False
    return all(each["health"] and each["health"]["healthy_voters"] == len(each["members"]) == 3 for each in views)


def damage_running(nodes: Nodes, node: Node, kind: str, random: Random, *, replaces: bool) -> str:
    """Damage a running node, scrub it, and restart it. Return what became of the damage."""
    if replaces:
        nodes.transfer(node)
    before, old = node.output.count("Rebuilt"), node.id()
    damage(node, kind, random)
    if replaces:
        replace(nodes, nodes.other_than(node))
    by_reader = node.output.count("Rebuilt") > before
    scrub(node)
    is_repaired = node.output.count("Rebuilt") > before
    node.restart()
    if node.id() != old:
        return "missed by the scrub"
    return "found by a reader" if by_reader else "found by the scrub" if is_repaired else "not found"


def damage_stopped(nodes: Nodes, node: Node, kind: str, random: Random) -> str:
    """Stop or kill a node, damage it, and start it. Return what became of the damage."""
    old = node.id()
    node.signal(signal.SIGKILL if kind == "journal" else random.choice((signal.SIGTERM, signal.SIGKILL)))
    node.wait()
    damage(node, kind, random)
    before = node.output.count("Rebuilt")
    node.start()
    node.wait_until_serving()
    until(lambda: is_healthy(nodes), "the node has not healed")
    if node.id() != old:
        shutil.rmtree(node.directory / DAMAGED)
        return "replaced itself"
    scrub(node)
    return "repaired" if node.output.count("Rebuilt") > before else "not found"


def replace(nodes: Nodes, node: Node) -> None:
    """Restart a node with an empty directory, and wait until it votes under its new ID."""
    old = node.id()
    node.stop()
    shutil.rmtree(node.directory)
    node.restart()
    until(lambda: len(members := nodes.members(node)) == 3 and old not in members, "the node is not replaced")


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 24, "number of faults")
    parser.number("--seed", 1, "seed of their places")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    random, numbers = Random(options.seed), count()
    written = {f"key-{n:05}": f"value-{n:05}" + "x" * 200 for n in range(KEYS)}

    def write(client: redis.Redis) -> None:
        client.set(key := f"new{next(numbers)}", key)
        written[key] = key

    with Nodes(directory, options=("--auto-replace",)) as nodes:
        nodes.elections.end()
        real_data.write(nodes.leader().endpoint.port, real_data.mixed(range(KEYS // 5)))  # the scrubs compare it
        with nodes.leader().endpoint.connect() as client:
            client.mset(written)
        samples = (load := Load(pause_s=0.01)).add(partial(connect_to_next, cycle(nodes.all)), write)
        began = time.monotonic()
        with load:
            for number in range(options.rounds):
                (turn, is_stopped), node = divmod(number, 2), nodes.all[number % 3]
                if code := scrub(node)[0]:
                    yield f"before round {number}, scrub exited with {code}"
                if is_stopped:
                    result = damage_stopped(nodes, node, kind := STOPPED[turn % len(STOPPED)], random)
                else:
                    kind = RUNNING[turn % len(RUNNING)]
                    result = damage_running(nodes, node, kind, random, replaces=turn % 2 == 0)
                print(f"{node.directory.name}, {'stopped' if is_stopped else 'running'}, {kind}: {result}", flush=True)
                if result == "missed by the scrub" or (result == "not found" and kind in {"value", "key"}):
                    yield f"the damage of round {number} was {result}"
                until(lambda: is_healthy(nodes), "there are not three healthy voters")
        gap_s = longest_gap_s(samples, began, time.monotonic())
        with nodes.leader().endpoint.connect() as client:
            found = retrying(lambda: client.mget(list(written)))
        lost = sum(value != expected for value, expected in zip(found, written.values(), strict=True))
        print(f"{len(written):,} acknowledged keys, {lost} lost; longest pause of writes {gap_s:.2f} s")
        if lost or gap_s > GAP_MAX_S or scrub(nodes.leader())[0]:
            yield "a write was lost or delayed, or the last scrub has failed"
