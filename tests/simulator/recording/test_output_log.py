"""What replicas print is kept, with its time, whatever bytes it is, and only to a bound."""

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


def test_each_line_stands_behind_the_time_at_which_it_began_and_its_stream(stage):
    stage.hears(b"one\r\ntw")
    stage.hears(b"o\nthree", at=2)
    stage.hears(b"Traceback\n", "err", at=13.25)
    assert stage.lines() == ["   -1.500 out one", "   -1.500 out two", "   13.250 err Traceback", "    2.000 out three"]


def test_what_is_no_text_or_steers_a_terminal_is_spelt_out(stage):
    stage.hears("\x1b[31mré\tx\x00".encode() + b"\xff\n")
    assert stage.lines() == ["   -1.500 out \\x1b[31mré      x\\x00\\xff"]


def test_who_prints_nothing_has_no_file(stage):
    stage.printed.close()
    assert not stage.path.exists()


def test_of_very_much_the_beginning_and_the_end_are_kept(stage):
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


def test_a_line_without_an_end_is_broken(stage):
    for _ in range(10):
        stage.hears(b"x" * 1000)
    assert [len(line.split()[2]) for line in stage.lines()] == [4096, 4096, 10_000 - 2 * 4096]


def test_a_disk_that_refuses_ends_the_file_and_is_told_of_once(tmp_path):
    complaints = io.StringIO()
    file = RunFile(tmp_path / "missing" / "file", complaints)
    file.write(b"one\n")
    file.write(b"two\n")
    file.close()
    assert complaints.getvalue() == (
        f"Cannot write {tmp_path / 'missing' / 'file'}: no such file or directory; the file is incomplete.\n"
    )
