"""Each mutant is one small, well-formed change, with a unique name and a description."""

import importlib
import pkgutil
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Final

import pytest
from lupa import lua51

import tests.mutants
from simulator.explore.generation.generator import SITUATIONS
from tests.mutants.mutant import Mutant, mutated, mutated_files
from tests.mutants.remembered import remember, remembered
from tests.mutants.table import MUTANTS

ROOT: Final = Path(__file__).resolve().parents[2]
_NO_FAMILIES: Final = {"__main__", "report", "table", "test_caught", "test_table", "trial"}


def families() -> tuple[tuple[Mutant, ...], ...]:
    """The tuple of mutants of each module that has one."""
    names = [found.name for found in pkgutil.iter_modules(tests.mutants.__path__) if found.name not in _NO_FAMILIES]
    modules = [importlib.import_module(f"tests.mutants.{name}") for name in names]
    held = [value for module in modules for value in vars(module).values() if isinstance(value, tuple)]
    return tuple(value for value in held if value and all(isinstance(each, Mutant) for each in value))


ALL: Final = tuple(mutant for family in families() for mutant in family)


def with_its_bug(mutant: Mutant) -> str:
    """The text of the mutant's file, patched."""
    return mutated(mutant, (ROOT / mutant.file).read_text("utf-8"))


def test_every_mutant_of_the_table_is_in_exactly_one_group() -> None:
    counts = Counter(ALL)
    assert [mutant.name for mutant in MUTANTS if counts[mutant] != 1] == []


def test_mutant_names_are_unique_and_in_kebab_case() -> None:
    names = [mutant.name for mutant in ALL]
    assert [name for name, count in Counter(names).items() if count > 1] == []
    assert [name for name in names if re.fullmatch(r"[a-z]+(-[a-z]+)*", name) is None] == []


def test_no_two_mutants_are_the_same_change() -> None:
    changes = Counter((mutant.file, with_its_bug(mutant)) for mutant in ALL)
    assert [change for change, count in changes.items() if count > 1] == []


def test_situations_named_by_mutants_exist_in_the_scenario_generator() -> None:
    assert {mutant.situation for mutant in ALL} <= {
        None,
        "redis",
        "cas",
        "inline_hashes",
        "upgraded_hashes",
        *SITUATIONS,
    }


def test_seeds_are_recorded_only_for_existing_mutants() -> None:
    assert set(remembered()) <= {mutant.name for mutant in MUTANTS}


def test_recording_the_seeds_of_some_mutants_keeps_the_others(tmp_path) -> None:
    file = tmp_path / "seeds.json"
    file.write_text('{"one": 1, "two": 2}')
    remember({"two": 0}, file)
    assert remembered(file) == {"one": 1, "two": 0}


def test_mutants_change_only_production_code() -> None:
    packages = {"actors", "messages", "kvstore", "protocol", "client_failover", "server", "typed_raft"}
    assert {Path(mutant.file).parts[0] for mutant in ALL} <= packages


@pytest.mark.parametrize("mutant", ALL, ids=lambda mutant: mutant.name)
def test_a_mutant_changes_its_file_and_can_be_imported(mutant: Mutant) -> None:
    """A mutant that fails at import tests nothing. The module is executed separately from the one in use."""
    text = with_its_bug(mutant)
    assert text != (ROOT / mutant.file).read_text("utf-8")
    for edit in mutant.also:
        compile(mutated(edit, (ROOT / edit.file).read_text("utf-8")), edit.file, "exec")
    if mutant.file.endswith(".lua"):
        assert callable(lua51.LuaRuntime().compile(text))
        return
    module = mutant.file.removesuffix(".py").replace("/", ".")
    importlib.import_module(module)
    exec(compile(text, mutant.file, "exec"), {"__name__": module, "__file__": str(ROOT / mutant.file)})


def lint(mutants: Iterable[Mutant], directory: Path) -> str:
    """Return the errors that ruff finds in the mutated sources. Unused names are none: a bug often leaves some."""
    for mutant in mutants:
        for file, text in mutated_files(mutant, ROOT).items():
            path = directory / mutant.name / file
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, "utf-8")
    rules = ["--select=F,PLE", "--ignore=F401,F841"]
    command = [sys.executable, "-m", "ruff", "check", "--isolated", "--no-cache", "--quiet", "--target-version=py314"]
    ruff = subprocess.run([*command, *rules], cwd=directory, capture_output=True, text=True, check=False)
    return ruff.stdout + ruff.stderr


@pytest.mark.processes
def test_no_mutant_has_an_error_that_ruff_finds(tmp_path: Path) -> None:
    """A mutant with an undefined name crashes, and so does not show that a check finds its bug."""
    assert lint(ALL, tmp_path) == ""


@pytest.mark.processes
def test_ruff_finds_an_undefined_name_in_a_mutant(tmp_path: Path) -> None:
    mutant = replace(MUTANTS[0], file="util/version.py", right="VERSION =", wrong="VERSION = unknown +")
    assert "Undefined name `unknown`" in lint([mutant], tmp_path)
