"""The proxy's limits on buffers and TLS handshakes, and its handling of errors, against a scripted node."""

import asyncio
import socket
import ssl
from contextlib import suppress

import pytest

from protocol.net.tls import tls_from
from tests.server.certificates import Authority
from tests.server.stage import listening
from tests.typed_raft.proxy.scripted_node import run, until
from typed_raft.proxy import tls_acceptor
from typed_raft.proxy.activity import TIMED_OUT_TICKS
from typed_raft.proxy.client import STALLED_TICKS
from typed_raft.proxy.lifecycle import Peer
from typed_raft.proxy.tls_acceptor import WAITING_MIN, TlsAcceptor

READ = b"GET key\r\n"
"""The scripted node replies `+OK` to it."""


async def connect(setup):
    """Return a client that has had a reply, and its counterpart in the proxy."""
    before = set(setup.clients.open)
    reader, writer = await setup.send(READ)
    assert await reader.readline() == b"+OK\r\n"
    (client,) = setup.clients.open - before
    return reader, writer, client


async def is_closed(reader) -> bool:
    with suppress(ConnectionError):
        return await reader.read(1) == b""
    return True


def test_proxy_counts_the_memory_of_short_words_in_an_incomplete_request() -> None:
    async def scenario(setup):
        reader, writer, _ = await connect(setup)
        writer.write(b"*100000\r\n" + b"$2\r\nab\r\n" * 20_000)  # 160 kB, which take over 1 MB
        assert await is_closed(reader)
        assert ("--buffers is reached" in setup.log[0], setup.clients.buffered_bytes) == (True, 0)

    run(scenario)


def test_proxy_evicts_clients_without_a_login_before_a_larger_one_with_a_login() -> None:
    async def scenario(setup):
        _, writer, large = await connect(setup)
        writer.write(b"*2\r\n$3\r\nGET\r\n$800000\r\n" + b"x" * 700_000)
        await until(lambda: large.buffered_bytes > 700_000)
        for _ in range(7):
            _, writer = await asyncio.open_connection(*setup.address)
            setup.callback(writer.close)
            writer.write(b"*2\r\n$3\r\nGET\r\n$800000\r\n" + b"x" * 50_000)
        await until(lambda: setup.clients.counters.evicted)
        assert large in setup.clients.open

    run(scenario)


def test_proxy_closes_a_client_whose_pipeline_does_not_fit_only_if_it_reads_nothing_for_long() -> None:
    async def scenario(setup):
        reader, writer, client = await connect(setup)
        client.pause_writing()
        writer.write(READ * 100_000)
        await until(lambda: client.buffered_bytes > 500_000)
        setup.clients.ticks += STALLED_TICKS
        client.check()
        assert (client in setup.clients.open, client.buffered_bytes < 600_000) == (True, True)
        setup.clients.ticks += 1
        client.check()
        assert await is_closed(reader)
        assert ("use shorter pipelines" in setup.log[0], setup.clients.buffered_bytes) == (True, 0)

    run(scenario)


async def stall(setup, count: int) -> list:
    """Return clients that read nothing and have sent more than half of the buffers, once the proxy stops reading."""
    connections = [await connect(setup) for _ in range(count)]
    for _, writer, client in connections:
        client.pause_writing()
        writer.write(READ * 100_000)
    clients = [client for *_, client in connections]
    await until(lambda: not any(client._is_reading and client in setup.clients.open for client in clients))
    return clients


def test_proxy_slows_down_several_clients_that_send_faster_than_they_read_instead_of_evicting_one() -> None:
    async def scenario(setup):
        await stall(setup, 3)
        assert (len(setup.clients.open), setup.log) == (3, [])

    run(scenario)


def test_proxy_closes_only_the_largest_of_two_stalled_pipelines_and_reads_on_from_the_other() -> None:
    async def scenario(setup):
        (large,) = await stall(setup, 1)
        (small,) = await stall(setup, 1)
        assert small.buffered_bytes < 400_000 < large.buffered_bytes
        setup.clients.ticks += STALLED_TICKS + 1
        setup.clients.check()
        assert setup.clients.open == {small}
        await until(lambda: small.buffered_bytes > 500_000)

    run(scenario)


def test_proxy_keeps_a_client_with_a_full_backlog_that_is_slowly_reading_one_long_reply(monkeypatch) -> None:
    async def scenario(setup):
        (client,) = await stall(setup, 1)
        for unsent in (3000, 2000, 1000):
            monkeypatch.setattr(client._socket, "unsent_bytes", lambda size=unsent: size)
            setup.clients.ticks += STALLED_TICKS + 1
            client.check()
        assert (setup.clients.open, setup.log) == ({client}, [])

    run(scenario)


