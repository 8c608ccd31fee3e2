"""Three machines with TLS, made of network namespaces: short runs of two campaigns."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.namespaces import namespaces_available
from tests.harness.nodes import ROOT

pytestmark = pytest.mark.processes

TOOLS = ("unshare", "nsenter", "ip", "openssl", "tcpdump")


@pytest.fixture(autouse=True)
def possible() -> None:
    if missing := [tool for tool in TOOLS if shutil.which(tool) is None]:
        pytest.skip(f"needs {', '.join(missing)}")
    if not namespaces_available():
        pytest.skip("needs network namespaces, which this user may not make here")


def run_trial(scratch: Path, timeout_s: float, module: str, *options: str) -> str:
    """Run a trial, check that it passed and cleaned up, and return its output."""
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


def test_tls_cluster_across_machines_loses_no_write_and_leaks_no_plaintext(tmp_path) -> None:
    said = run_trial(
        tmp_path,
        120,
        "tests.campaigns.cluster_machines",
        "--rounds",
        "1",
        "--clients",
        "2",
        "--only",
        "kill the leader",
    )
    assert "The capture contains no key, value or password, and a certificate from another CA was rejected." in said


def test_machines_join_by_invitation_and_renew_certificates_without_leaks(tmp_path) -> None:
    said = run_trial(tmp_path, 300, "tests.campaigns.invitations", "--lifetime", "20")
    assert "No acknowledged write was lost, and no secret was captured." in said
