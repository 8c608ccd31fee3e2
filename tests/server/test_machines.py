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


def run_campaign(scratch: Path, timeout_s: float, *arguments: str) -> None:
    """Run a campaign, and check that it passed and cleaned up."""
    done = subprocess.run(
        [sys.executable, "-m", "tests.campaigns", *arguments],
        cwd=ROOT,
        env=os.environ | {"TMPDIR": str(scratch)},
        capture_output=True,
        text=True,
        timeout=timeout_s,
        check=False,
    )
    assert (done.returncode, done.stdout.splitlines()[-1:]) == (0, ["Passed."]), done.stdout + done.stderr
    assert list(scratch.iterdir()) == []


def test_tls_cluster_across_machines_loses_no_write_and_leaks_no_plaintext(tmp_path) -> None:
    run_campaign(tmp_path, 300, "cluster-machines", "--rounds", "1", "--clients", "2", "--only", "kill the leader")


def test_machines_join_by_invitation_and_renew_certificates_without_leaks(tmp_path) -> None:
    run_campaign(tmp_path, 300, "invitations", "--lifetime", "20")
