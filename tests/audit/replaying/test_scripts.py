"""A real node names a script that keeps hitting a limit, and its trail replays although clocks have decided."""

import subprocess
import sys

import pytest
import redis

from kvstore.lua.engine import sha1hex
from tests.end_to_end.launch import ROOT
from typed_raft import connect
from typed_raft.testing import LocalCluster

ENDLESS = "for n = 1, math.huge do redis.call('sadd', KEYS[1] .. n, n) end"
COUNTER = """#!lua name=counter
local n = 0
redis.register_function('count', function(_, args) n = n + 1 while args[1] do end return n end)"""


def run(*words) -> str:
    command = [sys.executable, "-m", "typed_raft", *words]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.mark.processes
def test_trail_with_aborted_and_throttled_scripts_replays(tmp_path):
    options = ["--trail", "full", "--script-time-limit", "200ms"]
    with LocalCluster(1, directory=tmp_path, options=options) as cluster, connect(cluster.addresses) as store:
        store.function_load(COUNTER)
        assert [store.fcall("count", 0) for _ in range(2)] == [1, 2]
        with pytest.raises(redis.ResponseError, match="exceeded its time limit"):
            store.fcall("count", 0, "endless")
        assert store.fcall("count", 0) == 1
        throttled = 0
        while throttled < 10:
            with pytest.raises(redis.ResponseError, match="exceeded its time limit") as raised:
                store.eval(ENDLESS, 1, "queue")
            throttled += "throttled" in str(raised.value)
        assert store.eval("return redis.call('dbsize')", 1, "queue") == 0
        status = run("status", cluster.addresses[0], "--json", "--wait")
        assert f"{sha1hex(ENDLESS)} (time limit)" in status
        assert "queue" not in status
        cluster.nodes[0].stop()
    (trail,) = tmp_path.glob("*/trail")
    run("audit", "verify", trail)
