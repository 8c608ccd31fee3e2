"""`typed-raft audit state`: prints the state of every actor at a point in the run."""

import argparse
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.files import ReadError, padded_name
from audit.reading.members import Members
from audit.reading.memory import check_memory
from audit.reading.selection import add_directory, directory_of, read_replica_trails
from audit.reading.trails import Trails
from audit.replaying.caveats import Caveats, replay_caveats
from audit.replaying.debugger import debug_delivery
from audit.replaying.inspection import Plain, leaves
from audit.replaying.points import HELP, NODE_HELP, Cut, cut_at, find_trail, is_record, replicas_in
from audit.replaying.replay import StorageExtent
from audit.replaying.time_travel import ReplicaState, check_states, replay_to

_WIDTH_MAX: Final = 100
_KEYS_MAX: Final = 24
_LOG_STORE: Final = "log_store"

_DESCRIPTION: Final = """\
Show the state of every actor at a point in the run, by replaying the trail from the beginning. Times in a state
(core.now) are readings of the replica's own clock; each replica's heading gives its reading at second 0."""
_EPILOG: Final = """\
examples:
  typed-raft audit state --at 12.5                      all replicas, at second 12.5 of the timeline
  typed-raft audit state --at 0001.jsonl:420            just after that record, and all that it depends on
  typed-raft audit state --at 0001/consensus/42 --node 0001 --actor consensus
  typed-raft audit state --at 0001/consensus/42 --pdb   step through that delivery in Python's debugger

Exit code: 0 on success; 1 if a replay stopped before the point; 2 if nothing can be read, or on a usage error."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options and help text of `audit state` to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_directory(parser)
    parser.add_argument("--at", metavar="POINT", required=True, help=HELP)
    parser.add_argument("--node", action="append", metavar="N", help=f"only this replica (repeatable); {NODE_HELP}")
    parser.add_argument("--actor", action="append", metavar="A", help="show only this actor (repeatable)")
    parser.add_argument("--json", action="store_true", help="print the complete states as JSON")
    parser.add_argument(
        "--pdb",
        action="store_true",
        help="instead of printing states, open Python's debugger where the actor handles the delivery or record that "
        "--at names",
    )


def run(parsed: argparse.Namespace) -> int:
    """Print the actor states. Returns 1 if a replay stopped before the requested point, else 0."""
    directory: Path = directory_of(parsed)
    trails = read_replica_trails(directory, "state")
    check_memory("state", trails)
    if parsed.pdb:
        if not is_record(parsed.at):
            raise ReadError("--pdb needs one delivery, such as --at 0001/consensus/42; see `timeline --places`.")
        if parsed.json:
            raise ReadError("--pdb prints no states, so it cannot be combined with --json.")
        return debug_delivery(trails, parsed.at)
    cut = cut_at(trails, parsed.at)
    names: list[str] = parsed.node or ([each.name for each in trails.nodes] if parsed.json else replicas_in(trails))
    chosen = [find_trail(trails, name, cut) for name in names]
    actors: list[str] = parsed.actor or []
    if not (parsed.json or parsed.node or actors):
        print(_members(trails, cut))  # derived from named events, so it works without a replay
    shown = {trail.name: trail for trail in chosen}  # two names may mean one process
    moments = {name: replay_to(trail, cut) for name, trail in shown.items()}
    check_states(list(moments.values()), actors)
    remarks = Caveats(trails)
    for sentence in remarks.of_run(cut):
        sys.stderr.write(f"{sentence}\n")
    for trail, each in zip(shown.values(), moments.values(), strict=True):
        caveats = list(replay_caveats(trail, each.divergence)) if each.states else []
        caveats += remarks.of_replica(trail, cut)
        if parsed.json:
            sys.stderr.writelines(f"{each.node}: {caveat}\n" for caveat in caveats)
        else:
            print(f"{each.node} ({remarks.clock(trail)}):")
            print("\n".join([*(f"  {caveat}" for caveat in caveats), *_lines(each, actors)]))
    if parsed.json:
        print(_as_json([moments[trail.name] for trail in chosen], actors, [*map(padded_name, names)]))
    return 1 if any(each.stopped for each in moments.values()) else 0


def _members(trails: Trails, cut: Cut) -> str:
    """Format the cluster members and their roles at the point, on one line."""
    members = Members()
    for trail in trails.nodes:
        for located in cut.of(trail):
            members.look(trail.name, located.record)
    return f"Members: {', '.join(f'{node} ({role})' for node, role in members.roles())}"


def _as_json(moments: list[ReplicaState], actors: list[str], keys: list[str]) -> str:
    nodes = {
        key: {name: state for name, state in each.states.items() if not actors or name in actors}
        for key, each in zip(keys, moments, strict=True)
    }
    return msgspec.json.encode(nodes).decode()


def _lines(moment: ReplicaState, actors: list[str]) -> Iterator[str]:
    if moment.stopped is not None:
        yield f"  replay STOPPED EARLY: {moment.stopped}"
    for name, state in moment.states.items():
        if not actors or name in actors:
            yield f"  {name}, after {moment.taken[name]:,} messages:"
            if name == _LOG_STORE and moment.kept is not None:
                yield f"    {_kept(moment.kept)}"
            if state is None:
                yield "    no state"
                continue
            yield from (f"    {path}: {format_value(value)}" for path, value in leaves(state, is_leaf=_fits))


def _kept(kept: StorageExtent) -> str:
    """Format the index range of the stored log and the extent of the snapshot."""
    entries = f"entries {kept.first_index:,} to {kept.last_index:,}"
    if kept.last_index < kept.first_index:
        entries = "no entries" if kept.last_index == 0 else f"no entries after {kept.last_index:,}"
    if kept.snapshot_index == 0:
        return f"({entries}; no snapshot)"
    return f"({entries}; a snapshot up to {kept.snapshot_index:,}/t{kept.snapshot_term}, {kept.records:,} records)"


def _fits(value: Plain) -> bool:
    """Return True if a value is printed on one line: it is short, or a list or large dict that gets abbreviated."""
    if isinstance(value, list) or (isinstance(value, dict) and len(value) > _KEYS_MAX):
        return True
    return len(msgspec.json.encode(value)) <= _WIDTH_MAX


def format_value(value: Plain) -> str:
    """Format a value on one line. A large collection is abbreviated to its size and its last item."""
    text = msgspec.json.encode(value).decode()
    if len(text) <= _WIDTH_MAX:
        return text
    if isinstance(value, list) and len(value) > 1:
        return f"{len(value):,} items, the last: {_cut(value[-1])}"
    if isinstance(value, dict) and len(value) > _KEYS_MAX:
        key = next(reversed(value))
        return f"{len(value):,} keys, the last: {key}: {_cut(value[key])}"
    return _cut(value)


def _cut(value: Plain) -> str:
    text = msgspec.json.encode(value).decode()
    return text if len(text) <= _WIDTH_MAX else f"{text[: _WIDTH_MAX - 3]}..."
