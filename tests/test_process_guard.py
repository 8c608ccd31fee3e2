"""The process guard fails exactly the tests that use processes without the marker."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.layout import ROOT

CONFTEST = """
from tests.process_guard import ProcessGuard

def pytest_configure(config):
    config.addinivalue_line("markers", "processes")
    config.pluginmanager.register(ProcessGuard())
"""
TESTS = """
import multiprocessing, os, subprocess, pytest

@pytest.fixture(scope="module")
def shared():
    return subprocess.run(["true"])

@pytest.mark.processes
def test_marked(shared): subprocess.run(["true"])
def test_plain(): pass
def test_subprocess(): subprocess.run(["true"])
def test_system(): os.system("true")
def test_multiprocessing(): multiprocessing.get_context("spawn").Process().start()
def test_shared(shared): pass
"""


@pytest.mark.processes
def test_tests_that_start_processes_fail_unless_they_are_marked_for_it(tmp_path: Path) -> None:
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_it.py").write_text(TESTS)
    environment = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "COLUMNS": "200"}
    command = [sys.executable, "-m", "pytest", "-q", "--tb=no"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    failed = [line for line in done.stdout.splitlines() if line.endswith("mark it with @pytest.mark.processes.")]
    names = [line.split()[1].removeprefix("test_it.py::test_") for line in failed]
    assert names == ["subprocess", "system", "multiprocessing", "shared"], done.stdout
    assert "4 failed, 2 passed" in done.stdout
