"""The report of a run as plain data, which is rendered as text (module `text`) or JSON (`--json`)."""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from linearizability import Violation, check_with_cas
from simulator.network.network import NetworkCounts
from simulator.report.explanation import Explanation
from simulator.report.request_stats import RequestStats, count_requests
from simulator.report.stats import Benchmark, Latency, benchmarks_of, latency_of
from simulator.report.verdict import Check, run_checks, slowest_exit_ms
from simulator.run.notable_events import Entry
from simulator.run.run import Run
from simulator.scenarios.ids import NodeId
from util.json_output import to_json

SCHEMA_VERSION = 1


@dataclass(frozen=True, slots=True, kw_only=True)
class TrafficStats:
    """Counts of messages between replicas, taken at send time, and of the faults applied to them.

    `total` counts them all, and `by_type` those of each type. `to_gone` counts those for a process that had ended, and
    `network` those that a fault has hit. `hostile` counts the forged datagrams that the simulator sent, and
    `answers_to_hostile` the replies to their made-up senders.
    """

    total: int
    by_type: dict[str, int]
    to_gone: int
    network: NetworkCounts
    hostile: int
    answers_to_hostile: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicaStats:
    """Statistics of one replica, from its last process if it was restarted; unknown values are None.

    `name` is its ID, and `term` and `commit_index` are the highest in its messages. `cpu_s` is its CPU time, of
    which it used `ready_cpu_ms` before its hello. `memory_peak_kb` is its highest resident memory, and `restarts`
    counts its earlier processes.
    """

    name: NodeId
    state: str
    """`ended`, `killed` (by an event), `died`, `lost` (another replica sent it a message before its hello), or
    `waiting` (it was never started).
    """
    ready_ms: float | None
    """Milliseconds from process start to hello."""
    ready_cpu_ms: float | None
    cpu_s: float | None
    memory_peak_kb: int | None
    exit_code: int | None
    """Negative after a signal."""
    exit_ms: float | None
    """Milliseconds from SIGTERM to exit."""
    last_words: str
    """The last lines of output, if the process exited with an error; otherwise empty."""
    term: int | None
    commit_index: int | None
    restarts: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Leadership:
    """Start of a leadership: a replica first named itself as leader `at` seconds after the first request.

    `leader` is its ID, and `term` is None if its messages show none.
    """

    leader: NodeId
    term: int | None
    at: float


@dataclass(frozen=True, slots=True, kw_only=True)
class FailoverStats:
    """One loss of the leader; `took_ms` is the time until clients were served again, or None if they never were.

    `leader` is its ID, and `at` the time of the fault.
    """

    leader: NodeId
    cause: str
    """`killed`, `paused` or `cut off`."""
    at: float
    took_ms: float | None
    """The time from the fault to the first `ok` for a request that was sent after it. So it includes the pause between
    two requests.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """Complete results of one run. All `at` times are seconds since the first request.

    `program` has run `scenario` with `seed` for `duration_s` seconds, and has `passed` if all `checks` held. `requests`
    counts what the clients sent, and `traffic` what the replicas sent each other. `replicas` has the last process of
    each replica, `leaders` those that named themselves as leader, and `failovers` the lost leaders.
    """

    scenario: str
    program: str
    seed: int
    ignored: tuple[str, ...]
    """Unknown top-level configuration fields, each with the known field that it resembles."""
    passed: bool
    too_busy: str
    """Reason why the failed checks are inconclusive (the machine was overloaded); otherwise empty."""
    checks: tuple[Check, ...]
    benchmarks: tuple[Benchmark, ...]
    """The graded figures. Latency is in seconds."""
    requests: RequestStats
    failures: int
    """Number of `fail` replies plus unanswered requests."""
    answers: Latency
    """Latency from each attempt to its reply, including redirects."""
    served: Latency
    """Latency from a request's first attempt to its `ok`, across redirects and retries."""
    traffic: TrafficStats
    replicas: tuple[ReplicaStats, ...]
    leaders: tuple[Leadership, ...]
    failovers: tuple[FailoverStats, ...]
    ready_ms_max: float
    """The longest time that a replica took to send its hello."""
    exit_ms_max: float
    """The longest time that a replica took to exit after SIGTERM."""
    duration_s: float
    incorrect: tuple[Entry, ...]
    """The first incorrect responses, at most 20."""
    violation: Violation | None
    """The key, the explanation and the operations of a history that is not linearizable."""
    journal: tuple[Entry, ...]
    """The notable events."""
    trail: str
    """Directory of the run's trails; empty if they were not kept."""
    explanations: tuple[Explanation, ...] = ()
    """Explanations of the failed checks, each with the events that led to it."""

    @property
    def not_checked(self) -> tuple[str, ...]:
        """The names of the checks that apply to this run, but had no evidence or stayed undecided."""
        return tuple(each.name for each in self.checks if each.applies and not each.examined)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportFile:
    """Top-level object of the file that `--json` writes.

    `version` is that of this format, and `passed` is True if all `runs` have passed.
    """

    version: int
    passed: bool
    runs: tuple[Report, ...]


