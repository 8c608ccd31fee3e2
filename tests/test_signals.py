"""No test depends on the signals that the caller of pytest ignores or blocks."""

import signal
import subprocess
import sys

import pytest

from tests.layout import ROOT

pytestmark = pytest.mark.processes

FATAL = ("SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1", "SIGALRM")
CALLER = f"""
import os, signal, sys
numbers = [signal.Signals[name] for name in (*{FATAL}, "SIGCHLD")]
for number in numbers:
    signal.signal(number, signal.SIG_IGN)
signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
os.execv(sys.executable, [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", sys.argv[1]])
"""
"""Runs a test as `nohup` or a shell's background job would, with more signals ignored, and all of them blocked."""


@pytest.mark.parametrize("name", FATAL)
def test_signal_ends_a_child_process(name):
    number = signal.Signals[name]
    assert subprocess.run(["sh", "-c", f"ulimit -c 0; kill -{number.value} $$"], check=False).returncode == -number


def test_signals_end_child_processes_although_the_caller_ignores_and_blocks_them():
    test = f"{__file__}::{test_signal_ends_a_child_process.__name__}"
    done = subprocess.run([sys.executable, "-c", CALLER, test], cwd=ROOT, capture_output=True, text=True, check=False)
    assert f"{len(FATAL)} passed" in done.stdout, done.stdout + done.stderr
