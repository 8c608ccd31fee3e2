"""Text rendering of reports: the full report of one run, and the summary lines and table for several."""

from collections.abc import Iterable, Iterator, Sequence
from textwrap import wrap
from typing import Final

from simulator.report.explanation import Explanation
from simulator.report.report import ReplicaStats, Report
from simulator.report.rule_titles import heading
from simulator.report.stats import Benchmark, Latency
from util.program_name import command, quoted
from util.tables import ALL_BUT_FIRST, aligned
from util.wording import counted

_INDENT: Final = "  "
_JOURNAL_SHOWN: Final = 60
_ALIKE_SHOWN: Final = 5
_INCORRECT: Final = "incorrect: "
_COLUMNS_MAX: Final = 118
"""Maximum width in columns of an explanation's lines, before the section's indentation is added."""
_COLUMNS: Final = (
    "scenario",
    "held",
    "msgs",
    "fail",
    "unanswered",
    "at killed",
    "unasked",
    "duplicates",
    "median ms",
    "p99 ms",
    "failover ms",
    "tiers",
)


def full_text(report: Report) -> str:
    """Render the full report of one run, with the verdict in the first and last lines."""
    return "\n".join(_full_lines(report)) + "\n"


def summary_line(report: Report) -> str:
    """Render a one-line summary of a run; further lines name failed and unmade checks, and a failed run's trail."""
    verdict = "held  " if report.passed else "BUSY  " if report.too_busy else "FAILED"
    answers = report.answers
    figures = (
        f"{report.traffic.total:6d} msgs  {report.failures:3d} failures  {report.requests.duplicates:2d} duplicates  "
        f"median {_ms(answers, answers.median_ms, 6)}  p99 {_ms(answers, answers.p99_ms, 8)}"
    )
    line = f"{verdict}  {report.scenario:<26} seed {report.seed:<11}{figures}"
    broken = [f"{heading(check.name)}: {check.detail}" for check in report.checks if not check.held]
    broken += [report.too_busy] if report.too_busy else []
    trail = [f"trail: {report.trail}"] if broken and report.trail else []
    not_checked = [f"not checked: {heading(name)}" for name in report.not_checked]
    return "\n        ".join([line, *broken, *not_checked, *trail])


def summary_table(reports: Sequence[Report]) -> str:
    """Render a table of several runs with one row per scenario, followed by the overall verdict."""
    names = dict.fromkeys(report.scenario for report in reports)
    rows = [_row(name, [report for report in reports if report.scenario == name]) for name in names]
    busy = sum(bool(report.too_busy) for report in reports)
    broken = sum(not report.passed for report in reports) - busy
    not_checked = sum(len(report.not_checked) for report in reports)
    counts = ((broken, "did not hold"), (busy, "on a machine too busy to judge"))
    verdict = ", ".join(f"{count} {what}" for count, what in counts if count) or all_held(not_checked)
    return "\n".join((*aligned([_COLUMNS, *rows], right=ALL_BUT_FIRST), f"{len(reports)} runs: {verdict}.\n"))


def _row(scenario: str, reports: Sequence[Report]) -> tuple[str, ...]:
    """Build a scenario's table row: the worst value of each metric over its runs, and the tiers of the passed runs."""
    failovers = [each.took_ms for report in reports for each in report.failovers]
    known = [took for took in failovers if took is not None]
    never = len(failovers) - len(known)
    answers = [report.answers for report in reports if report.answers.count]
    held = [report for report in reports if report.passed]
    tiers = [each.tier for report in held for each in report.benchmarks if each.tier is not None]
    return (
        scenario,
        f"{len(held)}/{len(reports)}",
        str(max(report.traffic.total for report in reports)),
        str(max(report.requests.fails for report in reports)),
        str(max(report.requests.unanswered_other for report in reports)),
        str(max(report.requests.unanswered_killed for report in reports)),
        str(max(report.requests.unasked for report in reports)),
        str(max(report.requests.duplicates for report in reports)),
        _worst((each.median_ms for each in answers), 2),
        _worst((each.p99_ms for each in answers), 1),
        (f"{max(known):.0f}" if known else "-") + (f" +{never} never" if never else ""),
        " ".join(f"{tiers.count(tier)} {tier}" for tier in dict.fromkeys(tiers)) or "-",
    )


