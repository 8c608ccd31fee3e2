"""The directory of a node with writes that the cluster has lost is refused and kept, and its data can be rescued."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.nodes import free_ports
from tests.released.archives import unpack
from typed_raft.command import main

ARCHIVE = Path(__file__).with_name("diverged_1.tar.xz")
REFUSAL = "has committed writes that the cluster has lost"


def test_directory_is_not_recovered_but_can_be_restored(tmp_path, capsys) -> None:
    unpack(ARCHIVE, tmp_path)
    old, new = str(tmp_path / "data"), str(tmp_path / "new")
    assert (main(["recover", old, "--yes"]), REFUSAL in capsys.readouterr().err) == (2, True)
    assert main(["restore", "--from", old, "--incomplete", new]) == 0


@pytest.mark.processes
def test_auto_replace_leaves_the_directory_alone_even_if_it_is_damaged(tmp_path) -> None:
    unpack(ARCHIVE, tmp_path)
    data = tmp_path / "data"
    (data / "node.json").write_bytes(b"damaged")

    def contents():
        return {each: each.read_bytes() for each in data.rglob("*") if each.is_file()}

    before = contents()
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3)]
    options = "--address", addresses[0], "--cluster", ",".join(addresses), "--auto-replace"
    command = sys.executable, "-m", "typed_raft", "start", data, *options
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, REFUSAL in done.stderr, contents()) == (3, True, before)
