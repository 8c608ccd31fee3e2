"""The final text report of a campaign: the verdict, statistics, and a command that reproduces each failure."""

from collections.abc import Iterator
from typing import Final

from simulator.explore.campaign.coverage import Coverage
from simulator.explore.campaign.summary import CampaignReport, Failure
from simulator.report.rule_titles import heading
from simulator.report.text import all_held, section
from util.tables import aligned
from util.wording import counted

FAILURES_SHOWN: Final = 10
_INDENT: Final = "  "
_HOUR_S: Final = 3600


def closing_text(report: CampaignReport) -> str:
    """Format the complete report, with the verdict on its first and last lines."""
    return "\n".join(_lines(report)) + "\n"


def status_line(*, seeds: int, wall_s: float, virtual_s: float, failures: int) -> str:
    """Format a campaign's rate, simulated time and failure count as one line."""
    rate = seeds / wall_s if wall_s else 0.0
    return f"{rate:.1f} seeds/s, {virtual_s / _HOUR_S:.2f} virtual hours, {counted(failures, 'failure')}"


def _lines(report: CampaignReport) -> Iterator[str]:
    yield f"{_seeds(report)}: {_verdict(report)}"
    yield from section("Statistics", _statistics(report))
    if report.end != "stopped at the first failure":  # the failure is what the user asked for
        yield from section("Faults injected", _counts(report.faults))
        yield from section("Scenarios by cluster size", _counts(report.replicas))
        yield from _coverage(report.coverage)
    yield from section("Not checked", _not_checked(report))
    yield from section("Failures", _failures(report))
    yield f"Verdict: {_verdict(report)}"


def _seeds(report: CampaignReport) -> str:
    if not report.seeds:
        return f"{report.scenario} ({report.end})"
    if report.situation is not None:
        return f"{report.scenario}, seeds of {report.situation} from {report.first_seed} ({report.end})"
    last = report.first_seed + report.seeds - 1
    return f"{report.scenario}, seeds {report.first_seed} to {last} ({report.end})"


def _verdict(report: CampaignReport) -> str:
    if report.failures:
        return f"DID NOT HOLD in {report.failures:,} of {counted(report.seeds, 'seed')}"
    if not report.seeds:
        return "no seed was run"
    return all_held(sum(each.seeds for each in report.not_checked), f" in {counted(report.seeds, 'seed')}")


def _not_checked(report: CampaignReport) -> Iterator[str]:
    for each in report.not_checked:
        yield f"{heading(each.name)}: in {counted(each.seeds, 'seed')}, first in seed {each.first_seed}"


def _statistics(report: CampaignReport) -> Iterator[str]:
    yield (
        f"{report.seeds:,} seeds in {report.wall_s:.1f} s, {report.seeds_per_s:.1f} a second; "
        f"{counted(report.failures, 'failure')}"
    )
    yield (
        f"{report.virtual_s / _HOUR_S:.2f} virtual hours in {report.cpu_s:.1f} s of processor time: "
        f"{report.virtual_per_cpu:.1f} times faster than real time per core"
    )
    yield f"{report.steps:,} messages processed by actors"


def _counts(counts: dict[str, int]) -> Iterator[str]:
    return aligned([(name, f"{count:>12,}") for name, count in counts.items()])


def _coverage(found: Coverage) -> Iterator[str]:
    total = len(found.exercised) + len(found.never)
    title = f"Branches of the actors: {len(found.exercised)} of {total} exercised, {len(found.never)} never"
    yield from section(title, _counts({each.event: each.count for each in found.exercised}))
    never = aligned([(each.event, each.remark or each.place) for each in found.never])
    yield from section("Never exercised", never)
    unknown = _counts({each.event: each.count for each in found.unknown})
    yield from section("Logged, but not found in the source", unknown)


def _failures(report: CampaignReport) -> Iterator[str]:
    for failure in report.failed[:FAILURES_SHOWN]:
        yield from _failure(failure)
    hidden = report.failures - FAILURES_SHOWN
    if hidden > 0:
        yield f"and {hidden:,} more; --json has the first {len(report.failed)}"


def _failure(failure: Failure) -> Iterator[str]:
    yield f"seed {failure.seed}, {failure.replicas} replicas, {failure.checker}: {failure.title} [{failure.rule_id}]"
    yield f"{_INDENT}{failure.sentence}"
    more = f", and {counted(len(failure.others), 'finding')} more" if failure.others else ""
    yield f"{_INDENT}{failure.at:.3f} s after the first request, at step {failure.step:,}{more}"
    yield f"{_INDENT}reproduce: {failure.reproduce}    (add --trails runs to inspect it in the debugger)"
    yield f"{_INDENT}shrink:    {failure.shrink}"
