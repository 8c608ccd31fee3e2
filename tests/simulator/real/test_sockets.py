"""The simulator's sockets lose nothing with small buffers, or on other operating systems."""

import select
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

from simulator.real import sockets
from simulator.real.sockets import HubSocket, waiting_bytes
from tests.other_systems import (
    give_small_buffers,
    know_no_names,
    refuse_large_buffers,
    send_no_more_than_the_buffer,
)

LITTLE = 16_000
"""Socket buffer size in bytes: enough for a few datagrams."""


class Time:
    """A clock that stands still."""

    def __init__(self) -> None:
        self.now = 0.0

    def monotonic(self) -> float:
        return self.now


@contextmanager
def hub_and_replica() -> Iterator[tuple[HubSocket, socket.socket]]:
    """Yield the two ends of a link."""
    hub = HubSocket()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as replica:
        replica.bind(("127.0.0.1", 0))
        replica.settimeout(60)
        yield hub, replica
    hub.close()


def test_simulator_sends_the_largest_datagram_where_the_send_buffer_limits_its_size(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    send_no_more_than_the_buffer(monkeypatch)
    with hub_and_replica() as (hub, replica):
        hub.send(b"x" * 65_507, replica.getsockname())
        assert len(replica.recv(70_000)) == 65_507


def test_simulator_socket_works_without_large_buffers_or_name_resolution(monkeypatch: pytest.MonkeyPatch) -> None:
    refuse_large_buffers(monkeypatch, most=1024 * 1024)
    know_no_names(monkeypatch)
    with hub_and_replica() as (hub, replica):
        replica.sendto(b"hello", ("127.0.0.1", hub.port))
        select.select([hub.socket], [], [], 5)
        assert hub.take() == (b"hello", replica.getsockname())


def test_simulator_keeps_received_datagrams_in_order_with_small_socket_buffers(monkeypatch: pytest.MonkeyPatch) -> None:
    give_small_buffers(monkeypatch, most=LITTLE)
    payloads = [f"{number:04d}".encode() * 250 for number in range(100)]
    with hub_and_replica() as (hub, replica):
        for payload in payloads:
            replica.sendto(payload, ("127.0.0.1", hub.port))
            hub.collect()
        assert hub.has_collected
        assert [hub.take() for _ in payloads] == [(payload, replica.getsockname()) for payload in payloads]
        assert (hub.take(), hub.has_collected) == (None, False)


def test_simulator_drops_an_oversized_datagram_silently() -> None:
    with hub_and_replica() as (hub, replica):
        hub.send(b"x" * 70_000, replica.getsockname())
        hub.send(b"small", replica.getsockname())
        assert replica.recv(70_000) == b"small"


def read(replica: socket.socket) -> list[bytes]:
    """What a replica finds in its socket."""
    replica.setblocking(False)
    found = []
    with suppress(BlockingIOError):
        while True:
            found.append(replica.recv(70_000))
    return found


@pytest.mark.parametrize("size", [10, 1000, 60_000])
def test_simulator_holds_a_burst_until_the_replica_has_drained_its_small_socket_buffer(
    monkeypatch: pytest.MonkeyPatch, size: int
) -> None:
    """However long that takes: a replica may be stopped, or its machine busy."""
    if waiting_bytes("127.0.0.1", 1) is None:
        pytest.skip("this system does not tell what waits at a socket")
    payloads = [b"%04d" % number * (size // 4) for number in range(200)]
    with hub_and_replica() as (hub, replica):
        monkeypatch.setattr(hub, "_buffer_bytes", 200_000)
        replica.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 100_000)
        for payload in payloads:
            hub.send(payload, replica.getsockname())
        assert hub.is_behind
        found = []
        while hub.is_behind:
            some = read(replica)
            assert some
            found += some
            hub.send_waiting()
        assert found + read(replica) == payloads


def test_simulator_checks_a_replicas_socket_buffer_in_advance_and_not_while_sending(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    looks: list[int] = []
    with hub_and_replica() as (hub, replica):
        monkeypatch.setattr(hub, "_buffer_bytes", 200_000)
        monkeypatch.setattr(sockets, "waiting_bytes", lambda host, port: looks.append(port) or 0)
        for _ in range(3):
            for _ in range(8):
                hub.send(b"x" * 500, replica.getsockname())
            assert not looks
            hub.look_ahead(replica.getsockname())
            assert looks.pop() == replica.getsockname()[1]
        hub.look_ahead(replica.getsockname())
        assert not looks


def test_simulator_paces_by_time_where_a_replicas_socket_buffer_cannot_be_read(monkeypatch: pytest.MonkeyPatch) -> None:
    time = Time()
    monkeypatch.setattr(sockets, "time", time)
    monkeypatch.setattr(sockets, "waiting_bytes", lambda host, port: None)
    give_small_buffers(monkeypatch, most=LITTLE)
    payloads = [b"%04d" % number * 250 for number in range(100)]
    with hub_and_replica() as (hub, replica):
        for payload in payloads:
            hub.send(payload, replica.getsockname())
        found = read(replica)
        while hub.is_behind:
            time.now += 0.0005
            hub.send_waiting()
            some = read(replica)
            assert len(some) < 10
            found += some
        assert found == payloads
        assert 0.005 < time.now < 0.1


def test_simulator_drops_queued_datagrams_for_a_dead_replica(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sockets, "waiting_bytes", lambda host, port: 1_000_000_000)
    with hub_and_replica() as (hub, replica):
        for _ in range(3):
            hub.send(b"x" * 60_000, replica.getsockname())
        monkeypatch.setattr(hub, "_buffer_bytes", 1000)
        hub.send(b"late", replica.getsockname())
        assert hub.is_behind
        hub.forget_waiting()
        assert not hub.is_behind
        hub.send_waiting()
        assert len(read(replica)) == 3


def test_simulator_warns_only_about_small_socket_buffers(monkeypatch: pytest.MonkeyPatch) -> None:
    give_small_buffers(monkeypatch, most=LITTLE)
    with hub_and_replica() as (hub, _):
        assert hub.small_buffer_warning.startswith("UDP socket buffers are limited to ")
    monkeypatch.setattr(sockets, "_BUFFER_BYTES", LITTLE)
    with hub_and_replica() as (hub, _):
        assert hub.small_buffer_warning == ""
