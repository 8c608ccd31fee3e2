"""Limits that protect a node, and its other clients, from a client."""

import resource
import select
import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from actors.runtime.clock import now
from kvstore.connections.backpressure import UNREAD_MAX
from kvstore.connections.node_port import SocketState
from messages.ids import Instant
from messages.kvstore.gateway import Connected, Disconnected, Received
from protocol.net.hello import MAGIC, BootstrapRequest, encode_hello
from protocol.net.resp_connection import ADMIN_PREFIX
from protocol.resp.errors import TOO_MANY_CLIENTS
from server.net.clients import (
    ADMIN_CLIENTS_MAX,
    LINGER_S,
    LOGIN_SLICE_BYTES,
    REFUSING_S,
    STALLED_S,
    UNIDENTIFIED_MAX,
    ClientLimits,
)
from server.peers.inbound import PENDING_HELLOS_MAX
from tests.server.stage import Node, Stage


def client(stage: Stage, node: Node, said: bytes = b"PING\r\n") -> socket.socket:
    stream = stage.enter_context(socket.create_connection(node.bound.getsockname()))
    stream.sendall(said)
    return stream


def connected(node: Node) -> list[int]:
    return [event.connection for event in node.events() if isinstance(event, Connected)]


def gone(node: Node) -> list[int]:
    return [event.connection for event in node.events() if isinstance(event, Disconnected)]


def received(node: Node, connection: int) -> bytes:
    return b"".join(
        event.data for event in node.events() if isinstance(event, Received) and event.connection == connection
    )


def read_all(stream: socket.socket) -> bytes:
    return b"".join(iter(lambda: stream.recv(1_000_000), b""))


def test_client_over_the_output_buffer_limit_is_closed_alone(stage: Stage) -> None:
    node = stage.alone(ClientLimits(unread_bytes_max=10_000_000))
    deaf, other = client(stage, node), client(stage, node)
    stage.until(lambda: len(connected(node)) == 2)
    while not gone(node):
        node.network.connections.send(1, b"x" * 1_000_000)
        node.network.connections.send(2, b"+OK\r\n")
        assert other.recv(100) == b"+OK\r\n"
        node.turn()
    assert gone(node) == [1]
    assert [event["reason"] for event in node.audit.events("client.closed")] == ["unread"]
    assert len(read_all(deaf)) < 20_000_000


def test_total_output_buffer_limit_closes_the_largest_client(stage: Stage) -> None:
    node = stage.alone(ClientLimits(unread_total_bytes_max=20_000_000))
    for _ in range(3):
        client(stage, node)
    stage.until(lambda: len(connected(node)) == 3)
    connections = node.network.connections
    connections.send(2, b"x" * 15_000_000)
    connections.send(1, b"x" * 5_000_000)
    connections.send(3, b"x" * 10_000_000)
    node.turn()
    assert gone(node) == [2], "the client with the most unread output"


def test_client_with_no_evict_is_closed_last_at_the_buffer_limit(stage: Stage) -> None:
    node = stage.alone(ClientLimits(unread_total_bytes_max=20_000_000))
    for _ in range(2):
        client(stage, node)
    stage.until(lambda: len(connected(node)) == 2)
    connections = node.network.connections
    connections.is_no_evict = lambda number: number == 2
    connections.send(2, b"x" * 18_000_000)
    connections.send(1, b"x" * 12_000_000)
    node.turn()
    assert (gone(node), connections.totals()["evicted_clients"]) == ([1], 1)
    assert connections.state(2).output_bytes > 10_000_000


def test_total_input_buffer_limit_closes_the_largest_client(stage: Stage) -> None:
    node = stage.alone(ClientLimits(unanswered_total_bytes_max=1_000_000))
    greedy, modest = client(stage, node), client(stage, node)
    stage.until(lambda: len(connected(node)) == 2)
    modest.sendall(b"y" * 300_000)
    stage.until(lambda: len(received(node, 2)) > 300_000)
    greedy.sendall(b"x" * 600_000)
    stage.until(lambda: len(received(node, 1)) > 600_000)
    node.network.connections.send(1, b"+OK\r\n")
    greedy.sendall(b"x" * 600_000)
    stage.until(lambda: len(received(node, 1)) > 1_200_000)
    assert gone(node) == [], "requests with a reply no longer count"
    greedy.sendall(b"x" * 400_000)
    stage.until(lambda: bool(gone(node)))
    assert gone(node) == [1]
    assert [event["reason"] for event in node.audit.events("client.closed")] == ["unanswered"]


