"""Dispatch from each failed check to the function that explains it from the network trail."""

import re
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Final

from simulator.explain.duplicates import duplicates
from simulator.explain.elections import late_leader
from simulator.explain.formatting import Diagnosis, Step, explanation
from simulator.explain.incorrect import begins_with_values, incorrect
from simulator.explain.leadership import LeaderHistory, build_leader_history
from simulator.explain.processes import deaths, forced
from simulator.explain.stall import unsettled
from simulator.explain.startup import missing_hello, too_early
from simulator.explain.trace import Trace, read_trace
from simulator.explain.traffic import too_little, too_much
from simulator.explain.unanswered import unanswered
from simulator.explain.wrong_values import wrong_value
from simulator.report.explanation import Explanation
from simulator.report.verdict import Check

_READ: Final = re.compile(r"get (\S+) of client")


class Evidence:
    """The parsed network trail and the data derived from it, shared by the explanations of all checks."""

    def __init__(self, trace: Trace) -> None:
        self.trace: Final = trace

    @cached_property
    def leaders(self) -> LeaderHistory:
        """Each replica's presumed leader over time, computed on first use."""
        return build_leader_history(self.trace)


def explain(directory: Path, checks: Sequence[Check]) -> tuple[Explanation, ...]:
    """Return an explanation for each failed check that has one, based on the network trail in `directory`."""
    broken = [check for check in checks if not check.held and check.name in _EXPLAINERS]
    if not broken:
        return ()
    seen = Evidence(read_trace(directory))
    if not seen.trace.events:
        return ()
    return _without_repetition([(check, _EXPLAINERS[check.name](seen, check.detail)) for check in broken], seen.trace)


def _without_repetition(found: Sequence[tuple[Check, Diagnosis | None]], trace: Trace) -> tuple[Explanation, ...]:
    """Build an explanation for each failed check. A diagnosis that repeats an earlier check's only refers to that
    check.
    """
    explanations: list[Explanation] = []
    told_at: dict[tuple[Step, ...], str] = {}
    for check, found_for_it in found:
        if found_for_it is None:
            continue
        steps = tuple(found_for_it.steps)
        is_repeated = steps in told_at and len(steps) > 1
        diagnosis = _see(told_at[steps]) if is_repeated else found_for_it
        told_at.setdefault(steps, check.name)
        explanations.append(explanation(check.name, _with_truncation_note(diagnosis, trace), trace.zero))
    return tuple(explanations)


def _see(check: str) -> Diagnosis:
    """Return a diagnosis that refers to another check with the same cause."""
    return Diagnosis([Step(None, f"see '{check}'")])


def _with_truncation_note(diagnosis: Diagnosis, trace: Trace) -> Diagnosis:
    """Append a note to the diagnosis if the trail was too long to be read completely."""
    if trace.read_until is None:
        return diagnosis
    return Diagnosis(
        [*diagnosis.steps, Step(trace.read_until, "later events were not analysed: the trail is too long")],
        diagnosis.guess,
    )


# --- one function per check; each receives the check's detail text ------------------------------------------------


def _history(seen: Evidence, detail: str) -> Diagnosis | None:
    """Explain a linearizability violation, starting from the offending get: the first one in the check's
    `detail` text.
    """
    if begins_with_values(seen.trace):
        return _see("no incorrect response")
    found = _READ.search(detail)
    read = None if found is None else seen.trace.attempts.get(found[1])
    if read is None or read.done is None:
        return None
    return wrong_value(seen.trace, seen.leaders, read, read.done)


def _unanswered(*kinds: str) -> Callable[[Evidence, str], Diagnosis | None]:
    return lambda seen, _: (
        unanswered(seen.trace, seen.leaders, kinds) if seen.trace.attempts else _see("run went to its end")
    )


def _no_keys(seen: Evidence, _: str) -> Diagnosis | None:
    """Explain why clients had no keys to read: the first leader was late, or puts went unanswered."""
    if not any(each.type == "put" and each.done for each in seen.trace.attempts.values()):
        return _see("some state was stored")
    first = next(iter(seen.leaders.leader_terms), None)
    if first is not None and first.at > seen.trace.zero:
        return late_leader(seen.trace, seen.leaders, first)
    return unanswered(seen.trace, seen.leaders, ("put",))


def _ended_early(seen: Evidence, detail: str) -> Diagnosis | None:
    if "messages were sent" in detail:
        return too_much(seen.trace)
    if "hello" in detail:
        return missing_hello(seen.trace)
    return deaths(seen.trace) or too_early(seen.trace)


_EXPLAINERS: Final[Mapping[str, Callable[[Evidence, str], Diagnosis | None]]] = {
    "no incorrect response": lambda seen, _: incorrect(seen.trace, seen.leaders),
    "history linearizable": _history,
    "no duplicate answers": lambda seen, _: duplicates(seen.trace),
    "no replica died by itself": lambda seen, _: deaths(seen.trace),
    "every replica said hello": lambda seen, _: missing_hello(seen.trace),
    "nothing sent before hello": lambda seen, _: too_early(seen.trace),
    "replicas end on SIGTERM": lambda seen, detail: forced(seen.trace, detail),
    "some state was stored": _unanswered("put"),
    "gets answered": _unanswered("get"),
    "puts answered": _unanswered("put"),
    "clients had keys to read": _no_keys,
    "every request was sent": _unanswered("get", "put"),
    "enough traffic": lambda seen, _: too_little(seen.trace) or _see("some state was stored"),
    "not too much traffic": lambda seen, _: too_much(seen.trace),
    "run went to its end": _ended_early,
    "settles, and stays quiet": lambda seen, _: unsettled(seen.trace),
}
"""Explainer for each check name of `simulator.report.verdict`.

The other checks that virtual time and trail verification add need none: their detail already gives the location.
"""
