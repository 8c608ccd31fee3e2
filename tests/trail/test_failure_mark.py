"""A trail whose writer has failed says so, whatever the cause, and `audit verify` does not clear it."""

import errno
import io
import os
import shutil
import subprocess
import sys
import threading

import pytest

from audit.__main__ import main as audit
from simulator.scenarios.config import Config
from simulator.virtual import simulate
from tests.layout import ROOT
from tests.trail.stage import GENEROUS_S, OPENING, event, numbers, records
from trail import Rotation, Trail, backlog, failure_mark, parts
from trail.failure_mark import mark_failure


def raising(error):
    def fail(*_):
        raise error

    return fail


@pytest.mark.parametrize("error", [OSError(errno.EIO, "Input/output error"), ValueError("\ud800"), SystemExit(0)])
def test_exception_on_the_writers_thread_ends_the_trail_with_its_reason(tmp_path, error):
    trail = Trail(tmp_path, OPENING, complaints=(complaints := io.StringIO()))
    assert trail.defer(raising(error), 0)
    trail.close(within_s=GENEROUS_S)
    last = records(trail.path.read_bytes())[-1]
    assert last["event"] == "trail.failed"
    assert last["reason"] in complaints.getvalue()


def test_full_queue_ends_the_trail_with_its_reason(tmp_path, monkeypatch):
    monkeypatch.setattr(backlog, "EVENTS_MAX", 0)
    trail = Trail(tmp_path, OPENING, complaints=io.StringIO())
    trail.write(event(1))
    trail.close(within_s=GENEROUS_S)
    assert records(trail.path.read_bytes())[-1]["reason"] == "the record queue is full"


def test_part_that_cannot_be_created_ends_the_previous_one(tmp_path, monkeypatch):
    trail = Trail(tmp_path, OPENING, rotation=Rotation(part_bytes=1000), complaints=io.StringIO())
    monkeypatch.setattr(parts, "create", raising(PermissionError(errno.EACCES, "Permission denied")))
    for number in range(100):
        trail.write(event(number))
    trail.close(within_s=GENEROUS_S)
    *_, before, last = records((tmp_path / "0001.jsonl").read_bytes())
    assert (last["reason"], last["at"], last["clock"]) == ("Permission denied", before["at"], before["clock"])


@pytest.mark.parametrize("is_stuck", [True, False])
def test_writer_that_cannot_record_a_crash_in_time_is_marked_as_failed(tmp_path, is_stuck):
    trail, released = Trail(tmp_path, OPENING), threading.Event()
    if is_stuck:
        trail.defer(lambda: released.wait(GENEROUS_S) and None, 0)
    before = set(threading.enumerate())
    trail.close_with_events_only(within_s=0 if is_stuck else GENEROUS_S)
    for thread in set(threading.enumerate()) - before:
        thread.join(GENEROUS_S)
    assert (tmp_path / "0001.jsonl.failed").exists() == is_stuck
    released.set()
    trail.close(within_s=GENEROUS_S)


LIMITED = """
import resource, sys
from pathlib import Path
from tests.trail.stage import GENEROUS_S, OPENING, event
from trail import Trail, failure_mark

if sys.argv[2] == "False":
    failure_mark.mark_beside = lambda _: False
for limit in map(int, sys.argv[3:]):
    resource.setrlimit(resource.RLIMIT_FSIZE, (limit, resource.RLIM_INFINITY))
    trail = Trail(Path(sys.argv[1], str(limit)), OPENING)
    for number in range(100):
        trail.write(event(number))
    trail.close(within_s=GENEROUS_S)
"""


LIMITS = range(3000, 3130)
"""File sizes that cut a line at each of its bytes."""


def write_limited(directory, limits, *, can_create):
    command = [sys.executable, "-B", "-c", LIMITED, directory, *map(str, (can_create, *limits))]
    subprocess.run(command, cwd=ROOT, check=True, capture_output=True, timeout=GENEROUS_S)


@pytest.mark.processes
def test_file_that_cannot_grow_keeps_every_whole_line(tmp_path):
    small = (0, 100, 300)  # no room after the header
    write_limited(tmp_path, (*small, *LIMITS, 10**6), can_create=True)
    assert all((tmp_path / str(limit) / "0001.jsonl.failed").exists() for limit in (*small, *LIMITS))
    lengths = [*map(len, (tmp_path / str(10**6) / "0001.jsonl").read_bytes().splitlines(keepends=True))]
    for limit in LIMITS:
        data = (tmp_path / str(limit) / "0001.jsonl").read_bytes()
        whole = data[: data.rindex(b"\n") + 1]
        assert numbers(whole) == list(range(len(records(whole)) - 1))
        assert len(whole) >= limit - max(lengths[1:])


@pytest.mark.processes
def test_disk_that_takes_no_new_file_gives_up_the_last_lines_for_the_event(tmp_path):
    write_limited(tmp_path, LIMITS, can_create=False)
    for limit in LIMITS:
        (file,) = (tmp_path / str(limit)).iterdir()
        data = file.read_bytes()
        assert records(data)[-1]["reason"] == os.strerror(errno.EFBIG)
        assert numbers(data) == list(range(len(records(data)) - 2))
        assert len(data) > limit - 150, "no more than one line is lost needlessly"


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    directory = tmp_path_factory.mktemp("run")
    simulate(Config(lifetime=1, replicas=3, requests=10, mix=0), 1, trails=directory)
    (directory / "network.jsonl").unlink()  # as under another simulator
    return directory


@pytest.mark.parametrize("is_writable", [True, False])
def test_verify_clears_the_trail_of_a_killed_replica_but_not_that_of_a_failed_writer(
    recorded, tmp_path, monkeypatch, capsys, is_writable
):
    shutil.copytree(recorded, tmp_path, dirs_exist_ok=True)
    file = tmp_path / "0001.jsonl"
    file.write_bytes(file.read_bytes()[:-20])
    assert audit(["verify", str(tmp_path)]) == 0
    if not is_writable:
        monkeypatch.setattr(failure_mark.os, "write", raising(OSError(errno.EIO, "Input/output error")))
    mark_failure(file, "No space left on device")
    monkeypatch.undo()
    capsys.readouterr()
    assert audit(["verify", str(tmp_path)]) == 3
    out, err = capsys.readouterr()
    reason = "No space left on device" if is_writable else "the replica's stderr has the reason"
    assert f"the trail's writer failed ({reason})" in out
    assert "ignored" not in err
    audit(["summary", str(tmp_path)])
    assert "the trail's writer failed" in capsys.readouterr().out
