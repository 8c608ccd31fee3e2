"""A processor that the owner adds to `trail/audit.py` runs where the record is made, and cannot hide a crash."""

import signal

import pytest

from audit.__main__ import main as audit
from tests.end_to_end.failing_node import PRE_VOTE
from tests.end_to_end.launch import PATIENT, ROOT, Launched

pytestmark = pytest.mark.processes

EDITED_NODE = """
import sys, threading, structlog
sys.path.insert(0, {root!r})
import trail.audit

def mine(_logger, _method, record):
    {body}
    return record

source = open(trail.audit.__file__).read()
place = "        merge_contextvars,\\n"
assert source.count(place) == 1
trail.audit.mine = mine
exec(source.replace(place, place + "        mine,\\n"), vars(trail.audit))
import node
node.main(sys.argv[1:])
"""


def launched(directory, body):
    script = directory / "edited_node.py"
    script.write_text(EDITED_NODE.format(root=str(ROOT), body=body))
    return Launched(directory, PATIENT | {"RAFT_TRAIL": str(directory / "trail")}, script=script)


def test_added_processor_sees_the_thread_of_the_actor(tmp_path):
    body = "record['thread'] = threading.current_thread().name; assert record['thread'] != 'trail'"
    with launched(tmp_path, body) as node:
        node.receive()
        node.send(PRE_VOTE)
        node.answer("pre_vote_reply")
        assert node.end(signal.SIGTERM)[0] == 0
        assert "Stopped writing" not in node.complaints()


@pytest.mark.parametrize(
    "body",
    [
        "assert record.get('type') != 'Inbound'",
        "assert record.get('type') != 'Inbound' and record['event'] != 'node.failed'",
        "assert record.get('type') != 'Inbound'\n    if record.get('level') == 'critical': raise structlog.DropEvent",
        "assert record['event'] != 'node.stopped'",
        "raise AssertionError",
    ],
)
def test_processor_that_raises_ends_the_trail_with_the_failure(tmp_path, capsys, body):
    with launched(tmp_path, body) as node:
        if body != "raise AssertionError":
            node.receive()
            node.send(PRE_VOTE)
        if "node.stopped" in body:
            node.process.terminate()
        assert node.exit_code() == 1
        assert "Replica 0000 failed" in node.complaints()
        assert [each["error"] for each in node.events() if each["event"] == "node.failed"] == ["AssertionError()"]
    assert audit(["verify", str(tmp_path / "trail")]) == 1
    assert "FAILED  0000 failed" in capsys.readouterr().out
