"""A node whose disk fails, and datagrams to send to it."""

from pathlib import Path

from tests.end_to_end.launch import ROOT

BROKEN_NODE = f"""
import sys
sys.path.insert(0, {str(ROOT)!r})
import node
from actors.storage import MemoryStorage
from node_process import persistence


class BrokenStorage(MemoryStorage):
    def needs_sync(self):
        return True

    def sync(self):
        raise OSError(5, "Input/output error")


persistence.MemoryStorage = BrokenStorage
node.main(sys.argv[1:])
"""

APPEND = {
    "src": "0001",
    "dst": "0000",
    "leader": "0001",
    "type": "append",
    "term": 1,
    "prev_log_index": 0,
    "prev_log_term": 0,
    "entries": [{"term": 1}],
    "commit_index": 0,
    "at": 1.0,
    "quiet": False,
}

PRE_VOTE = {
    "src": "0001",
    "dst": "0000",
    "leader": "FFFF",
    "type": "pre_vote",
    "term": 1,
    "last_log_index": 0,
    "last_log_term": 0,
}


def broken_node(directory: Path) -> Path:
    """A script that starts a node whose disk fails."""
    script = directory / "broken_node.py"
    script.write_text(BROKEN_NODE)
    return script
