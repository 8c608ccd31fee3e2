"""Replica output is logged with timestamps, for any bytes, up to a limit."""

import io

import pytest

from simulator.recording.output_log import OutputLog
from simulator.recording.run_file import RunFile
from trail.network.events import PRINTED


class Stage:
    def __init__(self, directory):
        self.now = -1.5
        self.printed = OutputLog(directory, "0001", lambda: self.now)
        self.path = directory / f"0001{PRINTED}"

    def hears(self, content, stream="out", at=None):
        self.now = self.now if at is None else at
        self.printed.listener(stream)(content)

    def lines(self):
        self.printed.close()
        return self.path.read_text("utf-8").splitlines()


@pytest.fixture
def stage(tmp_path):
    return Stage(tmp_path)


def test_replica_output_log_prefixes_each_line_with_its_start_time_and_stream(stage):
    stage.hears(b"one\r\ntw")
    stage.hears(b"o\nthree", at=2)
    stage.hears(b"Traceback\n", "err", at=13.25)
    assert stage.lines() == ["   -1.500 out one", "   -1.500 out two", "   13.250 err Traceback", "    2.000 out three"]


def test_replica_output_log_escapes_control_characters_and_invalid_bytes(stage):
    stage.hears("\x1b[31mré\tx\x00".encode() + b"\xff\n")
    assert stage.lines() == ["   -1.500 out \\x1b[31mré      x\\x00\\xff"]


def test_simulator_creates_no_log_file_for_a_replica_without_output(stage):
    stage.printed.close()
    assert not stage.path.exists()


def test_replica_output_log_over_the_limit_keeps_its_beginning_and_end(stage):
    for number in range(100_000):
        stage.hears(f"line {number} of what a replica prints in a loop\n".encode(), at=number)
    lines = stage.lines()
    assert stage.path.stat().st_size < 2_000_000
    assert lines[0].endswith("line 0 of what a replica prints in a loop")
    assert lines[-1].endswith("line 99999 of what a replica prints in a loop")
    (gap,) = [number for number, line in enumerate(lines) if "bytes are left out here]" in line]
    before, after = (int(lines[number].split()[3]) for number in (gap - 1, gap + 1))
    left_out = sum(len(f"line {number} of what a replica prints in a loop\n") for number in range(before + 1, after))
    assert lines[gap].endswith(f"[{left_out:,} bytes are left out here]")


def test_replica_output_log_keeps_few_lines_of_a_flood_of_short_ones(stage):
    for _ in range(500):
        stage.hears(b"y\n" * 2048)
    stage.hears(b"last\n")
    lines = stage.lines()
    assert len(lines) < 15_000
    assert lines[-1].endswith("last")


def test_replica_output_log_splits_an_overlong_line(stage):
    for _ in range(10):
        stage.hears(b"x" * 1000)
    assert [len(line.split()[2]) for line in stage.lines()] == [4096, 4096, 10_000 - 2 * 4096]


def test_simulator_stops_writing_an_output_file_after_a_write_error_and_reports_it_once(tmp_path):
    complaints = io.StringIO()
    file = RunFile(tmp_path / "missing" / "file", complaints)
    file.write(b"one\n")
    file.write(b"two\n")
    file.close()
    assert complaints.getvalue() == (
        f"Cannot write {tmp_path / 'missing' / 'file'}: no such file or directory; the file is incomplete.\n"
    )
