"""Diagnosis of a replica that sends no hello."""

import os
import sys

import pytest

from simulator.real.processes import Process, diagnose_missing_hello
from simulator.report.request_stats import count_requests
from simulator.report.verdict import run_checks
from simulator.scenarios.ids import NodeId
from tests.simulator.stage import Stage, config

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells which sockets a process has")

OPENS = "import socket; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('localhost', 0)); "
WAITS = "print(s.getsockname()[1] if 's' in vars() else 0, flush=True); import time; time.sleep(60)"


@pytest.fixture
def silence():
    processes = []

    def of(program):
        process = Process(NodeId("0000"), (sys.executable, "-c", program), os.environ)
        processes.append(process)
        os.set_blocking(process.stdout.stream.fileno(), True)
        port = process.stdout.stream.readline().decode().strip()
        os.set_blocking(process.stdout.stream.fileno(), False)
        return process.silence(1234), port

    yield of
    for process in processes:
        process.kill()
        process.close()


@pytest.mark.processes
def test_replica_startup_diagnosis_distinguishes_no_udp_socket_from_a_silent_one(silence):
    assert silence(WAITS)[0] == "it has opened no UDP socket"
    said, port = silence(OPENS + WAITS)
    assert said == f"it has a UDP socket, on port {port}, and has sent nothing to port 1234"


@pytest.mark.processes
def test_replica_startup_diagnosis_finds_the_socket_of_a_child_process(silence):
    said, port = silence(f"import subprocess, sys; subprocess.run([sys.executable, '-c', {OPENS + WAITS!r}])")
    assert f"on port {port}" in said


def test_replica_startup_diagnosis_of_an_exited_process_reports_no_socket():
    assert diagnose_missing_hello(2**22 + 1, 1234) == "it has opened no UDP socket"


def test_simulator_report_gives_a_diagnosis_for_each_replica_that_sent_no_hello():
    run = Stage(config(), hello=False).run
    run.note_silence(NodeId("0000"), "it has opened no UDP socket")
    run.note_silence(NodeId("0002"), "it has opened no UDP socket")
    run.end(1.0)
    check = next(each for each in run_checks(run, count_requests(run), None) if each.name == "every replica said hello")
    assert not check.held
    assert check.detail == "no hello from: 0000, 0002 (it has opened no UDP socket); 0001"
