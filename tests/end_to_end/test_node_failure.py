"""How a node fails: at once, as a whole, and telling why; and what does not make it fail."""

import json
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.end_to_end.failing_node import APPEND, PRE_VOTE, broken_node
from tests.end_to_end.launch import GENEROUS_S, PATIENT, PLAIN, Launched, closed_pipe

pytestmark = pytest.mark.processes


def test_an_actor_that_fails_ends_the_node_with_its_traceback_on_stderr_and_in_the_audit_trail(tmp_path: Path) -> None:
    """Scenarios 27 and 33: a disk that reports an error ends the node; nothing is acknowledged."""
    with Launched(tmp_path, PATIENT, script=broken_node(tmp_path)) as replica:
        replica.receive()
        replica.send(APPEND)
        assert replica.exit_code() == 1
        complaints, events = replica.complaints(), replica.events()
        replica.network.setblocking(False)
        with pytest.raises(BlockingIOError):
            replica.receive()
    assert complaints.startswith("Replica 0000 failed: Traceback (most recent call last):\n")
    assert complaints.endswith("OSError: [Errno 5] Input/output error\n")
    (failed,) = [event for event in events if event["event"] == "node.failed"]
    assert failed["error"] == "OSError(5, 'Input/output error')"
    assert "in sync\n" in str(failed["traceback"])


def test_failing_node_exits_although_its_stderr_is_closed(tmp_path: Path) -> None:
    with Launched(tmp_path, {}) as listener:
        port = str(listener.network.getsockname()[1])
        listener.receive()
        listener.end(signal.SIGTERM)
        command = [sys.executable, str(broken_node(tmp_path)), port, "0000", "0001", "0002"]
        failing = subprocess.Popen(command, cwd=tmp_path, env=PLAIN, stderr=closed_pipe())
        listener.receive()
        listener.send(APPEND)
        assert failing.wait(GENEROUS_S) == 1


def test_malformed_datagrams_do_not_stop_the_node(tmp_path: Path) -> None:
    with Launched(tmp_path, PATIENT) as replica:
        replica.receive()
        for payload in (b"", b"\xff", b"{}", b"[" * 60_000, b'{"type":"append"}', b"x" * 65_507):
            replica.send_bytes(payload)
        replica.send(PRE_VOTE)
        assert json.loads(replica.receive())["type"] == "pre_vote_reply"
        replica.end(signal.SIGTERM)
        reasons = [event["reason"] for event in replica.events() if event["event"] == "datagram.rejected"]
    assert reasons == ["not_utf8", "untyped", "not_an_object", "malformed", "not_json"]
