"""`typed-raft audit page`: writes a diagram of the run as one HTML file."""

import argparse
import sys
import time
from itertools import chain
from pathlib import Path
from textwrap import fill
from typing import Final

import msgspec

from audit.page import write_page
from audit.page.failure import first_failure
from audit.page.network import read_network_info
from audit.reading.files import ReadError
from audit.reading.memory import check_memory, size_of
from audit.reading.records import Event, Located, Opened
from audit.reading.selection import add_directory, directory_of, read_and_warn
from audit.reading.times import times_of
from audit.reading.trails import Trails
from audit.reading.whole_run import whole_run
from audit.summary.collector import summary_of
from audit.summary.network import summarize_network
from audit.summary.text import text_of
from audit.timeline.command import check_span
from audit.timeline.text import Painter
from trail.network.story import Story
from util.durations import offset_s
from util.text_files import STANDARD_STREAM
from util.wording import reason_of

SUMMARY_WIDTH: Final = 58
"""Width of the summary text in characters, chosen to fit the page's side panel."""

_DESCRIPTION: Final = """\
Write an interactive diagram of the run as one self-contained HTML file that needs no network. Each replica has a lane
with its roles, terms, commits and requests; messages are arrows, and lost ones end in a cross. You can zoom, pan,
search and inspect every record. The page opens at the first failure, or else at the first fault."""
_EPILOG: Final = """\
examples:
  typed-raft audit page runs/run-1 -o run.html
  typed-raft audit page runs/run-1 --from 12 --to 15      three seconds of a long run

exit code: 0 on success; 1 if the trail is damaged (the page is still written); 2 if reading or writing fails."""

RECORDS_BYTES_MAX: Final = 500_000_000
"""Maximum total size of the records in bytes. The page holds them in one string, limited to 2^29 characters."""

_ROLES: Final = frozenset({"role.changed", "term.advanced", "state.restored", "members.replaced"})


class TooLargeError(Exception):
    """The selected records exceed `RECORDS_BYTES_MAX`."""


def select_records(
    trails: Trails, *, begin: float | None = None, end: float | None = None, events_only: bool = False
) -> list[Located]:
    """Return the records from `begin` to `end` (seconds since the run began) in causal order. Raises TooLargeError.

    The result also includes each trail's header and each replica's latest role, term and membership before `begin`.
    """
    since_start = times_of(trails).since_start
    before: dict[tuple[str, str, str], tuple[int, Located]] = {}
    found: list[tuple[int, Located]] = []
    size = 0
    for place, located in enumerate(whole_run(trails)):
        record, at = located.record, since_start(located.record)
        if begin is not None and at < begin and isinstance(record, Event) and record.event in _ROLES:
            before[record.node, located.file, record.event] = place, located
        is_in = (begin is None or begin <= at) and (end is None or at <= end)
        if isinstance(record, Opened) or (is_in and (not events_only or isinstance(record, Event))):
            found.append((place, located))
            size += len(msgspec.json.encode(record)) + 1
            if size > RECORDS_BYTES_MAX:
                raise TooLargeError
    return [located for _, located in sorted(chain(before.values(), found), key=lambda each: each[0])]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options and help text of `audit page` to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_directory(parser)
    parser.add_argument(
        "--from",
        type=offset_s,
        dest="begin",
        metavar="S",
        help="start of the time range, in seconds (may be negative)",
    )
    parser.add_argument("--to", type=offset_s, dest="end", metavar="S", help="end of the time range, in seconds")
    parser.add_argument(
        "-o",
        "--output",
        metavar="OUT.html",
        type=Path,
        help="output file, or - for stdout (default: named after the directory)",
    )


def run(parsed: argparse.Namespace) -> int:
    """Write the page and print its path. Returns 1 if the trail is damaged, else 0."""
    check_span(parsed.begin, parsed.end)
    directory: Path = directory_of(parsed)
    out: Path = parsed.output or Path(f"{directory.resolve().name}.html")
    trails = read_and_warn(directory)
    try:
        remark = page_of(trails, out, title=directory.resolve().name, begin=parsed.begin, end=parsed.end)
    except OSError as error:
        raise ReadError(f"Cannot write the page to {out}: {reason_of(error)}.") from error
    if remark:
        sys.stderr.write(f"{remark}\n")
    if str(out) != STANDARD_STREAM:
        print(f"Wrote {out} ({out.stat().st_size / 1e6:.1f} MB).")
    return 1 if trails.is_damaged else 0


def page_of(
    trails: Trails,
    out: Path,
    *,
    title: str,
    begin: float | None = None,
    end: float | None = None,
    story: Story | None = None,
) -> str:
    """Write the page for a run, or for the seconds `begin` to `end`, to `out`. It opens on `story`, if given.

    Returns a warning if records were left out to keep the page small enough for a browser, else an empty string. Raises
    OSError, or ReadError if even the named events are too large.
    """
    since_start = times_of(trails).since_start
    first = min(since_start(trail.records[0].record) for trail in trails.nodes)
    last = max(since_start(trail.records[-1].record) for trail in trails.nodes)
    from_s, to_s = first if begin is None else begin, last if end is None else end
    share = (min(last, to_s) - max(first, from_s)) / (last - first) if last > first else 1.0
    check_memory("page", trails, part=min(max(share, 0.0), RECORDS_BYTES_MAX / size_of(trails)))
    located, remark = _shown(trails, begin, end)
    part = None if begin is None and end is None else (from_s, to_s)
    facts = summary_of(trails, now_s=time.time())
    seen = None if trails.network is None else summarize_network(trails.network)
    summary = text_of(facts, width=SUMMARY_WIDTH, painter=Painter(coloured=False), folds=True, seen=seen)
    if remark:
        summary = f"{fill(remark, SUMMARY_WIDTH)}\n\n{summary}"
    if story is None and part is None and trails.network is not None:
        story = first_failure(trails.network.judged)
    write_page(out, located, title=title, summary=summary, part=part, known=read_network_info(trails), story=story)
    return remark


def _shown(trails: Trails, begin: float | None, end: float | None) -> tuple[list[Located], str]:
    """Return the records for the page, and a warning if some were left out.

    If the records exceed the size limit, only the events (such as role changes) are kept, without the messages.
    """
    how = f"browsers cannot open a page with more than {RECORDS_BYTES_MAX / 1e6:.0f} MB of records"
    try:
        return select_records(trails, begin=begin, end=end), ""
    except TooLargeError:
        pass
    try:
        remark = f"The page has only named events, because {how}: select a time range with --from and --to."
        return select_records(trails, begin=begin, end=end, events_only=True), remark
    except TooLargeError:
        raise ReadError(f"Cannot write the page: {how}; select a time range with --from and --to.") from None
