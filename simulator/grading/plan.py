"""The grading of one program: which tests run, in which order, and for how long."""

import math
import shlex
import time
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from simulator.cli.batch import call_in_parallel
from simulator.grading.display import Progress
from simulator.grading.job import GradingJob, grade_rule
from simulator.grading.outcomes import BUSY, NOT_STARTED, Verdict
from simulator.grading.report import Report, Result
from simulator.grading.rules import FIRST_RULE, MILESTONES, RULES, Rule
from simulator.real.orphans import adopting_orphans
from simulator.real.programs import ProgramError
from util.durations import duration_text
from util.program_name import command

SEEDS: Final = 2**63
OUT_OF_TIME: Final = "the time limit"
"""The start of the reason for the rules that were not tested within the time limit."""


class _TimeLimitError(Exception):
    """The time limit of a grading has passed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The options of a grading that do not depend on the program."""

    rules: tuple[Rule, ...]
    runs: int
    at_once: int
    time_limit_s: int | None
    options: tuple[str, ...]
    """The options that decide which rules apply, as they are typed."""

    def grade(self, job: GradingJob, progress: Progress) -> Report:
        """Test the rules on the program of `job`. No process that it starts outlives the call."""
        began = time.monotonic()
        with adopting_orphans():
            skipped = self._test_all(job, progress, began + (self.time_limit_s or math.inf))
        report = self.report(job, list(progress.results.values()), skipped)
        return replace(report, duration_s=time.monotonic() - began)

    def report(self, job: GradingJob, results: Sequence[Result], skipped: str) -> Report:
        """Return a report in which the rules without a result were not tested, for the reason `skipped`."""
        found = {each.rule: each for each in results}
        verdict: Verdict = "not tested" if skipped.startswith(NOT_STARTED) else "not reached"
        rules = tuple(found.get(rule.name) or replace(Result.of(rule, verdict, skipped), runs=0) for rule in self.rules)
        is_passed = all(each.verdict == "passed" for each in rules)
        return Report(program=job.program, seed=job.seed, passed=is_passed, duration_s=0.0, rules=rules)

    def not_started(self, job: GradingJob, error: ProgramError) -> Report:
        """Return the report for a program that cannot be started."""
        return self.report(job, [], f"{NOT_STARTED}: {str(error).rstrip('.')}")

    def _repeat_command(self, job: GradingJob, result: Result) -> str:
        replica = () if job.is_built_in else ("--replica", shlex.quote(job.program))
        return " ".join([command(), "grade", result.rule, *replica, *self.options, "--seed", str(result.seed)])

    def _test_all(self, job: GradingJob, progress: Progress, deadline: float) -> str:
        """Test the first rule alone, and then the others; return why any were left out."""

        def show(running: Mapping[str, str]) -> None:
            if time.monotonic() > deadline:
                raise _TimeLimitError
            progress.show(running)

        def test(batch: Sequence[tuple[Rule, int]], *, is_first: bool = False, has_led: bool = False) -> Result | None:
            """Run tests; stop at a result that shows that the others cannot pass, and return it."""
            tasks = [(rule.name, partial(grade_rule, replace(job, scenario=rule.name, seed=n))) for rule, n in batch]
            with closing(call_in_parallel(tasks, self.at_once, show)) as results:
                for result in results:
                    progress.add(replace(result, repeat=self._repeat_command(job, result)))
                    has_led = has_led or result.had_leader
                    is_broken = not result.is_about_its_rule or result.evidence == "no progress"
                    needs_leader = not RULES[result.rule].is_standalone or not result.is_about_its_rule
                    if (is_first and is_broken) or (not has_led and (is_first or needs_leader)):
                        return result
            return None

        # The advanced rules take longest, and so come first, unless they could use up the time of the basic ones.
        by_milestone = sorted(self.rules, key=lambda rule: MILESTONES.index(rule.milestone))
        order = self.rules[::-1] if self.time_limit_s is None else by_milestone
        tests = [(rule, (job.seed + run) % SEEDS) for run in range(self.runs) for rule in order]
        first = [(FIRST_RULE, job.seed)] * (FIRST_RULE in self.rules)
        try:
            obstacle = test(first, is_first=True) or test([t for t in tests if t not in first], has_led=bool(first))
            if obstacle is None:
                return ""
            rest = [rule for rule in _still_testable(obstacle) if rule.name not in progress.results]
            test([each for each in tests if each[0] in rest], has_led=True)
        except _TimeLimitError:
            return f"{OUT_OF_TIME} of {duration_text(self.time_limit_s or 0)} had passed"
        return _reason(obstacle)


def _still_testable(obstacle: Result) -> list[Rule]:
    """Return the rules that do not need what a test has found to be missing: service, or a recognizable leader."""
    if not obstacle.is_about_its_rule:
        return []
    if obstacle.evidence == "no progress":
        return [RULES["election"]] * obstacle.had_leader
    return [RULES["election"], RULES["linearizable"]]


def _reason(obstacle: Result) -> str:
    if obstacle.never_started:
        return obstacle.reason
    if not obstacle.is_about_its_rule:
        return f"the replicas must start and run first; see {obstacle.rule}"
    if obstacle.reason.startswith(BUSY):
        return f"{BUSY}; see {obstacle.rule}"
    if not obstacle.had_leader:
        return f"no leader was found, and these tests need one; see {obstacle.rule}"
    return f"the rule {obstacle.rule} must pass first"
