"""Formatting of a diagnosis as a few timestamped lines, with text from third-party replicas escaped and truncated."""

import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from simulator.report.explanation import Explanation
from util.terminal import as_text

LINES_MAX: Final = 14
"""Maximum number of lines in an explanation; the middle of a longer one is omitted."""
GUESS: Final = "Guess: "
"""Marks the part of a hint that the messages do not prove."""
_TEXT_SHOWN: Final = 12
_LINE_SHOWN: Final = 220


class Step(NamedTuple):
    """One line of a diagnosis; a step without a time belongs to the preceding step."""

    at: float | None
    text: str


class Diagnosis(NamedTuple):
    """Diagnosis of a failed check: the relevant events in order, and the likely cause."""

    steps: Sequence[Step]
    guess: str = ""


def hint(facts: Iterable[str], guess: str) -> str:
    """Join sentences about what was seen, and a guess, which is marked as one."""
    return " ".join([*facts, *[GUESS + guess[:1].upper() + guess[1:].rstrip()] * bool(guess)])


def explanation(check: str, diagnosis: Diagnosis, zero: float, lines_max: int = LINES_MAX) -> Explanation:
    """Format a diagnosis for the report, dropping duplicate steps; times become relative to `zero`, the first
    request.
    """
    steps = shortened(tuple(dict.fromkeys(diagnosis.steps)), lines_max, "more lines")
    return Explanation(check=check, events=tuple(_line(each, zero) for each in steps), guess=_one_line(diagnosis.guess))


def _line(step: Step, zero: float) -> str:
    time = " " * 8 if step.at is None else f"{step.at - zero:8.3f}"
    return f"{time}  {_one_line(step.text)}"


def _one_line(text: str) -> str:
    """Escape newlines and control characters in untrusted text, and limit its length."""
    line = as_text(text.expandtabs(4).replace("\n", "\\n"))
    return line if len(line) <= _LINE_SHOWN * 5 else f"{line[: _LINE_SHOWN * 5]}…"


def in_order(steps: Iterable[Step]) -> list[Step]:
    """Sort steps by time, stably; a step without a time stays after its predecessor."""
    timed: list[tuple[float, Step]] = []
    for step in steps:
        before = timed[-1][0] if timed else float("-inf")
        timed.append((before if step.at is None else step.at, step))
    return [step for _, step in sorted(timed, key=lambda each: each[0])]


def shortened(steps: Sequence[Step], most: int, what: str = "more like these") -> list[Step]:
    """Limit steps to `most` by replacing the middle ones with a line that counts them."""
    if len(steps) <= most:
        return list(steps)
    first = most // 2
    last = most - first - 1
    left_out = len(steps) - first - last
    return [*steps[:first], Step(None, f"… {left_out:,} {what} …"), *steps[len(steps) - last :]]


def quoted(text: str) -> str:
    """Quote a key or value; a long one is cut to 8 characters, which identify it because it is random."""
    if not text:
        return "nothing"
    return f"'{text}'" if len(text) <= _TEXT_SHOWN else f"'{text[:8]}…'"


def truncated(text: str, most: int = _LINE_SHOWN) -> str:
    """Cut untrusted text to `most` characters, adding an ellipsis."""
    return text if len(text) <= most else f"{text[:most]}…"


def abridged(message: bytes) -> str:
    """Quote a message. Of a long one, shorten the strings and arrays first, so that its terms and indexes remain."""
    text = message.decode(errors="replace")
    if len(text) > _LINE_SHOWN:
        with suppress(ValueError, RecursionError):
            text = json.dumps(_abridged(json.loads(text)), ensure_ascii=False).encode(errors="replace").decode()
    return truncated(text)


def _abridged(value: object) -> object:
    match value:
        case dict():
            return {name: _abridged(each) for name, each in value.items()}
        case list() if len(json.dumps(value)) > 2 * _TEXT_SHOWN:
            return [f"… {len(value):,} omitted"]
        case str():
            return truncated(value, 2 * _TEXT_SHOWN)
        case _:
            return value


def listed(names: Iterable[str]) -> str:
    """Join names as in `0001, 0002 and 0003`; an empty list gives `no replica`."""
    several = list(names)
    if len(several) < 2:
        return "".join(several) or "no replica"
    return f"{', '.join(several[:-1])} and {several[-1]}"
