"""The test of one rule with real processes, and the explanation, trails and page of its outcome."""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

from simulator.console.job import TRAIL_VARIABLE, Job, NullDisplay, trail_directory
from simulator.explain.checks import explain
from simulator.explain.conclusion import append_verdict
from simulator.explain.formatting import Diagnosis, Step, explanation
from simulator.grading.attempts import Attempts
from simulator.grading.outcomes import Evidence, Outcome
from simulator.grading.report import Result
from simulator.grading.rules import RULES, Rule
from simulator.grading.run import DirectedRun
from simulator.real.hub import DATA_VARIABLE, Hub
from simulator.real.interruption import Interruption
from simulator.recording.network_trail import NetworkTrail
from simulator.report import trails
from simulator.report.explanation import Explanation
from simulator.report.verdict import Check
from simulator.scenarios.loading import ConfigError

_PAGE: Final = "page.html"
_EVENTS_MAX: Final = 24
"""Maximum number of events in a report; Figure 8 needs nearly as many."""
_PAUSE_S: Final = 0.5
"""A longer pause between two events separates the failure from the steps that prepared it."""
_VIEW_MIN_S: Final = 0.001
_CHECKS: Final[Mapping[Evidence | None, str]] = {
    "crash": "no replica died by itself",
    "protocol error": "no incorrect response",
    "no hello": "every replica said hello",
}
"""The simulator's check whose explanation fits each kind of evidence."""


def grade_rule(job: Job) -> Result:
    """Test the rule that `job.scenario` names. The trails of a passed test are kept only if the job asks for them."""
    rule, directory = RULES[job.scenario], trail_directory(job)
    is_kept = job.trails is not None
    try:
        run = play(job, directory)
        assert run.outcome is not None
        result = conclude(rule, run.outcome, directory)
        is_kept = is_kept or result.verdict != "passed"
        return replace(result, duration_s=run.now, trail=str(directory) if is_kept else "")
    finally:
        if not is_kept:
            shutil.rmtree(directory, ignore_errors=True)


def play(job: Job, directory: Path) -> DirectedRun:
    """Run the test to its end, with its trails in `directory`."""
    rule = RULES[job.scenario]
    environment = {**os.environ, TRAIL_VARIABLE: str(directory)}
    environment.pop(DATA_VARIABLE, None)  # every run starts without data
    observer = NetworkTrail(directory)
    run = DirectedRun(lambda run: Attempts(rule, run).play(), job.seed, observer)
    observer.begin(job.config, scenario=rule.name, program=job.program, seed=job.seed)
    with (
        Interruption() as interruption,
        Hub(run, job.command, environment, NullDisplay(), interruption, job.grace_s, printed=directory) as hub,
    ):
        hub.run_to_end()
    observer.close()
    return run


def conclude(rule: Rule, outcome: Outcome, directory: Path) -> Result:
    """Build the result. Unless the test passed, also end the trail with the verdict and draw the page."""
    result = replace(
        Result.of(rule, outcome.verdict, outcome.reason),
        evidence=outcome.evidence,
        attempts=outcome.attempts,
        reached=outcome.reached,
    )
    if outcome.verdict == "passed":
        return result
    view = None
    if outcome.verdict == "failed":
        view = _failure_view(outcome)
        told = _explain(rule, outcome, directory)
        append_verdict([Check(name=rule.title, held=False, detail=outcome.reason)], [told], directory)
        result = replace(result, events=told.events, advice=told.guess)
    try:
        trails.show(directory, directory / _PAGE, f"{rule.name}: {outcome.verdict}", view)
    except ConfigError:  # the verdict stands without a page
        return result
    return replace(result, page=str(directory / _PAGE))


def _failure_view(outcome: Outcome) -> tuple[float, float]:
    """Return the time range that the page opens on: the last events before the failure, with margins."""
    begin = end = outcome.failed_at
    for event in reversed(outcome.events):
        if begin - event.at > _PAUSE_S:
            break
        begin = min(begin, event.at)
    if outcome.evidence != "wrong reply" or end - begin < _VIEW_MIN_S:  # the cause is not among these events
        begin = min(begin, end - _PAUSE_S)
    margin = (end - begin) / 5
    return begin - margin, end + margin


def _explain(rule: Rule, outcome: Outcome, directory: Path) -> Explanation:
    """List the steps of the failed attempt. A crash or a protocol error gets the simulator's explanation as well."""
    steps = [Step(each.at, each.text) for each in outcome.events]
    own = explanation(rule.title, Diagnosis(steps, rule.advice), 0.0, _EVENTS_MAX)
    found = explain(directory, [Check(name=_CHECKS.get(outcome.evidence, ""), held=False, detail=outcome.reason)])
    if not found:
        return own
    return replace(own, events=(*own.events, *found[0].events), guess=found[0].guess)
