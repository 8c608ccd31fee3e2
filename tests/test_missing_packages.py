"""A test that lacks a Python package is skipped on a developer's machine, and fails in CI."""

import subprocess
import sys

import pytest

from tests.layout import ROOT

FILES = {
    "test_in_a_test.py": "import pytest\ndef test_it(): pytest.importorskip('missing_package', reason='optional')",
    "test_in_a_file.py": "import pytest\npytest.importorskip('missing_package')\ndef test_it(): pass",
    "test_property.py": "raise ModuleNotFoundError(\"No module named 'hypothesis'\")",
    "test_installed.py": "import pytest\ndef test_it(): assert pytest.importorskip('os.path').basename('a/b') == 'b'",
}


@pytest.mark.processes
@pytest.mark.parametrize(("ci", "summary"), [("", "1 passed, 3 skipped"), ("true", "1 failed, 1 passed, 2 errors")])
def test_missing_package_fails_its_tests_only_in_ci(tmp_path, ci, summary) -> None:
    for name, source in FILES.items():
        (tmp_path / name).write_text(source)
    (tmp_path / "conftest.py").write_text("from tests.conftest import pytest_configure, pytest_make_collect_report")
    environment = {"CI": ci, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-q", "--continue-on-collection-errors"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert f"\n{summary} in " in done.stdout, done.stdout + done.stderr
