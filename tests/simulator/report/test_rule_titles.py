"""Every rule has a stable ID and a title, and JSON output keeps its original string."""

import re
from hashlib import sha256

from audit.rules.invariants import Rule, Violation
from simulator.report.rule_titles import NAMES, heading
from simulator.virtual.world.result import Finding
from tests.layout import ROOT


def test_every_invariant_that_the_virtual_time_simulator_reports_has_a_title() -> None:
    source = "".join(path.read_text("utf-8") for path in (ROOT / "simulator" / "virtual").rglob("*.py"))
    constants = dict(re.findall(r'^([A-Z_]+): Final = "(.* .*)"$', source, re.MULTILINE))
    reported = set(re.findall(r"report\(\s*([A-Z_]+),", source))
    assert len(reported) >= 15
    assert {constants[name] for name in reported} <= set(NAMES)


def test_invariant_ids_are_unique() -> None:
    assert len({rule_id for rule_id, _ in NAMES.values()} | {rule.id for rule in Rule}) == len(NAMES) + len(Rule)


def test_released_invariant_ids_do_not_change() -> None:
    released = " ".join(rule.id for rule in list(Rule)[:33])
    assert sha256(released.encode()).hexdigest()[:12] == "d272f4a65f93"


def test_invariant_violation_prints_title_and_id_but_keeps_its_original_string_value() -> None:
    violation = Violation(rule=Rule.LOG_MATCHING, sentence="0001 differs", places=("0001.jsonl:7",))
    assert re.fullmatch(r"Log Matching: .* \[log-matching\]: 0001 differs \(0001.jsonl:7\)", str(violation))
    original = "index and term name one entry behind one predecessor (Raft §5.3)"
    assert (
        str(Finding(rule=original, sentence="0001 differs", at=0, step=0)) == f"{violation.rule.heading}: 0001 differs"
    )


def test_simulator_check_without_a_listed_title_uses_its_name_as_the_title() -> None:
    finding = Finding(rule="no duplicate answers", sentence="2", at=0, step=0)
    assert finding.id_and_title() == ["no-duplicate-answers", "no duplicate answers"]
    assert heading("no duplicate answers") == "no duplicate answers"
