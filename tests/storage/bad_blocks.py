"""A program that makes each block of a data directory unreadable in turn, and compares the result with a zeroed block.

It needs the library of `bad_block.c`, preloaded, because SQLite's reads cannot be intercepted from Python.
"""

import ctypes
import os
import shutil
import sys
from collections import Counter
from contextlib import closing
from pathlib import Path

from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch
from messages.versions import JOURNALS
from server.backup.format import BackupError
from server.backup.image import open_image
from server.peers.identity_file import FILE, IdentityDamagedError, IdentityFile
from storage import DamageError
from storage.files.clock import ClockBound
from storage.maintenance.repair import RepairableStorage
from storage.schema import JOURNAL
from tests.actors.samples import ME, index
from tests.storage.contract import joined
from tests.storage.places import blanked

BLOCK_BYTES = 4096


def opened(directory: Path) -> closing[RepairableStorage]:
    return closing(RepairableStorage.open(directory, me=ME, cluster=(), version=JOURNALS, preloads=True))


def add(storage: RepairableStorage, *sizes: int) -> None:
    for size in sizes:
        storage.append((Entry(term=Term(1), batch=Batch(changes=(("k/0.0/key", "v" * size),), answers=())),))
        storage.sync()


def write_directories(stopped: Path, killed: Path) -> None:
    """The killed node has entries in its journal, and both current and outdated frames in its write-ahead log."""
    IdentityFile(stopped)
    with opened(stopped) as storage:
        ClockBound(stopped / ME).reserve(1)
        add(storage, 30_000, 30_000, 1)
        storage.save_snapshot(index(3), (("k/0.0/key", "v"),), index(1))
        storage.sync()
        storage._transactions.checkpoint()
        add(storage, 17_000, 1, 1)
        shutil.copytree(stopped, killed)


def restore(directory: Path) -> object:
    try:
        with open_image(directory / ME) as image:
            return image.last, image.losses
    except BackupError:
        return "refused"


def start(directory: Path) -> tuple[object, ...]:
    try:
        IdentityFile(directory)
        with opened(directory) as storage:
            clock = ClockBound(directory / ME)
            found = hash(joined(storage.restored(whole_log=False)).entries), clock.value, clock.reserve(2)
            if storage.damage:
                return "repairs", found
            add(storage, 200_000, 1)
            return "starts", found, storage.damage
    except DamageError, IdentityDamagedError:
        return ("refused",)


def compare(original: Path, copy: Path) -> None:
    set_bad_block, seen = ctypes.CDLL(os.environ["LD_PRELOAD"]).set_bad_block, Counter()
    for path in (original / FILE, *(original / ME).iterdir()):
        target, size = copy / path.relative_to(original), path.stat().st_size
        for offset in range(0, 6 * BLOCK_BYTES if path.name == JOURNAL else size, BLOCK_BYTES):
            results = []
            for is_readable in (True, False):
                shutil.copytree(original, copy)
                if is_readable:
                    blanked(target, [(offset, min(offset + BLOCK_BYTES, size))])
                else:
                    set_bad_block(bytes(target), offset)
                results.append((restore(copy), *start(copy)))
                set_bad_block(b"", 0)
                shutil.rmtree(copy)
            assert results[0] == results[1], (path, offset, results)
            seen[results[0][1]] += 1
    assert set(seen) == {"starts", "repairs", "refused"}, seen


if __name__ == "__main__":
    place = Path(sys.argv[1])
    write_directories(place / "stopped", place / "killed")
    for name in ("stopped", "killed"):
        compare(place / name, place / "copy")
