"""The quick and the slow tests make up the whole suite, and a test that is named always runs."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.layout import ROOT

QUICK = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["pytest"]["ini_options"]["testpaths"]


def run_pytest(folder: Path, arguments: str) -> str:
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""}
    command = [sys.executable, "-m", "pytest", "-p", "tests.selection", "-rp", "--color=no", *arguments.split()]
    return subprocess.check_output(command, cwd=folder, env=environment, text=True)


def test_every_quick_path_exists() -> None:
    """pytest would drop a renamed file from the quick tests without a warning."""
    assert [path for path in QUICK if not (ROOT / path).exists()] == []


def test_every_tested_package_has_quick_tests() -> None:
    packages = {path.parent.name for path in ROOT.glob("*/__init__.py")} - {"benchmarks"}
    tested = {name for name in packages if (ROOT / "tests" / name).is_dir()}
    assert tested - {path.split("/")[1] for path in QUICK} == set()


@pytest.mark.processes
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("", "actor listed"),
        ("--slow", "unlisted"),
        ("--slow -p xdist.plugin --numprocesses 1", "unlisted"),
        ("tests", "actor listed unlisted"),
        ("tests/store", "listed unlisted"),
        ("tests/store/test_unlisted.py::test_unlisted", "unlisted"),
        ("--slow tests/store/test_listed.py", "listed"),
        ("-k unlisted", "unlisted"),
        ("-m unlisted", "unlisted"),
    ],
)
def test_command_line_selects_the_tests(tmp_path: Path, arguments: str, expected: str) -> None:
    (tmp_path / "pytest.ini").write_text("[pytest]\ntestpaths = tests/actors tests/store/test_listed.py")
    for folder, name in (("actors", "actor"), ("store", "listed"), ("store", "unlisted")):
        file = tmp_path / "tests" / folder / f"test_{name}.py"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"import pytest\n@pytest.mark.{name}\ndef test_{name}(): pass")
    output = run_pytest(tmp_path, arguments)
    assert re.findall(r"PASSED \S+::test_(\w+)", output) == expected.split()
    assert ("selection: the quick tests" in output) == (not arguments)


MIXED = """
import pytest
def test_plain(): pass
@pytest.mark.slow
def test_marked(): pass
@pytest.mark.sweep
def test_large(): pass
@pytest.mark.sweep
@pytest.mark.parametrize("seed", [0, 1])
def test_seed(seed): pass
"""


@pytest.mark.processes
@pytest.mark.parametrize("workers", ["", "-p xdist.plugin --numprocesses 1"])
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [("", "plain seed[0]"), ("--slow", "marked large seed[1]"), ("tests", "plain marked large seed[0] seed[1]")],
)
def test_each_test_of_a_listed_file_is_either_quick_or_slow(tmp_path, workers, arguments, expected) -> None:
    (tmp_path / "pytest.ini").write_text("[pytest]\ntestpaths = tests/test_mixed.py")
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/test_mixed.py").write_text(MIXED)
    assert re.findall(r"PASSED \S+::test_(\S+)", run_pytest(tmp_path, f"{workers} {arguments}")) == expected.split()
