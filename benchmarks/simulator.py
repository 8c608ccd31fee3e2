"""All performance targets under the simulator: message counts, latency, failover time and cluster size.

Runs of the scenario families are interleaved, and the baseline runs right before the replica where their latencies are
compared, so that other load on the machine affects all alike. A line is printed per run, and at the end a table with
one row per target. The parts:

    messages    messages between replicas: steady writes and reads, 15 % loss, a killed leader, two hard partitions
    latency     latency of steady writes and reads, relative to the baseline (benchmarks/floor.py)
    loss        median latency with 15 and 30 % packet loss, while leaders are killed
    failover    time without replies after the leader is killed, for each settings profile
    follower    maximum latency when a follower is killed
    size        21 replicas on two cores keep their first leader

The exit code is 0 if every evaluated target is met, otherwise 1. `--seconds` shortens the runs for a quick try; the
targets for messages are then not evaluated.
"""

import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

import msgspec

from actors.settings import PROFILES
from benchmarks.support.simulator_families import FAMILIES, Family, chosen, failover_families, schedule, shortened
from benchmarks.support.simulator_options import Options, parse
from benchmarks.support.simulator_runs import FamilyRun, run_family
from benchmarks.support.simulator_targets import Verdict, summary, table, verdicts


class Result(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of the `--json` file."""

    held: bool
    verdicts: list[Verdict]
    turns: list[FamilyRun]


def families_for(options: Options) -> tuple[Family, ...]:
    """Return the families selected by `--only`, shortened according to `--seconds`."""
    timeouts = {profile: settings.election_timeout_max_ms for profile, settings in PROFILES.items()}
    wanted = chosen((*FAMILIES, *failover_families(timeouts)), options.only)
    return wanted if options.seconds is None else tuple(shortened(family, options.seconds) for family in wanted)


def run_all(families: Sequence[Family], options: Options) -> list[FamilyRun]:
    """Execute all scheduled runs and print a line for each."""
    turns: list[FamilyRun] = []
    with tempfile.TemporaryDirectory() as directory:
        for family, seed in schedule(families, options.rounds, options.failovers):
            for program in family.programs(options.only):
                turns.append(run_family(family, program, seed, Path(directory)))
                print(turns[-1].line(), flush=True)
    return turns


def evaluate(families: Sequence[Family], turns: Sequence[FamilyRun], options: Options) -> list[Verdict]:
    """Evaluate each family's runs against its targets."""
    return [
        verdict
        for family in families
        for verdict in verdicts(family, [turn for turn in turns if turn.family == family.name], options.only)
    ]


def main() -> int:
    """Run the benchmark and return the exit code."""
    options = parse(None, __doc__)
    families = families_for(options)
    turns = run_all(families, options)
    results = evaluate(families, turns, options)
    held = all(verdict.held is not False for verdict in results)
    print(f"\n{table(results)}\n\n{summary(results)}")
    if options.json is not None:
        result = Result(held=held, verdicts=results, turns=turns)
        options.json.write_bytes(msgspec.json.format(msgspec.json.encode(result)) + b"\n")
    return 0 if held else 1


if __name__ == "__main__":
    sys.exit(main())
