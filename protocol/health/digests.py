"""The verdict on the digests that the members have reported. It has no clock and does no I/O."""

from collections import Counter
from collections.abc import Collection, Mapping
from enum import Enum, auto

from protocol.health.report import Integrity
from protocol.health.tolerance import majority


class Verdict(Enum):
    """The result of one member's latest comparison."""

    UNKNOWN = auto()
    """Too few voters have a digest of the same comparison, and none of those differs."""
    AGREES = auto()
    OUTVOTED = auto()
    DISPUTED = auto()
    """Another member's digest differs, and no digest has a majority."""


def verdict_on(node: str, reports: Mapping[str, Integrity], voters: Collection[str]) -> Verdict:
    """Judge the digest of `node`. A majority is one of all `voters`, including those without a report.

    The digest of another node that is already outvoted does not count.
    """
    own = reports.get(node)
    if own is None or not own.digest:
        return Verdict.UNKNOWN
    digests = {
        name: each.digest
        for name, each in reports.items()
        if each.digest_index == own.digest_index and (name == node or not each.is_quarantined)
    }
    for digest, count in Counter(digests[name] for name in voters if name in digests).items():
        if count >= majority(len(voters)):
            return Verdict.AGREES if digest == own.digest else Verdict.OUTVOTED
    return Verdict.DISPUTED if len(set(digests.values())) > 1 else Verdict.UNKNOWN
