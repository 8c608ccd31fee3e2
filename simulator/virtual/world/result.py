"""The result of a run in virtual time, and its findings."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, TypeAlias

from audit.rules.invariants.violations import TITLES, Rule
from simulator.report.report import Report
from simulator.report.rule_titles import NAMES
from simulator.scenarios.config import Config

Checker: TypeAlias = Literal[
    "assertions", "Raft's rules", "answers", "liveness", "linearizability", "contract", "simulator"
]
"""The source of a finding: an actor's assertion, one of the checkers, or a failure of the simulator itself."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """One violation of a rule that must hold in every run."""

    rule: str
    """The violated rule; the text is the same for all findings of this kind."""
    sentence: str
    """The observed violation, with replica ids and numbers."""
    at: float
    """The time of the violation, in seconds from the first request."""
    step: int
    """The number of messages that actors had handled at the time of the violation."""
    checker: Checker = "Raft's rules"
    """The part of the simulator that found the violation."""

    def id_and_title(self) -> list[str]:
        """Return the rule's ID and title. A check of the report, such as `no duplicate answers`, is its own title."""
        if self.rule in TITLES:
            return [Rule(self.rule).id, TITLES[Rule(self.rule)]]
        return NAMES.get(self.rule) or [self.rule.lower().replace(" ", "-"), self.rule]

    def __str__(self) -> str:
        return "{1} [{0}]: {2}".format(*self.id_and_title(), self.sentence)


@dataclass(frozen=True, slots=True, kw_only=True)
class RunResult:
    """The result of one virtual run; the same configuration and seed always reproduce it."""

    scenario: str
    config: Config
    seed: int
    findings: tuple[Finding, ...]
    """The violations in order of detection; empty if all rules held."""
    steps: int
    """The number of messages that actors handled."""
    virtual_s: float
    """The virtual duration of the run, in seconds."""
    events: Mapping[str, int]
    """The count of each audit event, keyed by its name and, if it has one, its reason: `vote.refused: ...`."""
    faults: Mapping[str, int]
    """The number of injected faults, by kind."""
    report: Report
    """The same report as for a run with real processes, plus the invariant, reply and convergence checks."""
