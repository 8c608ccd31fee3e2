"""`typed-raft audit diff`: compares actor states of one replica at two points, or of two replicas at one point."""

import argparse
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.files import ReadError
from audit.reading.memory import check_memory
from audit.reading.selection import add_directory, directory_of, read_replica_trails
from audit.reading.trails import Trails
from audit.replaying.caveats import Caveats, replay_caveats
from audit.replaying.inspection import Plain
from audit.replaying.points import HELP, NODE_HELP, Cut, cut_at, find_trail, replicas_in
from audit.replaying.state import format_value
from audit.replaying.time_travel import ReplicaState, check_states, replay_to
from util.arguments import suggestion
from util.wording import counted

_DESCRIPTION: Final = "Compare actor states between two points in a run, or between two replicas."
_EPILOG: Final = """\
examples:
  typed-raft audit diff --at 5 --to 6 --node 0001         what changed in 0001 in that second
  typed-raft audit diff --at end --node 0001 --with 0002  differences between the two at the end

Exit code: 0 on success; 1 if a replay stopped before the point; 2 if nothing can be read, or on a usage error."""

_ABSENT: Final = "(absent)"
_SHORT_MAX: Final = 60
"""Maximum length, in characters of JSON, of a list that is printed in full."""
_GROUP_MAX: Final = 120
"""The same for the items that were removed from a longer list, or added to it."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options and help text of `audit diff` to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_directory(parser)
    parser.add_argument("--at", metavar="POINT", required=True, help=HELP)
    parser.add_argument("--to", metavar="POINT", help="second point, to compare each replica with itself")
    parser.add_argument("--node", metavar="N", help=f"replica to compare (default with --to: all); {NODE_HELP}")
    parser.add_argument("--with", metavar="N", dest="other", help="second replica, to compare at the same point")
    parser.add_argument("--actor", action="append", metavar="A", help="show only this actor (repeatable)")
    parser.add_argument(
        "--field", action="append", metavar="F", help="show only this field, such as core.role or core.log (repeatable)"
    )


def run(parsed: argparse.Namespace) -> int:
    """Print the differences. Returns 1 if a replay stopped before the requested point, else 0."""
    if parsed.to is not None and parsed.other is not None:
        raise ReadError("--to and --with cannot be combined.")
    if parsed.to is None and parsed.other is None:
        raise ReadError("Either --to POINT or --with REPLICA is required.")
    if parsed.other is not None and parsed.node is None:
        raise ReadError("--with requires --node.")
    directory: Path = directory_of(parsed)
    trails = read_replica_trails(directory, "diff")
    check_memory("diff", trails)
    points = [parsed.at] if parsed.to is None else [parsed.at, parsed.to]
    cuts = [cut_at(trails, point) for point in points]  # only once, because each may read the whole run
    moments = _pairs(trails, parsed, cuts)
    check_states([each for pair in moments for each in pair], parsed.actor or [])
    _check_fields([each for pair in moments for each in pair], parsed.field or [])
    for sentence in _remarks_of_run(trails, cuts):
        sys.stderr.write(f"{sentence}\n")
    for before, after in moments:
        print("\n".join(_lines(before, after, parsed, trails, cuts)))
    return 1 if any(each.stopped for pair in moments for each in pair) else 0


def _check_fields(replicas: Sequence[ReplicaState], fields: Sequence[str]) -> None:
    """Raise ReadError for a field that no actor has, which would otherwise seem not to differ."""
    known = {path for each in replicas for state in each.states.values() for path in _paths(state)} if fields else ()
    for field in fields:
        if known and field not in known:
            raise ReadError(
                f"--field {field}: no actor has this field; `audit state` lists them.{suggestion(field, known)}"
            )


def _paths(state: Plain, prefix: str = "") -> Iterator[str]:
    for name, value in state.items() if isinstance(state, dict) else ():
        yield prefix + name
        yield from _paths(value, f"{prefix}{name}.")


def _is_wanted(path: str, fields: Sequence[str]) -> bool:
    """Return True if a difference is in one of the fields, or in an object that contains one."""
    return any(f"{path}.".startswith(f"{each}.") or each.startswith(f"{path}.") for each in fields)


def _pairs(trails: Trails, parsed: argparse.Namespace, cuts: Sequence[Cut]) -> list[tuple[ReplicaState, ReplicaState]]:
    def state(name: str, cut: Cut) -> ReplicaState:
        return replay_to(find_trail(trails, name, cut), cut)

    cut, later = cuts[0], cuts[-1]
    if parsed.other is not None:
        return [(state(parsed.node, cut), state(parsed.other, cut))]
    return [(state(name, cut), state(name, later)) for name in ([parsed.node] if parsed.node else replicas_in(trails))]


def _remarks_of_run(trails: Trails, cuts: Sequence[Cut]) -> list[str]:
    remarks = Caveats(trails)
    found = [sentence for cut in cuts for sentence in remarks.of_run(cut)]
    return list(dict.fromkeys(found))


def _remarks(before: ReplicaState, after: ReplicaState, trails: Trails, cuts: Sequence[Cut]) -> Iterator[str]:
    """Yield each replica's clock offset, and the caveats about its replay and about each point."""
    remarks = Caveats(trails)
    shown = {(before.node, cuts[0].point): cuts[0], (after.node, cuts[-1].point): cuts[-1]}
    if len(cuts) > 1 and before.node != after.node:
        yield f"the replica restarted between these points: process {before.node} is compared with {after.node}"
    for name in dict.fromkeys((before.node, after.node)):
        trail = next(each for each in trails.nodes if each.name == name)
        yield f"{name}: {remarks.clock(trail)}"
        divergence = next((each.divergence for each in (before, after) if each.node == name and each.divergence), None)
        yield from (f"{name}: {each}" for each in replay_caveats(trail, divergence))
        for cut in (cut for (whose, _), cut in shown.items() if whose == name):
            yield from (f"{name} at {cut.point}: {each}" for each in remarks.of_replica(trail, cut))


