import os
import subprocess
import sys
import threading
from contextlib import closing

import pytest

from storage.read_ahead import prefetch
from storage.schema import DATABASE, WAL
from storage.sqlite import SqliteStorage

needs_advice = pytest.mark.skipif(not hasattr(os, "posix_fadvise"), reason="this system takes no such advice")


@needs_advice
@pytest.mark.parametrize("size", [0, 1, 300_000])
def test_all_of_a_file_is_asked_for_and_no_more_at_once_than_the_system_would_read(tmp_path, monkeypatch, size):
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


def test_a_file_that_is_not_there_is_nobodys_concern(tmp_path):
    prefetch(tmp_path / "file", threading.Event())


@needs_advice
def test_a_system_that_refuses_reads_it_later(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError

    path = tmp_path / "file"
    path.write_bytes(b"x")
    monkeypatch.setattr(os, "posix_fadvise", refuse)
    prefetch(path, threading.Event())


@pytest.mark.processes
@needs_advice
def test_a_database_stays_locked_however_slowly_it_is_read_ahead(tmp_path, monkeypatch):
    """Another program that finds no lock takes itself for the last user, and deletes the write-ahead log."""
    monkeypatch.setattr("storage.read_ahead._PAUSE_S", 2.0)
    looks = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.execute('select * from state'); db.close()"
    with closing(SqliteStorage.open(tmp_path, me="0001", cluster=["0001"])) as storage:
        for thread in threading.enumerate():
            if thread.name == "read ahead":
                thread.join()
        storage.save_hard_state(1, None)
        storage.sync()
        subprocess.run([sys.executable, "-c", looks, tmp_path / "0001" / DATABASE], check=True)
        assert (tmp_path / "0001" / WAL).exists()
