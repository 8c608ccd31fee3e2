"""An unreadable block in any file of a data directory has the same result as a garbled one."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from random import Random
from types import SimpleNamespace

import pytest

from storage.files import bad_blocks
from storage.schema import DATABASE, WAL
from tests.actors.samples import ME
from tests.layout import ROOT
from tests.other_systems import require_linux
from tests.sizes import sized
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


@pytest.mark.parametrize("seed", range(sized(100)))
def test_unreadable_zfs_records_are_overwritten_whole_and_others_stay(tmp_path, monkeypatch, seed) -> None:
    random, path, read, pwrite = Random(seed), tmp_path / "file", bad_blocks._read, os.pwrite
    record = random.choice([4096, 16_384, 131_072])
    data = random.randbytes(random.randrange(1, 6 * record))
    path.write_bytes(data)
    bad = {start for start in range(0, len(data), record) if random.random() < 0.5}
    expected = b"".join(bytes(record) if at in bad else data[at : at + record] for at in range(0, len(data), record))

    def touched(offset: int, end: int) -> set[int]:
        return {start for start in bad if start < end and offset < start + record}

    def write(descriptor: int, zeros: bytes, offset: int) -> int:
        for at in touched(offset, offset + len(zeros)):
            assert offset <= at <= offset + len(zeros) - record, "ZFS would read the record first, and fail"
            bad.remove(at)
        return pwrite(descriptor, zeros, offset)

    with monkeypatch.context() as patch:
        patch.setattr(bad_blocks, "_read", lambda file, *span: None if touched(*span) else read(file, *span))
        patch.setattr(os, "pwrite", write)
        patch.setattr(Path, "stat", lambda _: SimpleNamespace(st_size=len(data), st_blksize=record))
        later = bad - {0}
        bad_blocks.zero_blocks(path, bad_blocks.unreadable_blocks(path, 4096))
        assert bad == later
        bad_blocks.zero_unreadable(path)
    assert (bad, path.read_bytes()) == (set(), expected[: len(data)])