def _worst(latencies_ms: Iterable[float], digits: int) -> str:
    worst = max(latencies_ms, default=None)
    return "none" if worst is None else f"{worst:.{digits}f}"


def _ms(latency: Latency, value_ms: float, width: int) -> str:
    """Format a latency value at a fixed width, or 'none' at the same width if there are no samples."""
    return f"{value_ms:{width}.2f} ms" if latency.count else "none".rjust(width + 3)


def _full_lines(report: Report) -> Iterator[str]:
    yield f"{report.scenario}: {_verdict(report)}"
    yield f"{_INDENT}program {report.program}, seed {report.seed}, {report.duration_s:.1f} s"
    for field in report.ignored:
        yield f"{_INDENT}ignored: {field}"
    yield from section("What happened (seconds from the first request)", _journal(report))
    yield from section("Checks", _checks(report))
    yield from section("Requests", _requests(report))
    yield from section("Latency", _latencies(report))
    yield from section("Messages between replicas", _messages(report))
    yield from section("Tiers", (_benchmark(each) for each in report.benchmarks))
    yield from section("Leaders, in order", _leaders(report))
    yield from section("Failovers", _failovers(report))
    yield from section("Replicas", _replicas(report))
    if report.trail:
        yield from section("Trail", _trail(report))
    yield f"Verdict: {_verdict(report)}"


def _trail(report: Report) -> Iterator[str]:
    """Yield the trail directory and, if a check failed, the command that summarizes it."""
    yield report.trail
    if not all(check.held for check in report.checks):
        yield f"{command()} audit summary {quoted(report.trail)}    # overview; see also audit timeline and audit page"


def section(title: str, lines: Iterable[str]) -> Iterator[str]:
    """Yield a title and its indented lines; nothing if there are no lines."""
    shown = list(lines)
    if shown:
        yield f"{title}:"
        for line in shown:
            yield from (_INDENT + part for part in line.splitlines())


def all_held(not_checked: int, where: str = "") -> str:
    """Return the verdict on runs in which no check failed, with the number of checks that were not made."""
    return f"all held{where}" + (f", apart from {counted(not_checked, 'check')} not made" if not_checked else "")


def _verdict(report: Report) -> str:
    broken = [heading(check.name) for check in report.checks if not check.held]
    if report.too_busy:
        return f"{report.too_busy} ({', '.join(broken)})"
    return f"DID NOT HOLD ({', '.join(broken)})" if broken else all_held(len(report.not_checked))


def _journal(report: Report) -> Iterator[str]:
    """Yield journal lines, collapsing long runs of incorrect responses, which are summarized under the checks."""
    alike = 0
    for entry in report.journal[:_JOURNAL_SHOWN]:
        alike = alike + 1 if entry.text.startswith(_INCORRECT) else 0
        if alike <= _ALIKE_SHOWN:
            yield f"{entry.at:8.3f}  {entry.text}"
        elif alike == _ALIKE_SHOWN + 1:
            yield f"{entry.at:8.3f}  ... and more like these"
    if len(report.journal) > _JOURNAL_SHOWN:
        yield f"and {len(report.journal) - _JOURNAL_SHOWN} more"


def _checks(report: Report) -> Iterator[str]:
    explained = {each.check: each for each in report.explanations}
    for check in report.checks:
        if check.applies:
            yield f"{check.label('ok')}  {heading(check.name)}: {check.detail}"
        if check.name in explained:
            yield from _explanation(explained[check.name])


def _explanation(explanation: Explanation) -> Iterator[str]:
    """Yield an explanation's lines, wrapped so that the timestamps form their own column."""
    beside = " " * 18
    for line in explanation.events:
        yield from wrap(line, _COLUMNS_MAX, initial_indent=" " * 8, subsequent_indent=beside)
    for line in explanation.lines[len(explanation.events) :]:
        yield from wrap(line, _COLUMNS_MAX, initial_indent=beside, subsequent_indent=beside)