def _lines(
    before: ReplicaState, after: ReplicaState, parsed: argparse.Namespace, trails: Trails, cuts: Sequence[Cut]
) -> Iterator[str]:
    if parsed.other is None:
        yield f"{before.node}, from {parsed.at} to {parsed.to}:"
    else:
        yield f"{before.node} and {after.node}, at {parsed.at}:"
    yield from (f"  {remark}" for remark in _remarks(before, after, trails, cuts))
    for each in (before, after):
        if each.stopped is not None:
            yield f"  {each.node} replay STOPPED EARLY: {each.stopped}"
    changes = [
        (name, path, *values)
        for name in before.states
        if name in after.states and (not parsed.actor or name in parsed.actor)
        for path, *values in differences(before.states[name], after.states[name])
        if not parsed.field or _is_wanted(path, parsed.field)
    ]
    yield from (f"  {name}  {path}: {left} → {right}" for name, path, left, right in changes)
    if not changes and before.states and after.states:
        yield "  no difference"


def differences(before: Plain, after: Plain, path: str = "") -> Iterator[tuple[str, str, str]]:
    """Yield `(path, old value, new value)` for every path at which two states differ.

    Long lists are compared as multisets and reported as items removed and added, because log compaction shifts the same
    entries to other positions.
    """
    if before == after:
        return
    if isinstance(before, dict) and isinstance(after, dict):
        for name in dict.fromkeys((*before, *after)):
            there = f"{path}.{name}" if path else name
            if name in before and name in after:
                yield from differences(before[name], after[name], there)
            else:
                yield there, _shown(before, name), _shown(after, name)
    elif isinstance(before, list) and isinstance(after, list) and not (_is_short(before) and _is_short(after)):
        yield path, counted(len(before), "item"), f"{counted(len(after), 'item')}: {_changes(before, after)}"
    else:
        yield path, format_value(before), format_value(after)


def _shown(state: dict[str, Plain], name: str) -> str:
    return format_value(state[name]) if name in state else _ABSENT


def _is_short(value: list[Plain]) -> bool:
    return len(msgspec.json.encode(value)) <= _SHORT_MAX


def _changes(before: Sequence[Plain], after: Sequence[Plain]) -> str:
    """Describe how many items were removed and added, with the items of each group or its last one."""
    old, new = ([msgspec.json.encode(each) for each in items] for items in (before, after))
    gone, come = Counter(old) - Counter(new), Counter(new) - Counter(old)
    told = [
        f"{count.total():,} {what}{_some(items, count)}"
        for what, count, items in (("removed", gone, before), ("added", come, after))
        if count
    ]
    return "; ".join(told) or "reordered"


def _some(items: Sequence[Plain], some: Counter[bytes]) -> str:
    every = b",".join(some.elements()).decode()
    if len(every) <= _GROUP_MAX:
        return f": {every}"
    last = next(item for item in reversed(items) if msgspec.json.encode(item) in some)
    return f", the last: {format_value(last)}"
