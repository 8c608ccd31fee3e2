"""`make` installs what a target needs, in any order of the targets. A script stands in for Python."""

import os
import shutil
import subprocess
import sys
from importlib.metadata import requires

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.layout import ROOT
from tools.locked_packages import locked_packages

PYTHON = f"""#!/bin/sh
case "$*" in
    "-m venv "*) mkdir -p "$3/bin" && cp "$0" "$3/bin/python" && echo create >>steps ;;
    "-m pip install "*) for file; do :; done; grep -oE '^(pykka|mypy|dask)=' "$file" | head -1 >>steps; [ ! -e fail ] ;;
    "-m pip check "* | "-m mypy"* | "-m ruff "* | "--no-cache "*) ;;
    "-m pytest "*) cat >>steps ;;
    *) exec '{sys.executable}' "$@" ;;
esac
"""
RUN, TEST, ALL = ".venv/.for-run", ".venv/.for-test", "environment"


@pytest.mark.parametrize(("part", "unwanted"), [("run", {"boto3", "mypy", "dask"}), ("test", {"dask", "tornado"})])
def test_part_of_the_lock_file_has_what_its_packages_require(part, unwanted) -> None:
    entries = locked_packages(part)
    assert {"pykka", "redis"} <= entries.keys()
    assert not unwanted & entries.keys()
    required = [Requirement(each) for name, text in entries.items() if ";" not in text for each in requires(name) or ()]
    needed = {canonicalize_name(each.name) for each in required if each.marker is None or each.marker.evaluate()}
    assert needed <= entries.keys()


@pytest.fixture
def make(tmp_path):
    """Return a function that makes a target. Its result names each installation by its most telling package."""
    if shutil.which("make") is None:
        pytest.skip("needs make")
    (tmp_path / "tools").mkdir()
    for name in "Makefile", "pyproject.toml", "requirements.lock", "tools/make-environment", "tools/locked_packages.py":
        os.utime(shutil.copy(ROOT / name, tmp_path / name), (1000, 1000))
    (tmp_path / "python").write_text(PYTHON)
    (tmp_path / "python").chmod(0o755)

    def make(target, typed=b""):
        (tmp_path / "steps").write_text("")
        command = ["make", target, "PYTHON=./python"]
        done = subprocess.run(command, cwd=tmp_path, input=typed, capture_output=True, check=False)
        assert (done.returncode != 0) == (tmp_path / "fail").exists(), done.stderr
        return " ".join((tmp_path / "steps").read_text().replace("=", "").split())

    return make


@pytest.mark.processes
@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        ((RUN, TEST, RUN, ALL, ALL), ["create pykka", "mypy", "", "dask", ""]),
        ((TEST, RUN, TEST), ["create mypy", "", ""]),
        ((ALL, RUN, TEST), ["create dask", "", ""]),
    ],
)
def test_later_target_adds_to_the_environment(make, targets, expected) -> None:
    assert [make(target) for target in targets] == expected


@pytest.mark.processes
def test_outdated_or_half_installed_environment_is_replaced(make, tmp_path) -> None:
    make(RUN)
    os.utime(tmp_path / RUN, (1, 1))
    assert make(RUN) == "create pykka"
    (tmp_path / "fail").touch()
    make(TEST)
    (tmp_path / "fail").unlink()
    assert make(TEST) == "create mypy"


@pytest.mark.processes
@pytest.mark.parametrize(("named", "is_global"), [("", True), ("python3.15", True), ("", False)])
@pytest.mark.usefixtures("make")
def test_python_that_a_version_manager_hides_in_the_checkout_is_found(tmp_path, named, is_global) -> None:
    """The user has only 3.15, and `.python-version` asks for 3.14."""
    real, shims = tmp_path / "versions/3.15.1/bin/python3", tmp_path / "shims"
    hidden = "[ ! -e .python-version ] || exit 127" if is_global else "exit 127"
    scripts = {
        real: PYTHON.replace("    *) exec", '    *sys.executable*) printf %s "$0" ;;\n    *) exec'),
        shims / "pyenv": f"#!/bin/sh\necho '{tmp_path}'" if not is_global else "#!/bin/sh\nexit 127",
        shims / "python3.14": "#!/bin/sh\nexit 127",
        **dict.fromkeys((shims / "python3", shims / "python3.15"), f"#!/bin/sh\n{hidden}\nexec '{real}' \"$@\""),
    }
    for path, script in scripts.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(script)
        path.chmod(0o755)
    (tmp_path / ".python-version").write_text("3.14\n")
    environment = {"PATH": f"{shims}{os.pathsep}{os.environ['PATH']}"}
    output = subprocess.check_output(["make", RUN, f"PYTHON={named}"], cwd=tmp_path, env=environment, text=True)
    assert output.startswith(f"Making the environment in .venv with {real} ")


@pytest.mark.processes
def test_debugger_in_make_test_can_read_the_terminal(make, tmp_path) -> None:
    make(ALL)
    shutil.copy(tmp_path / "python", tmp_path / ".venv/bin/lint-imports")
    assert make("test", typed=b"continue") == "continue"
