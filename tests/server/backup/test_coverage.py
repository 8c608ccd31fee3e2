"""The age and the restorable period that a cluster reports, from the reports of its archivers."""

import msgspec

from protocol.archiving.archiver_table import KnownArchiver
from protocol.archiving.coverage import ArchiveTracker, Coverage, ReportedCoverage

UNIX_S = 1_800_000_000


def report(id_, since_ms=1, *, silent_s=0.0, behind_s=0, interval_s=1) -> ReportedCoverage:
    coverage = Coverage(since_ms=since_ms, keep_s=60, interval_s=interval_s, age_ms=1000 * behind_s)
    return ReportedCoverage(id=id_, coverage=coverage, age_s=silent_s)


def assess(tracker, reports, ids, least_age_s, at, **times):
    known = [KnownArchiver(id=each, location="", index=1, current_at_s=times.get(each, 0)) for each in ids]
    return tracker.assess(reports, known, least_age_s, at, UNIX_S + at)


def worst(*reports, ids="ab", least_age_s=0, **times):
    return assess(ArchiveTracker(), [(0, reports)], ids, least_age_s, 1000.0, **times)[:2]


def test_latest_report_of_an_archiver_counts_even_if_another_node_has_an_older_one() -> None:
    reports = [(0, [report("a", 2), report("b")]), (500, [report("a", None)])]
    age_s, coverage, _ = assess(ArchiveTracker(), reports, "ab", 0, 1000.0)
    assert (age_s, coverage.since_ms) == (0, 2)


def test_shortest_period_counts_among_the_known_archivers() -> None:
    reports = report("a", 3), report("b", 5), report("c", None)
    assert worst(*reports)[1].since_ms == 5
    assert worst(*reports, ids="abc")[1].since_ms is None
    assert worst(*reports, ids="", least_age_s=None) == (None, None)


def test_archive_that_is_furthest_behind_counts_whether_its_archiver_is_silent_or_cannot_write() -> None:
    assert worst(report("a"), report("b", silent_s=100, behind_s=2))[0] == 102
    assert worst(report("a", behind_s=300), report("b", silent_s=100))[0] == 300


def test_archive_within_its_long_interval_does_not_hide_a_late_one() -> None:
    age_s, coverage = worst(report("a", 9, behind_s=250, interval_s=300), report("b", behind_s=100))
    assert (age_s, coverage.interval_s, coverage.since_ms) == (100, 1, 9)


def test_archive_keeps_ageing_after_its_node_has_restarted_until_it_is_forgotten() -> None:
    tracker, only_a = ArchiveTracker(), [(0, [report("a")])]
    assess(tracker, [(0, [report("a"), report("b", silent_s=100)])], "ab", 0, 1000.0)
    assert assess(tracker, only_a, "ab", 0, 1050.0)[0] == 150
    assert assess(tracker, only_a, "a", 0, 1051.0)[0] == 0


def test_archive_without_a_report_ages_from_when_it_was_first_missed_until_a_report_arrives() -> None:
    tracker, only_a = ArchiveTracker(), [(0, [report("a")])]
    assert [assess(tracker, only_a, "ab", 0, at)[0] for at in (1000.0, 1070.0)] == [0, 70]
    assert assess(tracker, [(0, [report("a"), report("b", silent_s=500)])], "ab", 0, 1071.0)[0] == 500


def test_single_archive_has_the_age_that_all_releases_report() -> None:
    assert worst(ids="a", least_age_s=7) == (7, None)


def test_health_omits_the_age_of_the_archivers_report() -> None:
    assert "age_ms" not in msgspec.to_builtins(worst(report("a"), report("b"))[1])


def test_time_of_the_last_check_holds_for_every_archive() -> None:
    def checked_ms(*times):
        reports = report("a", 3), report("b", 5)
        checked = (
            msgspec.structs.replace(each, coverage=msgspec.structs.replace(each.coverage, checked_ms=time))
            for each, time in zip(reports, times, strict=True)
        )
        return worst(*checked)[1].checked_ms

    assert (checked_ms(10, 20), checked_ms(None, 20)) == (10, None)


def test_archive_without_a_report_ages_from_the_time_in_its_record() -> None:
    assert worst(ids="a", least_age_s=None, a=UNIX_S + 400) == (600, None)
    assert worst(report("a"), a=UNIX_S, b=UNIX_S + 400)[0] == 600


def test_recorded_time_in_the_future_hides_no_delay() -> None:
    tracker = ArchiveTracker()
    assert [assess(tracker, [], "a", None, at, a=2 * UNIX_S).age_s for at in (1000.0, 1070.0)] == [0, 70]


def test_each_archive_has_its_own_period() -> None:
    by_id = assess(ArchiveTracker(), [(0, [report("a", 3), report("b", 5)])], "ab", 0, 1000.0).by_id
    assert {id_: each.since_ms for id_, each in by_id.items()} == {"a": 3, "b": 5}
