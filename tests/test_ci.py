"""Under `CI=true`, `.ci/run` does not pass by skipping tests. It runs here with stand-ins for all of its programs."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.layout import ROOT

pytestmark = pytest.mark.processes

FROM_APT = (
    "chromium",
    "firefox-esr",
    "redis-server",
    "tcpdump",
    "ip",
    "openssl",
    "prometheus",
    "mkfs.btrfs",
    "mkfs.xfs",
)
FROM_CONDA = (
    "redis-server=7.2",
    "redis-server=8.8",
    "python=3.15",
    "seaweedfs=4.18",
    "rclone=1.73",
    "kubernetes-helm=4.2",
)
PROGRAMS = (
    *(f"bin/{name}" for name in (*FROM_APT, "git", "make")),
    ".venv/bin/python",
    ".conda/actionlint-1.7/bin/actionlint",
    "tools/try-oldest-redis-py",
)


def run_without(missing: str, root: Path, ci: str, user: int = 0) -> subprocess.CompletedProcess[str]:
    absent = {f"bin/{missing}", f".conda/{missing.replace('=', '-')}/bin/actionlint"}
    files = {name: "#!/bin/sh\n" for name in PROGRAMS if name not in absent}
    files["bin/id"] = f"#!/bin/sh\necho {user}\n"
    files["bin/micromamba"] = f'#!/bin/sh\ncase "$*" in *" {missing}") echo the mirror is down; exit 1; esac\n'
    files |= dict.fromkeys(("bin/apt-get", "bin/sudo"), "#!/bin/sh\necho the mirror is down; exit 1\n")
    files |= {name: (ROOT / name).read_text() for name in (".ci/run", "tests/installed/releases.py")}
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content)
        (root / name).chmod(0o755)
    for name in ("bash", "dirname", "env", "grep"):
        (root / "bin" / name).symlink_to(shutil.which(name))
    environment = {"PATH": str(root / "bin"), "CI": ci}
    return subprocess.run([root / ".ci/run"], env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("missing", [*FROM_APT, *FROM_CONDA, "actionlint=1.7"])
def test_tool_that_cannot_be_installed_fails_the_run_only_under_ci(missing, tmp_path) -> None:
    done = run_without(missing, tmp_path / "ci", "true")
    assert done.returncode == 1
    assert f"the mirror is down\nCI=true, and {missing} is missing" in done.stderr
    done = run_without(missing, tmp_path / "local", "")
    assert done.returncode == 0
    assert f"{missing} is missing, so its tests will be skipped" in done.stdout


def test_missing_history_fails_the_run_only_under_ci(tmp_path) -> None:
    done = run_without("git", tmp_path / "ci", "true")
    assert done.returncode == 1
    assert "CI=true, and the git history" in done.stderr
    assert run_without("git", tmp_path / "local", "").returncode == 0


def test_user_that_cannot_mount_needs_no_tools_for_file_systems(tmp_path) -> None:
    assert run_without("mkfs.xfs", tmp_path, "true", user=1001).returncode == 0
