"""`typed-raft audit timeline`: prints the records of all replicas in causal order, filtered, one per line."""

import argparse
import math
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import Final

from audit.decoding.contents import Sent, content_of
from audit.reading.files import ReadError, listing, padded_name, trail_file
from audit.reading.follower import Follower
from audit.reading.merge import ReorderBuffer
from audit.reading.network.attempts import attempts_of
from audit.reading.network.carried import NETWORK
from audit.reading.network.follower import NetworkFollower
from audit.reading.network.losses import Losses
from audit.reading.network.printed import PrintedLine, printing_in_blocks
from audit.reading.network.trail import network_in
from audit.reading.records import Event, Located, Opened
from audit.reading.selection import add_directory, directory_of, read_and_warn
from audit.reading.times import Times, times_of, times_of_first
from audit.reading.trails import Trails
from audit.reading.whole_run import whole_run
from audit.timeline.describe import Relevant
from audit.timeline.filter import Filter, matches_pattern
from audit.timeline.kinds import check_patterns
from audit.timeline.request_trace import RequestTrace
from audit.timeline.text import Painter, json_of, line_of, painter_for, place_of
from trail.network.events import FILE
from util.durations import offset_s
from util.presence import exists

POLL_S: Final = 0.2

_DESCRIPTION: Final = """\
List the records of all replicas in causal order. The columns are seconds, replica, actor, kind and details.
A capitalized kind is a message that the actor received, 'sends' is an outgoing datagram, and a dotted name is a named
event. Terms are written t3, and log positions 17/t3 (index 17, term 3). Seconds count from the first request in a
simulator run, otherwise from the start of the run. For replicas that wrote no trail, the timeline shows their traffic
on the simulator's network and their output."""
_EPILOG: Final = """\
examples:
  typed-raft audit timeline runs/run-1 --event-only            named events only: a good first step
  typed-raft audit timeline runs/run-1 --mid M17               one request, from the client's datagram to the reply
  typed-raft audit timeline runs/run-1 --index 17              one log entry and its request
  typed-raft audit timeline runs/run-1 --term 3 --kind '*vote*'    vote requests and replies in term 3
  typed-raft audit timeline runs/run-1 --node 0002 --actor log_store --from 5 --to 5.5
  typed-raft audit timeline runs/run-1 --mid M17 --places      with positions for state, diff and extract
  typed-raft audit timeline --follow --event-only              follow the newest run until Ctrl-C

A KIND is one of these:
  - a record type: event (a named event), took (a delivery: an actor received a message) or did (an actor did I/O)
  - an event name (role.changed), a message class (Inbound) or a network message type (append, put)
  - an I/O interface of an actor (storage), or a call to one (truncate)
Patterns may contain * and ?. Repeat a filter option to match any of several values.

exit code: 0 on success; 1 if the trail is damaged; 2 if nothing can be read, or on a usage error. Ending --follow with
Ctrl-C does not change the exit code."""

_NO_SUCH_MID: Final = (
    "The trail has no request with MID {}; list the requests with: timeline --event-only --kind 'request.*'\n"
)

_FLUSH: Final = "What a program still buffers when it is stopped is lost, so flush each line, or print to stderr."
_trail_file: Final = cache(trail_file)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options and help text of `audit timeline` to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_directory(parser)
    add = parser.add_argument
    add(
        "--mid",
        action="append",
        default=[],
        metavar="MID",
        help="trace this client request, such as 0017-000116",
    )
    add("--index", action="append", default=[], type=int, metavar="N", help="trace the log entry at this index")
    add("--term", action="append", default=[], type=int, metavar="N", help="only records about this term")
    add(
        "--node",
        action="append",
        default=[],
        metavar="ID",
        help="only this replica (0002), or one of its processes (0002.2)",
    )
    add("--actor", action="append", default=[], metavar="NAME", help="only records of this actor (a pattern)")
    add("--kind", action="append", default=[], metavar="KIND", help="only records of this kind (a pattern)")
    add(
        "--from", type=offset_s, dest="begin", metavar="S", help="start of the time range, in seconds (may be negative)"
    )
    add("--to", type=offset_s, dest="end", metavar="S", help="end of the time range, in seconds")
    add("--event-only", action="store_true", help="only the named events")
    add("--limit", type=int, metavar="N", help="maximum number of lines")
    add(
        "--places",
        action="store_true",
        help="prefix each line with its position (FILE:LINE) and the ID of its delivery, such as 0001/consensus/42",
    )
    add("--json", action="store_true", help="print the raw records, one JSON object per line")
    add("--follow", action="store_true", help="keep printing records as they are written")


