"""An archiver that is down for long, and one that never returns.

The archiver of three nodes is killed. A client writes one entry at a time, and all nodes are restarted halfway. Then
the archiver's node is killed, and the archiver continues at another: the archive must have no gap, and restore the last
write. It is then killed for good. Further writes must not make a node's database larger than its bound allows, and
`archivers --forget` must reach every node.
"""

import time
from argparse import Namespace
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Final

from storage.schema import DATABASE
from tests.harness.archiver import ArchiverProcess
from tests.harness.faults import Faults
from tests.harness.nodes import Node, Nodes, until
from tests.harness.runner import Parser
from typed_raft.archive.catalog import open_catalog
from typed_raft.archive.replay import recover_state
from typed_raft.command import main as typed_raft

BOUND_MB: Final = 40
VALUE_BYTES: Final = 1000
"""Size of the values that exceed the bound. The 10,000 entries that Raft keeps anyway take a third of it."""

SLACK_BYTES: Final = 2_000_000
"""Allowance for the snapshot, the entries after it, and the database's free pages."""

STEP_BYTES: Final = 100_000
"""Bytes written before all nodes must have applied them. Entries that a node has not applied are outside the bound."""


def write(node: Node, entries: int, value: str) -> None:
    """Write this number of entries."""
    with node.endpoint.connect(retries=True) as client:
        for _ in range(entries):
            client.set("key", value)


def database_bytes(node: Node) -> int:
    """Return the size of a node's database."""
    return next(node.directory.glob(f"*/{DATABASE}")).stat().st_size


def check_outage(nodes: Nodes, archiver: ArchiverProcess, entries: int) -> list[str]:
    """Keep the archiver down for `entries` entries, and return what went wrong."""
    archiver.kill()
    write(nodes.leader(), entries // 2, "v")
    Faults(nodes).inject("kill", *nodes.all)
    write(nodes.leader(), entries - entries // 2, "v")
    write(nodes.leader(), 1, "last")
    with Faults(nodes).applied("kill", nodes.all[0]):
        archiver.start()
        archiver.wait_until_complete(int(1000 * time.time()))
        archiver.kill()
    ranges = open_catalog(archiver.directory).ranges()
    print(f"After an outage of {entries:,} entries, the archive has {len(ranges) - 1} gaps.")
    with closing(recover_state(archiver.directory, None, print).records()) as records:
        has_last = (records.get(b"k/0.0/key") or b"").endswith(b"last")
    return ["the archive has a gap"] * (len(ranges) > 1) + ["the last write is missing"] * (not has_last)


def check_bound(nodes: Nodes) -> list[str]:
    """Write until every node logs that it reached the bound, and return what went wrong.

    The amount differs by node: only entries that its last snapshot covers count, and installing a snapshot clears them.
    """

    def all_logged() -> bool:
        return all("Deleting the entries after" in node.output for node in nodes.all)

    def all_applied() -> bool:
        return len({node.info().get("applied_index") for node in nodes.all}) == 1

    leader, peak, written, bound = nodes.leader(), 0, 0, BOUND_MB * 1_000_000
    while written < 1.1 * bound or (written < 3 * bound and not all_logged()):
        write(leader, STEP_BYTES // VALUE_BYTES, "v" * VALUE_BYTES)
        written += STEP_BYTES
        until(all_applied, "a node has not applied the writes")
        peak = max(peak, *map(database_bytes, nodes.all))
    until(all_logged, "a node does not log the bound")
    print(f"With --archive-log {BOUND_MB}, the largest database took {peak / 1e6:.1f} MB.")
    return ["a database exceeded the bound"] * (peak > bound + SLACK_BYTES)


def check_forgetting(nodes: Nodes, archive: Path) -> list[str]:
    """Forget the archiver while a node is down. Raises TimeoutError unless all nodes do."""

    def is_forgotten(node: Node) -> bool:
        metrics = node.info("metrics")
        return "no longer kept" in node.output and bool(metrics) and "archive_age_seconds" not in metrics

    with Faults(nodes).applied("kill", nodes.all[2]):
        failed = typed_raft(["archivers", nodes.all[0].name, "--forget", str(archive)])
    until(lambda: failed or all(map(is_forgotten, nodes.all)), "a node still knows the archiver")
    return ["the archiver cannot be forgotten"] * bool(failed)


def check(nodes: Nodes, directory: Path, entries: int, *, exceeds_bound: bool) -> list[str]:
    """Start the nodes, run the test with an archive in `directory`, and return what went wrong."""
    with nodes, closing(ArchiverProcess(directory / "archive", nodes.all[0].name)) as archiver:
        nodes.elections.end()
        archiver.start()
        archiver.wait_until_complete(0)
        until(lambda: all("for the archiver" in node.output for node in nodes.all), "a node knows no archiver")
        wrong = check_outage(nodes, archiver, entries)
        return wrong + (check_bound(nodes) if exceeds_bound else []) + check_forgetting(nodes, archiver.directory)


def add_options(parser: Parser) -> None:
    parser.number("--entries", 100_000, "entries during the outage")
    parser.add_argument("--no-bound", action="store_true", help="skip the writes that exceed the bound")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    nodes = Nodes(directory, options=("--archive-log", str(BOUND_MB)))
    return check(nodes, directory, options.entries, exceeds_bound=not options.no_bound)