def make_report(run: Run, scenario: str, program: str, ignored: tuple[str, ...] = ()) -> Report:
    """Build the report of a finished run whose replicas have exited; `ignored` lists unknown configuration fields."""
    requests = count_requests(run)
    found = check_with_cas(run.clients.history(), zero_s=run.config.start_wait)
    checks = run_checks(run, requests, found)
    answers = latency_of(run.clients.answers.latencies_s)
    replicas = _replicas(run)
    return Report(
        scenario=scenario,
        program=program,
        seed=run.seed,
        ignored=ignored,
        passed=all(each.held for each in checks),
        too_busy=run.scheduling_delay.excuse(
            [each.name for each in checks if not each.held],
            run.ended_at or 0.0,
            sum(each.cpu_s for each in replicas if each.cpu_s is not None),
        ),
        checks=checks,
        benchmarks=benchmarks_of(
            run.config.tests.benchmarks,
            total_msgs=run.router.traffic.total,
            failures=requests.failures,
            duplicates=requests.duplicates,
            median_latency_s=answers.median_ms / 1000 if answers.count else None,
        ),
        requests=requests,
        failures=requests.failures,
        answers=answers,
        served=latency_of(_served_s(run)),
        traffic=_traffic(run),
        replicas=replicas,
        leaders=_leaders(run),
        failovers=_failovers(run),
        ready_ms_max=max((each.ready_ms for each in replicas if each.ready_ms is not None), default=0.0),
        exit_ms_max=slowest_exit_ms(run),
        duration_s=run.ended_at or 0.0,
        incorrect=tuple(run.violations.incorrect_shown),
        violation=found if isinstance(found, Violation) else None,
        journal=tuple(run.journal.entries),
        trail="",
    )


def with_check(report: Report, more: Check) -> Report:
    """Return a copy of the report with one more check, and the overall verdict updated."""
    return replace(
        report,
        checks=(*report.checks, more),
        passed=report.passed and more.held,
        too_busy=report.too_busy if more.held else "",
    )


def encode_reports(reports: Iterable[Report]) -> bytes:
    """Encode reports in the documented format of `--json`."""
    runs = tuple(reports)
    file = ReportFile(version=SCHEMA_VERSION, passed=all(run.passed for run in runs), runs=runs)
    return to_json(file, indent=2) + b"\n"


def _served_s(run: Run) -> Iterable[float]:
    for request in run.clients.requests:
        if request.answered_at is not None:
            yield request.answered_at - request.asked_at


def _traffic(run: Run) -> TrafficStats:
    traffic = run.router.traffic
    return TrafficStats(
        total=traffic.total,
        by_type=dict(traffic.by_type.most_common()),
        to_gone=traffic.to_gone,
        network=run.network.counts,
        hostile=run.hostile_stream.sent,
        answers_to_hostile=run.answers_to_outsiders,
    )


def _replicas(run: Run) -> tuple[ReplicaStats, ...]:
    figures = []
    for replica in run.cluster.replicas.values():
        how = replica.exit
        figures.append(
            ReplicaStats(
                name=replica.name,
                state=replica.state.value,
                ready_ms=None if replica.ready_s is None else replica.ready_s * 1000,
                ready_cpu_ms=None if replica.ready_cpu_s is None else replica.ready_cpu_s * 1000,
                cpu_s=how.cpu_s if how is not None else None,
                memory_peak_kb=how.memory_peak_kb if how is not None else None,
                exit_code=how.code if how is not None else None,
                exit_ms=how.took_ms if how is not None else None,
                last_words=how.last_words if how is not None and how.code not in {0, -15} else "",
                term=replica.term,
                commit_index=replica.commit_index,
                restarts=replica.incarnation - 1,
            )
        )
    return tuple(figures)


def _leaders(run: Run) -> tuple[Leadership, ...]:
    zero = run.config.start_wait
    return tuple(
        Leadership(leader=leader_term.leader, term=leader_term.term, at=leader_term.at - zero)
        for leader_term in run.cluster.leader_terms
    )


def _failovers(run: Run) -> tuple[FailoverStats, ...]:
    return tuple(
        FailoverStats(
            leader=failover.leader,
            cause=failover.cause,
            at=failover.at - run.config.start_wait,
            took_ms=None if failover.took_s is None else failover.took_s * 1000,
        )
        for failover in run.failovers.all
    )
