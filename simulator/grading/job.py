"""The test of one rule with real processes, and the explanation, trails and page of its outcome."""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, NamedTuple

from simulator.cli.batch import report_status
from simulator.cli.job import TRAIL_VARIABLE, Job, NullDisplay, trail_directory
from simulator.explain.conclusion import append_verdict
from simulator.explain.formatting import explanation, truncated
from simulator.grading.attempts import Attempts
from simulator.grading.diagnosis import diagnose, output_file, why_not_started
from simulator.grading.maelstrom.run import MaelstromRun
from simulator.grading.outcomes import Outcome
from simulator.grading.report import Result
from simulator.grading.rules import RULES, Rule
from simulator.grading.run import DirectedRun
from simulator.real.hub import DATA_VARIABLE, Hub
from simulator.real.interruption import Interruption
from simulator.real.orphans import adopting_orphans
from simulator.real.pipe_hub import PipeHub
from simulator.recording.bounded_trail import BoundedTrail
from simulator.report import trails
from simulator.report.verdict import Check
from simulator.run.run import Run
from simulator.scenarios.loading import ConfigError
from trail.network.story import Story

_PAGE: Final = "page.html"
_STATUS_EVERY_S: Final = 1.0
_REASON_MAX: Final = 600
"""Maximum characters of a reason, which may quote a replica's message or output."""


class Protocol(NamedTuple):
    """The classes that interpret and transport a protocol's messages."""

    run: type[DirectedRun]
    hub: type[Hub]


PROTOCOLS: Final[Mapping[str, Protocol]] = {
    "simulator": Protocol(DirectedRun, Hub),
    "maelstrom": Protocol(MaelstromRun, PipeHub),
}
DEFAULT_PROTOCOL: Final = "simulator"


@dataclass(frozen=True, slots=True, kw_only=True)
class GradingJob(Job):
    """One test of the rule that `scenario` names."""

    protocol: str = DEFAULT_PROTOCOL
    is_durable: bool = False
    """True to give each replica a data directory."""
    is_built_in: bool = False
    """True if the program is this project's own replica."""
    directory: Path | None = None
    """The replicas' working directory, if it is not that of the command."""
    keeps_passed: bool = True
    """False to keep only the trails of the tests that do not pass in `trails`."""


class _StatusReporter(NullDisplay):
    """Plays a rule's attempts, and passes on what they wait for."""

    def __init__(self, rule: Rule) -> None:
        self._rule: Final = rule
        self._attempts: Attempts | None = None
        self._due = 0.0

    async def play(self, run: DirectedRun) -> Outcome:
        """Run the test to its verdict."""
        self._attempts = Attempts(self._rule, run)
        return await self._attempts.play()

    def refresh(self, run: Run, now: float, *, idle: bool) -> None:  # noqa: ARG002  # the hub's interface
        """Report the status if that is due."""
        if self._attempts is not None and now >= self._due:
            self._due = now + _STATUS_EVERY_S
            report_status(self._attempts.status)


def grade_rule(job: GradingJob) -> Result:
    """Test a rule. The trails of a passed test are kept only if the job asks for them."""
    rule, directory = RULES[job.scenario], trail_directory(job)
    is_kept = job.trails is not None and job.keeps_passed
    try:
        with adopting_orphans():
            run = play(job, directory)
        result = conclude(rule, run.final_outcome(), directory)
        is_kept = is_kept or result.verdict != "passed"
        return replace(result, seed=job.seed, duration_s=run.now, trail=str(directory) if is_kept else "")
    finally:
        if not is_kept:
            shutil.rmtree(directory, ignore_errors=True)


def play(job: GradingJob, directory: Path) -> DirectedRun:
    """Run the test to its end, with its trails in `directory`."""
    rule, protocol = RULES[job.scenario], PROTOCOLS[job.protocol]
    environment = {**os.environ, TRAIL_VARIABLE: str(directory)}
    environment.pop(DATA_VARIABLE, None)  # every run starts without data
    observer = BoundedTrail(directory)
    status = _StatusReporter(rule)
    run = protocol.run(status.play, job.seed, observer)
    observer.begin(job.config, scenario=rule.name, program=job.program, seed=job.seed, ids=(run.NAMES, run.CLIENTS))
    with contextlib.ExitStack() as stack:
        data = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="grade-data-"))) if job.is_durable else None
        interruption = stack.enter_context(Interruption())
        if job.directory is not None:
            stack.enter_context(contextlib.chdir(job.directory))
        hub = protocol.hub(run, job.command, environment, status, interruption, job.grace_s, directory, data)
        stack.enter_context(hub).run_to_end()
    observer.close()
    return run


def conclude(rule: Rule, outcome: Outcome, directory: Path) -> Result:
    """Build the result. Unless the test passed, also end the trail with the verdict and draw the page."""
    result = replace(
        Result.of(rule, outcome.verdict, truncated(outcome.reason, _REASON_MAX)),
        evidence=outcome.evidence,
        had_leader=outcome.had_leader,
        attempts=outcome.attempts,
        reached=outcome.reached,
    )
    if outcome.verdict == "passed":
        return result
    title, check, story = f"{rule.name}: {outcome.verdict}", rule.title, None
    if outcome.verdict == "not tested":
        result = replace(result, runs=0, reason=why_not_started(outcome, directory))
        check = "The program starts"
    elif not result.is_about_its_rule:
        title, check = f"{outcome.evidence} during {rule.name}", "The replicas run and follow the protocol"
    if outcome.evidence is not None:
        diagnosis = diagnose(outcome, directory)
        told = explanation(check, diagnosis, 0.0, len(diagnosis.steps))
        append_verdict([Check(name=check, held=False, detail=result.reason)], [told], directory)
        result = replace(result, events=told.events, advice=told.guess, output=output_file(outcome, directory))
        story = Story.of(result.headline, diagnosis.steps, told.guess)
    try:
        trails.show(directory, directory / _PAGE, title, story)
    except ConfigError:  # the verdict is valid without a page
        return result
    return replace(result, page=str(directory / _PAGE))
