"""Replicas can run without their assertions, under a simulator that keeps its own."""

import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.layout import ROOT
from tests.mutants.copies import trial_of
from tests.mutants.table import MUTANTS
from tests.without_assertions.__main__ import chosen, lots

SAYS: Final = """\
def says():
    'This has a docstring.'
    assert False, 'an assertion fires'
    return 'none fires'
"""
ASKS: Final = """\
import importlib
for package in ('actors', 'messages', 'storage', 'simulator', 'audit'):
    says = importlib.import_module(f'{package}.clerk').says
    try:
        print(package, says(), says.__doc__)
    except AssertionError as error:
        print(package, error, says.__doc__)
"""


@pytest.mark.processes
def test_import_hook_strips_assertions_from_the_replica_code_but_not_from_the_checkers(tmp_path: Path) -> None:
    """In one process, as in virtual time."""
    for package in ("actors", "messages", "storage", "simulator", "audit"):
        (tmp_path / package).mkdir()
        (tmp_path / package / "__init__.py").touch()
        (tmp_path / package / "clerk.py").write_text(SAYS, "utf-8")
    (tmp_path / "asks.py").write_text(ASKS, "utf-8")
    done = loaded("asks", path=f"{tmp_path}:{ROOT}", directory=tmp_path)
    assert done.stdout.splitlines() == [
        "actors none fires None",
        "messages none fires None",
        "storage none fires None",
        "simulator an assertion fires This has a docstring.",
        "audit an assertion fires This has a docstring.",
    ]


def loaded(module: str, *, path: str, directory: Path) -> subprocess.CompletedProcess[str]:
    """Run a module through the stripping loader."""
    command = [sys.executable, "-m", "tests.without_assertions.loading", module]
    return subprocess.run(
        command, cwd=directory, env={"PYTHONPATH": path}, capture_output=True, text=True, check=False, timeout=60
    )


@pytest.mark.processes
def test_simulator_catches_a_bug_without_the_assertions_of_the_replica() -> None:
    """`python -m tests.without_assertions --mutants 20` tries more."""
    (mutant,) = (each for each in MUTANTS if each.name == "flush-without-a-sync")
    trial = trial_of(mutant, seeds=1, assertions=False)
    assert (trial.seed, trial.checker) == (0, "Raft's rules")


def test_run_without_assertions_puts_every_seed_in_exactly_one_batch() -> None:
    assert [seed for first, count in lots(250) for seed in range(first, first + count)] == list(range(250))


def test_run_without_assertions_chooses_mutants_from_the_whole_table() -> None:
    assert chosen(len(MUTANTS) + 1) == list(MUTANTS)
    assert [MUTANTS.index(mutant) for mutant in chosen(3)] == [0, len(MUTANTS) // 3, 2 * len(MUTANTS) // 3]
