"""Each deliberate fault is found by `python -m audit verify`, from trails alone, with the actor and the message."""

import re
from collections.abc import Callable
from contextlib import redirect_stdout
from dataclasses import replace
from io import StringIO
from pathlib import Path
from typing import NamedTuple, TypeAlias

import pytest

from audit.__main__ import main
from tests.audit import stories
from tests.audit.faults.copies import copied, put, told
from tests.audit.faults.table import FAULTS, Fault
from tests.harness.nodes import ROOT
from tests.sizes import sampled

CHOSEN = sampled(FAULTS, every=3)


class VerifyOutput(NamedTuple):
    """The exit code and output of `verify`."""

    code: int
    output: str

    def has(self, pattern: str) -> bool:
        """Whether the output matches the pattern."""
        return re.search(f"^{pattern}$", self.output, re.MULTILINE) is not None


Verified: TypeAlias = Callable[[Fault], VerifyOutput]


def verified(trails: Path) -> VerifyOutput:
    """Run `python -m audit verify`."""
    with redirect_stdout(StringIO()) as output:
        code = main(["verify", str(trails)])
    return VerifyOutput(code, output.getvalue())


@pytest.fixture(scope="module")
def code(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy, for one fault after another."""
    return copied(tmp_path_factory.mktemp("code"))


@pytest.fixture(scope="module")
def output_of(code: Path, tmp_path_factory: pytest.TempPathFactory) -> Verified:
    """Return a function that gives the output of `verify` for a fault, running each story once."""
    known: dict[str, VerifyOutput] = {}

    def of(fault: Fault) -> VerifyOutput:
        if fault.name not in known:
            known[fault.name] = verified(told(fault, fault.seed, code, tmp_path_factory.mktemp("trails")))
        return known[fault.name]

    return of


def of_faults(*faults: Fault) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("fault", faults, ids=lambda fault: fault.name)


@of_faults(*FAULTS)
def test_source_text_of_every_fault_occurs_once(fault):
    assert (ROOT / fault.file).read_text("utf-8").count(fault.right) == 1


@pytest.mark.processes
@of_faults(*CHOSEN)
def test_audit_verify_names_the_actor_and_message_of_an_injected_bug(fault: Fault, output_of: Verified) -> None:
    result = output_of(fault)
    assert result.code == 1
    actor, kind = fault.guilty
    assert result.has(rf"First divergence: {actor} of {fault.node}, delivery \d+ \({kind}\)"), result.output
    assert result.has(rf"  handling  {fault.node}\.jsonl:\d+  {{.*")
    assert result.has(r"  recorded  .+\n  replayed  .+\n  shown by  .+")


@pytest.mark.processes
@of_faults(*(fault for fault in CHOSEN if fault.breaks))
def test_audit_verify_names_the_rules_that_an_injected_bug_violates(fault: Fault, output_of: Verified) -> None:
    result = output_of(fault)
    for rule in fault.breaks:
        assert result.has(rf"  BROKEN  {re.escape(rule.heading)}: .+"), result.output


@pytest.mark.processes
@of_faults(*(fault for fault in CHOSEN if fault.fails))
def test_audit_verify_reports_a_replica_that_an_injected_bug_crashed(fault: Fault, output_of: Verified) -> None:
    assert output_of(fault).has(r"FAILED  \d{4} failed, handling delivery \d+ of .+ \(.+\): AssertionError.+")


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("seed", "trouble_s", "of_snapshots"),
    sorted({(fault.seed, fault.trouble_s, fault.of_snapshots) for fault in CHOSEN}),
)
def test_runs_used_for_bug_injection_pass_audit_trail_verification_with_correct_code(
    seed: int, trouble_s: float, of_snapshots: bool, tmp_path: Path
) -> None:
    changes = stories.SMALL_SNAPSHOTS if of_snapshots else None
    stories.told(tmp_path, seed, trouble_s=trouble_s, changes=changes)
    result = verified(tmp_path)
    assert result.code == 0, result.output


@pytest.mark.processes
@pytest.mark.parametrize("right", ["there is no such line", "self"])
def test_bug_injection_fails_if_the_source_text_to_replace_is_missing_or_ambiguous(right: str, code: Path) -> None:
    """Otherwise the test would look for the bug in correct code."""
    wrong = put(replace(FAULTS[0], right=right), code)
    with pytest.raises(AssertionError, match=r"actors/log_store\.py holds \d+ times: "), wrong:
        pass
