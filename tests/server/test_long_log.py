"""Real nodes start with a long log after their snapshots, as a leader has it after a slow transfer."""

import json
import signal
import sys
from contextlib import closing

import pytest

from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from tests.harness.archiver import ArchiverProcess
from tests.harness.load import retrying
from tests.harness.nodes import Nodes, run_command, until

pytestmark = pytest.mark.processes

NOTICE = "Updating the snapshot"
MAIN = """
import dataclasses, sys
from kvstore.store import long_log
from server import process
long_log.LOADED_BYTES_MAX = 100_000
process.SETTINGS = dataclasses.replace(process.SETTINGS, snapshot_bytes=50_000)
from typed_raft.command import main
sys.exit(main())
"""
KEEPS_ITS_SNAPSHOT = "from actors.snapshots.store import Snapshots\nSnapshots.save = lambda *_: None"
DIES_IN_THE_UPDATE = """
import os
from kvstore.store.long_log import _SnapshotUpdate
save = _SnapshotUpdate._save
_SnapshotUpdate._save = lambda self: (save(self), os.kill(os.getpid(), 9))
"""
DATA = {f"key{number}": f"{number:10}" * 1000 for number in range(40)}


def run_with(node, patch=""):
    node.program = (sys.executable, "-c", patch + MAIN)


def fill(node):
    with node.endpoint.connect() as client:
        for key, value in DATA.items():
            retrying(lambda key=key, value=value: client.set(key, value))


def has_data(node):
    with node.endpoint.connect() as client:
        return retrying(lambda: client.mget(list(DATA))) == list(DATA.values())


def test_three_voters_survive_a_kill_during_the_update_and_keep_the_log_for_their_archiver(tmp_path):
    nodes = Nodes(tmp_path / "nodes")
    for node in nodes.all:
        run_with(node, KEEPS_ITS_SNAPSHOT)
    archiver = ArchiverProcess(tmp_path / "archive", nodes.all[0].name)
    with nodes, closing(archiver):
        nodes.elections.end()
        archiver.start()
        archiver.wait_until_complete(0)
        archiver.signal(signal.SIGTERM)
        archiver.wait()
        fill(nodes.leader())
        until(lambda: len({each.info()["applied_index"] for each in nodes.all}) == 1)
        for node in nodes.all:
            node.signal(signal.SIGKILL)
            node.wait()
        run_with(first := nodes.all[0], DIES_IN_THE_UPDATE)
        first.start()
        assert (first.wait(), NOTICE in first.output) == (-signal.SIGKILL, True)
        for node in nodes.all:
            run_with(node)
            node.start()
        for node in nodes.all:
            node.wait_until_serving()
            assert NOTICE in node.output
            assert has_data(node)
        with first.endpoint.connect() as client:
            seconds, _ = retrying(client.time)
        archiver.start()
        archiver.wait_until_complete(1000 * (seconds + 1))
        assert "gap" not in archiver.output
    run_command("export", archiver.directory, tmp_path / "export", "--format", "jsonl")
    assert {
        each["key"]: each["value"] for each in map(json.loads, (tmp_path / "export").read_text().splitlines())
    } == DATA


def test_full_trail_of_a_start_with_a_long_log_is_replayed(tmp_path):
    nodes = Nodes(tmp_path, options=("--trail", "full"), size=1)
    run_with(node := nodes.all[0], KEEPS_ITS_SNAPSHOT)
    with nodes:
        fill(node)
        run_with(node)
        node.restart()
        assert NOTICE in node.output
        with node.endpoint.connect() as client:
            assert retrying(lambda: client.get("key39")) == DATA["key39"]
            retrying(lambda: client.mset(dict.fromkeys(range(3000), "v")))  # for a snapshot
        node.stop()
    replay = check_replay(read(node.directory / "trail").nodes[-1])
    assert (replay.replayed > 0, replay.divergence, replay.stopped) == (True, None, None)
