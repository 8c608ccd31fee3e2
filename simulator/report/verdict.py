"""Pass/fail checks of a finished run: the requirements of the simulator protocol, plus this simulator's own."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from linearizability import Undecided, Violation
from simulator.network.cluster import Replica, State
from simulator.report.request_stats import RequestStats
from simulator.run.run import Run
from simulator.scenarios.ids import NodeId

_LATE_S: Final = 0.01
"""Seconds after the first request from which the first leader counts as late."""

ENDS_ON_SIGTERM: Final = "replicas end on SIGTERM"

_NO_REPLY: Final = "no get or put got a reply"
_NO_PUTS: Final = "Redis clients send no put"


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """Result of one pass/fail check of a run.

    `name` is listed in `docs/reports.md`, and `held` is False if the check has failed.
    """

    name: str
    held: bool
    detail: str
    """The observed value and the allowed limit, as text."""
    examined: bool = True
    """False if the run gave no evidence. Such a check does not fail the run, so `held` is True."""
    applies: bool = True
    """False if no run of this kind can give evidence. Only the JSON report lists such a check."""

    def given(self, evidence: object, otherwise: str) -> Check:
        """Return this check if it failed or `evidence` is true; else mark it as not checked, for the given reason."""
        return self if evidence or not self.held else replace(self, examined=False, detail=otherwise)

    def label(self, if_held: str) -> str:
        """Return the result as a report prints it before the check's name."""
        return f"{if_held if self.held else 'BROKEN':<6}" if self.examined else "not checked"


def run_checks(run: Run, figures: RequestStats, violation: Violation | Undecided | None) -> tuple[Check, ...]:
    """Evaluate all checks on a finished run whose replicas have exited."""
    return (*_answers(run, figures, violation), *_replicas(run), *_state(run, figures), *_traffic(run))


def _answers(run: Run, figures: RequestStats, violation: Violation | Undecided | None) -> Iterator[Check]:
    incorrect = run.violations.incorrect
    first = f"; the first: {run.violations.incorrect_shown[0].text}" if incorrect else ""
    replies = figures.ok + figures.redirects + figures.fails
    correct = Check(name="no incorrect response", held=incorrect == 0, detail=f"{incorrect}{first}")
    yield correct.given(replies, _NO_REPLY)
    explanation = "every key behaves as one register" if violation is None else violation.explanation
    linearizable = Check(name="history linearizable", held=not isinstance(violation, Violation), detail=explanation)
    has_result = any(each.kind != "put" and each.returned_at is not None for each in run.clients.history())
    yield linearizable.given(has_result, "no get was answered").given(violation is None, explanation)
    thresholds = run.config.tests.benchmarks.duplicates
    allowed = 0.0 if thresholds is None else thresholds[2]
    yield Check(
        name="no duplicate answers",
        held=figures.duplicates <= allowed,
        detail=f"{figures.duplicates}, allowed {allowed:g}",
    ).given(replies, _NO_REPLY)


def _replicas(run: Run) -> Iterator[Check]:
    deaths = run.violations.deaths
    yield Check(
        name="no replica died by itself",
        held=not deaths,
        detail="; ".join(entry.text for entry in deaths) or "0",
    )
    replicas = run.cluster.replicas
    silent = [name for name, replica in replicas.items() if _is_silent(replica)]
    yield Check(
        name="every replica said hello",
        held=not silent,
        detail=f"no hello from: {_with_reasons(run, silent)}" if silent else f"{len(replicas)} of {len(replicas)}",
    )
    early = run.violations.early
    yield Check(
        name="nothing sent before hello",
        held=not early,
        detail="; ".join(entry.text for entry in early) or "0 messages",
    )
    forced = [name for name, replica in replicas.items() if replica.exit is not None and replica.exit.forced]
    yield Check(
        name=ENDS_ON_SIGTERM,
        held=not forced,
        detail=f"had to be killed: {', '.join(forced)}" if forced else f"slowest {slowest_exit_ms(run):.0f} ms",
    ).given(any(each.exit and each.exit.took_ms is not None for each in replicas.values()), "no process got it")


