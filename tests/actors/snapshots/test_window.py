"""Snapshot transfers in virtual time, over a link with a delay, a bandwidth and faults."""

from dataclasses import replace

import pytest

from actors.settings import Settings
from messages.codec import encode
from messages.consensus import LinkEvent
from messages.wire import InstallSnapshot, Put, SnapshotReply
from tests.actors.cluster import Cluster
from tests.sizes import sized

CHUNKS, CHUNK_BYTES = 100, 4000
WINDOW = 16 * CHUNK_BYTES
SETTINGS = Settings(
    thrifty=0,
    heartbeat_ms=200,
    stream_timeout_ms=1000,
    snapshot_entries=10,
    snapshot_margin=0,
    snapshot_part_bytes=CHUNK_BYTES + 100,
    snapshot_pause_ms=0,
)


class Transfer(Cluster):
    """Three nodes, of which `far` needs the snapshot."""

    far = None

    def __init__(self, seed=0, *, window=WINDOW, round_trip_s=0.2, chunks_per_s=1000):
        super().__init__(3, seed, replace(SETTINGS, snapshot_window_bytes=window))
        self.round_trip_s, self.chunks_per_s = round_trip_s, chunks_per_s
        self.chunks, self.restarts, self.queued_s_max = [], 0, 0.0
        self.fault_rate = self._free_at = self._down_until = 0.0
        self.run(8)
        self.sender = self.leader()
        self.far = next(node for node in self.nodes.values() if node is not self.sender)
        self._down_until = self.now + 1
        for key in map(str, range(CHUNKS)):
            name = self.sender.name
            put = Put(src="C000", dst=name, leader=name, MID=key, key=key, value="v" * CHUNK_BYTES)
            self.sender.receive(encode(put))
            self.run(0.005)
        self.until(lambda: self.chunks)
        self.began_at = self.now

    def sent(self, node, message, datagram):
        if self.far is None or self.far.name not in {node.name, message.dst} or message.dst not in self.nodes:
            super().sent(node, message, datagram)
            return
        if self.now < self._down_until:
            return
        leaves_at, delays = self.now, [0]
        self.restarts += isinstance(message, SnapshotReply) and message.offset == 0
        if isinstance(message, InstallSnapshot):
            self.chunks.append(message)
            self.queued_s_max = max(self.queued_s_max, self._free_at - self.now)
            leaves_at = self._free_at = max(self.now, self._free_at) + len(datagram) / CHUNK_BYTES / self.chunks_per_s
        if isinstance(message, InstallSnapshot | SnapshotReply) and self.random.random() < self.fault_rate:
            delays = self.random.choice([[], [0.1], [0, 0.3]])  # lost, overtaken or duplicated
        for delay_s in delays:
            self.at(leaves_at + self.round_trip_s / 2 + delay_s, self._arrive, message.dst, datagram, self.now)

    def _arrive(self, name, datagram, sent_at):
        if sent_at >= self._down_until:
            self.nodes[name].receive(datagram)

    def reconnect(self, after_s):
        """Lose all that is in flight, and report that before and after the outage, as the transport does."""
        self._down_until = self._free_at = self.now + after_s
        for time in self.now, self._down_until:
            self.at(time, self._report_loss)

    def _report_loss(self):
        self.sender.consensus.on_receive(LinkEvent(peer=self.far.name, may_have_lost=True, at=self.sender.now()))

    def until(self, condition):
        while not condition():
            assert self.now < 300, "the transfer makes no progress"
            self.run(0.01)

    def finish(self):
        """Return the duration of the transfer."""
        self.until(self.far.storage.snapshot_index)
        assert self.far.storage.read_snapshot(0, "", 1000) == self.sender.storage.read_snapshot(0, "", 1000)
        return self.now - self.began_at


@pytest.mark.parametrize("chunks_per_s", [5, 20, 70])
def test_distant_follower_receives_at_the_speed_of_its_link_without_a_long_queue(chunks_per_s):
    transfer = Transfer(chunks_per_s=chunks_per_s)
    assert transfer.finish() < 1.1 * CHUNKS / chunks_per_s + 5 * transfer.round_trip_s
    assert transfer.queued_s_max < 3 * (transfer.round_trip_s + 1 / chunks_per_s)


def test_bytes_in_flight_are_limited_on_a_link_of_any_speed():
    transfer = Transfer(window=4 * CHUNK_BYTES)
    assert transfer.finish() > CHUNKS / 5 * transfer.round_trip_s


@pytest.mark.parametrize("link", [{"round_trip_s": 0.02, "chunks_per_s": 2}, {"window": 0}])
def test_one_chunk_is_in_flight_on_a_narrow_link_and_without_a_window(link):
    transfer = Transfer(**link)
    transfer.finish()
    assert not any(chunk.pipelined for chunk in transfer.chunks[10:])  # the first chunks may be small


def test_near_follower_that_is_slow_has_at_most_three_chunks_queued():
    transfer = Transfer(round_trip_s=0.001, chunks_per_s=100)
    transfer.finish()
    assert round(transfer.queued_s_max * transfer.chunks_per_s) <= 3


def test_timeout_does_not_resend_a_window_that_is_only_late():
    transfer = Transfer()
    transfer.until(lambda: len(transfer.chunks) > 40)
    transfer.far.paused_until = transfer.now + 4
    transfer.run(0.5)
    transfer.chunks.clear()
    transfer.run(3)
    assert len({chunk.offset for chunk in transfer.chunks}) == 1
    transfer.finish()
    assert not transfer.restarts


@pytest.mark.parametrize("seed", range(sized(20)))
def test_transfer_continues_after_reconnections(seed):
    transfer = Transfer(seed, chunks_per_s=40)
    for _ in range(4):
        transfer.run(transfer.random.uniform(0.5, 1))
        transfer.reconnect(transfer.random.choice((0.01, 0.1, 0.4)))
    assert transfer.finish() < 10
    assert not transfer.restarts


@pytest.mark.parametrize("seed", range(sized(20)))
def test_unreported_faults_do_not_restart_the_transfer(seed):
    transfer = Transfer(seed)
    transfer.fault_rate = 0.1
    transfer.finish()
    assert not transfer.restarts
    assert len(transfer.chunks) < 4 * CHUNKS


def test_follower_that_loses_its_chunks_gets_them_again_with_a_smaller_window():
    transfer = Transfer()
    transfer.until(lambda: len(transfer.chunks) > 40)
    transfer.far.consensus._installing.note_leader("FFFE")
    assert CHUNKS / 5 < transfer.finish() / transfer.round_trip_s < CHUNKS / 2
    assert [chunk.offset for chunk in transfer.chunks].count(0) == 2