def _requests(report: Report) -> Iterator[str]:
    requests = report.requests
    of_all = f" of {requests.sent + requests.unasked}" if requests.unasked else ""
    yield (
        f"{requests.sent}{of_all} sent: {requests.gets_answered} of {requests.gets} gets "
        f"and {requests.puts_answered} of {requests.puts} puts answered"
    )
    twice = f"; {requests.repeats} were sent twice" if requests.repeats else ""
    yield f"answers: {requests.ok} ok, {requests.redirects} redirect, {requests.fails} fail{twice}"
    unasked = f", {requests.unasked} never sent because no replica was alive" if requests.unasked else ""
    yield (
        f"failures {report.failures}: {requests.fails} fail answers, {requests.unanswered_killed} unanswered at a "
        f"replica that was killed or restarted, {requests.unanswered_other} unanswered otherwise{unasked}"
    )


def _latencies(report: Report) -> Iterator[str]:
    yield _latency("every answer", report.answers)
    yield _latency("request until done", report.served)


def _latency(name: str, latency: Latency) -> str:
    if not latency.count:
        return f"{name:<19} none"
    return (
        f"{name:<19} median {latency.median_ms:.2f} ms, p90 {latency.p90_ms:.2f} ms, "
        f"p99 {latency.p99_ms:.2f} ms, worst {latency.max_ms:.2f} ms ({latency.count})"
    )


def _messages(report: Report) -> Iterator[str]:
    traffic = report.traffic
    by_type = ", ".join(f"{kind} {count}" for kind, count in traffic.by_type.items())
    yield f"{traffic.total}{': ' + by_type if by_type else ''}"
    network = traffic.network
    fates = {
        "dropped": network.dropped,
        "lost to a partition": network.partitioned,
        "to replicas that were not running": traffic.to_gone,
        "duplicated": network.duplicated,
        "delayed": network.delayed,
        "reordered": network.reordered,
        "corrupted": network.corrupted,
        "hostile datagrams sent": traffic.hostile,
        "answers to hostile datagrams": traffic.answers_to_hostile,
    }
    done = ", ".join(f"{count} {fate}" for fate, count in fates.items() if count)
    if done:
        yield done


def _benchmark(benchmark: Benchmark) -> str:
    value = _measured(benchmark)
    if benchmark.thresholds is None:
        return f"{benchmark.name:<15} {value}"
    limits = " / ".join(f"{each:g}" for each in benchmark.thresholds)
    return f"{benchmark.name:<15} {value}: {benchmark.tier} (bonus / full / partial up to {limits})"


def _measured(benchmark: Benchmark) -> str:
    if benchmark.value is None:
        return "none"
    return f"{benchmark.value * 1000:.2f} ms" if benchmark.name == "median_latency" else f"{benchmark.value:g}"


def _leaders(report: Report) -> Iterator[str]:
    for each in report.leaders:
        term = "" if each.term is None else f" in term {each.term}"
        yield f"{each.at:8.3f}  {each.leader}{term}"


def _failovers(report: Report) -> Iterator[str]:
    for each in report.failovers:
        served = "never served again" if each.took_ms is None else f"served again after {each.took_ms:.0f} ms"
        yield f"{each.at:8.3f}  {each.leader} was {each.cause}: {served}"


def _replicas(report: Report) -> Iterator[str]:
    for each in report.replicas:
        yield f"{each.name}  {each.state:<8} {', '.join(_replica_stats(each))}"
        if each.last_words:
            yield "\n".join(f"      | {line}" for line in each.last_words.splitlines())


def _replica_stats(replica: ReplicaStats) -> Iterator[str]:
    """Yield the known statistics of a replica; a replica in virtual time has no process statistics."""
    ready = "never ready" if replica.ready_ms is None else f"ready {replica.ready_ms:.0f} ms"
    yield ready + ("" if replica.ready_cpu_ms is None else f" ({replica.ready_cpu_ms:.0f} ms cpu)")
    if replica.cpu_s is not None:
        yield f"cpu {replica.cpu_s:.2f} s"
    if replica.memory_peak_kb is not None:
        yield f"memory {replica.memory_peak_kb / 1024:.0f} MB"
    if replica.exit_code is not None:
        yield f"exit {replica.exit_code}" + ("" if replica.exit_ms is None else f" after {replica.exit_ms:.0f} ms")
    if replica.restarts:
        yield f"restarts {replica.restarts}"