def _with_reasons(run: Run, silent: list[NodeId]) -> str:
    """Format the IDs of replicas that never sent hello, grouped by diagnosis."""
    by_reason: dict[str, list[str]] = {}
    for name in silent:
        by_reason.setdefault(run.cluster.replicas[name].silence, []).append(name)
    return "; ".join(f"{', '.join(names)}{f' ({why})' if why else ''}" for why, names in by_reason.items())


def _is_silent(replica: Replica) -> bool:
    """Return True if the replica started but never sent hello, unless it rightly refused to start on a corrupt disk."""
    is_refused = replica.state is State.KILLED and replica.may_fail
    return replica.started_at is not None and replica.ready_at is None and not is_refused


def _state(run: Run, figures: RequestStats) -> Iterator[Check]:
    tests, has_redis_clients = run.config.tests, run.config.redis is not None
    stored = figures.puts_answered > 0 or tests.maximum_put_fail_fraction == 1 or has_redis_clients
    some_state = Check(name="some state was stored", held=stored, detail=f"{figures.puts_answered} puts")
    yield some_state.given(figures.puts_answered, _NO_PUTS if has_redis_clients else "the scenario lets every put fail")
    yield _fraction(
        "gets answered", figures.gets - figures.gets_answered, figures.gets, tests.maximum_get_fail_fraction
    )
    yield _fraction(
        "puts answered", figures.puts - figures.puts_answered, figures.puts, tests.maximum_put_fail_fraction
    )
    generated = _fraction(
        "clients had keys to read",
        figures.ungenerated_gets,
        figures.gets + figures.ungenerated_gets,
        tests.maximum_get_generation_fail_fraction,
    )
    yield generated if generated.held else replace(generated, detail=generated.detail + _why_puts(run))
    yield Check(
        name="every request was sent",
        held=figures.unsent == 0,
        detail=f"{figures.sent} sent, {figures.unsent} not{_unasked(figures)}",
    ).given(figures.gets + figures.puts, "there was no get or put")


def _unasked(figures: RequestStats) -> str:
    """Describe requests that no replica was alive to receive; other checks count them as unanswered."""
    return f"; {figures.unasked} more found no live replica" if figures.unasked else ""


def _fraction(name: str, failed: int, total: int, allowed: float) -> Check:
    share = failed / total if total else 0.0
    detail = f"{total - failed} of {total}; at most {allowed:.0%} may fail"
    return Check(name=name, held=share <= allowed, detail=detail).given(total, "there was no such request")


def _why_puts(run: Run) -> str:
    """Explain why too many planned gets were sent as puts, which happens while no client has a key to read.

    No put succeeds before a leader exists, which weighs heavily in a short run. Gets of unwritten keys are not sent
    instead, because they would hardly test the replicas.
    """
    what = "; the others were sent as puts, because no client had an acknowledged put yet"
    if not run.cluster.leader_terms:
        return what
    late_s = run.cluster.leader_terms[0].at - run.config.start_wait
    if late_s >= _LATE_S:
        return f"{what}; first leader {late_s:.2f} s after the first request; start_wait was {run.config.start_wait:g}"
    return (
        f"{what}; with so few requests, this is caused by the load, not by the replicas: use more requests, a "
        "smaller `mix` or a larger `maximum_get_generation_fail_fraction`"
    )


def _traffic(run: Run) -> Iterator[Check]:
    config = run.config
    total = run.router.traffic.total
    puts = config.requests * (1 - config.mix) if config.redis is None else 0
    least = puts * config.replicas * config.tests.maximum_appends_batched_fraction
    enough = Check(name="enough traffic", held=total >= least, detail=f"{total} messages, at least {least:.0f}")
    yield enough.given(config.redis is None, _NO_PUTS)
    yield Check(
        name="not too much traffic",
        held=total <= config.max_packets,
        detail=f"{total} messages, at most {config.max_packets}",
    )
    yield Check(
        name="run went to its end",
        held=not run.violations.aborted,
        detail=run.violations.aborted or "yes",
    )


def slowest_exit_ms(run: Run) -> float:
    """Return the longest time in milliseconds that a replica took to exit after SIGTERM."""
    exits = [replica.exit for replica in run.cluster.replicas.values() if replica.exit is not None]
    return max((how.took_ms for how in exits if how.took_ms is not None), default=0.0)