def run(parsed: argparse.Namespace) -> int:
    """Print the matching records. Returns 1 if the trail is damaged, else 0; raises ReadError on invalid input."""
    _check_numbers(parsed)
    asked = Filter(
        nodes=tuple(map(padded_name, parsed.node)),
        actors=tuple(parsed.actor),
        kinds=tuple(parsed.kind),
        terms=frozenset(parsed.term),
        begin=parsed.begin,
        end=parsed.end,
        events_only=parsed.event_only,
    )
    integers = (f"#{mid}" for mid in parsed.mid if mid.removeprefix("-").isdecimal())  # as the log holds them
    story = RequestTrace((*parsed.mid, *integers), parsed.index) if parsed.mid or parsed.index else None
    form = _Formatter(painter_for(sys.stdout), json=parsed.json, places=parsed.places)
    view = View(asked, story, form, limit=parsed.limit)
    directory = directory_of(parsed)
    return _follow(directory, view) if parsed.follow else _show(directory, view)


def _check_numbers(parsed: argparse.Namespace) -> None:
    """Raise ReadError for a time range, limit, index or term that no record could match."""
    check_span(parsed.begin, parsed.end)
    if parsed.limit is not None and parsed.limit < 1:
        raise ReadError(f"--limit {parsed.limit}: must be at least 1.")
    for index in parsed.index:
        if index < 1:
            raise ReadError(f"--index {index}: the first entry of a log has index 1.")
    for term in parsed.term:
        if term < 0:
            raise ReadError(f"--term {term}: terms count from 0.")


def check_span(begin: float | None, end: float | None) -> None:
    """Raise ReadError if --from or --to is NaN, or if --from is later than --to."""
    for option, seconds in (("--from", begin), ("--to", end)):
        if seconds is not None and math.isnan(seconds):
            raise ReadError(f"{option} {seconds}: must be a number of seconds since the run began.")
    if begin is not None and end is not None and not begin <= end:
        raise ReadError(f"--from {begin:g} must not be greater than --to {end:g}.")


class _Formatter:
    """Formatter of records, as readable lines (optionally with file position) or as JSON."""

    def __init__(self, painter: Painter, *, json: bool, places: bool) -> None:
        self.is_json: Final = json
        self.losses: Losses | None = None
        self.has_machine: Final[dict[str, bool]] = {}
        """By replica, whether it runs a user's machine."""
        self._painter: Final = painter
        self._places: Final = places

    def line(self, located: Located, content: object, at: float, relevant: Relevant) -> str:
        """Format a record that was written `at` seconds after the run began."""
        if self.is_json:
            return json_of(located)
        remark, of_machine = self._remark(located, content), self.has_machine.get(located.record.node, False)
        line = line_of(located, content, at, self._painter, relevant, remark, of_machine=of_machine)
        return f"{place_of(located)}  {line}" if self._places else line

    def _remark(self, located: Located, content: object) -> str:
        """Return a suffix with the reason why a sent datagram was lost, if the network trail gives one."""
        if self.losses is None or not isinstance(content, Sent):
            return ""
        reason = self.losses.reason(located.record.node, content.clock)
        return f", lost: {reason}" if reason else ""


class View:
    """Selection and formatting of timeline records, by filter and optional request trace, up to a line limit."""

    def __init__(self, asked: Filter, story: RequestTrace | None, form: _Formatter, *, limit: int | None) -> None:
        self.story = story
        self._requested: Final = asked
        self._form: Final = form
        self._limit: Final = limit
        self._processes: Final[dict[str, int]] = {}
        self.lines = 0

    @property
    def is_json(self) -> bool:
        """True if the output is JSON."""
        return self._form.is_json

    @property
    def asked(self) -> Filter:
        """The filter built from the command-line options."""
        return self._requested

    def explain(self, losses: Losses) -> None:
        """Append the reason from `losses` to the line of each lost datagram from now on."""
        self._form.losses = losses

    @property
    def limit_reached(self) -> bool:
        """True once the `--limit` on output lines has been reached."""
        return self._limit is not None and self.lines >= self._limit

    def lines_of(self, order: Iterable[Located], times: Times) -> Iterator[str]:
        """Yield the formatted lines of the matching records, until the line limit is reached."""
        for located in order:
            if self.limit_reached:
                return
            at = times.since_start(located.record)
            line = self._line(located, at)
            if line is not None:
                self.lines += 1
                yield line

    def _line(self, located: Located, at: float) -> str | None:
        """Format a record, or return None if it is filtered out. A request trace must see filtered records too."""
        record, story = located.record, self.story
        if isinstance(record, Opened):
            self._form.has_machine[record.node] = bool(record.machine)
        is_match = self._requested.matches_header(record, at, self._process_of(located))
        if story is None and not is_match:
            return None
        content = (
            content_of(record) if story is not None or self._requested.needs_content or not self._form.is_json else None
        )
        belongs = story is None or story.has(located, content)
        if not belongs or not is_match or not self._requested.matches_content(record, content):
            return None
        return self._form.line(located, content, at, self._relevant(located))

    def _process_of(self, located: Located) -> int:
        """Return the number of the replica's process. The simulator's records belong to the one that started last."""
        record = located.record
        if (file := _trail_file(located.file)) is not None:
            self._processes[record.node] = file.incarnation
        elif isinstance(record, Event) and isinstance(started := record.fields.get("process"), int):
            self._processes[record.node] = started
        return self._processes.get(record.node, 1)

    def _relevant(self, located: Located) -> Relevant:
        return self._requested.relevant_in(located.record) if self.story is None else self.story.is_relevant


