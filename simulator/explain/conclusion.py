"""The end of the network's own trail: what held, and what explains the rest."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from simulator.explain.checks import explain
from simulator.recording.run_file import RunFile
from simulator.report.explanation import Explanation
from simulator.report.report import Report
from trail.network.display import unicode
from trail.network.events import FILE, Judgement, RunJudged


def conclude(report: Report, directory: Path) -> Report:
    """The report with what explains its broken checks; the run's trails are in `directory`, and say so, too."""
    explanations = () if report.passed else explain(directory, report.checks)
    _append_verdict(report, explanations, directory)
    return replace(report, explanations=explanations)


def _append_verdict(report: Report, explanations: Sequence[Explanation], directory: Path) -> None:
    lines = {each.check: tuple(map(unicode, each.lines)) for each in explanations}
    judged = RunJudged(
        passed=report.passed,
        checks=tuple(
            Judgement(name=each.name, held=each.held, detail=unicode(each.detail), explanation=lines.get(each.name, ()))
            for each in report.checks
        ),
    )
    file = RunFile(directory / FILE)
    file.write(msgspec.json.encode(judged) + b"\n")
    file.close()
