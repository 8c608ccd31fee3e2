"""A backup's source is read to its end without the client once the write-ahead log is large, if there is space."""

import errno
import os
import queue
import random
import threading

import pytest

from server.backup import spool
from storage.schema import WAL

PIECES = [random.Random(n).randbytes(1 + 37 * n) for n in range(100)]
TIMEOUT_S = 30


class Backup:
    """A backup whose client has taken the first piece."""

    def __init__(self, directory):
        self.wal, self.warnings, self.is_read = directory / WAL, queue.SimpleQueue(), threading.Event()
        self.rest = spool.Spool(directory, self.warnings.put).buffered(self.source())
        assert next(self.rest) == PIECES[0]

    def source(self):
        yield from PIECES
        self.is_read.set()

    def grow_wal(self):
        with self.wal.open("wb") as file:
            file.truncate(spool.LARGE_WAL_BYTES)

    def finish(self):
        assert list(self.rest) == PIECES[1:]
        assert self.warnings.empty()


def test_large_wal_ends_the_transaction_while_the_client_reads_nothing(tmp_path):
    backup = Backup(tmp_path)
    backup.grow_wal()
    assert backup.is_read.wait(TIMEOUT_S)
    backup.finish()


def test_backup_with_a_small_wal_needs_no_space(tmp_path, monkeypatch):
    monkeypatch.setattr(spool, "RESERVE_BYTES", 2**62)
    Backup(tmp_path).finish()


@pytest.mark.parametrize("is_freed", [False, True])
def test_backup_without_space_warns_once_and_spools_when_space_is_freed(tmp_path, monkeypatch, is_freed):
    monkeypatch.setattr(spool, "RESERVE_BYTES", 2**62)
    backup = Backup(tmp_path)
    backup.grow_wal()
    assert "MB of free space" in backup.warnings.get(timeout=TIMEOUT_S)
    assert not backup.is_read.is_set()
    if is_freed:
        monkeypatch.undo()
        assert backup.is_read.wait(TIMEOUT_S)
    backup.finish()


@pytest.mark.parametrize("seed", range(10))
def test_failed_and_partial_writes_lose_nothing(tmp_path, monkeypatch, seed):
    rng, pwrite = random.Random(seed), os.pwrite

    def faulty(file, data, offset):
        if rng.random() < 0.1:
            raise OSError(errno.EIO, "I/O error")
        return pwrite(file, data[: len(data) // 2] if rng.random() < 0.2 else data, offset)

    monkeypatch.setattr(os, "pwrite", faulty)
    monkeypatch.setattr(spool, "POLL_S", 0.001)
    backup = Backup(tmp_path)
    backup.grow_wal()
    backup.warnings.get(timeout=TIMEOUT_S)
    backup.finish()


def test_exception_of_the_source_reaches_the_caller(tmp_path):
    with pytest.raises(ValueError, match="negative"):
        list(spool.Spool(tmp_path, print).buffered(map(bytes, (1, -1))))
