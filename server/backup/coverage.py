"""The period that an archive can restore, as its archiver reports it to one node, and that node to the others."""

from collections.abc import Collection, Iterable

import msgspec
from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from server.backup.archiver_table import Count


class Coverage(msgspec.Struct, frozen=True, kw_only=True):
    """The Unix time since which an archive can restore every moment, and its archiver's `--keep` and `--interval`."""

    since_ms: Count | None
    """None if the archive cannot restore its newest state."""
    keep_s: Count
    interval_s: Count
    checked_ms: Count | None = None
    """The Unix time of the latest check for lost files. None before the first, and from releases up to 0.5.0."""
    age_ms: Count | UnsetType = UNSET
    """The archive's age at its archiver's report. Unset in the cluster's health, and from releases up to 0.6.0."""


class ReportedCoverage(msgspec.Struct, frozen=True, kw_only=True):
    """The coverage that the archiver with this ID has reported `age_s` seconds ago."""

    id: str
    coverage: Coverage
    age_s: float


class ArchiveTracker:
    """Remembers how far each archive had come, also after the node to which its archiver reported has restarted."""

    def __init__(self) -> None:
        self._archived_at: dict[str, float] = {}
        self._unreported_since: dict[str, float] = {}

    def worst(
        self,
        reports: Iterable[tuple[float, Iterable[ReportedCoverage]]],
        ids: Collection[str],
        least_age_s: int | None,
        at: float,
    ) -> tuple[int | None, Coverage | None]:
        """Return the age of the archive that is furthest behind its interval, and the shortest coverage.

        `reports` has the reports of each node, with the seconds since that node sent them, and `ids` the known
        archivers. `least_age_s` is the age of the most recent archive, which all releases report. The coverage has the
        interval that belongs to the returned age, and the oldest check. An archive without a report ages from the call
        that first missed it.
        """
        aged = [(age_s + each.age_s, each) for age_s, its_reports in reports for each in its_reports if each.id in ids]
        aged.sort(key=lambda pair: pair[0], reverse=True)
        latest = {each.id: each.coverage for _, each in aged}
        self._archived_at = {id_: each for id_, each in self._archived_at.items() if id_ in ids}
        for age_s, each in aged:
            archived_at = at - age_s - (each.coverage.age_ms or 0) / 1000
            self._archived_at[each.id] = max(archived_at, self._archived_at.get(each.id, archived_at))
        self._unreported_since = {id_: self._unreported_since.get(id_, at) for id_ in ids}
        instants = self._unreported_since | self._archived_at
        intervals_s = {id_: each.interval_s for id_, each in latest.items()}
        age, interval_s = least_age_s, None
        # Forgetting any archiver voids `least_age_s`, but not the reports of the others.
        is_voided = least_age_s is None
        if (is_voided and self._archived_at) or (not is_voided and len(ids) > 1):
            furthest = min(ids, key=lambda id_: instants[id_] + intervals_s.get(id_, 1))
            age, interval_s = max(least_age_s or 0, round(at - instants[furthest])), intervals_s.get(furthest, 1)
        shortest = max(latest.values(), key=lambda each: (each.since_ms is None, each.since_ms or 0), default=None)
        if shortest is None:
            return age, None
        checked_ms = min((each.checked_ms for each in latest.values()), key=lambda each: each or 0)
        return age, replace(shortest, interval_s=interval_s or shortest.interval_s, checked_ms=checked_ms, age_ms=UNSET)
