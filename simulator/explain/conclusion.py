"""Final record of the network trail: the check results and the explanations of failed checks."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from simulator.explain.checks import explain
from simulator.recording.run_file import RunFile
from simulator.report.explanation import Explanation
from simulator.report.report import Report
from simulator.report.verdict import Check
from trail.network.display import unicode
from trail.network.events import FILE, HINT_PREFIX, Judgement, RunJudged


def conclude(report: Report, directory: Path) -> Report:
    """Add explanations of failed checks to the report, and append the verdict to the network trail in `directory`."""
    explanations = () if report.passed else explain(directory, report.checks)
    append_verdict(report.checks, explanations, directory)
    return replace(report, explanations=explanations)


def append_verdict(checks: Sequence[Check], explanations: Sequence[Explanation], directory: Path) -> None:
    """Append the results of a run's checks to the network trail in `directory`."""
    lines = {each.check: _stored_lines(each) for each in explanations}
    judged = RunJudged(
        passed=all(each.held for each in checks),
        checks=tuple(
            Judgement(
                name=each.name,
                held=each.held,
                examined=each.examined,
                detail=unicode(each.detail),
                explanation=lines.get(each.name, ()),
            )
            for each in checks
        ),
    )
    file = RunFile(directory / FILE)
    file.write(msgspec.json.encode(judged) + b"\n")
    file.close()


def _stored_lines(explanation: Explanation) -> tuple[str, ...]:
    hint = [HINT_PREFIX + explanation.guess] if explanation.guess else []
    return tuple(map(unicode, [*explanation.events, *hint]))
