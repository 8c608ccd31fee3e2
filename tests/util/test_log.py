"""The operator's log: its formats, and a stderr that is full, closed or failing."""

import json
import logging
import os
import re
import sys
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from tests.server.full_pipe import PATIENCE_S, fill
from util.log import Format, Log, process_log
from util.log_message import LogMessage
from util.log_stream import LogStream

UNREACHABLE = LogMessage("warning", "peer.unreachable", "Cannot reach node 0002: refused.", peer="0002")


def logged(tmp_path: Path, log_format: Format, message: str) -> str:
    with (tmp_path / "log").open("wb") as file:
        log = Log(log_format, file.fileno())
        log.bind(node="0001")
        log.say(message)
        assert log.stream.drain(PATIENCE_S)
        log.stream.stop()
    return (tmp_path / "log").read_text("utf-8")


@pytest.fixture
def pipe() -> Iterator[tuple[int, int]]:
    reading, writing = os.pipe()
    yield reading, writing
    os.close(reading)
    os.close(writing)


def connect_to_journal(path: Path, monkeypatch) -> None:
    path.touch()
    monkeypatch.setenv("JOURNAL_STREAM", f"{path.stat().st_dev}:{path.stat().st_ino}")


@pytest.mark.parametrize(("log_format", "lines"), [("text", 3), ("json", 1)])
@pytest.mark.parametrize(
    ("level", "prefix"), [("info", "<6>"), ("warning", "<4>"), ("error", "<3>"), ("critical", "<2>")]
)
def test_each_line_for_the_journal_begins_with_its_priority(tmp_path, monkeypatch, log_format, lines, level, prefix):
    connect_to_journal(tmp_path / "log", monkeypatch)
    text = logged(tmp_path, log_format, LogMessage(level, "node.failed", "Stopping.", exception="Traceback\n<7>Error"))
    assert [line[:3] for line in text.splitlines()] == [prefix] * lines


def test_redirected_log_of_a_service_has_no_priorities(tmp_path, monkeypatch) -> None:
    connect_to_journal(tmp_path / "journal", monkeypatch)
    assert json.loads(logged(tmp_path, "json", UNREACHABLE))["level"] == "warning"


def test_text_log_line_has_a_utc_time_and_a_level(tmp_path: Path) -> None:
    line = logged(tmp_path, "text", UNREACHABLE)
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]+Z WARNING Cannot reach node 0002: refused\.\n", line)


def test_json_log_line_has_an_event_name_and_fields(tmp_path: Path) -> None:
    line = json.loads(logged(tmp_path, "json", UNREACHABLE))
    assert datetime.fromisoformat(line.pop("timestamp")).utcoffset() == timedelta(0)
    assert line == {
        "level": "warning",
        "event": "peer.unreachable",
        "message": UNREACHABLE,
        "node": "0001",
        "peer": "0002",
    }


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_log_message_cannot_forge_a_line_or_fail_to_encode(log_format: Format, tmp_path: Path) -> None:
    line = logged(tmp_path, log_format, "a\nb \x1b[2J \udcff 100%s")
    assert (line.count("\n"), "\x1b" in line, "\\udcff 100%s" in line) == (1, False, True)


@pytest.mark.parametrize("is_blocking", [True, False])
def test_log_lines_for_a_full_pipe_are_dropped_counted_and_reported(is_blocking: bool, pipe: tuple[int, int]) -> None:
    reading, writing = pipe
    filling = fill(writing)
    os.set_blocking(writing, is_blocking)
    stream = LogStream(writing, bytes_max=100)
    for number in range(1000):
        stream.write(f"line {number:04}\n")
    assert not stream.drain(0.01)
    assert stream.dropped in {989, 990}, "ten are queued, and the thread may hold one more"
    while filling:
        filling -= len(os.read(reading, filling))
    assert stream.drain(PATIENCE_S)
    stream.stop()
    expected = 0
    for line in os.read(reading, 10_000).decode().splitlines():
        if gap := re.fullmatch(r"Dropped (\d+) log lines: stderr was full or closed\.", line):
            expected += int(gap[1])
        else:
            assert line == f"line {expected:04}", "each gap is reported in its place"
            expected += 1
    assert expected == 1000


def test_log_lines_lost_to_write_errors_are_reported_once_writing_works_again(pipe: tuple[int, int]) -> None:
    closed, descriptor = os.pipe()
    os.close(closed)
    stream = LogStream(descriptor)
    stream.write("one\n")
    stream.write("two\n")
    assert stream.drain(PATIENCE_S)
    os.dup2(pipe[1], descriptor)
    stream.write("three\n")
    assert stream.drain(PATIENCE_S)
    stream.stop()
    os.close(descriptor)
    assert os.read(pipe[0], 1000) == b"Dropped 2 log lines: stderr was full or closed.\nthree\n"
    assert stream.dropped == 2


def test_output_of_libraries_becomes_log_lines(capfd) -> None:
    with process_log("json") as log:
        print("a", "warning", file=sys.stderr)
        logging.getLogger("request.failed").error("It %s.", "failed", exc_info=KeyError("k"))
        assert log.stream.drain(PATIENCE_S)
    first, second = map(json.loads, capfd.readouterr().err.splitlines())
    assert (first["event"], first["message"]) == ("stderr", "a warning")
    assert (second["level"], second["message"], second["exception"]) == ("error", "It failed.", "KeyError: 'k'")
