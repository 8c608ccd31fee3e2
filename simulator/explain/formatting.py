"""Putting what was seen into lines: few of them, each behind its time, whatever texts strangers wrote."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from simulator.report.explanation import Explanation
from util.terminal import as_text

LINES_MAX: Final = 14
"""Whoever has more to tell has chosen badly: then the middle is left out."""
_TEXT_SHOWN: Final = 12
_LINE_SHOWN: Final = 220


class Step(NamedTuple):
    """Something that happened, in words; one without a time goes with the line before it."""

    at: float | None
    text: str


class Diagnosis(NamedTuple):
    """What explains a check: moments in order, and what is usually wrong then."""

    steps: Sequence[Step]
    guess: str = ""


def explanation(check: str, diagnosis: Diagnosis, zero: float) -> Explanation:
    """For people; `zero` is when the first request was due. What several have told is said once."""
    steps = shortened(tuple(dict.fromkeys(diagnosis.steps)), LINES_MAX, "more lines")
    return Explanation(check=check, events=tuple(_line(each, zero) for each in steps), guess=_one_line(diagnosis.guess))


def _line(step: Step, zero: float) -> str:
    time = " " * 8 if step.at is None else f"{step.at - zero:8.3f}"
    return f"{time}  {_one_line(step.text)}"


def _one_line(text: str) -> str:
    """What strangers wrote stays a text, and in its line."""
    line = as_text(text.expandtabs(4).replace("\n", "\\n"))
    return line if len(line) <= _LINE_SHOWN * 4 else f"{line[: _LINE_SHOWN * 4]}…"


def in_order(steps: Iterable[Step]) -> list[Step]:
    """By time; those that happened at once stay as they are, and those without a time behind the one before them."""
    timed: list[tuple[float, Step]] = []
    for step in steps:
        before = timed[-1][0] if timed else float("-inf")
        timed.append((before if step.at is None else step.at, step))
    return [step for _, step in sorted(timed, key=lambda each: each[0])]


def shortened(steps: Sequence[Step], most: int, what: str = "more like these") -> list[Step]:
    """The first and the last of them, and how many lie between."""
    if len(steps) <= most:
        return list(steps)
    first = most // 2
    last = most - first - 1
    left_out = len(steps) - first - last
    return [*steps[:first], Step(None, f"… {left_out:,} {what} …"), *steps[len(steps) - last :]]


def quoted(text: str) -> str:
    """A key or value as it can be found again: they are long, and differ from the first character on."""
    if not text:
        return "nothing"
    return f"'{text}'" if len(text) <= _TEXT_SHOWN else f"'{text[:8]}…'"


def truncated(text: str, most: int = _LINE_SHOWN) -> str:
    """A text that a stranger wrote, not at any length."""
    return text if len(text) <= most else f"{text[:most]}…"


def listed(names: Iterable[str]) -> str:
    """`0001, 0002 and 0003`; `nobody`."""
    several = list(names)
    if len(several) < 2:
        return "".join(several) or "nobody"
    return f"{', '.join(several[:-1])} and {several[-1]}"


def counted(count: int, what: str) -> str:
    """`1 message`, `2,000 messages`."""
    return f"{count:,} {what}" if count == 1 else f"{count:,} {what}s"
