"""Problems found while reading trail files, each described by one self-contained sentence."""

from dataclasses import dataclass
from enum import Enum


class Severity(Enum):
    """Severity of a problem: an informational note, or damage to the trail."""

    NOTE = "note"
    DAMAGE = "damage"


@dataclass(frozen=True, slots=True, kw_only=True)
class Problem:
    """One problem with a trail. `place` is a line (`0001.jsonl:17`), a file or a directory."""

    severity: Severity
    place: str
    sentence: str
    mixes_runs: bool = False
    """True if the problem is that the directory holds trails of more than one run."""
    ends_early: bool = False
    """True if the problem is that a trail has ended while its replica kept running."""

    def __str__(self) -> str:
        return f"{self.place}: {self.sentence}"


def note(place: str, sentence: str) -> Problem:
    """Build a problem for a condition that can occur in normal operation."""
    return Problem(severity=Severity.NOTE, place=place, sentence=sentence)


def writer_failure(place: str, reason: str) -> Problem:
    """Build a problem for a trail whose writer has failed."""
    sentence = f"the trail's writer failed ({reason}), so what the replica did afterwards is unknown."
    return Problem(severity=Severity.NOTE, place=place, sentence=sentence, ends_early=True)


def damage(place: str, sentence: str) -> Problem:
    """Build a problem for corruption: content that no replica can have written."""
    return Problem(severity=Severity.DAMAGE, place=place, sentence=sentence)
