"""An unreadable block in any file of a data directory has the same result as a garbled one."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from storage.files import bad_blocks
from storage.schema import DATABASE, WAL
from tests.actors.samples import ME
from tests.layout import ROOT
from tests.other_systems import require_linux
from tests.storage.bad_blocks import start, write_directories


@pytest.mark.processes
def test_start_and_restore_treat_each_unreadable_block_like_a_zeroed_one(place: Path, tmp_path: Path) -> None:
    require_linux("LD_PRELOAD")
    if shutil.which("cc") is None:
        pytest.skip("needs a C compiler")
    library = tmp_path / "bad_block.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("bad_block.c")], check=True)
    environment = {**os.environ, "LD_PRELOAD": str(library)}
    command = [sys.executable, "-m", "tests.storage.bad_blocks", place]
    subprocess.run(command, cwd=ROOT, env=environment, check=True, timeout=600)


@pytest.mark.parametrize(("node", "name"), [("stopped", DATABASE), ("killed", DATABASE), ("killed", WAL)])
def test_needed_block_that_fails_only_some_reads_is_not_overwritten(place, monkeypatch, node, name) -> None:
    write_directories(place / "stopped", place / "killed")
    expected = start(shutil.copytree(place / node, place / "copy"))
    scan, weak = bad_blocks.unreadable_blocks, place / node / ME / name
    with monkeypatch.context() as patch:
        for module in ("storage.files.bad_blocks", "storage.directory.opening"):
            patch.setattr(
                f"{module}.unreadable_blocks",
                lambda path, *end: [0] if path == weak else scan(path, *end),
                raising=False,
            )
        found = start(place / node)
    assert (start(place / node) if found == ("refused",) else found) == expected