def test_gateway_is_notified_when_a_large_output_has_drained(stage: Stage) -> None:
    """The session waits for this before it handles further requests."""
    node = stage.alone()
    reader = client(stage, node)
    stage.until(lambda: len(connected(node)) == 1)

    def told() -> int:
        return sum(event == Received(connection=1, data=b"") for event in node.events())

    for count in range(1, 4):
        node.network.connections.send(1, b"x" * (UNREAD_MAX - 1))
        read = 0
        while read < UNREAD_MAX - 1:
            node.turn()
            read += len(reader.recv(1_000_000))
        assert told() == count - 1
        node.network.connections.send(1, b"x")
        node.turn()
        assert reader.recv(2) == b"x"
        assert told() == count


def test_large_reply_reaches_a_slow_reader_whole_and_in_order(stage: Stage) -> None:
    node = stage.alone()
    slow = client(stage, node)
    stage.until(lambda: connected(node))
    answer = bytes(range(256)) * 40_000
    node.network.connections.send(1, answer)
    node.network.connections.send(1, b"+OK\r\n")
    read = bytearray()
    while len(read) < len(answer) + 5:
        node.turn()
        read += slow.recv(100_000)
    assert read == answer + b"+OK\r\n"


def test_short_replies_behind_a_large_one_do_not_take_a_poll_each(stage: Stage) -> None:
    """A multiplexed connection gets many replies between two polls, so its buffer would never drain."""
    node = stage.alone()
    reader, connections = client(stage, node), node.network.connections
    stage.until(lambda: connected(node))
    replies = [b"x" * 20_000_000, *(b":%d\r\n" % number for number in range(2000))]
    for reply in replies:
        connections.send(1, reply)
    chunk_counts = {connections.state(1).output_chunks}
    connections.close(1)
    with ThreadPoolExecutor(1) as thread:
        reading = thread.submit(read_all, reader)
        (outbox,) = (each.outbox for each in connections._by_fd.values())
        stage.until(lambda: chunk_counts.add(outbox.chunk_count) or reading.done())
    assert reading.result() == b"".join(replies)
    assert (max(chunk_counts), len(chunk_counts) < 200) == (len(replies), True)


def test_closed_client_gets_its_last_reply_despite_unread_input(stage: Stage) -> None:
    node = stage.alone()
    stream = client(stage, node)
    stage.until(lambda: connected(node))
    stream.sendall(b"y" * 100_000)
    node.network.connections.send(1, b"-ERR Protocol error\r\n")
    node.network.connections.close(1)
    assert read_all(stream) == b"-ERR Protocol error\r\n"
    stream.close()
    node.network.connections.send(1, b"nobody")
    second = client(stage, node)
    stage.until(lambda: connected(node) == [1, 2])
    assert received(node, 1) == b"PING\r\n"
    assert gone(node) == [], "the gateway has closed it itself"
    second.close()
    stage.until(lambda: gone(node) == [2])


def test_paused_client_connection_is_not_read_until_resumed(stage: Stage) -> None:
    node = stage.alone()
    stream = client(stage, node, b"a")
    stage.until(lambda: connected(node))
    node.network.connections.set_paused(1, True)
    stream.sendall(b"b")
    client(stage, node, b"c")
    stage.until(lambda: received(node, 2))
    assert received(node, 1) == b"a"
    node.network.connections.set_paused(1, False)
    stage.until(lambda: received(node, 1) == b"ab")


def test_server_handles_a_thousand_clients_that_connect_and_disconnect(stage: Stage) -> None:
    node = stage.alone()
    for count in range(100, 1100, 100):
        streams = [client(stage, node) for _ in range(100)]
        stage.until(partial(has_seen, node, connected, count))
        for stream in streams:
            stream.close()
        stage.until(partial(has_seen, node, gone, count))
    assert connected(node) == list(range(1, 1001))
    assert sorted(gone(node)) == connected(node)


def has_seen(node: Node, which: Callable[[Node], list[int]], count: int) -> bool:
    return len(which(node)) == count


def test_client_limit_rejects_a_client_but_admits_peers(stage: Stage) -> None:
    node = stage.alone(ClientLimits(clients_max=2))
    for _ in range(2):
        client(stage, node)
    stage.until(lambda: len(connected(node)) == 2)
    assert read_all_meanwhile(stage, client(stage, node)) == TOO_MANY_CLIENTS
    silent = [client(stage, node, b"") for _ in range(2 * UNIDENTIFIED_MAX)]
    founder = BootstrapRequest(disk="d", address="db2:7001", cluster=("db2:7001",))
    answer = read_all_meanwhile(stage, client(stage, node, encode_hello(founder)))
    assert b'"type":"founded"' in answer
    assert read_all_meanwhile(stage, silent[0]) == b"", "a connection that has sent nothing is evicted"
    assert connected(node) == [1, 2]


