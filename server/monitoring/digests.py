"""The verdict on the digests that the members have reported. It has no clock and does no I/O."""

from collections import Counter
from collections.abc import Collection, Mapping
from enum import Enum, auto
from typing import Final

from actors.consensus.quorum import majority
from server.monitoring.report import Integrity

_NO_REPORT: Final = Integrity()


class Verdict(Enum):
    """The result of one member's latest comparison."""

    UNKNOWN = auto()
    """Too few voters have a digest of the same comparison, and none of those differs."""
    AGREES = auto()
    OUTVOTED = auto()
    DISPUTED = auto()
    """Another member's digest differs, and no digest has a majority."""


def verdict_on(
    node: str, reports: Mapping[str, Integrity], voters: Collection[str], *, is_strict: bool = False
) -> Verdict:
    """Judge the digest of `node`. A majority is one of all `voters`, including those without a report.

    The digests of other nodes that are quarantined do not count: one may have copied its wrong data from another.
    An unconfirmed node only repeats the sender of its snapshot. So if a difference is known, or with `is_strict`, its
    digest counts only if all voters agree.
    """
    own = reports.get(node)
    if own is None or not own.digest:
        return Verdict.UNKNOWN
    digests = {
        name: each.digest
        for name, each in reports.items()
        if each.digest_index == own.digest_index and (name == node or not each.is_quarantined)
    }
    differs = len(set(digests.values())) > 1
    counted = [name for name in voters if name in digests]
    is_unanimous = len({digests.get(name) for name in voters if not reports.get(name, _NO_REPORT).is_quarantined}) == 1
    if not is_unanimous and (is_strict or differs or any(each.is_disputed for each in reports.values())):
        counted = [name for name in counted if not reports[name].is_unconfirmed]
    for digest, count in Counter(digests[name] for name in counted).items():
        if count >= majority(len(voters)):
            return Verdict.AGREES if digest == own.digest else Verdict.OUTVOTED
    return Verdict.DISPUTED if differs else Verdict.UNKNOWN
