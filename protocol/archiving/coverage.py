"""The period that an archive can restore, as its archiver reports it to one node, and that node to the others."""

from collections.abc import Collection, Iterable
from typing import NamedTuple

import msgspec
from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from protocol.archiving.archiver_table import Count, KnownArchiver


class Coverage(msgspec.Struct, frozen=True, kw_only=True):
    """The period that an archive can restore, and the settings and state of its archiver."""

    since_ms: Count | None
    """The Unix time from which the archive can restore every moment; None if it cannot restore its newest state."""
    keep_s: Count
    """The archiver's `--keep`."""
    interval_s: Count
    """The archiver's `--interval`."""
    checked_ms: Count | None = None
    """The Unix time of the latest check for lost files. None before the first."""
    age_ms: Count | UnsetType = UNSET
    """The time by which the archive was behind when its archiver reported. The cluster's health omits this key."""
    failed_bases: Count = 0
    """The number of base backups that have failed in a row."""


class ReportedCoverage(msgspec.Struct, frozen=True, kw_only=True):
    """The coverage that the archiver with this ID has reported `age_s` seconds ago."""

    id: str
    coverage: Coverage
    age_s: float


class Archives(NamedTuple):
    """The age of the archive that is furthest behind its interval, the shortest coverage, and each archive's coverage.

    `shortest` has the interval that belongs to `age_s`, the oldest check, and the most failed base backups.
    """

    age_s: int | None
    shortest: Coverage | None
    by_id: dict[str, Coverage]


class ArchiveTracker:
    """Remembers how far each archive had come, also after the node to which its archiver reported has restarted."""

    def __init__(self) -> None:
        self._archived_at: dict[str, float] = {}
        self._known_since: dict[str, float] = {}

    def assess(
        self,
        reports: Iterable[tuple[float, Iterable[ReportedCoverage]]],
        known: Collection[KnownArchiver],
        least_age_s: int | None,
        at: float,
        unix_s: float,
    ) -> Archives:
        """Return the state of the `known` archivers' archives, at the instant `at` and the Unix time `unix_s`.

        `reports` has the reports of each node, with the seconds since that node sent them. `least_age_s` is the age of
        the most recent archive, which a restart or `--forget` voids. An archive without
        a report ages from the time in its record, or else from the call that first knew of it.
        """
        ids = [each.id for each in known]
        aged = [(age_s + each.age_s, each) for age_s, its_reports in reports for each in its_reports if each.id in ids]
        aged.sort(key=lambda pair: pair[0], reverse=True)
        latest = {each.id: replace(each.coverage, age_ms=UNSET) for _, each in aged}
        self._archived_at = {id_: each for id_, each in self._archived_at.items() if id_ in ids}
        for age_s, each in aged:
            archived_at = at - age_s - (each.coverage.age_ms or 0) / 1000
            self._archived_at[each.id] = max(archived_at, self._archived_at.get(each.id, archived_at))
        self._known_since = {id_: self._known_since.get(id_, at) for id_ in ids}
        recorded = {each.id: at - unix_s + each.current_at_s for each in known if 0 < each.current_at_s <= unix_s}
        instants = self._known_since | recorded | self._archived_at
        intervals_s = {id_: each.interval_s for id_, each in latest.items()}
        age, interval_s = least_age_s, None
        if len(ids) > 1 or (ids and least_age_s is None):
            furthest = min(ids, key=lambda id_: instants[id_] + intervals_s.get(id_, 1))
            age, interval_s = max(least_age_s or 0, round(at - instants[furthest])), intervals_s.get(furthest, 1)
        shortest = max(latest.values(), key=lambda each: (each.since_ms is None, each.since_ms or 0), default=None)
        if shortest is not None:
            checked_ms = min((each.checked_ms for each in latest.values()), key=lambda each: each or 0)
            failed_bases = max(each.failed_bases for each in latest.values())
            shortest = replace(
                shortest, interval_s=interval_s or shortest.interval_s, checked_ms=checked_ms, failed_bases=failed_bases
            )
        return Archives(age, shortest, latest)
