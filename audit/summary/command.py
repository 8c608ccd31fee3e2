"""`typed-raft audit summary`: prints an overview of a run, anomalies first."""

import argparse
import shutil
import sys
import time

import msgspec

from audit.reading.directory import read
from audit.reading.selection import add_directory, directory_of
from audit.rules.arrivals import as_mixed_runs
from audit.summary.anomalies import anomalies_of
from audit.summary.collector import summary_of
from audit.summary.network import summarize_network
from audit.summary.text import text_of
from audit.timeline.text import painter_for
from util.json_output import to_json

_DESCRIPTION = """\
Summarize a run: errors and anomalies, leaders and elections, applied log entries, client requests, and messages sent,
lost and dropped. Times are in seconds since the first request in a simulator run, otherwise since the run began.
For replicas that wrote no trail, the summary covers their traffic on the simulator's network and their output."""
_EPILOG = """\
examples:
  typed-raft audit summary                 the newest run under ./runs
  typed-raft audit summary runs/run-1
  typed-raft audit summary runs/run-1 --json | jq .summary.leaderships

exit code: 0 on success; 1 if there are errors (marked WRONG) or the trail is damaged; 2 if nothing can be read."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options and help text of `audit summary` to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_directory(parser)
    parser.add_argument("--json", action="store_true", help="print the complete summary as one JSON object")


def run(parsed: argparse.Namespace) -> int:
    """Print the summary. Returns 1 if it contains an error, else 0; raises ReadError if nothing can be read."""
    trails = read(directory_of(parsed))
    summary = summary_of(trails, now_s=time.time())
    if any(each.is_wrong for each in anomalies_of(summary)) and (mixed := as_mixed_runs(trails)):
        summary = summary_of(mixed, now_s=time.time())
    seen = None if trails.network is None else summarize_network(trails.network)
    anomalies = anomalies_of(summary)
    if parsed.json:
        report = {"anomalies": anomalies, "summary": summary} | ({} if seen is None else {"network": seen})
        built = msgspec.to_builtins(report, str_keys=True, enc_hook=str)
        sys.stdout.write(to_json(built).decode() + "\n")
    else:
        width = shutil.get_terminal_size().columns
        sys.stdout.write(text_of(summary, width=width, painter=painter_for(sys.stdout), seen=seen))
    is_wrong = any(anomaly.is_wrong for anomaly in anomalies) or (seen is not None and seen.is_wrong)
    return 1 if is_wrong else 0
