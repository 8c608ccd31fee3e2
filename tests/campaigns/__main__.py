"""`python -m tests.campaigns NAME [OPTION ...]`: run one fault campaign, run all, or list them."""

import signal
import subprocess
import sys
from collections.abc import Sequence
from typing import Final

from tests.harness import runner
from tests.harness.runner import Entry

CAMPAIGNS: Final = {
    "archiver-outage": Entry("3 min", "the archive and the nodes' disks after an archiver's long outage"),
    "backlogs": Entry("10 min", "100,000 due jobs in six job queues, and the runbook's steps for a stuck queue"),
    "bit-flips": Entry("6 min", "flipped bits and bad sectors in running and stopped nodes, which repair or replace"),
    "bursts": Entry("1 min", "rate limiters, locks and generators of IDs under bursts of clients, here and on Redis"),
    "changing-members": Entry("2 min", "nodes join, leave, are replaced and move, in network namespaces"),
    "client-caches": Entry("3 min", "staleness of the caches of redis-py, node-redis and connect during 30 faults"),
    "client-failover": Entry("7 min", "recovery of client libraries when the node that they use is lost"),
    "cluster-kills": Entry("3 min", "consistency while nodes are killed, frozen and partitioned"),
    "cluster-machines": Entry("2 min", "the faults of cluster-kills with TLS, and a check that traffic is encrypted"),
    "containers": Entry("5 min", "the image and the Compose file through kills, lost volumes and a restore"),
    "coordination": Entry("2 min", "Lock, Election and watch while nodes and holders are killed and frozen"),
    "exactly-once": Entry("12 min", "counters, Celery and a subscriber through the proxy or connect, under faults"),
    "frameworks": Entry("6 min", "the recipes for six job queues and Django through a kill and long outages"),
    "incidents": Entry("10 min", "what status, the log and the alerts say about each incident of the runbook"),
    "invitations": Entry("2 min", "joining by invitation, certificate renewal, rejection of a removed node"),
    "job-queues": Entry("10 min", "jobs that are lost in kills, and with default settings in outages, beside Redis"),
    "kubernetes": Entry("6 min", "the chart's procedures with Helm and the real StatefulSet controller"),
    "large-commands": Entry("12 min", "elections and errors while every command runs on the largest data"),
    "locks": Entry("2 min", "Lock with 200 waiters, 10,000 names, a client of 0.2.0, and under gunicorn"),
    "long-outages": Entry("4 min", "transfers and pops of five client libraries through outages and proxy restarts"),
    "object-calls": Entry("3 min", "transfers between 100 objects by call_on arrive once during 30 faults"),
    "object-faults": Entry("2 min", "exactly-once transfers in a replicated object during 30 faults"),
    "object-migration": Entry("3 min", "a Map's migration during a rolling restart, or its delay of other clients"),
    "object-watchers": Entry("2 min", "100 watchers of a query of a replicated object during 20 kills"),
    "object-timers": Entry("3 min", "10,000 timers of replicated objects run once and not early during 30 faults"),
    "object-versions": Entry("2 min", "a replicated class goes through three versions and back, with callers of each"),
    "parsers": Entry("35 min", "seven parsers under the coverage-guided fuzzer atheris, for ten minutes each"),
    "point-in-time": Entry("2 min", "restores from an archive after nodes and the archiver were killed"),
    "previous-release": Entry(
        "15 min", "the previous release's examples and tests with this code; objects side by side"
    ),
    "rolling-restart": Entry("1 min", "write delays in a rolling restart that waits for /readyz, with 200 MB missed"),
    "slow-replacement": Entry("1 min", "waits of the proxy's clients if the leader dies while a new node catches up"),
    "steady-load": Entry("60 min", "elections, errors and resource growth under an application's load, with TLS"),
    "watchers": Entry("10 min", "exactly-once change feed during 200 kills (far longer on a slow machine)"),
}
_FOOTER: Final = "The name `all` runs every campaign with its defaults, and skips those that lack a program or package."


def _run_in_process(name: str) -> int:
    """Run a campaign and return its exit code. SIGTERM is passed on, so that the campaign ends too."""
    with subprocess.Popen((sys.executable, "-m", "tests.campaigns", name)) as process:
        previous = signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        try:
            return process.wait()
        except SystemExit:
            process.terminate()
            raise
        finally:
            signal.signal(signal.SIGTERM, previous)


def run_all() -> int:
    """Run each campaign in its own process, print the verdicts, and return the exit code."""
    verdicts = {}
    for name in CAMPAIGNS:
        print(f"\n--- {name} ---", flush=True)
        code = _run_in_process(name)
        verdicts[name] = {0: "passed", runner.MISSING: "skipped"}.get(code, "FAILED")
    runner.print_table(*verdicts.items())
    return int("FAILED" in verdicts.values())


def main(arguments: Sequence[str]) -> int:
    """Run the named campaign, and return the exit code."""
    return run_all() if list(arguments) == ["all"] else runner.main("tests.campaigns", CAMPAIGNS, _FOOTER, arguments)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
