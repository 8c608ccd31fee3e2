"""Problems found while reading trail files, each described by one self-contained sentence.

- An unfinished last line is normal after a kill.
- A trail is *incomplete* if a member has no full trail, if its writer failed, or if records were dropped or old parts
  deleted. `verify` skips the checks that need the missing records, and exits with 3.
- If several runs have used one directory, `verify` replays each replica, checks no rule, and exits with 3.
- A trail is *damaged* if a line is invalid or has a wrong checksum, if messages or later parts are missing, or if a
  file is unreadable, renamed, of an unknown format or from another run. `verify` then exits with 1. It replays an actor
  only up to the damage, but still checks the later valid lines. If `network.jsonl` is damaged, it skips the checks of
  the network.
"""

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
