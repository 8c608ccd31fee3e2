"""The report of `typed-raft grade`, as text, JSON and JUnit XML."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import count
from textwrap import wrap
from typing import Final
from xml.etree import ElementTree

import msgspec

from simulator.grading.outcomes import BUSY, NOT_STARTED, Evidence, Verdict
from simulator.grading.rules import RULES, Rule
from trail.network.display import unicode
from util.terminal import as_text
from util.wording import counted

_VERSION: Final = 1
_COLUMNS: Final = 118
_NAME_COLUMNS: Final = max(map(len, RULES))
_PRECEDENCE: Final = ("failed", "not tested", "passed", "not reached")
_TIMED: Final = re.compile(r" *-?\d+\.\d{3}  ")
_NOT_IN_XML: Final = re.compile("[\ufffe\uffff]")


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The result for one rule.

    `rule`, `milestone`, `section` and `title` are as `--list` shows them. `seed` is that of the run that the other
    fields describe, and `trail` the path of its trail. `duration_s` is the time of all runs.
    """

    rule: str
    milestone: str
    section: str
    title: str
    verdict: Verdict
    """`not tested` only if the program did not start. A rule that was left out for another reason has `not reached`,
    and `runs` is 0.
    """
    reason: str
    """For a rule that passed, this is empty unless the replica's design ruled out the situation."""
    evidence: Evidence | None = None
    """The kind of a failure or of a failed start."""
    events: tuple[str, ...] = ()
    """The events that led to a failure, each with its seconds since the start of the test."""
    advice: str = ""
    """The hint after a failure."""
    output: str = ""
    """The file with all output of a replica that crashed or did not start."""
    had_leader: bool = True
    """False if the test saw no leader at all."""
    seed: int = 0
    runs: int = 1
    runs_passed: int = 0
    """The number of runs that passed. The other fields describe the first run that failed, if any did."""
    attempts: int = 0
    """How often the test tried to bring about its situation."""
    reached: int = 0
    """How many attempts got to the end."""
    duration_s: float = 0.0
    trail: str = ""
    page: str = ""
    """The path of the test's diagram."""
    repeat: str = ""
    """The command that repeats this test."""

    @classmethod
    def of(cls, rule: Rule, verdict: Verdict, reason: str) -> Result:
        """Return a result without details."""
        passed = int(verdict == "passed")
        return cls(
            rule=rule.name,
            milestone=rule.milestone,
            section=rule.section,
            title=rule.title,
            verdict=verdict,
            reason=reason,
            runs_passed=passed,
        )

    @property
    def status(self) -> str:
        """The verdict as reports show it, which tells a rule that was not tested from one that was not reached."""
        return self.verdict if self.runs else "not tested"

    @property
    def headline(self) -> str:
        """The reason why the rule did not pass, after its kind."""
        kind = (self.evidence or "obstacle") if self.runs else self.status
        return f"{kind.capitalize()}: {self.reason}"

    @property
    def never_started(self) -> bool:
        """True if the rule was not tested because the program does not start."""
        return self.reason.startswith(NOT_STARTED)  # a report of 0.5.0 has this reason with the verdict "not reached"

    @property
    def is_about_its_rule(self) -> bool:
        """False after a crash, a missing hello or a protocol error, which are not specific to a rule."""
        return self.evidence not in {"crash", "no hello", "protocol error"}


