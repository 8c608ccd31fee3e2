"""The trail writer keeps the order of records, reports a write failure once, and never blocks its caller."""

import io
import queue
import threading
import weakref
from pathlib import Path
from typing import BinaryIO

import pytest

from tests.other_systems import require_linux
from tests.trail.stage import GENEROUS_S, OPENING, BlockingFile, after_opened, event, numbers, records, took, written
from trail import Rotation, Trail, TrailError, backlog, parts, writer
from trail.writer import BATCH_RECORDS
from util.wakeup import Wakeup


class WeakRecord(dict[str, object]):
    """A record that can be weakly referenced."""


class FailingFile(BlockingFile):
    """A file whose writes block, and then fail."""

    def write(self, data: bytes, /) -> int:  # type: ignore[override]  # the writer gives bytes only
        super().write(data)
        raise OSError(5, "Input/output error")


class FlushRecorder(BlockingFile):
    """A file that records its content at each flush."""

    def __init__(self) -> None:
        super().__init__()
        self.opened.set()
        self.held: list[bytes] = []

    def flush(self) -> None:
        self.held.append(self.getvalue())


def trail_on(file: BinaryIO, monkeypatch: pytest.MonkeyPatch, complaints: io.StringIO | None = None) -> Trail:
    """A trail that writes to `file`."""
    monkeypatch.setattr(parts, "create", lambda path: file)
    return Trail(Path("nowhere"), OPENING, complaints=complaints or io.StringIO())


def full_disk() -> BinaryIO:
    """A file that can be opened but not written; the writer closes it."""
    require_linux("/dev/full")
    return Path("/dev/full").open("wb")


@pytest.fixture(autouse=True)
def elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def test_audit_trail_records_are_json_lines_in_the_order_of_writing(tmp_path: Path) -> None:
    data = written(tmp_path, *(event(number) if number % 2 else took(number) for number in range(5000)))
    assert [record["clock"] for record in after_opened(data)] == list(range(5000))
    assert after_opened(data)[1] == event(1)


def test_audit_trail_records_of_several_threads_are_all_written_in_per_thread_order(tmp_path: Path) -> None:
    trail = Trail(tmp_path, OPENING)

    def write(name: str) -> None:
        for number in range(500):
            trail.write({**event(number), "thread": name})

    threads = [threading.Thread(target=write, args=(name,)) for name in "abcd"]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    trail.close(within_s=GENEROUS_S)
    found = after_opened(trail.path.read_bytes())
    assert len(found) == 2000
    for name in "abcd":
        assert [record["number"] for record in found if record["thread"] == name] == list(range(500))


def test_audit_trail_is_flushed_without_a_close(monkeypatch: pytest.MonkeyPatch) -> None:
    """A replica may be killed at any time."""
    file = BlockingFile()
    file.opened.set()
    trail = trail_on(file, monkeypatch)
    assert file.flushes.acquire(timeout=GENEROUS_S), "the opening, before anything happens"
    trail.write(event(1))
    assert file.flushes.acquire(timeout=GENEROUS_S)
    assert after_opened(file.getvalue()) == [event(1)]
    trail.close(within_s=GENEROUS_S)


def test_audit_trail_flushes_only_whole_lines(monkeypatch: pytest.MonkeyPatch) -> None:
    """So only the system can cut a line, and only the last one."""
    file = FlushRecorder()
    trail = trail_on(file, monkeypatch)
    for number in range(1000):
        trail.record(took(number, "a long message" * number))
    trail.close(within_s=GENEROUS_S)
    assert len(file.held) > 1000 // BATCH_RECORDS, "records are written in batches"
    assert all(held.endswith(b"\n") for held in file.held)
    assert len(after_opened(file.held[-1])) == 1000


def test_unwritable_audit_trail_directory_is_a_one_line_error(tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_text("not a directory")
    with pytest.raises(TrailError) as caught:
        Trail(file / "trail", OPENING)
    assert str(caught.value) == f"Cannot write the audit trail to {file / 'trail'}: not a directory."


def test_full_disk_is_reported_once_and_stops_only_the_audit_trail(monkeypatch: pytest.MonkeyPatch) -> None:
    """Scenario 29: disk full in the audit file."""
    complaints = io.StringIO()
    trail = trail_on(full_disk(), monkeypatch, complaints)
    for number in range(100):
        trail.write(event(number))
    trail.close(within_s=GENEROUS_S)
    trail.write(event(100))
    trail.record(took(101))
    assert complaints.getvalue() == "Stopped writing the audit trail nowhere/0001.jsonl: No space left on device.\n"


def test_failure_to_create_the_next_audit_trail_file_is_reported_once(tmp_path: Path) -> None:
    complaints = io.StringIO()
    directory = tmp_path / "trail"
    trail = Trail(directory, OPENING, rotation=Rotation(part_bytes=1000), complaints=complaints)
    (directory / "0001.part2.jsonl").mkdir()
    for number in range(1000):
        trail.write(event(number))
    trail.close(within_s=GENEROUS_S)
    assert complaints.getvalue() == f"Stopped writing the audit trail {directory}/0001.part2.jsonl: File exists.\n"
    found = numbers((directory / "0001.jsonl").read_bytes())
    assert found
    assert found == list(range(len(found))), "what came before is there"


def test_closed_audit_trail_keeps_no_reference_to_new_records(monkeypatch: pytest.MonkeyPatch) -> None:
    """The node goes on for days, and its memory must not grow."""
    trail = trail_on(full_disk(), monkeypatch)
    trail.close(within_s=GENEROUS_S)
    record = WeakRecord()
    trail.write(record)
    kept = weakref.ref(record)
    del record
    assert kept() is None


def test_failed_audit_trail_releases_its_queued_records(monkeypatch: pytest.MonkeyPatch) -> None:
    file = FailingFile()
    trail = trail_on(file, monkeypatch)
    record = WeakRecord(event(1))
    trail.write(record)
    kept = weakref.ref(record)
    del record
    assert kept() is not None
    file.opened.set()
    trail.close(within_s=GENEROUS_S)
    assert kept() is None


def test_audit_trail_failure_with_two_causes_is_reported_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "EVENTS_MAX", 100)
    file, complaints = FailingFile(), io.StringIO()
    trail = trail_on(file, monkeypatch, complaints)
    for number in range(300):
        trail.write(event(number))
    file.opened.set()
    trail.close(within_s=GENEROUS_S)
    assert complaints.getvalue().count("Stopped writing") == 1


