"""Explanations state only what the replicas' own logs and roles confirm, whatever the bug and the written values."""

import json
from types import SimpleNamespace

import pytest

from simulator.explain.carriers import carriers_of, values_are_visible
from simulator.explain.trace import Attempt, Trace, Transmission
from tests.simulator.explain.facts import SCENARIOS, Facts, type_values
from tests.simulator.explain.virtual_run import play
from tests.simulator.grading.base import MemoryDisk
from tests.simulator.grading.textbook import Textbook
from tests.sizes import sized


def observed(design, switches, facts):
    """Return a replica class for `play` that runs `design`, and notes its log and role after each step."""

    class Observed:
        def __init__(self, name, others, rng, now):
            self.inner, self.now, self.outbox = design(name, others, switches, rng, now, MemoryDisk()), now, []
            self.tick()

        def tick(self):
            self.take({})

        def take(self, message):
            self.outbox += self.inner.step(self.now, json.dumps(message) if message else None)
            self.due = self.inner.due
            facts.note(self.inner, message, map(json.loads, self.outbox))

    return Observed


@pytest.mark.sweep
@pytest.mark.parametrize("is_typed", [False, True])
def test_statements_of_explanations_agree_with_the_replicas_state(is_typed, tmp_path_factory, monkeypatch):
    bugs = ("catch-up", "commit-before-reply", "election-restriction", "confirmed-reads", "small-majority")
    checked = 0
    for seed in range(sized(100)):
        config = SCENARIOS[seed % len(SCENARIOS)]
        if is_typed:
            type_values(monkeypatch)
        facts = Facts(config.replicas)
        kind = observed(Textbook, [bugs[seed % len(bugs)], "forward"], facts)
        for explanation in play(kind, tmp_path_factory.mktemp("run"), config, seed).explanations:
            for statement, is_true in facts.statements(explanation):
                assert is_true, (seed, statement, explanation.lines)
                checked += 1
    assert checked >= 5


def trace_of(directory, *, written, replicated):
    """Return the trace of a replica whose log entries are command lines."""
    trace = Trace(directory=directory)
    for n, value in enumerate(written):
        put = Attempt(mid=f"m{n}", first=f"m{n}", client="c", type="put", key="k", value=value)
        put.transmissions.append(Transmission(0.0, "0000"))
        trace.attempts[put.mid] = put
    message = json.dumps({"entries": [f"put k {value}" for value in replicated]}).encode()
    trace.datagrams[1] = SimpleNamespace(number=1, at=1.0, message=message)
    return trace


def test_short_value_inside_a_command_line_does_not_count_as_never_sent(tmp_path):
    values = ["a value with 26 characters", "1", "2"]
    trace = trace_of(tmp_path, written=values, replicated=values[:2])
    assert [carriers_of(trace, each) for each in trace.attempts.values()] == [{1}, None, set()]


def test_empty_value_is_no_evidence_that_writes_are_never_replicated(tmp_path):
    assert values_are_visible(trace_of(tmp_path, written=[""], replicated=[""]))
