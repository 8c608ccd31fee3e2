"""One seed's run with trails, and the verdict of `audit verify` on them. It runs in a copy of the code with a mutant.

    python -m tests.mutants.recorded_trial SEED

It prints JSON.
"""

import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from audit.reading.directory import read
from audit.rules.invariants import Rule
from audit.rules.verify import BROKEN, HELD, verify
from simulator.explain.conclusion import append_verdict
from simulator.explore.generation.generator import generate_scenario
from simulator.virtual import RunResult, simulate


class RecordedTrial(msgspec.Struct, frozen=True, kw_only=True):
    """The findings of both checkers in one run."""

    checker: str
    """The simulator's checker that found the first violation; empty if the run passed."""
    rule: str
    code: int
    """The exit code of `audit verify`."""
    violated: tuple[str, ...]
    """The IDs of the rules that `audit verify` reports as broken."""

    @property
    def is_confirmed(self) -> bool:
        """True if `audit verify` found a violation, divergence or failure by itself."""
        return self.code == BROKEN

    @property
    def disagrees(self) -> bool:
        """True if `audit verify` cleared a failed run, or blamed the network's trail, which no mutant changes."""
        return bool(self.checker) and (self.code == HELD or Rule.TRAILS_AGREE.id in self.violated)


def recorded(seed: int, directory: Path) -> RecordedTrial:
    """Run `seed` as `simulate random --virtual --trails` does, and verify the trails in `directory`."""
    return verified(simulate(generate_scenario(seed), seed, trails=directory), directory)


def verified(played: RunResult, directory: Path) -> RecordedTrial:
    """Verify the trails that the run `played` has left in `directory`."""
    append_verdict(played.report.checks, (), directory)
    verdict = verify(read(directory))
    first = next(iter(played.findings), None)
    return RecordedTrial(
        checker="" if first is None else first.checker,
        rule="" if first is None else first.id_and_title()[0],
        code=verdict.code,
        violated=tuple(dict.fromkeys(each.rule.id for each in verdict.violations)),
    )


if __name__ == "__main__":
    with TemporaryDirectory(prefix="trails-") as trails:
        print(msgspec.json.encode(recorded(int(sys.argv[1]), Path(trails))).decode())