def test_audit_trail_close_returns_at_its_timeout_when_the_disk_hangs(monkeypatch: pytest.MonkeyPatch) -> None:
    file = BlockingFile()
    trail = trail_on(file, monkeypatch)
    assert file.reached.wait(GENEROUS_S)
    trail.write(event(1))
    trail.close(within_s=0.01)
    assert file.getvalue() == b""
    file.opened.set()
    trail.close(within_s=GENEROUS_S)
    assert numbers(file.getvalue()) == [1]


def test_audit_trail_close_writes_all_queued_records(monkeypatch: pytest.MonkeyPatch) -> None:
    file = BlockingFile()
    trail = trail_on(file, monkeypatch)
    for number in range(10_000):
        trail.record(took(number))
    file.opened.set()
    trail.close(within_s=GENEROUS_S)
    assert [record["n"] for record in after_opened(file.getvalue())] == list(range(10_000))


def test_audit_trail_on_a_hanging_disk_drops_message_records_but_not_events(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "RECORDS_MAX", 10)
    file = BlockingFile()
    trail = trail_on(file, monkeypatch)
    assert file.reached.wait(GENEROUS_S), "the writer is now busy with the opening"
    for number in range(25):
        trail.record(took(number))
    for number in range(25, 50):
        trail.write(event(number))
    file.opened.set()
    trail.close(within_s=GENEROUS_S)
    found = after_opened(file.getvalue())
    assert [record["n"] for record in found[:10]] == list(range(10))
    assert (found[10]["event"], found[10]["count"]) == ("trail.shed", 15)
    assert [record["number"] for record in found[11:]] == list(range(25, 50))


def test_event_queue_overflow_stops_the_audit_trail_with_a_message(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backlog, "EVENTS_MAX", 100)
    file, complaints = BlockingFile(), io.StringIO()
    trail = trail_on(file, monkeypatch, complaints)
    assert file.reached.wait(GENEROUS_S)
    for number in range(300):
        trail.write(event(number))
    said = complaints.getvalue()
    file.opened.set()
    trail.close(within_s=GENEROUS_S)
    assert said == complaints.getvalue()
    assert said == "Stopped writing the audit trail nowhere/0001.jsonl: the record queue is full.\n"
    assert len(records(file.getvalue())) == 1


class ObservedWakeup(Wakeup):
    """The writer's sleep, which reports its timeout, and then blocks until the test lets it begin."""

    def __init__(self) -> None:
        super().__init__()
        self.timeouts: queue.SimpleQueue[float | None] = queue.SimpleQueue()
        self.may_begin = threading.Semaphore(0)

    def wait(self, timeout_s: float | None = None) -> bool:
        self.timeouts.put(timeout_s)
        assert self.may_begin.acquire(timeout=GENEROUS_S)
        return super().wait(timeout_s and 0)


WAITS_UNTIL_ASLEEP = [*[writer.POLL_INTERVAL_S] * writer.IDLE_POLLS, None]


@pytest.mark.parametrize("waits_before", [WAITS_UNTIL_ASLEEP[:2], WAITS_UNTIL_ASLEEP[:-1], WAITS_UNTIL_ASLEEP])
@pytest.mark.parametrize("send", [lambda trail: trail.write(event(1)), lambda trail: trail.record(took(1))])
def test_idle_writer_sleeps_without_a_timeout_and_misses_no_record(monkeypatch, waits_before, send) -> None:
    """The record comes during an early or the last poll, or after the writer has found the queue empty."""
    wakeup, file = ObservedWakeup(), FlushRecorder()
    monkeypatch.setattr(writer, "Wakeup", lambda: wakeup)
    trail = trail_on(file, monkeypatch)
    for _ in waits_before[1:]:
        wakeup.may_begin.release()
    assert [wakeup.timeouts.get(timeout=GENEROUS_S) for _ in waits_before] == waits_before
    send(trail)
    wakeup.may_begin.release(100)
    assert [wakeup.timeouts.get(timeout=GENEROUS_S) for _ in WAITS_UNTIL_ASLEEP] == WAITS_UNTIL_ASLEEP
    assert len(after_opened(file.held[-1])) == 1
    trail.close(within_s=GENEROUS_S)
    assert not trail._thread.is_alive()