def test_proxy_executes_the_buffered_pipeline_of_a_client_that_has_half_closed() -> None:
    async def scenario(setup):
        reader, writer, client = await connect(setup)
        client.pause_writing()
        writer.write(b"GET %0100d\r\n" % 0 * 2000)
        writer.write_eof()
        await until(lambda: client._life.peer is Peer.HALF_CLOSED)
        client.resume_writing()
        return await reader.read()

    assert run(scenario) == b"+OK\r\n" * 2000


def test_unexpected_error_in_one_client_of_the_proxy_ends_only_that_client(monkeypatch) -> None:
    async def scenario(setup):
        (broken_reader, broken_writer, broken), (reader, writer, other) = [await connect(setup) for _ in range(2)]
        monkeypatch.setattr(broken._socket, "unsent_bytes", lambda: 1 // 0)
        broken_writer.write(READ)
        assert await is_closed(broken_reader)
        writer.write(READ)
        assert (await reader.readline(), setup.clients.open) == (b"+OK\r\n", {other})
        assert (["ZeroDivisionError" in line for line in setup.log], setup.clients.buffered_bytes) == ([True], 0)

    run(scenario)


@pytest.mark.parametrize("peer_leaves", [True, False])
def test_tls_listener_closes_the_oldest_silent_connections_and_starts_handshakes_in_turn(
    tmp_path, monkeypatch, peer_leaves
) -> None:
    monkeypatch.setattr(tls_acceptor, "HANDSHAKES_MAX", 1)
    monkeypatch.setattr(tls_acceptor, "HANDSHAKE_S", 1000)
    folder = Authority().directory(tmp_path / "tls", names=("localhost",))

    async def scenario(setup):
        listener = listening()
        address, acceptor = listener.getsockname(), TlsAcceptor(listener, tls_from(folder).accepting, setup.clients)
        setup.push_async_callback(acceptor.finish_handshakes)
        setup.callback(acceptor.close)
        oldest, writer = await asyncio.open_connection(*address)
        setup.callback(writer.close)
        stalling, *_ = [setup.enter_context(socket.create_connection(address)) for _ in range(WAITING_MIN)]
        assert await is_closed(oldest)
        stalling.sendall(b"\x16")
        await until(lambda: acceptor._handshakes)
        context = ssl.create_default_context(cafile=folder / "authority.pem")
        opening = asyncio.ensure_future(asyncio.open_connection(*address, ssl=context, server_hostname="localhost"))
        await until(lambda: acceptor._queued)
        if peer_leaves:
            stalling.close()
        else:
            setup.clients.ticks += tls_acceptor.CONTENDED_TICKS
        reader, writer = await opening
        writer.write(READ)
        assert await reader.readline() == b"+OK\r\n"
        writer.close()
        await writer.wait_closed()

    run(scenario)


def test_tls_clients_that_have_left_give_way_to_a_burst_of_new_ones_which_keep_their_places(
    tmp_path, monkeypatch
) -> None:
    monkeypatch.setattr(tls_acceptor, "WAITING_MIN", 1)
    folder = Authority().directory(tmp_path / "tls", names=("localhost",))
    context = ssl.create_default_context(cafile=folder / "authority.pem")

    async def scenario(setup):
        clients, places = setup.clients, setup.clients.settings.clients_max
        listener = listening()
        address, acceptor = listener.getsockname(), TlsAcceptor(listener, tls_from(folder).accepting, clients)
        setup.callback(acceptor.close)

        async def burst(count: int, request: bytes) -> list:
            """Let all connections wait before their handshake, and then send a request on each."""
            sockets = [socket.create_connection(address) for _ in range(count)]
            await until(lambda: len(acceptor._silent) + clients.counters.rejected >= count)
            streams = [
                await asyncio.open_connection(sock=each, ssl=context, server_hostname="localhost") for each in sockets
            ]
            for _, writer in streams:
                setup.callback(lambda each: each.transport.abort(), writer)  # a writer must outlive its connection
                writer.write(request)
            return streams

        setup.node.is_silent = True
        departed = await burst(places, READ)
        await until(lambda: clients.counters.requests == places)
        for number, (_, writer) in enumerate(departed):
            writer.close() if number % 2 else writer.transport.abort()
        await until(lambda: all(client._life.peer is Peer.GONE for client in clients.open))
        clients.ticks += TIMED_OUT_TICKS
        live = await burst(places, READ)
        await until(lambda: clients.counters.requests == 2 * places)
        setup.node.is_silent = False
        assert [await reader.readline() for reader, _ in live] == [b"+OK\r\n"] * places
        ((reader, _),) = await burst(1, b"")
        assert await reader.readline() == b"-ERR max number of clients reached\r\n"
        assert (len(clients.open), clients.counters.rejected, clients.counters.evicted) == (places, 1, places)
        assert [line for line in setup.log if line.event == "client.error"] == []

    run(scenario)
