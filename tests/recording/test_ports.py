"""Each port call is recorded for the actor that makes it. A message is recorded, with its time, before it is sent."""

import sys
import threading
from collections.abc import Iterator
from itertools import pairwise

import pytest

from actors.runtime.logical_clock import LogicalClock
from actors.runtime.udp import UdpDatagrams, bound_socket
from actors.storage import MemoryStorage, SyncedMemoryStorage
from messages.codec import stamp_of
from messages.ids import NOBODY, NodeId, Term
from messages.snapshot import Change
from messages.wire import Hello, Outbound
from recording import Recorder, RecordingDatagrams, RecordingStorage
from recording.ports import RecordingTimer
from tests.actors.probes import AuditProbe, FakeTimer, SyncedStorage
from tests.actors.samples import ME, PEER, at, index, puts
from tests.recording.stage import NODE, Recording, RecordSink
from trail.records import Did, Took

HELLO = Hello(src=ME, dst=NOBODY, leader=NOBODY)
THREADS, SENDINGS = 4, 5000


class Network:
    """Keeps each sent message, its stamp, and the number of records at that moment."""

    def __init__(self, sink: RecordSink) -> None:
        self._sheet = sink
        self.sent: list[tuple[Outbound, int]] = []
        self.recorded_then: list[int] = []

    def transmit(self, message: Outbound, stamp: int) -> None:
        self.recorded_then.append(len(self._sheet.records))
        self.sent.append((message, stamp))


@pytest.fixture
def recording() -> Recording:
    return Recording()


@pytest.fixture
def frequent_thread_switches() -> Iterator[None]:
    """Make threads switch a thousand times as often as usual."""
    usual = sys.getswitchinterval()
    sys.setswitchinterval(usual / 1000)
    yield
    sys.setswitchinterval(usual)


# --- datagrams ---


def test_outgoing_message_is_recorded_in_the_audit_trail_before_it_is_sent(recording: Recording) -> None:
    network = Network(recording.sink)
    datagrams = RecordingDatagrams(network, recording.recorder)
    datagrams.send(HELLO)
    datagrams.send(HELLO)
    assert network.recorded_then == [1, 2]


def test_sent_message_is_recorded_with_its_logical_timestamp(recording: Recording) -> None:
    network = Network(recording.sink)
    datagrams = RecordingDatagrams(network, recording.recorder)
    recording.recorder.here.cause = ("log_store", 3)
    datagrams.send(HELLO)
    recording.clock.heard([50])
    datagrams.send(HELLO)
    assert network.sent == [(HELLO, 1), (HELLO, 52)]
    assert recording.sink.records == [
        Did(1.5, stamp, NODE, "log_store", 3, "datagrams", "send", HELLO) for stamp in (1, 52)
    ]


def test_message_that_the_system_refuses_to_send_is_still_recorded_in_the_audit_trail(recording: Recording) -> None:
    """The actor has sent it, and a replay must show the same."""
    audit, bound = AuditProbe(), bound_socket()
    datagrams = RecordingDatagrams(UdpDatagrams(bound, 9, recording.clock, audit.log), recording.recorder)
    bound.close()
    datagrams.send(HELLO)
    assert audit.names() == ["datagram.unsent"]
    assert [did.clock for did in recording.sink.did("datagrams")] == [1]


def test_logical_timestamp_on_the_wire_equals_the_one_recorded_in_the_audit_trail(recording: Recording) -> None:
    """The real UDP port uses the recorded stamp, and takes no second one."""
    bound, receiver = bound_socket(), bound_socket()
    network = UdpDatagrams(bound, receiver.getsockname()[1], recording.clock, AuditProbe().log)
    datagrams = RecordingDatagrams(network, recording.recorder)
    receiver.settimeout(60)
    for _ in range(3):
        datagrams.send(HELLO)
    stamps = [stamp_of(receiver.recv(70_000)) for _ in range(3)]
    bound.close()
    receiver.close()
    assert stamps == [did.clock for did in recording.sink.did("datagrams")] == [1, 2, 3]


def test_logical_clock_cannot_advance_before_a_sent_message_is_recorded() -> None:
    """Otherwise another thread's record with a later time could precede it."""

    class Trying(RecordSink):
        def record(self, record: Took | Did, weight_bytes: int = 0) -> None:
            could_have.append(clock.lock.acquire(blocking=False))
            super().record(record, weight_bytes)

    could_have: list[bool] = []
    clock, sink = LogicalClock(), Trying()
    recorder = Recorder(sink, node=NODE, clock=lambda: at(1.0), logical_clock=clock)
    RecordingDatagrams(Network(sink), recorder).send(HELLO)
    assert could_have == [False]
    assert not clock.lock.locked()


