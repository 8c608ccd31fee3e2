"""Rendering of the network summary as sections of text."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from audit.summary.network import NetworkSummary
from audit.summary.table import latency_line, table
from audit.timeline.text import Painter, one_line
from trail.network.events import HINT_PREFIX

_TRACEBACKS_SHOWN: Final = 3
_WRONG_SHOWN: Final = 10
_RETRIED_SHOWN: Final = 5
_RED: Final = 31
_LOSSES: Final = ("dropped", "cut off", "to nobody", "before hello")
_FATES: Final = ("delivered", *_LOSSES, "under way")
_FATE_LABELS: Final = {"to nobody": "receiver down", "under way": "never arrived"}

Sections = Iterator[tuple[str, Sequence[str]]]
"""Report sections, each a title with its lines."""


def first_sections(seen: NetworkSummary, painter: Painter) -> Sections:
    """Yield the sections that open the report: tracebacks, failed checks and incorrect replies, if there are any."""
    if seen.tracebacks:
        yield "Crash output", list(_tracebacks(seen))
    if seen.broken:
        yield "Failed checks", list(_broken(seen, painter))
    if seen.wrong:
        yield "Wrong replies", list(_wrong(seen))


def network_only_sections(seen: NetworkSummary) -> Sections:
    """Yield the request, message and output sections for a run whose replicas wrote no trails."""
    yield "Client requests", list(_requests(seen))
    yield "Messages between replicas", list(_messages(seen))
    yield "Printed lines", list(_printed(seen))


def last_sections(seen: NetworkSummary) -> Sections:
    """Yield the sections that supplement the replicas' own trails: network losses and printed output."""
    lost = sum(seen.messages.values(), Counter[str]())
    reasons = [f"{lost[fate]} {_FATE_LABELS.get(fate, fate)}" for fate in _LOSSES if lost[fate]]
    yield "Lost by the network", [", ".join(reasons) or "nothing"]
    if seen.printed:
        yield "Printed lines", list(_printed(seen))


def _tracebacks(seen: NetworkSummary) -> Iterator[str]:
    for each in seen.tracebacks[:_TRACEBACKS_SHOWN]:
        yield f"{each.node} at {each.at_s:.3f} s ({each.place}):"
        yield from (f"  {one_line(line)}" for line in each.lines)
    if len(seen.tracebacks) > _TRACEBACKS_SHOWN:
        yield f"and {len(seen.tracebacks) - _TRACEBACKS_SHOWN} more"


def _broken(seen: NetworkSummary, painter: Painter) -> Iterator[str]:
    for check in seen.broken:
        yield painter.painted(f"WRONG  {one_line(check.name)}: {one_line(check.detail)}", _RED)
        for line in map(one_line, check.explanation):
            yield f"Hint:  {line.removeprefix(HINT_PREFIX)}" if line.startswith(HINT_PREFIX) else line


def _wrong(seen: NetworkSummary) -> Iterator[str]:
    for each in seen.wrong[:_WRONG_SHOWN]:
        yield one_line(f"{each.at_s:9.3f} s  {each.node}  {each.MID}: {each.verdict}")
    count = sum(asked.wrong for asked in seen.requests.values())
    if count > _WRONG_SHOWN:
        yield f"and {count - _WRONG_SHOWN} more"


def _requests(seen: NetworkSummary) -> Iterator[str]:
    if not seen.requests:
        yield "none"
        return
    rows = [["replica", "requests", "ok", "redirect", "fail", "wrong", "no reply"]]
    for name, asked in seen.requests.items():
        answers = (asked.answers[kind] for kind in ("ok", "redirect", "fail"))
        rows.append([name, *map(str, (asked.requests, *answers, asked.wrong, asked.open))])
    yield from table(rows)
    if seen.answered is not None:
        yield latency_line("all", seen.answered, "from the first attempt")
    if seen.wandered:
        longest = sorted(seen.wandered.items(), key=lambda each: -each[1])[:_RETRIED_SHOWN]
        named = ", ".join(f"{first} ({count})" for first, count in longest)
        yield f"{len(seen.wandered)} needed several attempts; the most: {named}"


def _messages(seen: NetworkSummary) -> Iterator[str]:
    if not seen.messages:
        yield "none"
        return
    fates = [fate for fate in _FATES if any(each[fate] for each in seen.messages.values())]
    everything = sum(seen.messages.values(), Counter[str]())
    rows = [*((one_line(kind), each) for kind, each in seen.messages.items()), ("all", everything)]
    yield from table(
        [
            ["type", "sent", *(_FATE_LABELS.get(fate, fate) for fate in fates)],
            *([name, str(each.total()), *(str(each[fate]) for fate in fates)] for name, each in rows),
        ]
    )


def _printed(seen: NetworkSummary) -> Iterator[str]:
    if not seen.printed:
        yield "none"
        return
    yield from table(
        [
            ["replica", "stdout", "stderr"],
            *([name, str(lines.out), str(lines.err)] for name, lines in seen.printed.items()),
        ]
    )
