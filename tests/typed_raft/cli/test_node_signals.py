"""`typed-raft node` reacts to signals as `node.py` does."""

import os
import signal
import socket
import subprocess
import sys

import pytest

from tests.layout import ROOT


@pytest.mark.processes
def test_sighup_ends_a_running_replica_without_a_reported_crash(tmp_path):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as simulator:
        simulator.bind(("127.0.0.1", 0))
        simulator.settimeout(120)
        command = [sys.executable, "-m", "typed_raft", "node", str(simulator.getsockname()[1]), "0000", "0001"]
        environment = os.environ | {"RAFT_TRAIL": str(tmp_path)}
        with subprocess.Popen(command, cwd=ROOT, env=environment, stderr=subprocess.PIPE, text=True) as replica:
            try:
                simulator.recv(65_536)  # the hello
                simulator.recv(65_536)  # a request for a vote, so the actors run
            finally:
                replica.send_signal(signal.SIGHUP)
            _, errors = replica.communicate()
    assert (replica.returncode, errors) == (-signal.SIGHUP, "")
