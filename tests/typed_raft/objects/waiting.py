"""Waits for events in other processes."""

import subprocess
import time


def wait_until(look, timeout_s=90):
    """Poll `look` until it returns a true value, and return that. The timeout only ends a hang."""
    deadline = time.monotonic() + timeout_s
    while not (found := look()):
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.05)
    return found


def has_ended(pid):
    """Return True if the process is gone, or is a zombie."""
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True, check=False).stdout
    return state.strip()[:1] in {"", "Z"}
