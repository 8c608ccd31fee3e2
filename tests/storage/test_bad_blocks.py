"""An unreadable block in any file of a data directory has the same result as a garbled one."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.layout import ROOT
from tests.other_systems import require_linux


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
