"""The samples and the slow methods that a real node tells its gateway are in the trail, and replay."""

import subprocess
import sys

import pytest

from tests.end_to_end.launch import ROOT
from typed_raft import Replicated, command, connect
from typed_raft.testing import LocalCluster


class Tally(Replicated):
    count: int = 0

    @command
    def add(self) -> None:
        self.count += 1


@pytest.mark.processes
def test_trail_with_progress_samples_and_a_slow_method_replays(tmp_path):
    options = ["--trail", "full", "--script-time-limit", "30s"]
    with (
        LocalCluster(1, directory=tmp_path, objects=[Tally], options=options) as cluster,
        connect(cluster.addresses) as store,
    ):
        store.config_set("slowlog-log-slower-than", 0)
        Tally.open(store, "main").add()
        assert "Tally.add" in str(store.slowlog_get(100))
        cluster.nodes[0].stop()
    (trail,) = tmp_path.glob("*/trail")
    recorded = "".join(file.read_text() for file in trail.glob("*.jsonl"))
    assert ('"ProgressSampled"' in recorded, '"SlowMethodRan"' in recorded) == (True, True)
    assert '"DiskSpaceSampled"' in recorded
    replay = [sys.executable, "-m", "typed_raft", "audit", "verify", trail]
    result = subprocess.run(replay, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
