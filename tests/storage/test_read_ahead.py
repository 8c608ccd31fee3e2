"""Prefetching the database file into the page cache."""

import os
import subprocess
import sys
import threading
from contextlib import closing

import pytest

from storage.files.read_ahead import prefetch
from storage.schema import DATABASE, WAL
from storage.sqlite import SqliteStorage

needs_advice = pytest.mark.skipif(not hasattr(os, "posix_fadvise"), reason="this system takes no such advice")


@needs_advice
@pytest.mark.parametrize("size", [0, 1, 300_000])
def test_database_prefetch_requests_the_whole_file_in_pieces_within_the_read_ahead_limit(tmp_path, monkeypatch, size):
    path = tmp_path / "file"
    path.write_bytes(b"x" * size)
    asked = []
    monkeypatch.setattr(os, "posix_fadvise", lambda _, start, length, __: asked.append((start, length)))
    prefetch(path, threading.Event())
    covered = 0
    for start, length in asked:
        assert start == covered
        assert length <= 128 * 1024
        covered += length
    assert covered >= size


def test_database_prefetch_of_a_missing_file_raises_no_error(tmp_path):
    prefetch(tmp_path / "file", threading.Event())


@needs_advice
def test_database_prefetch_ignores_an_error_of_posix_fadvise(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError

    path = tmp_path / "file"
    path.write_bytes(b"x")
    monkeypatch.setattr(os, "posix_fadvise", refuse)
    prefetch(path, threading.Event())


@pytest.mark.processes
@needs_advice
def test_database_stays_locked_however_slowly_it_is_prefetched(tmp_path, monkeypatch):
    """A program that finds no lock assumes that it is the last user, and deletes the write-ahead log."""
    monkeypatch.setattr("storage.files.read_ahead._PAUSE_S", 2.0)
    looks = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.execute('select * from state'); db.close()"
    with closing(SqliteStorage.open(tmp_path, me="0001", cluster=["0001"])) as storage:
        for thread in threading.enumerate():
            if thread.name == "read ahead":
                thread.join()
        storage.save_hard_state(1, None)
        storage.sync()
        subprocess.run([sys.executable, "-c", looks, tmp_path / "0001" / DATABASE], check=True)
        assert (tmp_path / "0001" / WAL).exists()
