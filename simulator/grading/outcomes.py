"""The ways in which a directed test can end."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal, TypeAlias

from simulator.run.journal import Entry

Verdict: TypeAlias = Literal["passed", "failed", "not reached"]
Evidence: TypeAlias = Literal["wrong reply", "no progress", "no hello", "crash", "protocol error"]


class NotReachedError(Exception):
    """The cluster did not get into the situation; the message gives the step that did not happen."""


class FailureError(Exception):
    """The replicas did something that no correct store does."""

    def __init__(self, evidence: Evidence, text: str, key: str = "") -> None:
        """`key` is the key of a wrong reply."""
        super().__init__(text)
        self.evidence: Evidence = evidence
        self.key = key


@dataclass(frozen=True, slots=True, kw_only=True)
class Outcome:
    """The result of one directed test."""

    verdict: Verdict
    reason: str = ""
    """The evidence of a failure, or why the situation was not reached."""
    evidence: Evidence | None = None
    failed_at: float = 0.0
    """Seconds from the start of the test to the detection of a failure."""
    events: tuple[Entry, ...] = ()
    """The events that led to a failure."""
    reached: int = 0
    """Number of attempts that were played to their end."""
    attempts: int = 0
