"""The results of a class as CSV, with one row per submission."""

import csv
import io
import re
from collections.abc import Mapping, Sequence
from typing import Final

from simulator.grading.intake.exports import Submission
from simulator.grading.points import Points
from simulator.grading.report import Report
from simulator.grading.rules import Rule
from trail.network.display import unicode
from util.terminal import as_text

_STUDENT_COLUMNS: Final = {"students": "name", "student_ids": "sid", "emails": "email"}
_MONTHS: Final = "jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec"
_CONVERTED: Final = re.compile(rf"[\W\d]|(true|false)\s*$|({_MONTHS})[a-z]*\W*\d", re.IGNORECASE)
"""The start of a cell that a spreadsheet may take for a formula, a number, a truth value or a date."""


def as_csv(rules: Sequence[Rule], reports: Mapping[Submission, Report | None], points: Points) -> bytes:
    """Encode the table. A submission without a report has no score. The byte-order mark tells Excel the encoding."""
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC)
    columns = _STUDENT_COLUMNS if any(each.students for each in reports) else {}
    writer.writerow(["name", "score", "max_score", *(rule.name for rule in rules), "note", *columns])
    for submission, report in reports.items():
        name = _as_text_cell(submission.name)
        who = (_as_text_cell("; ".join(each.get(key, "") for each in submission.students)) for key in columns.values())
        if report is None:
            writer.writerow([name, "", "", *("" for _ in rules), "not graded yet", *who])
        else:
            totals = (int(each) if each.is_integer() else each for each in points.totals(report))
            statuses = (each.status for each in report.rules)
            writer.writerow([name, *totals, *statuses, _as_text_cell(note_on(report)), *who])
    return text.getvalue().encode("utf-8-sig")


def note_on(report: Report) -> str:
    """Return what a teacher may want to look into: a crash, or else why rules were not tested or not reached."""
    broken = [f"{each.evidence}: {each.reason}" for each in report.rules if each.runs and not each.is_about_its_rule]
    missed = [each for status in ("not tested", "not reached") for each in report.rules if each.status == status]
    return next(iter([*broken, *(each.reason for each in missed)]), "")


def _as_text_cell(text: str) -> str:
    shown = unicode(as_text(text)).replace("\n", " ")
    return f"'{shown}" if _CONVERTED.match(shown) else shown
