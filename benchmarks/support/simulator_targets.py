"""Performance targets of the simulator benchmark, and their evaluation against measured runs."""

import math
import statistics
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Final, TypeAlias

import msgspec

from benchmarks.support.simulator_families import PARTS, Family, Part
from benchmarks.support.simulator_runs import FamilyRun, kills, milliseconds
from simulator.report.report import Report

MEDIAN_RATIO_MAX: Final = 1.3
P99_RATIO_MAX: Final = 2.0
MEDIAN_UNDER_LOSS_MS: Final = 5.0
LATENCY_MAX_MS: Final = 250.0
"""Maximum latency of any request when a follower is killed, in milliseconds."""

Runs: TypeAlias = Mapping[str, Sequence[Report]]
"""All runs of a family, by program name."""


class Verdict(msgspec.Struct, frozen=True, kw_only=True):
    """The result for one target (`bar`) of one family. `held` is None if the target was not evaluated."""

    family: str
    bar: str
    measured: str
    held: bool | None


def verdicts(family: Family, turns: Sequence[FamilyRun], parts: Collection[Part]) -> list[Verdict]:
    """Evaluate a family's runs against the targets of the selected parts and the targets common to all families."""
    runs = {name: [turn.run for turn in turns if turn.program == name] for name in ("floor", "replica")}
    found: list[Verdict] = []
    for part in PARTS:
        if part in family.parts and part in parts:
            found += _TARGETS[part](family, runs)
    return found + _common_targets(family, runs)


def _messages(family: Family, runs: Runs) -> list[Verdict]:
    assert family.messages_below is not None, f"{family.name} has no target for messages"
    totals = [run.traffic.total for run in runs["replica"]]
    verdict = Verdict(
        family=family.name,
        bar=f"messages below {family.messages_below:,}",
        measured=", ".join(f"{total:,}" for total in totals),
        held=max(totals) < family.messages_below if family.whole else None,
    )
    return [verdict]


def _latency(family: Family, runs: Runs) -> list[Verdict]:
    medians = {name: [run.answers.median_ms for run in of_one] for name, of_one in runs.items()}
    p99s = {name: [run.answers.p99_ms for run in of_one] for name, of_one in runs.items()}
    return [
        _compared(family, "median", medians, MEDIAN_RATIO_MAX),
        _compared(family, "p99", p99s, P99_RATIO_MAX),
    ]


def _compared(family: Family, what: str, measured: Mapping[str, Sequence[float]], ratio_max: float) -> Verdict:
    replica, floor = (statistics.median(measured[name]) for name in ("replica", "floor"))
    ratio = replica / floor if floor else math.inf
    return Verdict(
        family=family.name,
        bar=f"{what} at most {ratio_max:g} times the baseline's",
        measured=f"{replica:.2f} ms : {floor:.2f} ms = {ratio:.2f}",
        held=ratio <= ratio_max,
    )


def _loss(family: Family, runs: Runs) -> list[Verdict]:
    medians = [run.answers.median_ms for run in runs["replica"]]
    verdict = Verdict(
        family=family.name,
        bar=f"median below {milliseconds(MEDIAN_UNDER_LOSS_MS)} despite packet loss",
        measured=", ".join(f"{median:.2f} ms" for median in medians),
        held=max(medians) < MEDIAN_UNDER_LOSS_MS,
    )
    return [verdict]


def _failover(family: Family, runs: Runs) -> list[Verdict]:
    assert family.gap_max_ms is not None, f"{family.name} has no target for gaps"
    gaps = [math.inf if kill.took_ms is None else kill.took_ms for run in runs["replica"] for kill in kills(run)]
    without_kill = [run for run in runs["replica"] if not kills(run)]
    verdict = Verdict(
        family=family.name,
        bar=f"no gap above {milliseconds(family.gap_max_ms)} when the leader is killed",
        measured=_gaps(gaps, len(without_kill)),
        held=not without_kill and max(gaps) <= family.gap_max_ms,
    )
    return [verdict]


def _gaps(gaps: Sequence[float], without_kill: int) -> str:
    words = [f"worst {milliseconds(max(gaps))}, median {milliseconds(statistics.median(gaps))}"] if gaps else []
    words += [f"{without_kill} runs without a kill"] if without_kill else []
    return "; ".join(words)


def _follower(family: Family, runs: Runs) -> list[Verdict]:
    slowest = [run.answers.max_ms for run in runs["replica"]]
    verdict = Verdict(
        family=family.name,
        bar=f"no reply later than {milliseconds(LATENCY_MAX_MS)}",
        measured=", ".join(milliseconds(each) for each in slowest),
        held=max(slowest) <= LATENCY_MAX_MS,
    )
    return [verdict]


def _size(family: Family, runs: Runs) -> list[Verdict]:
    reigns = [len(run.leaders) for run in runs["replica"]]
    verdict = Verdict(
        family=family.name,
        bar="exactly one leader in the whole run",
        measured=", ".join(f"{count}" for count in reigns),
        held=all(count == 1 for count in reigns),
    )
    return [verdict]


_TARGETS: Final[Mapping[Part, Callable[[Family, Runs], list[Verdict]]]] = {
    "messages": _messages,
    "latency": _latency,
    "loss": _loss,
    "failover": _failover,
    "follower": _follower,
    "size": _size,
}


def _common_targets(family: Family, runs: Runs) -> list[Verdict]:
    """Evaluate the targets common to all families. The baseline's runs must pass too, but their counts are ignored."""
    excused = " except requests lost with the leader" if family.loses_its_leader else ""
    failures = [_failures(family, run) for run in runs["replica"]]
    duplicates = [run.requests.duplicates for run in runs["replica"]]
    passed = [run.passed for of_one in runs.values() for run in of_one]
    return [
        _none_of(family, f"no failures{excused}", failures),
        _none_of(family, "no duplicates", duplicates),
        Verdict(
            family=family.name,
            bar="every run passes all checks",
            measured=f"{sum(passed)} of {len(passed)}",
            held=all(passed),
        ),
    ]


def _failures(family: Family, run: Report) -> int:
    return run.failures - (run.requests.unanswered_killed if family.loses_its_leader else 0)


def _none_of(family: Family, bar: str, counts: Sequence[int]) -> Verdict:
    measured = ", ".join(f"{count}" for count in counts)
    return Verdict(family=family.name, bar=bar, measured=measured, held=not any(counts))


def table(results: Sequence[Verdict]) -> str:
    """Format the verdicts as a Markdown table with one row per target."""
    return "\n".join(_rows(results))


def _rows(results: Sequence[Verdict]) -> Iterator[str]:
    words = {True: "yes", False: "**no**", None: "not evaluated"}
    yield "| Family | Target | Measured | Met |"
    yield "|---|---|---|---|"
    for verdict in results:
        yield f"| {verdict.family} | {verdict.bar} | {verdict.measured} | {words[verdict.held]} |"


def summary(results: Sequence[Verdict]) -> str:
    """Return the summary line: the number of targets met, and the number not evaluated."""
    held = [verdict.held for verdict in results if verdict.held is not None]
    skipped = len(results) - len(held)
    note = f" Targets for messages need full-length runs: {skipped} not evaluated." if skipped else ""
    return f"{sum(held)} of {len(held)} targets met.{note}"