def test_client_limit_is_reported_and_admits_administrative_commands(stage: Stage) -> None:
    node = stage.alone(ClientLimits(clients_max=1))
    connections = node.network.connections
    client(stage, node, ADMIN_PREFIX + b"PING\r\n")
    stage.until(lambda: connected(node) == [1])
    connections.sweep(now())
    assert not connections.is_at_limit
    holder = client(stage, node)
    stage.until(lambda: connected(node) == [1, 2])
    for count in range(1, 2 * UNIDENTIFIED_MAX):  # refused clients that never close must not use up the reserve
        client(stage, node)
        stage.until(lambda count=count: connections.totals()["rejected_connections"] == count)
    for count in range(3, ADMIN_CLIENTS_MAX + 2):
        client(stage, node, ADMIN_PREFIX + b"PING\r\n")
        stage.until(partial(has_seen, node, connected, count))
    assert read_all_meanwhile(stage, client(stage, node, ADMIN_PREFIX + b"PING\r\n")) == TOO_MANY_CLIENTS
    connections.sweep(Instant(now() + REFUSING_S))
    assert connections.is_at_limit
    holder.close()
    stage.until(lambda: gone(node) == [2])
    connections.close(2)
    connections.sweep(Instant(now() + REFUSING_S))
    assert not connections.is_at_limit


def test_idle_timeout_counts_from_the_end_of_a_wait_and_from_the_last_reply(stage: Stage) -> None:
    node, waiting = stage.alone(), {1}
    connections = node.network.connections
    connections.idle_timeout_s, connections.expects_output = lambda: 60, waiting.__contains__
    client(stage, node)
    stage.until(lambda: connected(node))

    def is_open_after(seconds: float) -> bool:
        connections.sweep(Instant(now() + seconds))
        return connections.state(1) != SocketState()

    assert is_open_after(1000)
    waiting.clear()
    assert is_open_after(1030)
    connections.send(1, b"+OK\r\n")
    assert is_open_after(1070)
    assert is_open_after(1100)
    assert not is_open_after(1131)


def read_all_meanwhile(stage: Stage, stream: socket.socket) -> bytes:
    with ThreadPoolExecutor(1) as thread:
        read = thread.submit(read_all, stream)
        stage.until(read.done)
    return read.result()


def test_idle_client_is_closed_after_the_timeout(stage: Stage) -> None:
    node = stage.alone()
    node.network.connections.idle_timeout_s = lambda: 60
    stream = client(stage, node)
    stage.until(lambda: connected(node))
    node.network.connections.sweep(Instant(now() + 59))
    assert not node.network.look()
    node.network.connections.sweep(Instant(now() + 61))
    assert read_all_meanwhile(stage, stream) == b""
    stage.until(lambda: gone(node) == [1])


def test_closed_client_is_dropped_after_the_linger_time(stage: Stage) -> None:
    node = stage.alone()
    stream = client(stage, node)
    stage.until(lambda: connected(node))
    node.network.connections.close(1)
    assert read_all(stream) == b""
    node.network.connections.sweep(Instant(now() + 2 * LINGER_S))
    with pytest.raises(ConnectionError):
        stream.sendall(b"still here" * 10_000_000)


def test_node_out_of_file_descriptors_accepts_clients_later(stage: Stage) -> None:
    node = stage.alone()
    first = client(stage, node)
    stage.until(lambda: connected(node))
    waiting = [client(stage, node) for _ in range(3)]
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (waiting[0].fileno(), hard))
    try:
        for _ in range(100):
            node.turn()
        first.sendall(b"more")
        stage.until(lambda: received(node, 1) == b"PING\r\nmore")
        shut = len(node.audit.events("door.shut"))
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert connected(node) == [1]
    assert 1 <= shut < 10, "it does not try again at once"
    stage.until(lambda: connected(node) == [1, 2, 3, 4])


@pytest.mark.parametrize("is_closed_first", [False, True])
def test_replies_are_sent_after_a_half_close(is_closed_first: bool, stage: Stage) -> None:
    node, reply = stage.alone(), b"x" * 20_000_000
    stream, connections = client(stage, node), node.network.connections
    stage.until(lambda: connected(node))
    if not is_closed_first:
        stream.shutdown(socket.SHUT_WR)
        stage.until(lambda: Disconnected(connection=1, half_closed=True) in node.events())
    connections.send(1, reply)
    connections.close(1)
    if is_closed_first:
        stream.shutdown(socket.SHUT_WR)
    with ThreadPoolExecutor(1) as thread:
        reading = thread.submit(read_all, stream)
        stage.until(reading.done)
    assert len(reading.result()) == len(reply)
    assert not connections._by_fd


