"""Three machines with TLS, made of network namespaces: what `benchmarks` plays many times, or for longer."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from benchmarks.support.namespaces import namespaces_available
from benchmarks.support.nodes import ROOT

pytestmark = pytest.mark.processes

TOOLS = ("unshare", "nsenter", "ip", "openssl", "tcpdump")


@pytest.fixture(autouse=True)
def possible() -> None:
    if missing := [tool for tool in TOOLS if shutil.which(tool) is None]:
        pytest.skip(f"needs {', '.join(missing)}")
    if not namespaces_available():
        pytest.skip("needs network namespaces, which this user may not make here")


def played(scratch: Path, timeout_s: float, module: str, *options: str) -> str:
    """What a trial with machines says that has held, and has left nothing behind."""
    done = subprocess.run(
        [sys.executable, "-m", module, *options],
        cwd=ROOT,
        env=os.environ | {"TMPDIR": str(scratch)},
        capture_output=True,
        text=True,
        timeout=timeout_s,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert list(scratch.iterdir()) == []
    return done.stdout


def test_machines_serve_lose_nothing_and_nobody_between_them_reads_along(tmp_path) -> None:
    said = played(
        tmp_path, 120, "benchmarks.cluster_machines", "--rounds", "1", "--clients", "2", "--only", "kill the leader"
    )
    assert "The capture contains no key, value or password, and a certificate from another CA was rejected." in said


def test_machines_join_by_invitations_and_renew_and_refuse_and_nobody_reads_a_secret(tmp_path) -> None:
    said = played(tmp_path, 300, "benchmarks.invitations", "--lifetime", "20")
    assert "No acknowledged write was lost, and no secret was captured." in said