def combined(results: Sequence[Result]) -> Result:
    """Return the result of several runs of one test: a failure or a failed start decides, and else any pass."""
    first = min(results, key=lambda each: (_PRECEDENCE.index(each.status), each.seed))
    return replace(
        first,
        runs=len(results) if first.runs else 0,
        runs_passed=sum(each.runs_passed for each in results),
        duration_s=sum(each.duration_s for each in results),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """The results for one replica program, in the order of the rules.

    `version` is that of this format. `program` was graded with `seed` in `duration_s` seconds, and has `passed` if all
    `rules` have.
    """

    version: int = _VERSION
    program: str
    seed: int
    passed: bool
    duration_s: float
    rules: tuple[Result, ...]

    @property
    def counts(self) -> Counter[Verdict]:
        """The number of rules with each verdict."""
        return Counter(each.verdict for each in self.rules)


def result_line(result: Result) -> str:
    """Render a rule and its verdict in one line."""
    failed = "CRASHED" if result.evidence == "crash" else "FAILED"
    line = rule_line(RULES[result.rule], failed if result.verdict == "failed" else result.status)
    return f"{line}: {result.runs_passed} of {result.runs} runs passed" if result.runs > 1 else line


def rule_line(rule: Rule, state: str = "") -> str:
    """Render a rule in one line, after a column for its state if there is one."""
    return f"{state:<13}" * bool(state) + f"{rule.name:<{_NAME_COLUMNS}}  {rule.title} ({rule.section})"


def as_plain_text(report: Report) -> str:
    """Render one line per rule, the details of each rule that did not pass, and the verdict."""
    lines = [*map(result_line, report.rules)]
    crashes: dict[str, str] = {}
    for result in report.rules:
        if result.verdict != "passed" and result.repeat:
            heading, told = f"{result.rule}: {result.status}", list(details(result))
            if result.evidence == "crash" and result.runs:
                heading = f"{result.rule}: a replica crashed, so the rule was not judged"
                first = crashes.setdefault(result.reason.partition(": ")[2], result.rule)
                told = told if first == result.rule else [f"The same error as in {first}.", *_files(result)]
            lines += ["", heading, *(f"  {line}" for line in told)]
        elif result.verdict == "passed" and result.reason:
            note = _wrapped(f"Not tested: a situation that cannot arise because {result.reason}.")
            lines += ["", f"{result.rule}: passed", *(f"  {line}" for line in note)]
    return as_text("\n".join([*lines, "", *summary(report)]) + "\n")


def summary(report: Report) -> list[str]:
    """Render the verdict, and what to do next."""
    counts = Counter(each.status for each in report.rules)
    told = ", ".join(
        f"{counts[each]} {each}" for each in ("passed", "failed", "not reached", "not tested") if counts[each]
    )
    return [f"Verdict: {told} ({report.duration_s:.0f} s, seed {report.seed})", *_next_steps(report)]


def _next_steps(report: Report) -> Iterator[str]:
    failed = [each for each in report.rules if each.verdict == "failed"]
    missed = [each for each in report.rules if each.verdict not in {"passed", "failed"}]
    if skipped := [each for each in missed if not each.runs]:
        yield f"{counted(len(skipped), 'rule')} not tested: {skipped[0].reason}."
    if len(failed) > 1:
        # A crash or a wrong reply says more about its cause than a stall does.
        first = min(failed, key=lambda each: (each.evidence != "crash", each.evidence == "no progress"))
        what = "crash in" if first.evidence == "crash" else "report of"
        yield f"Begin with the {what} {first.rule}. One bug can fail several rules, also ones that it does not break."
    elif len(missed) > len(skipped) and not failed:
        retry = " Repeat it with --jobs 1." if any(each.reason.startswith(BUSY) for each in missed) else ""
        yield f"'Not reached' is neither a pass nor a failure.{retry}"


def details(result: Result) -> Iterator[str]:
    """Render the reason, the events and the hint of a rule that did not pass."""
    yield from _wrapped(result.headline)
    numbers = count(1)
    for event in result.events:
        yield f"{f'{next(numbers)}.' if _TIMED.match(event) else '':>3} {event}"
    if result.advice:
        yield from _wrapped(f"Hint: {result.advice}")
    yield from _files(result)


def _files(result: Result) -> Iterator[str]:
    named = {"Output": result.output, "Page": result.page, "Repeat": result.repeat}
    return (f"{name}: {text}" for name, text in named.items() if text)


def _wrapped(text: str) -> list[str]:
    return wrap(text, _COLUMNS, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)


def as_json(report: Report) -> bytes:
    """Encode the report as indented JSON."""
    return msgspec.json.format(msgspec.json.encode(_encodable(msgspec.to_builtins(report)))) + b"\n"


def _encodable(value: object) -> object:
    """Replace what UTF-8 cannot encode, such as the bytes of a file name in another encoding."""
    if isinstance(value, dict):
        return {key: _encodable(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_encodable(each) for each in value]
    return unicode(value) if isinstance(value, str) else value


def as_junit(report: Report) -> bytes:
    """Encode the report as JUnit XML. A rule that was not reached is skipped, and a failed start is an error."""
    tags = Counter(map(_junit_tag, report.rules))
    totals = {
        "tests": str(len(report.rules)),
        "failures": str(tags["failure"]),
        "errors": str(tags["error"]),
        "skipped": str(tags["skipped"]),
        "time": f"{report.duration_s:.3f}",
    }
    root = ElementTree.Element("testsuites", totals)
    suite = ElementTree.SubElement(root, "testsuite", totals, name="typed-raft grade")
    for result in report.rules:
        case = ElementTree.SubElement(
            suite, "testcase", classname="raft", name=result.rule, time=f"{result.duration_s:.3f}"
        )
        if tag := _junit_tag(result):
            detail = ElementTree.SubElement(case, tag, message=_xml_text(result.reason))
            detail.text = _xml_text("\n".join([f"{result.title} ({result.section})", *details(result)]))
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode", xml_declaration=False).encode() + b"\n"


def _junit_tag(result: Result) -> str:
    return {"passed": "", "failed": "failure"}.get(result.verdict, "error" if result.evidence else "skipped")


def _xml_text(text: str) -> str:
    return _NOT_IN_XML.sub("\ufffd", unicode(as_text(text)))