def test_a_client_that_has_closed_both_sides_is_dropped_at_its_first_reply(stage: Stage) -> None:
    node = stage.alone()
    client(stage, node).close()
    stage.until(lambda: gone(node))
    node.network.connections.send(1, b"+PONG\r\n")
    stage.until(lambda: Disconnected(connection=1) in node.events())


def stalled(stage: Stage, node: Node) -> socket.socket:
    """Return a client whose session has paused, because it has too many unread replies."""
    number = len(connected(node)) + 1
    stream = client(stage, node, b"first")
    stage.until(lambda: number in connected(node))
    node.network.connections.set_paused(number, True)
    node.network.connections.send(number, b"x" * 3 * UNREAD_MAX)
    return stream


def test_pipeline_of_a_client_that_does_not_read_yet_is_buffered_and_delivered_in_order(stage: Stage) -> None:
    node, pipeline = stage.alone(), b"".join(b"GET %d\r\n" % number for number in range(1_000_000))
    stream, connections = stalled(stage, node), node.network.connections
    with ThreadPoolExecutor() as pool:
        sending = pool.submit(lambda: (stream.sendall(pipeline), stream.shutdown(socket.SHUT_WR)))
        stage.until(lambda: sending.done() and "r" not in connections.state(1).events)
    assert (received(node, 1), gone(node), connections.state(1).input_bytes) == (b"first", [], len(pipeline))
    stage.until(lambda: connections.set_paused(1, False) or gone(node))
    assert received(node, 1) == b"first" + pipeline
    assert node.events()[-1] == Disconnected(connection=1, half_closed=True)


def test_stalled_client_with_the_longest_pipeline_is_closed_at_the_limit_with_a_log_line(stage: Stage) -> None:
    node = stage.alone(ClientLimits(backlog_total_bytes_max=100_000))
    short, long, connections = stalled(stage, node), stalled(stage, node), node.network.connections
    short.sendall(b"x" * 1000)
    stage.until(lambda: connections.state(1).input_bytes == 1000)
    long.sendall(b"x" * 100_000)
    stage.until(lambda: "r" not in connections.state(2).events)
    short.sendall(b"x" * 1000)
    stage.until(lambda: "r" not in connections.state(1).events)
    connections.sweep(Instant(now() + STALLED_S + 1))
    node.turn()
    assert (gone(node), connections.state(1).events) == ([2], "rw")
    assert "use shorter ones" in node.said[-1]


@pytest.mark.parametrize(("method", "argument"), [("set_paused", False), ("send", b"")])
def test_input_before_a_login_is_delivered_in_small_pieces(stage: Stage, method, argument) -> None:
    node = stage.alone()
    connections, data = node.network.connections, b"a\n" * 10_000
    connections.is_authenticated = lambda _: False
    client(stage, node, data)
    stage.until(lambda: connected(node))
    assert received(node, 1) == data[:LOGIN_SLICE_BYTES]
    stage.until(lambda: getattr(connections, method)(1, argument) or received(node, 1) == data)


def test_clients_without_a_login_share_a_memory_limit_that_spares_the_others(stage: Stage) -> None:
    node = stage.alone(ClientLimits(unauthenticated_total_bytes_max=200_000))
    logins = set()
    node.network.connections.is_authenticated = logins.__contains__
    for number, said in enumerate((b"a\n" * 1000, b"AUTH secret\r\n", b"a\n" * 900, b"a " * 800, b"a\n" * 700), 1):
        client(stage, node, said)
        stage.until(lambda number=number: number in connected(node))
        logins.add(1)
    node.turn()
    assert (gone(node), [event["reason"] for event in node.audit.events("client.closed")]) == ([3], ["unauthenticated"])


def test_health_check_without_a_login_never_reaches_the_memory_limit(stage: Stage) -> None:
    node = stage.alone(ClientLimits(unauthenticated_total_bytes_max=1000))
    connections, stream = node.network.connections, client(stage, node)
    connections.is_authenticated = lambda _: False
    for count in range(1, 50):
        stage.until(lambda count=count: len(received(node, 1)) == 6 * count or gone(node))
        connections.send(1, b"-NOAUTH\r\n")
        connections.set_paused(1, False)
        stream.sendall(b"PING\r\n")
    assert gone(node) == []


def test_connections_with_an_incomplete_hello_are_closed_beyond_their_limit(stage: Stage) -> None:
    node = stage.alone()
    streams = [client(stage, node, MAGIC) for _ in range(PENDING_HELLOS_MAX + 5)]

    def closed() -> int:
        return len(select.select(streams, [], [], 0)[0])

    stage.until(lambda: closed() >= 5)
    assert closed() == 5
