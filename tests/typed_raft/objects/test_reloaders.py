"""The examples for Flask and Starlette keep their node and their data under a reloader."""

import http.client
import os
import re
import signal
import subprocess
import sys
from contextlib import closing, suppress

import pytest

from tests.harness.nodes import until
from tests.layout import ROOT
from typed_raft.launcher.ports import HOST, reserved_ports
from util.installation import child_environment

pytestmark = pytest.mark.processes


def page(port):
    with suppress(OSError, http.client.HTTPException), closing(http.client.HTTPConnection(HOST, port, 60)) as client:
        client.request("GET", "/")
        return client.getresponse().read().decode()
    return ""


@pytest.mark.parametrize(
    ("packages", "arguments"),
    [(("flask",), "app.py"), (("starlette", "uvicorn"), "-m uvicorn app:app --reload --port 8000")],
    ids=["flask", "uvicorn"],
)
def test_manuals_program_serves_before_and_after_a_reload(tmp_path, packages, arguments):
    for each in packages:
        pytest.importorskip(each)
    program = (ROOT / f"examples/frameworks/{packages[0]}_app.py").read_text()
    with reserved_ports(2) as (port, node_port):
        program = re.sub(r"8000|7001", lambda found: str(port if found[0] == "8000" else node_port), program)
        (file := tmp_path / "app.py").write_text(program)
        command = sys.executable, *arguments.replace("8000", str(port)).split()
        with subprocess.Popen(
            command, cwd=tmp_path, env=child_environment(), stdin=subprocess.DEVNULL, process_group=0
        ) as server:
            try:
                until(lambda: server.poll() is not None or page(port).startswith("Visit"), "it does not serve", 120)
                before = int(page(port).split()[1])
                file.write_text(program.replace("Visit", "Welcome"))
                until(lambda: server.poll() is not None or page(port).startswith("Welcome"), "no reload", 120)
                assert int(page(port).split()[1]) > before + 1
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(server.pid, signal.SIGKILL)