def _show(directory: Path, view: View) -> int:
    trails = read_and_warn(directory)
    network = trails.network
    _check_nodes(view.asked.nodes, trails)
    if view.asked.kinds or view.asked.actors:
        check_patterns(view.asked, (located.record for located in whole_run(trails)))
    if network is not None and not network.is_alone and not view.is_json:
        view.explain(Losses(directory))
    belonging = 0
    if view.story is not None:
        if network is not None and view.story.mids:
            view.story.mids.update(attempts_of(directory, view.story.mids))
        view.story, belonging = _known(whole_run(trails), view.story)
    for line in view.lines_of(whole_run(trails), times_of(trails)):
        print(line)
    if view.story is not None and view.story.mids and not belonging:
        sys.stderr.write(_NO_SUCH_MID.format(" or ".join(sorted(view.story.mids))))
    elif not view.lines:
        sys.stderr.write("No record matches the filters.\n")
    elif view.limit_reached:
        sys.stderr.write(f"Stopped after {view.lines} lines (--limit); more records may match.\n")
    if network is not None and any(matches_pattern("stdout", each) for each in (*view.asked.actors, *view.asked.kinds)):
        _note_buffering(network.printed)
    return 1 if trails.is_damaged else 0


def _note_buffering(printed: Sequence[PrintedLine]) -> None:
    """Say so if stdout is empty, or has come in blocks."""
    if late := printing_in_blocks(printed):
        sys.stderr.write(f"The stdout of {', '.join(late)} came in blocks, so its times are late. {_FLUSH}\n")
    elif not any(line.stream == "out" for line in printed):
        other = " There is output on stderr: see --actor stderr." if printed else ""
        sys.stderr.write(f"The trail has no output on stdout.{other} {_FLUSH}\n")


def _known(order: Iterable[Located], story: RequestTrace) -> tuple[RequestTrace, int]:
    """Make a first pass with the request filter `story`, to learn the request's log indexes and which datagrams
    arrived.

    Returns a fresh filter with that knowledge for the second pass, and the number of records that matched.
    """
    belonging = sum(story.has(located, content_of(located.record)) for located in order)
    return story.again(), belonging


def _check_nodes(asked: Iterable[str], trails: Trails) -> None:
    known = {name for trail in trails.nodes for name in (trail.node, f"{trail.node}.{trail.incarnation}")}
    for name in asked:
        node = name.partition(".")[0] if trails.is_seen_only else name  # that trail does not list the processes
        if node not in known and not (trails.network is not None and name == NETWORK):
            there = ", ".join(sorted({each for trail in trails.nodes for each in (trail.node, trail.name)}))
            raise ReadError(f"There is no trail of {name} here, only of {there}.")


def _follow(directory: Path, view: View) -> int:
    """Print records as they are written, until the line limit or Ctrl-C, which is a normal exit."""
    check_patterns(view.asked, ())
    is_alone = not listing(directory).files and exists(directory / FILE)
    follower = NetworkFollower(directory) if is_alone else Follower(directory)
    settling = ReorderBuffer()
    times: Times | None = None
    try:
        while not view.limit_reached:
            lot = follower.poll()
            if times is None and lot:
                times = times_of_first(lot, network_in(directory, is_alone=is_alone))
            if times is not None:
                _print_all(view.lines_of(settling.add(lot), times))
            time.sleep(POLL_S)
    except KeyboardInterrupt:
        if times is not None:
            _print_all(view.lines_of(settling.rest(), times))
    return 1 if follower.problems else 0


def _print_all(lines: Iterable[str]) -> None:
    for line in lines:
        print(line)
    sys.stdout.flush()
