"""Under `CI=true`, `.ci/run` does not pass by skipping tests. It runs here with stand-ins for all of its programs."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.layout import ROOT

pytestmark = pytest.mark.processes

PROGRAMS = (
    *(f"bin/{name}" for name in ("chromium", "redis-server", "micromamba", "git", "make")),
    ".venv/bin/python",
    ".conda/actionlint-1.7/bin/actionlint",
    "tools/try-oldest-redis-py",
)


def run_without(missing: str, root: Path, ci: str) -> subprocess.CompletedProcess[str]:
    files = {name: "#!/bin/sh\n" for name in PROGRAMS if name != f"bin/{missing}"}
    files |= dict.fromkeys(("bin/apt-get", "bin/sudo"), "#!/bin/sh\necho the mirror is down; exit 1\n")
    files |= {name: (ROOT / name).read_text() for name in (".ci/run", "tests/installed/releases.py")}
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content)
        (root / name).chmod(0o755)
    for name in ("bash", "dirname", "env", "grep", "id"):
        (root / "bin" / name).symlink_to(shutil.which(name))
    environment = {"PATH": str(root / "bin"), "CI": ci}
    return subprocess.run([root / ".ci/run"], env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("missing", "named"),
    [
        ("chromium", "chromium"),
        ("redis-server", "redis-server"),
        ("micromamba", "Redis 7.2"),
        ("git", "the git history"),
    ],
)
def test_missing_requirement_fails_only_under_ci(missing, named, tmp_path) -> None:
    done = run_without(missing, tmp_path / "ci", "true")
    assert done.returncode == 1
    assert f"CI=true, and {named}" in done.stderr
    assert run_without(missing, tmp_path / "local", "").returncode == 0


def test_error_of_an_optional_installation_is_shown(tmp_path) -> None:
    done = run_without("", tmp_path, "true")
    assert done.returncode == 0
    assert "the mirror is down" in done.stderr
