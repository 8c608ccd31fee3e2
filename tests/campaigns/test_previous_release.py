"""The verdict of the campaign `previous-release`."""

import pytest

from tests.campaigns.previous_release import regressions


@pytest.mark.parametrize(
    ("name", "outcome", "expected"),
    [
        ("test_a", "", []),
        ("test_a", "<failure/>", ["file test_a"]),
        ("test_a", "<error/>", ["file test_a"]),
        ("test_a", "<skipped/>", ["no test has run"]),
        ("test_wrong[1]", "<failure/>", []),
        ("test_wrong", "<error/>", ["file test_wrong"]),
        ("test_wrong_too", "<failure/>", ["file test_wrong_too"]),
    ],
)
def test_only_the_failure_of_a_listed_test_is_accepted(name, outcome, expected, tmp_path) -> None:
    report = tmp_path / "report.xml"
    report.write_text(f'<testsuite><testcase classname="file" name="{name}">{outcome}</testcase></testsuite>')
    assert list(regressions(report, {"test_wrong": "it lost a write"})) == expected
