"""A disk that loses power at a chosen system call of the storage, tears the write in progress, and may be full.

SQLite's own calls cannot be intercepted. The power fails before and after each of its commits, and the commit's sectors
in the write-ahead log are torn. Sometimes only the process is killed; its unsynced record can then be lost later.
"""

import errno
import fcntl
import os
import shutil
import sqlite3
from collections import Counter
from pathlib import Path
from random import Random

import pytest

from storage.database.wal import HEADER
from storage.directory.opening import connect_for_writing
from storage.schema import ACKNOWLEDGED, JOURNAL, WAL
from tests.storage.faulty import Faulty

SECTOR_BYTES = 512
PHYSICAL_SECTOR_BYTES = 4096
SHARES = (0, 0.5, 0.9, 1)
"""The probabilities with which the sectors of an interrupted write reach the disk."""


class PowerFailure(BaseException):
    """The end of the process. `Disk.image` has what the next one finds."""


class Disk:
    """The files in `directory`. After `calls` system calls, what has survived of them is copied to `image`."""

    def __init__(self, random: Random, patch: pytest.MonkeyPatch, seen: Counter[str]) -> None:
        self._random, self._seen = random, seen
        self._pwrite, self._fsync = os.pwrite, os.fsync
        self._calls = -1
        self.was_killed = False
        self._unsynced: dict[int, bytes] = {}
        """The durable content of the journal's sectors that were written since, by offset."""
        patch.setattr(os, "pwrite", self._on_write)
        patch.setattr(os, "fsync", self._on_sync)

    def power_on(self, directory: Path, image: Path, calls: int) -> None:
        self.directory, self.image, self._calls = directory, image, calls
        self._watermarks = [(directory / ACKNOWLEDGED).read_bytes()]
        self._unsynced = self._unsynced if self.was_killed else {}
        self._wal: bytes | None = None
        """The write-ahead log before a commit of which the storage has not learned yet."""

    def connect(self, path: Path) -> sqlite3.Connection:
        self._connection = connect_for_writing(path, Faulty)
        self._connection.before_commit = self._on_commit
        return self._connection

    def _is_file(self, descriptor: int, name: str) -> bool:
        path = self.directory / name
        return self._calls >= 0 and path.exists() and os.path.samestat(os.fstat(descriptor), path.stat())

    def _on_commit(self) -> None:
        self.step("before a commit")
        if self._random.random() < 0.03:
            error = sqlite3.OperationalError("database or disk is full")
            error.sqlite_errorcode = sqlite3.SQLITE_FULL
            raise error
        self._wal = (self.directory / WAL).read_bytes()

    def _on_sync(self, descriptor: int) -> None:
        self.step("before a sync")
        self._fsync(descriptor)
        if self._is_file(descriptor, JOURNAL):
            self._unsynced.clear()
        self.step("after a sync")

    def _on_write(self, descriptor: int, data: bytes, offset: int) -> int:
        if self._calls >= 0 and self._is_file(descriptor, ACKNOWLEDGED):
            self.step("in a commit" if self._wal is not None else "before the watermark")
            self._wal = None
            self._watermarks.append(data)
        elif self._calls >= 0 and self._is_file(descriptor, JOURNAL):
            sectors = range(offset - offset % SECTOR_BYTES, offset + len(data), SECTOR_BYTES)
            self._unsynced = {at: os.pread(descriptor, SECTOR_BYTES, at) for at in sectors} | self._unsynced
            self._pwrite(descriptor, data, offset)
            self.step("in a record")
            if self._random.random() < 0.02:
                raise OSError(errno.ENOSPC, "No space left on device")
            if fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_DSYNC:
                self._unsynced = {at: old for at, old in self._unsynced.items() if at not in sectors}
        return self._pwrite(descriptor, data, offset)

    def step(self, name: str) -> None:
        """Count a moment at which the power can fail."""
        self._calls -= 1
        if self._calls == -1:
            self._seen[name] += 1
            self._copy()
            raise PowerFailure

    def _copy(self) -> None:
        shutil.copytree(self.directory, self.image, ignore=shutil.ignore_patterns("*-shm"))
        self.was_killed = self._random.random() < 0.2
        if self.was_killed:
            return
        (self.image / ACKNOWLEDGED).write_bytes(self._random.choice((*self._watermarks, *self._watermarks[-1:] * 9)))
        if self._wal is not None:
            new = (self.image / WAL).read_bytes()
            old = new[: HEADER.size] + self._wal[HEADER.size :]  # SQLite syncs a new header before the first frame
            (self.image / WAL).write_bytes(self._mixed(old.ljust(len(new), b"\0"), new))
        if not self._unsynced:
            return
        with (self.image / JOURNAL).open("r+b") as file:
            share = self._random.choice(SHARES)
            for offset, old in self._unsynced.items():
                if self._random.random() >= share:
                    file.seek(offset)
                    file.write(old)
            if self._random.random() < 0.3:  # a whole physical sector is lost, beyond the bytes that were written
                offset = self._random.choice(list(self._unsynced))
                file.seek(offset - offset % PHYSICAL_SECTOR_BYTES)
                file.write(self._random.choice((bytes, self._random.randbytes))(PHYSICAL_SECTOR_BYTES))

    def _mixed(self, old: bytes, new: bytes) -> bytes:
        share = self._random.choice(SHARES)
        sectors = (slice(at, at + SECTOR_BYTES) for at in range(0, len(new), SECTOR_BYTES))
        return b"".join((new if self._random.random() < share else old)[each] for each in sectors)
