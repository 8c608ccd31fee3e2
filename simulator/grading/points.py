"""The points that a course gives for each rule, and the report in Gradescope's format."""

import math
import tomllib
from dataclasses import replace
from pathlib import Path
from typing import Annotated, TypeAlias

import msgspec

from simulator.grading.report import Report, Result, details, summary
from simulator.grading.rules import MILESTONES, RULES
from simulator.scenarios.loading import ConfigError
from trail.network.display import unicode
from util.arguments import suggestion
from util.terminal import as_text
from util.text_files import read_input, text_of
from util.wording import reason_of

_Points: TypeAlias = Annotated[float, msgspec.Meta(ge=0, le=1_000_000)]


class Points(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The content of a points file."""

    default: _Points = 1.0
    """The points of a rule that `rules` does not list."""
    not_reached: Annotated[float, msgspec.Meta(ge=0, le=1)] = 0.0
    """The share of its points that a rule gets if its test ran, but did not reach its situation."""
    rules: dict[str, _Points] = {}

    def maximum(self, result: Result) -> float:
        """Return the points for passing a rule."""
        return self.rules.get(result.rule, self.default)

    def score(self, result: Result) -> float:
        """Return the points that a result earns. A rule that was not tested earns none."""
        share = {"passed": 1.0, "failed": 0.0, "not reached": self.not_reached, "not tested": 0.0}[result.status]
        return round(share * self.maximum(result), 6)

    def totals(self, report: Report) -> tuple[float, float]:
        """Return the points that a report earns, and the maximum."""
        score, maximum = (round(math.fsum(map(each, report.rules)), 6) for each in (self.score, self.maximum))
        return score, maximum


class _Rules(msgspec.Struct, frozen=True):
    """The table of rules with unchecked values, because msgspec's error for a value does not name its key."""

    rules: dict[str, object] = {}


def read_points(path: Path) -> Points:
    """Read a points file, or raise `ConfigError`."""
    try:
        content = tomllib.loads(text_of(read_input(path)))
        if content in ({}, {"rules": {}}):
            raise ConfigError(f"{path}: the points file is empty. Set 'default', or list rules in a table [rules].")
        for name, value in msgspec.convert(content, _Rules).rules.items():
            _check_rule(path, name, value)
        return msgspec.convert(content, Points)
    except OSError as error:
        raise ConfigError(f"{path}: cannot read the points: {reason_of(error)}.") from None
    except (UnicodeDecodeError, tomllib.TOMLDecodeError) as error:
        raise ConfigError(f"{path}: the points file is not TOML in UTF-8: {error}.") from None
    except msgspec.ValidationError as error:
        raise ConfigError(f"{path}: {error}. The file has 'default', 'not_reached' and a table [rules].") from None


def _check_rule(path: Path, name: str, value: object) -> None:
    if name not in RULES and name in MILESTONES:
        rules = ", ".join(rule.name for rule in RULES.values() if rule.milestone == name)
        raise ConfigError(f"{path}: {name} is a milestone. Give points to each of its rules instead: {rules}.")
    if name not in RULES:
        raise ConfigError(f"{path}: {name}: no such rule.{suggestion(name.lower(), RULES)}")
    try:
        msgspec.convert(value, _Points)
    except msgspec.ValidationError as error:
        raise ConfigError(f"{path}: {name}: {error}.") from None


def as_gradescope(points: Points, report: Report) -> bytes:
    """Encode the report as Gradescope's `results.json`, with one test per rule."""
    score, _ = points.totals(report)
    results = {
        "score": score,
        "execution_time": round(report.duration_s),
        "output": _text(summary(report)),
        "tests": [
            {
                "name": f"{each.rule}: {each.title} ({each.section})",
                "score": points.score(each),
                "max_score": points.maximum(each),
                "status": "passed" if each.verdict == "passed" else "failed",
                "tags": [each.milestone],
                "output": _text(_explanation(points, each)),
            }
            for each in report.rules
        ],
    }
    return msgspec.json.format(msgspec.json.encode(results)) + b"\n"


def _explanation(points: Points, result: Result) -> list[str]:
    if result.verdict == "passed":
        return [f"A situation was not tested, because {result.reason}."] * bool(result.reason)
    if not result.runs and not result.evidence:
        return [f"Not tested, so no points: {result.reason}"]
    policy = f"Not reached: the test could not bring about its situation. That earns {points.not_reached:.0%}."
    # Students cannot open the grader's files.
    return [*[policy] * (result.status == "not reached"), *details(replace(result, page="", output=""))]


def _text(lines: list[str]) -> str:
    return unicode(as_text("\n".join(lines)))
