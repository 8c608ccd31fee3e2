"""A node needs no writable directory besides its own, and a command checks for one before it starts."""

import os
import subprocess
import sys

import pytest

from server.backup import scratch
from typed_raft.cli import export, import_

READ_ONLY = """mount --bind "$0" "$0"; cd /; unset TMPDIR SQLITE_TMPDIR
for each in / /tmp /var/tmp; do if mountpoint -q $each; then mount -o remount,bind,ro $each; fi; done; exec "$@" """

SCENARIO = """
import pathlib, random, shutil, socket, sys
from tests.harness.nodes import Nodes, run_command, until
root = pathlib.Path(sys.argv[1])
with Nodes(root, size=1) as nodes:
    node = nodes.leader()
    nodes.elections.end()
    with node.endpoint.connect() as client:
        for _ in range(25):
            client.mset({random.randrange(20_000): "x" * 900 for _ in range(1000)})
    with socket.create_connection(("127.0.0.1", node.endpoint.port)) as stream, stream.makefile("rb") as reply:
        stream.sendall(b"REPLCONF rdb-only 1\\r\\n")
        reply.readline()
        stream.sendall(b"SYNC\\r\\n")
        assert reply.read(int(reply.readline()[1:])).startswith(b"REDIS")
    until(lambda: not list(node.directory.glob(".*")), "temporary files are left")
    shutil.rmtree(node.directory / "0001")
    until(lambda: "CRITICAL" in node.output, "the loss is not logged")
    run_command("backup", node.name, root / "last")
"""


@pytest.mark.processes
@pytest.mark.skipif(sys.platform != "linux", reason="needs a mount namespace")
def test_node_takes_snapshots_exports_and_a_last_backup_on_a_read_only_system(tmp_path, pytestconfig) -> None:
    confined = ["unshare", "--mount", "sh", "-ec", READ_ONLY, tmp_path]
    if subprocess.run([*confined, "true"], check=False).returncode:
        pytest.skip("needs the right to create a mount namespace")
    environment = {**os.environ, "PYTHONPATH": str(pytestconfig.rootpath)}
    subprocess.run([*confined, sys.executable, "-c", SCENARIO, tmp_path], env=environment, check=True)


@pytest.mark.parametrize(("free", "chosen"), [((100, 900), "tmp"), ((10, 900), "data"), ((10, 0), "tmp")])
def test_node_uses_its_data_disk_only_if_the_temporary_directory_is_too_small(tmp_path, monkeypatch, free, chosen):
    places = dict(zip((tmp_path / "tmp", tmp_path / "data"), free, strict=True))
    for each in places:
        each.mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.setattr(scratch, "_free_bytes", places.get)
    with scratch.node_scratch(tmp_path / "data", "c1-0001", 100) as place:
        assert place.parent.name == chosen
        scratch.remove_leftovers(tmp_path / "data of a neighbour", "c1-0002")
        assert place.exists()
        scratch.remove_leftovers(tmp_path / "data", "c1-0001")  # as the next start does after a kill
        assert not place.exists()


@pytest.mark.parametrize("main", [export.main, lambda words: import_.main(words[::-1])])
def test_command_without_a_temporary_directory_fails_before_it_connects(tmp_path, monkeypatch, capsys, main) -> None:
    monkeypatch.setattr(os, "access", lambda *_: False)
    assert main(["127.0.0.1:1", str(tmp_path / "file")]) == 2
    assert "no temporary directory is writable; set TMPDIR" in capsys.readouterr().err
