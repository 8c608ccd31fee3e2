"""`tests/raft-failures.md` is complete, and names only tests and scenarios that exist."""

import re
from pathlib import Path
from typing import Final

import pytest

from simulator.scenarios.built_in import SCENARIOS
from tests.documents import NAMED_TEST, TESTS, complaint_about, docstrings, scenarios_cited

PAGE: Final = (TESTS / "raft-failures.md").read_text(encoding="utf-8")
DOCUMENT: Final = PAGE[PAGE.index("## Scenarios") :]
ITEMS: Final = re.findall(r"^(\d+)\. .+\n((?: +.+\n)+)", DOCUMENT, re.MULTILINE)
SHOWN_BY: Final = {
    int(number): [" ".join(part.split()) for part in re.split(r"^ +- ", below, flags=re.MULTILINE)[1:]]
    for number, below in ITEMS
}
"""What shows each scenario: the list below its sentence."""
_TEST: Final = r"`\w+\.py::\w+`"
_SCENARIO: Final = r"`[\w-]+`"
_NEEDS: Final = r"(?:a disk|membership changes|snapshots|client sessions)"
EVIDENCE: Final = re.compile(
    rf"{_TEST}|simulator: {_SCENARIO}(, {_SCENARIO})*|not yet: needs {_NEEDS}( and {_NEEDS})*( \([^()]+\))?"
)
"""One part of what shows a scenario."""
TESTS_NAMED: Final = sorted(set(re.findall(NAMED_TEST, DOCUMENT)))
SCENARIOS_NAMED: Final = sorted(
    {
        name
        for part in re.findall(r"^ +- simulator: (.+)$", DOCUMENT, re.MULTILINE)
        for name in re.findall(r"`([^`]+)`", part)
    }
)
CITED: Final = [(where, number) for where, text in docstrings() for number in sorted(scenarios_cited(text))]


def test_documented_raft_failure_scenarios_are_numbered_1_to_40_in_order() -> None:
    """No item of the list is written so that this file cannot read it."""
    assert [int(number) for number, _ in ITEMS] == list(range(1, 41))
    assert len(re.findall(r"^\d", DOCUMENT, re.MULTILINE)) == 40


@pytest.mark.parametrize("number", SHOWN_BY)
def test_each_documented_raft_failure_names_a_test_a_simulator_scenario_or_a_coverage_gap(number: int) -> None:
    assert SHOWN_BY[number]
    assert [part for part in SHOWN_BY[number] if not EVIDENCE.fullmatch(part)] == []


@pytest.mark.parametrize(("file", "test"), TESTS_NAMED)
def test_test_named_in_the_list_of_raft_failures_exists(file: str, test: str) -> None:
    complaint = complaint_about(file, test)
    assert complaint is None, f"tests/raft-failures.md names {complaint}"


def test_every_test_reference_in_the_list_of_raft_failures_is_checked() -> None:
    assert len(TESTS_NAMED) == len(set(re.findall(r"[^`\s]+::[^`\s]+", DOCUMENT))) > 0


@pytest.mark.parametrize("name", SCENARIOS_NAMED)
def test_simulator_scenario_named_in_the_list_of_raft_failures_is_built_in(name: str) -> None:
    assert name in SCENARIOS


@pytest.mark.parametrize(("where", "number"), CITED)
def test_raft_failure_scenario_that_a_docstring_cites_has_a_test(where: str, number: int) -> None:
    shown_by = " ".join(SHOWN_BY.get(number, []))
    assert re.search(NAMED_TEST, shown_by), f"{where} cites scenario {number}, which no test shows"


@pytest.mark.parametrize(
    ("text", "numbers"),
    [
        ("Scenario 13: it can send.", {13}),
        ("Thesis §9.6, scenario 11: one.", {11}),
        ("Scenario 11, 14: both.", {11, 14}),
        ("Scenario 35 and 36 at\n once, and scenario\n    2.", {35, 36, 2}),
        ("Scenarios 3 to 5, 35 to 37 and 40 as they come.", {3, 4, 5, 35, 36, 37, 40}),
        ("Scenario 1, Raft Figure 2: one vote of 3.", {1}),
        ("No scenario.", set()),
    ],
)
def test_all_numbers_of_a_failure_scenario_citation_in_a_docstring_are_parsed(text: str, numbers: set[int]) -> None:
    assert scenarios_cited(text) == numbers


def test_docs_check_reports_reference_to_a_missing_test(tmp_path: Path) -> None:
    (tmp_path / "test_one.py").write_text("\ndef test_it_holds() -> None: ...\n", encoding="utf-8")
    assert complaint_about("test_one.py", "test_it_holds", tmp_path) is None
    assert complaint_about("test_one.py", "test_it", tmp_path) == "test_one.py::test_it, which does not exist"
    assert (
        complaint_about("test_two.py", "test_it_holds", tmp_path) == "test_two.py::test_it_holds, which does not exist"
    )


def test_docs_check_reports_ambiguous_test_reference(tmp_path: Path) -> None:
    for directory in (tmp_path / "one", tmp_path / "other"):
        directory.mkdir()
        (directory / "test_one.py").write_text("\ndef test_it_holds() -> None: ...\n", encoding="utf-8")
    assert complaint_about("test_one.py", "test_it_holds", tmp_path) == "test_one.py::test_it_holds, which is ambiguous"