@pytest.mark.usefixtures("frequent_thread_switches")
def test_messages_sent_by_several_threads_are_recorded_in_logical_timestamp_order(recording: Recording) -> None:
    """Meanwhile other threads handle messages and receive later times, and none of their records comes early."""
    network = Network(recording.sink)
    datagrams = RecordingDatagrams(network, recording.recorder)
    begin = threading.Barrier(THREADS + 2)

    def send() -> None:
        begin.wait()
        for _ in range(SENDINGS):
            datagrams.send(HELLO)

    def take() -> None:
        begin.wait()
        for n in range(SENDINGS):
            recording.recorder.took("actor", n, None, "message")

    def hear(clock: LogicalClock) -> None:
        begin.wait()
        for n in range(SENDINGS):
            clock.heard([n * THREADS])

    threads = [threading.Thread(target=send) for _ in range(THREADS)]
    threads += [threading.Thread(target=take), threading.Thread(target=hear, args=(recording.clock,))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    stamps = [did.clock for did in recording.sink.did()]
    assert len(stamps) == THREADS * SENDINGS
    assert all(before < after for before, after in pairwise(stamps))
    assert sorted(stamp for _, stamp in network.sent) == stamps
    highest = 0
    for record in recording.sink.records:
        assert record.clock >= highest or not isinstance(record, Did), (
            "a sent message was recorded after a record with a later time"
        )
        highest = max(highest, record.clock)


# --- storage ---


class FailingStorage(SyncedStorage):
    """A disk that reports an error."""

    def sync(self) -> None:
        raise OSError(5, "Input/output error")


def calls(recording: Recording) -> list[tuple[str, object]]:
    """Return the recorded storage calls."""
    return [(did.call, did.value) for did in recording.sink.did("storage")]


def test_storage_writes_are_recorded_in_the_audit_trail_and_performed(recording: Recording) -> None:
    behind = SyncedStorage()
    storage = RecordingStorage(behind, recording.recorder)
    entries = puts(3, 4)
    storage.save_hard_state(Term(3), NodeId(PEER))
    storage.save_hard_state(Term(4), None)
    storage.append(entries)
    storage.truncate(index(2))
    storage.sync()
    assert calls(recording) == [
        ("save_hard_state", {"term": 3, "voted_for": PEER}),
        ("save_hard_state", {"term": 4, "voted_for": None}),
        ("append", {"entries": entries}),
        ("truncate", {"after": 2}),
        ("sync", {}),
    ]
    assert behind.read(index(1), 10) == entries[:2]
    assert behind._hard_state == (4, None)
    assert not behind.needs_sync()


def test_saved_snapshot_is_recorded_in_full_in_the_audit_trail_and_written_to_storage(recording: Recording) -> None:
    behind = SyncedMemoryStorage()
    storage = RecordingStorage(behind, recording.recorder)
    changes: tuple[Change, ...] = (("v/k", "4"), ("w/0000000000000001", None))
    storage.append(puts(3, 4))
    storage.save_snapshot(index(4), changes, index(3))
    assert calls(recording)[1:] == [("save_snapshot", {"last_included": 4, "changes": changes, "first": 3})]
    assert (behind.snapshot_index(), behind.first_index()) == (4, 3)
    assert behind.read_snapshot(0, "", 10) == (("v/k", "4"),)


def test_installed_snapshot_is_recorded_in_full_in_the_audit_trail_and_written_to_storage(recording: Recording) -> None:
    behind = SyncedMemoryStorage()
    storage = RecordingStorage(behind, recording.recorder)
    records = (("t/0000000000000001", "5"), ("v/k", "é"))
    storage.append(puts(3, 4))
    storage.install_snapshot(index(9), Term(5), records)
    assert calls(recording)[1:] == [("install_snapshot", {"last_included": 9, "term": 5, "records": records})]
    assert (behind.snapshot_index(), behind.first_index(), behind.last_index()) == (9, 10, 9)
    assert behind.read_snapshot(0, "", 10) == records


def test_staged_snapshot_records_are_not_recorded_in_the_audit_trail(recording: Recording) -> None:
    behind = SyncedMemoryStorage()
    RecordingStorage(behind, recording.recorder).stage_records(0, (("v/k", "2"),))
    assert calls(recording) == []
    assert behind.needs_sync()


def test_storage_reads_return_the_data_and_are_not_recorded_in_the_audit_trail(recording: Recording) -> None:
    storage = RecordingStorage(SyncedMemoryStorage(), recording.recorder)
    storage.append(puts(3, 4))
    storage.save_snapshot(index(2), (("v/k", "2"),), index(2))
    written = len(recording.sink.records)
    assert (storage.last_index(), storage.term_at(index(4)), storage.read(index(2), 2)) == (4, 3, puts(3, 4)[1:3])
    assert (storage.first_index(), storage.snapshot_index()) == (2, 2)
    assert storage.read_snapshot(0, "", 10) == (("v/k", "2"),)
    assert storage.needs_sync()
    assert len(recording.sink.records) == written


def test_audit_trail_records_a_sync_as_durable_only_on_success_and_otherwise_with_its_error(
    recording: Recording,
) -> None:
    storage = RecordingStorage(FailingStorage(), recording.recorder)
    storage.append(puts(1, 1))
    with pytest.raises(OSError, match="Input/output"):
        storage.sync()
    assert [call for call, _ in calls(recording)] == ["append", "sync_failed"]
    failed = recording.sink.did()[-1].value
    assert isinstance(failed, dict)
    assert failed["full"] is False
    assert "Input/output" in failed["reason"]


def test_audit_trail_attributes_storage_calls_to_the_calling_actor(recording: Recording) -> None:
    storage = RecordingStorage(MemoryStorage(), recording.recorder)
    recording.recorder.here.cause = ("log_store", 7)
    recording.clock.value = 4
    storage.append(())
    assert recording.sink.records == [Did(1.5, 4, NODE, "log_store", 7, "storage", "append", {"entries": ()})]


# --- timers ---


def test_setting_a_timer_is_recorded_in_the_audit_trail_and_performed(recording: Recording) -> None:
    behind = FakeTimer()
    RecordingTimer(behind, recording.recorder).set(at(3.0), 8)
    assert behind.alarms == [(3.0, 8)]
    assert [(did.port, did.call, did.value) for did in recording.sink.did()] == [
        ("timer", "set", {"due": 3.0, "epoch": 8})
    ]
