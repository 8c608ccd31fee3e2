"""The period that a cluster reports as restorable, from the reports of its archivers."""

from server.backup.coverage import Coverage, ReportedCoverage, best_coverage


def report(id_, since_ms, age_s=0.0) -> ReportedCoverage:
    return ReportedCoverage(id=id_, coverage=Coverage(since_ms=since_ms, keep_s=60, interval_s=1), age_s=age_s)


def test_latest_report_of_an_archiver_counts_even_if_another_node_has_a_better_one() -> None:
    assert best_coverage([(0, [report("a", None)]), (5, [report("a", 1)])], "a").since_ms is None


def test_longest_period_counts_among_the_archivers_that_run_and_are_known() -> None:
    reports = [(0, [report("a", None), report("b", 5), report("c", 3), report("d", 2, age_s=100), report("e", 1)])]
    assert best_coverage(reports, "abcd").since_ms == 3
    assert best_coverage(reports, "") is None
