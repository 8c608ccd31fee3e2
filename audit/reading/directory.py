"""Entry point for reading a trail directory: returns every readable record and a list of the problems found.

    trails = read(Path("runs/run-1234"))

`merge.merged(trails)` puts the records of all replicas into causal order.
"""

import gc
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby
from pathlib import Path
from typing import Final

from audit.reading.consistency import consistency_problems
from audit.reading.files import ReadError, TrailFile, holds_a_trail, listing, trail_file
from audit.reading.incarnation import IncarnationReader
from audit.reading.network.carried import NETWORK
from audit.reading.network.replica_records import ReplicaRecords
from audit.reading.network.trail import NetworkTrail, network_in
from audit.reading.problems import Problem, Severity, note, writer_failure
from audit.reading.records import Located
from audit.reading.run_start import began_at
from audit.reading.trails import NodeTrail, Trails
from storage.schema import replicas_in
from trail.format import FAILED_SUFFIX
from trail.network.events import FILE

__all__ = ["NodeTrail", "Problem", "ReadError", "Severity", "Trails", "read"]

KEPT_BYTES_MAX: Final = 128_000_000
"""Maximum size in bytes of trails that are kept in memory, where they take about 2.5 times their size on disk."""

_OTHERS_SHOWN: Final = 5


def read(directory: Path) -> Trails:
    """Read every trail in `directory`. Raises ReadError if no record is readable."""
    found = listing(directory)
    if not found.files:
        return _read_network_only(directory, found.others)
    keeps = bytes_of(directory, found.files) <= KEPT_BYTES_MAX
    with collection_paused():
        readings = [
            IncarnationReader(directory, tuple(files), keeps=keeps) for _, files in groupby(found.files, _incarnation)
        ]
    nodes = tuple(trail for reading in readings if (trail := reading.trail()) is not None)
    problems = [problem for reading in readings for problem in reading.problems]
    marks = [name for name in found.others if trail_file(name.removesuffix(FAILED_SUFFIX))]
    problems += [writer_failure(name, "the replica's stderr has the reason") for name in marks]
    network = network_in(directory, is_alone=False)
    if network is not None:
        problems += network.problems
    if not nodes:
        raise ReadError(f"{directory}: no readable trail: {'; '.join(map(str, problems))}")
    problems += _ignored(directory, [name for name in found.others if name not in marks])
    problems += consistency_problems(nodes, str(directory), is_simulated=network is not None)
    return Trails(directory=directory, nodes=nodes, problems=tuple(problems), network=network)


def _read_network_only(directory: Path, others: Sequence[str]) -> Trails:
    """Reconstruct the replicas' trails from the network's trail alone. Raises ReadError if it yields no record."""
    network = network_in(directory, is_alone=True)
    if network is None:
        raise ReadError(_no_trail_message(directory))
    nodes = replicas_of(network, keeps=_size(directory / FILE) <= KEPT_BYTES_MAX) if not network.is_empty else ()
    if not nodes:
        why = "; ".join(map(str, network.problems)) or f"{FILE} is empty"
        raise ReadError(f"{directory}: no readable trail: {why}")
    problems = (*network.problems, *_ignored(directory, others))
    return Trails(directory=directory, nodes=nodes, problems=problems, network=network)


def _size(path: Path) -> int:
    with suppress(OSError):
        return path.stat().st_size
    return 0


def bytes_of(directory: Path, files: Iterable[TrailFile]) -> int:
    """Return the total size of `files` in bytes; an inaccessible file counts as 0."""
    return sum(_size(directory / file.name) for file in files)


def _incarnation(file: TrailFile) -> tuple[str, int]:
    return file.node, file.incarnation


def _no_trail_message(directory: Path) -> str:
    """Build the error message for a directory without trails, with a hint if it is a data directory or holds runs."""
    inside = [path for path in directory.iterdir() if holds_a_trail(path)]
    if not inside and replicas_in(directory):
        return f"{directory}: this is a data directory, not a trail directory; use 'log' to show it."
    if not inside:
        return f"{directory}: no trail found (expected files such as 0001.jsonl)."
    newest = max(inside, key=began_at)
    return f"{directory}: no trail found; did you mean {newest}?"


def _ignored(directory: Path, names: Sequence[str]) -> list[Problem]:
    if not names:
        return []
    listed = ", ".join(names[:_OTHERS_SHOWN])
    more = f" and {len(names) - _OTHERS_SHOWN} more" if len(names) > _OTHERS_SHOWN else ""
    return [note(str(directory), f"ignored files that are not trails: {listed}{more}.")]


@contextmanager
def collection_paused() -> Iterator[None]:
    """Disable garbage collection in the block: each collection would scan all records read so far and free none."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


def replicas_of(network: NetworkTrail, *, keeps: bool) -> tuple[NodeTrail, ...]:
    """Return a trail for each replica that appears in the network's trail. With `keeps`, records stay in memory."""
    found: dict[str, list[Located] | ReplicaRecords] = {}
    kept = list[Located]()
    for located in network.records():
        node = located.record.node
        if keeps:
            kept.append(located)
        if node != NETWORK:
            if node not in found:
                found[node] = [] if keeps else ReplicaRecords(network, node)
            found[node].append(located)
    if keeps:
        network.kept = kept
    return tuple(_trail(node, records) for node, records in sorted(found.items()))


def _trail(node: str, records: Sequence[Located]) -> NodeTrail:
    """Wrap records derived from the network as a trail. It has no `opened` record, so it cannot be replayed."""
    return NodeTrail(
        node=node,
        incarnation=1,
        opened=None,
        records=records,
        damaged=frozenset(),
        shed=0,
        is_complete_from_start=False,
        has_gaps=False,
        cut_off=False,
    )
