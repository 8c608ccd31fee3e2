"""A one-line summary of a verdict, for reports that have no space for the full output of `audit verify`."""

from collections.abc import Iterator

from audit.reading.problems import Severity
from audit.rules.verify import Verdict


def first_finding(verdict: Verdict) -> str | None:
    """Return the most serious problem that verification found, as one line, or None.

    The order is trail damage, replay divergences, rule violations, then anything that could not be checked.
    """
    return next(_findings(verdict), None)


def _findings(verdict: Verdict) -> Iterator[str]:
    yield from (str(each) for each in verdict.trails.problems if each.severity is Severity.DAMAGE)
    yield from (f"{each.guilty} diverged, seen at {each.at.place}" for each in verdict.divergences)
    yield from (str(each) for each in verdict.violations)
    yield from (
        f"{each.trail.name} was not replayed to its end: {each.stopped}" for each in verdict.reruns if each.stopped
    )
    yield from verdict.unchecked
