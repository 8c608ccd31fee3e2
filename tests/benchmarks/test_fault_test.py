"""The report of the fault test."""

from benchmarks.support.fault_test import wait_table


def test_fault_benchmark_table_has_the_median_and_maximum_of_each_kind_of_fault() -> None:
    kinds = {"1": "kill", "2": "cut", "3": "kill", "4": "kill"}
    pinned_s = {"": 9.0, "1": 0.5, "2": 0.25, "3": 2.0, "4": 0.6}
    failover_s = {"1": 1.0, "3": 3.0}
    _, *rows = wait_table(kinds, pinned_s, failover_s).splitlines()
    assert [" ".join(row.split()) for row in rows] == ["cut 1 0.25 / 0.25 s -", "kill 3 0.60 / 2.00 s 2.00 / 3.00 s"]
