"""The summary of a campaign: totals over all seeds, the failures, and the JSON report."""

from collections import Counter
from dataclasses import dataclass, replace
from typing import Final, Literal, TypeAlias

from simulator.explore.campaign.batches import Result
from simulator.explore.campaign.campaign import Plan
from simulator.explore.campaign.coverage import Coverage, coverage
from simulator.explore.campaign.coverage_source import Branch
from simulator.explore.generation.generator import scenario_name
from simulator.virtual import Finding
from util.json_output import to_json
from util.program_name import command

SCHEMA_VERSION: Final = 1
FAILURES_KEPT: Final = 100
"""Maximum number of failures kept in detail. Further ones are only counted."""

End: TypeAlias = Literal["all seeds played", "time over", "stopped at the first failure", "interrupted"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """A failing seed, with its first finding in detail and any further findings.

    `seed` has broken `rule`, whose short form is `title`, after `step` messages between actors. `others` has the
    further findings of the same run.
    """

    seed: int
    replicas: int
    """The size of the cluster; 0 if the simulator itself has a bug."""
    checker: str
    """The failed check: `assertions`, `Raft's rules`, `answers`, `liveness`, `linearizability`, `contract` or
    `simulator`.
    """
    rule: str
    rule_id: str
    """The broken rule's ID, which stays the same across releases."""
    title: str
    sentence: str
    """A description of the violation."""
    at: float
    """Time of the finding, in seconds after the first request."""
    step: int
    others: tuple[Finding, ...]
    reproduce: str
    """Command line that reproduces the failure."""
    shrink: str
    """Command line that shrinks the failure."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NotChecked:
    """A check that had no evidence or stayed undecided in a number of `seeds` that did not fail.

    `name` is the check's, and `first_seed` is the first of those seeds.
    """

    name: str
    seeds: int
    first_seed: int


@dataclass(frozen=True, slots=True, kw_only=True)
class CampaignReport:
    """The report of a finished campaign. `--json` writes exactly this object.

    `version` is that of this format, `scenario` the name of the generated scenario, and `end` the reason why the search
    ended. It has `passed` if the number of failed seeds, `failures`, is 0. `wall_s`, `cpu_s` and `virtual_s` are the
    elapsed, the CPU and the simulated seconds. `seeds_per_s` is by elapsed time, and `steps` counts the simulation's
    steps. `coverage` says which of the actors' events occurred, and `not_checked` which checks some passing seeds did
    not make.
    """

    version: int
    passed: bool
    end: End
    scenario: str
    code: str
    """A digest of the source code."""
    first_seed: int
    seeds: int
    """Number of seeds that were run, from `first_seed` on; they are consecutive unless a `situation` is set."""
    failures: int
    failed: tuple[Failure, ...]
    """The first `FAILURES_KEPT` failures, in seed order."""
    wall_s: float
    seeds_per_s: float
    virtual_s: float
    cpu_s: float
    virtual_per_cpu: float
    """Simulated seconds per CPU second."""
    steps: int
    replicas: dict[str, int]
    """Number of scenarios for each cluster size."""
    faults: dict[str, int]
    """A count for each kind of fault."""
    coverage: Coverage
    not_checked: tuple[NotChecked, ...] = ()
    situation: str | None = None
    """The value of `--situation`."""


class Summary:
    """Running totals of a campaign, updated with each seed's result."""

    def __init__(self, plan: Plan) -> None:
        self._plan: Final = plan
        self._scenario: Final = scenario_name(amnesia=plan.amnesia)
        self._events: Final[Counter[str]] = Counter()
        self._replicas: Final[Counter[int]] = Counter()
        self._not_checked: Final[dict[str, NotChecked]] = {}
        self.faults: Final[Counter[str]] = Counter()
        self.failed: Final[list[Failure]] = []
        self.failures = 0
        self.seeds = 0
        self.steps = 0
        self.virtual_s = 0.0
        self.cpu_s = 0.0

    @property
    def planned(self) -> int | None:
        """Number of seeds to run, or None if only a time limit applies."""
        return self._plan.count

    def add(self, result: Result) -> None:
        """Add the next seed's result to the totals."""
        self.seeds += 1
        self.steps += result.steps
        self.virtual_s += result.virtual_s
        self.cpu_s += result.cpu_s
        self.faults.update(result.faults)
        self._events.update(result.events)
        if result.replicas:
            self._replicas[result.replicas] += 1
        if result.findings:
            self.failures += 1
            if len(self.failed) < FAILURES_KEPT:
                self.failed.append(self._failure(result))
            return
        for name in result.not_checked:
            known = self._not_checked.get(name, NotChecked(name=name, seeds=0, first_seed=result.seed))
            self._not_checked[name] = replace(known, seeds=known.seeds + 1)

    def conclude(self, end: End, *, code: str, wall_s: float, branches: tuple[Branch, ...]) -> CampaignReport:
        """Build the final report from the totals."""
        return CampaignReport(
            version=SCHEMA_VERSION,
            passed=not self.failures,
            end=end,
            scenario=self._scenario,
            code=code,
            first_seed=self._plan.first,
            seeds=self.seeds,
            failures=self.failures,
            failed=tuple(self.failed),
            wall_s=wall_s,
            seeds_per_s=self.seeds / wall_s if wall_s else 0.0,
            virtual_s=self.virtual_s,
            cpu_s=self.cpu_s,
            virtual_per_cpu=self.virtual_s / self.cpu_s if self.cpu_s else 0.0,
            steps=self.steps,
            replicas={str(size): count for size, count in sorted(self._replicas.items())},
            faults=dict(sorted(self.faults.items())),
            coverage=coverage(self._events, branches),
            not_checked=tuple(self._not_checked.values()),
            situation=self._plan.situation,
        )

    def _failure(self, result: Result) -> Failure:
        first, *others = result.findings
        rule_id, title = first.id_and_title()
        return Failure(
            seed=result.seed,
            replicas=result.replicas,
            checker=first.checker,
            rule=first.rule,
            rule_id=rule_id,
            title=title,
            sentence=first.sentence,
            at=first.at,
            step=first.step,
            others=tuple(others),
            reproduce=f"{command()} simulate --virtual {self._scenario} --seed {result.seed}",
            shrink=f"{command()} shrink {result.seed}{' --amnesia' if self._plan.amnesia else ''}",
        )


def encode(report: CampaignReport) -> bytes:
    """Encode the report as the JSON that `--json` writes."""
    return to_json(report, indent=2) + b"\n"
