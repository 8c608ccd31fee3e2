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
    """Run a campaign, and check that it passed and cleaned up.

    The evidence of a long wait may remain, because a busy machine causes such waits.
    """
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
    assert set(scratch.iterdir()) == set(scratch.glob("typed-raft-evidence-*"))


def test_tls_cluster_across_machines_loses_no_write_and_leaks_no_plaintext(tmp_path) -> None:
    """The speed of the failover depends on the machine, so only the full campaign limits it."""
    one_kill = ("--rounds", "1", "--only", "kill the leader")
    run_campaign(tmp_path, 300, "cluster-machines", *one_kill, "--clients", "2", "--gap", "inf")


def test_machines_join_by_invitation_and_renew_certificates_without_leaks(tmp_path) -> None:
    run_campaign(tmp_path, 300, "invitations", "--lifetime", "20")
