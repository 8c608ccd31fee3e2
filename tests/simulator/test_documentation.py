"""The reference documents every field, event, check and report key, and the guide uses only real options."""

import dataclasses
import re
from pathlib import Path
from typing import get_args, get_type_hints

import msgspec
import pytest

from simulator.cli.arguments import parse_arguments
from simulator.explore.campaign.summary import CampaignReport
from simulator.grading.report import Report as GradeReport
from simulator.report.report import ReportFile
from simulator.scenarios.config import Benchmarks, Config, Tests
from simulator.scenarios.events import CONTRACT_EVENTS, EVENT_TYPES, AnyEvent
from simulator.scenarios.limits import RANGES
from simulator.scenarios.loading import parse
from tests.documents import undescribed_fields
from tests.simulator.stage import config, play
from tools import scenario_reference

DOCS = Path(__file__).parent.parent.parent / "docs"
REFERENCE = (DOCS / "scenario-reference.md").read_text()
FIELDS, EVENTS = REFERENCE.split("\n## Events\n")
REPORTS = (DOCS / "reports.md").read_text()
CONTRACT = (DOCS / "contract.md").read_text()


def row(text: str, name: str) -> str:
    """The row of a table that begins with `name`."""
    rows = [line for line in text.splitlines() if line.startswith("|") and f"`{name}`" in line.split("|")[1]]
    assert rows, f"no table has a row for {name}"
    return rows[0]


def records_in(annotation: object) -> set[type]:
    """The dataclasses and structs that a value of this type can contain, at any depth."""
    if isinstance(annotation, type) and (
        dataclasses.is_dataclass(annotation) or issubclass(annotation, msgspec.Struct)
    ):
        return {annotation}.union(*map(records_in, get_type_hints(annotation).values()))
    return set().union(*map(records_in, get_args(annotation)))


@pytest.mark.parametrize("field", Config.__struct_fields__)
def test_simulator_reference_documents_every_configuration_field(field: str) -> None:
    assert row(FIELDS, field).split("|")[-2].strip()


@pytest.mark.parametrize("field", RANGES)
def test_simulator_reference_gives_the_range_and_the_default_of_every_number(field: str) -> None:
    low, high = RANGES[field]
    described = row(FIELDS, field)
    if field not in {"replicas", "seed"}:
        assert f"{low:,} to {high:,}" in described
    default = getattr(parse(b'{"lifetime":5,"replicas":3,"requests":1}', "x").config, field)
    if field not in {"lifetime", "replicas", "requests", "seed"}:
        assert f"| `{default:g}` |" in described or f"| `{default}` |" in described


def test_simulator_reference_is_up_to_date() -> None:
    """If not, regenerate it: `python -m tools.scenario_reference > docs/scenario-reference.md`."""
    assert scenario_reference.text() == REFERENCE


@pytest.mark.parametrize("event", get_args(AnyEvent))
def test_simulator_reference_documents_every_event_and_its_parameters(event: type[msgspec.Struct]) -> None:
    described = EVENTS.split(f"### `{event.__struct_config__.tag}`\n")[1].partition("\n### ")[0]
    assert event.__doc__
    assert [field for field in event.__struct_fields__ if f"`{field}`" not in described and field != "time"] == []
    assert set(undescribed_fields(event)) <= {"replica", "direction"}  # the second's values explain it


def test_simulator_reference_names_no_event_that_does_not_exist() -> None:
    assert set(re.findall(r"^### `(\w+)`", EVENTS, re.MULTILINE)) == set(EVENT_TYPES)


def test_simulator_protocol_page_names_its_events_benchmarks_and_thresholds() -> None:
    names = [str(event.__struct_config__.tag) for event in CONTRACT_EVENTS]
    names += Benchmarks.__struct_fields__
    names += [field for field in Tests.__struct_fields__ if field != "benchmarks"]
    assert [name for name in names if f"`{name}`" not in CONTRACT] == []


def test_example_in_the_simulator_protocol_page_is_a_valid_configuration() -> None:
    (example,) = re.findall(r"```json\n(.*?)```", CONTRACT, re.DOTALL)
    assert len(parse(example.encode(), "example").config.events) == 3


@pytest.mark.parametrize("record", [ReportFile, CampaignReport, GradeReport])
def test_simulator_reference_links_to_the_class_of_each_json_report(record: type) -> None:
    assert f"[`{record.__name__}`](../{record.__module__.replace('.', '/')}.py)" in REPORTS


@pytest.mark.parametrize("record", [ReportFile, CampaignReport, GradeReport])
def test_classes_of_each_json_report_describe_every_field(record: type) -> None:
    assert records_in(record) > {record}
    assert [f"{each.__name__}.{field}" for each in records_in(record) for field in undescribed_fields(each)] == []


def test_simulator_reference_documents_every_check() -> None:
    checks = REPORTS.split("## Checks of a simulation")[1].split("## ")[0]
    assert [check.name for check in play(config()).checks if check.name not in checks] == []


def test_simulator_has_every_option_that_its_guide_uses(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        parse_arguments(["--help"])
    options = set(re.findall(r"--[a-z]+", capsys.readouterr().out))
    guide = (DOCS / "simulator.md").read_text().partition("\n## Fuzzing")[0]
    assert {"--virtual", "--replica"} <= set(re.findall(r"--[a-z]+", guide)) <= options
