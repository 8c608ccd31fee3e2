"""A worker's unit of work: run a batch of seeds and return a compact result for each."""

import functools
import time
import traceback
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from recording import source_digest
from recording.source import digest_of
from simulator.explore.generation.generator import generate_scenario, scenario_name
from simulator.virtual import Finding, RunResult, simulate

BATCH_SEEDS: Final = 8
"""Seeds per batch: enough to make dispatch overhead negligible, few enough for results to arrive promptly."""

CRASHED: Final = "the simulator plays every scenario to its end"
"""The rule that is reported as violated when the simulator itself raises an exception."""

_HARNESS_SOURCES: Final = (
    "node.py",
    "node_process",
    "client_failover",
    "simulator",
    "audit",
    "linearizability",
    "recording",
    "trail",
)
_DIGITS: Final = 8


@dataclass(frozen=True, slots=True, kw_only=True)
class SeedBatch:
    """The seeds that one worker runs, in order."""

    seeds: Sequence[int]
    amnesia: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    """The findings and statistics of one seed."""

    seed: int
    replicas: int
    """Cluster size, or 0 if the simulator itself crashed."""
    findings: tuple[Finding, ...]
    steps: int
    virtual_s: float
    cpu_s: float
    """CPU time of the run, in seconds."""
    events: Mapping[str, int]
    faults: Mapping[str, int]
    not_checked: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class BatchResult:
    """The results of a batch in seed order, with the digest of the code that produced them."""

    code: str
    results: tuple[Result, ...]


def run_batch(batch: SeedBatch) -> BatchResult:
    """Run every seed of a batch. A crash of the simulator becomes a finding of that seed."""
    results = tuple(_result(seed, amnesia=batch.amnesia) for seed in batch.seeds)
    return BatchResult(code=code_digest(), results=results)


def run_seed(seed: int, *, amnesia: bool, trails: Path | None = None) -> RunResult:
    """Run the generated scenario of a seed, as `--virtual random --seed` does."""
    return simulate(
        generate_scenario(seed, amnesia=amnesia), seed, scenario=scenario_name(amnesia=amnesia), trails=trails
    )


@functools.cache
def code_digest() -> str:
    """Return a machine-independent digest of the version and the source of the replica, simulator and checkers.

    It is cached at first use, because a running process does not load later changes to the files.
    """
    return f"{source_digest()}-{digest_of(_HARNESS_SOURCES)[:_DIGITS]}"


def _result(seed: int, *, amnesia: bool) -> Result:
    begun_s = time.thread_time()
    try:
        played = run_seed(seed, amnesia=amnesia)
    except Exception as error:  # noqa: BLE001 (a crash is a finding; the other seeds must still run)
        return _crashed(seed, error, time.thread_time() - begun_s)
    return Result(
        seed=seed,
        replicas=played.config.replicas,
        findings=played.findings,
        steps=played.steps,
        virtual_s=played.virtual_s,
        cpu_s=time.thread_time() - begun_s,
        events=dict(played.events),
        faults=dict(played.faults),
        not_checked=played.report.not_checked,
    )


def _crashed(seed: int, error: Exception, cpu_s: float) -> Result:
    """Turn an exception in the simulator into a result whose finding names the line that raised it."""
    place = traceback.extract_tb(error.__traceback__)[-1]
    sentence = f"{type(error).__name__}: {error} ({Path(place.filename).name}, line {place.lineno})"
    finding = Finding(rule=CRASHED, sentence=sentence, at=0.0, step=0, checker="simulator")
    return Result(seed=seed, replicas=0, findings=(finding,), steps=0, virtual_s=0.0, cpu_s=cpu_s, events={}, faults={})
