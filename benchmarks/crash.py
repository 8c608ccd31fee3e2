"""Crash test: durable replicas, as real processes, are repeatedly killed with SIGKILL under load.

Each round kills one, two or all five replicas at a random moment and restarts them from their disks up to a second
later. A run has twenty rounds, during which clients read and write the same keys; after the last round every key is
read about ten more times.

The simulator checks each run's history for linearizability, so a lost acknowledged write shows in the reads. The audit
trails are verified too: every process is replayed and Raft's invariants are checked, including that durable state
survives a restart. The exit code is 0 if nothing was lost and no replica crashed, otherwise 1.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Final

import msgspec

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.simulator_runs import read_report
from simulator.report.report import Report
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, Restart, RestartAll

ROOT: Final = Path(__file__).resolve().parent.parent
ROUNDS_IN_A_RUN: Final = 20
_EVERY_S: Final = 3.0
_QUIET_S: Final = 10.0
_REQUESTS_PER_S: Final = 25
_KEYS: Final = 25
_REPLICAS: Final = tuple(f"{number:04X}" for number in range(5))
_AFTER_S: Final = (0.02, 1.0)
_DATA_LOSS_CHECKS: Final = (
    "no incorrect response",
    "history linearizable",
    "no duplicate answers",
    "no replica died by itself",
    "trails verify",
)
"""Names of the simulator's checks that detect lost data or a crashed replica."""


def failed_checks(run: Report) -> list[str]:
    """Return a message for each data loss check that failed in this run."""
    return [
        f"{check.name}: {check.detail}" for check in run.checks if check.name in _DATA_LOSS_CHECKS and not check.held
    ]


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of the `--json` file."""

    rounds: int
    processes_killed: int
    puts_acknowledged: int
    gets_answered: int
    broken: list[str]


def scenario(rounds: int, seed: int) -> tuple[Config, Counter[str]]:
    """Generate the simulator configuration of one run, and count its rounds by kind."""
    rng = Random(f"{seed}/crash")
    kinds: Counter[str] = Counter()
    events: list[AnyEvent] = []
    for number in range(rounds):
        events += _round(rng, 2.0 + _EVERY_S * number, kinds)
    lifetime = 2.0 + _EVERY_S * rounds + _QUIET_S
    config = Config(
        lifetime=lifetime,
        replicas=len(_REPLICAS),
        requests=round(lifetime * _REQUESTS_PER_S),
        mix=0.5,
        shared_keys=_KEYS,
        durable=True,
        max_packets=1_000_000,
        environment={"RAFT_PROFILE": "cluster"},
        extra_events=tuple(events),
    )
    return config, kinds


def _round(rng: Random, at: float, kinds: Counter[str]) -> Iterator[AnyEvent]:
    """Generate the restart events of one round, with random replicas and downtimes."""
    at += rng.uniform(0, 0.5)
    kind = rng.choice(("the leader", "one", "two", "all"))
    kinds[kind] += 1
    if kind == "all":
        yield RestartAll(time=at, after_s=rng.uniform(*_AFTER_S))
        return
    names = ["leader"] if kind == "the leader" else rng.sample(_REPLICAS, 1 if kind == "one" else 2)
    for name in names:
        yield Restart(time=at, replica=name, after_s=rng.uniform(*_AFTER_S))


def simulate(config: Config, seed: int, directory: Path) -> Report:
    """Run the configuration under the simulator and return its report; exits if the simulator could not run."""
    file, out = directory / "crash.json", directory / f"crash-{seed}-report.json"
    file.write_bytes(msgspec.json.encode(config))
    command = [sys.executable, "-m", "simulator", str(file), "--seed", str(seed), "--plain", "--verify"]
    done = subprocess.run(  # noqa: S603  # trusted command
        [*command, "--json", str(out)], cwd=ROOT, capture_output=True, text=True, check=False, env=os.environ
    )
    if not out.exists():
        sys.exit(f"The simulator did not run: {done.stderr.strip()}")
    return read_report(out)


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("crash", __doc__)
    parser.add_argument(
        "--rounds", type=int, default=200, metavar="N", help="total number of crash rounds (default: 200)"
    )
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="random seed of the first run (default: 1)")
    parser.add_argument("--json", type=Path, metavar="OUT", help="write all counts to this file")
    return parser.parse_args()


def main() -> int:
    """Run the crash test and return the exit code."""
    options = arguments()
    kinds: Counter[str] = Counter()
    runs: list[Report] = []
    with tempfile.TemporaryDirectory() as directory:
        for first in range(0, options.rounds, ROUNDS_IN_A_RUN):
            config, of_run = scenario(min(ROUNDS_IN_A_RUN, options.rounds - first), options.seed + len(runs))
            run = simulate(config, options.seed + len(runs), Path(directory))
            kinds += of_run
            runs.append(run)
            print(_line(run, of_run.total()), flush=True)
    result = Result(
        rounds=kinds.total(),
        processes_killed=sum(replica.restarts for run in runs for replica in run.replicas),
        puts_acknowledged=sum(run.requests.puts_answered for run in runs),
        gets_answered=sum(run.requests.gets_answered for run in runs),
        broken=[f"seed {run.seed}: {each}" for run in runs for each in failed_checks(run)],
    )
    print(_summary(result, kinds))
    if options.json is not None:
        options.json.write_bytes(msgspec.json.format(msgspec.json.encode(result)) + b"\n")
    return 1 if result.broken else 0


def _line(run: Report, rounds: int) -> str:
    killed = sum(replica.restarts for replica in run.replicas)
    held = "; ".join(failed_checks(run)) or "nothing lost"
    answered = f"{run.requests.puts_answered:,} puts acknowledged, {run.requests.gets_answered:,} gets answered"
    return f"seed {run.seed}: {rounds} rounds, {killed} processes killed, {answered}: {held}"


def _summary(result: Result, kinds: Counter[str]) -> str:
    listed = ", ".join(f"{kind} {count}" for kind, count in sorted(kinds.items()))
    verdict = "\n".join(result.broken) or "No acknowledged write was lost, all histories are linearizable."
    return (
        f"{result.rounds} rounds ({listed}); {result.processes_killed} processes killed, "
        f"{result.puts_acknowledged:,} puts acknowledged, {result.gets_answered:,} gets answered.\n{verdict}"
    )


if __name__ == "__main__":
    sys.exit(main())
