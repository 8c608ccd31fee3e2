"""The product's `Clients` in virtual time: stopping, clients that time out, and the memory of large replies."""

import math
from dataclasses import replace

import pytest

from client_failover.frames import ReplySplitter, encode
from tests.conversations import busy
from tests.typed_raft.proxy.world import Raw, World
from typed_raft.proxy import client as limits
from typed_raft.proxy.graceful_stop import GIVE_UP_S

MB = 10**6


@pytest.fixture
def world():
    return World()


@pytest.mark.parametrize("uses_multi", [False, True])
def test_restart_executes_no_write_of_a_busy_client_without_a_reply(world, uses_multi) -> None:
    client = world.episode.add_client(math.inf, uses_multi=uses_multi)
    world.run(1)
    world.episode.restart_proxy()
    world.stage.run_until(lambda: world.episode.is_over)
    assert any(attempt.executions == (0,) for attempt in client.attempts) or uses_multi
    assert list(world.episode.findings(world.ask("LRANGE", busy.KEY, "0", "-1"), has_faults=False)) == []


def test_stopping_proxy_serves_a_client_that_has_just_connected(world) -> None:
    client = Raw(world, new=True)
    world.clients.begin_drain()
    world.run(0.3)
    client.send(b"INCR n\r\n")
    world.run(3)
    assert (client.replies, client.is_closed, world.clients.open) == ([b":1\r\n"], True, set())


def test_stopping_proxy_closes_an_idle_client_at_once(world) -> None:
    client = Raw(world)
    world.clients.begin_drain()
    world.run(0.5)
    assert (client.is_closed, world.clients.open) == (True, set())


@pytest.mark.parametrize(("seconds", "is_whole"), [(4, True), (9, False)])
def test_stopping_proxy_waits_for_a_pipeline_that_is_arriving_but_not_for_ever(world, seconds, is_whole) -> None:
    client, count = Raw(world), seconds * 5
    client.send(b"INCR")
    world.run(0.01)
    world.clients.begin_drain()
    for number in range(count):
        client.send(b" n\r\n" + b"INCR" * (number < count - 1))
        world.run(0.2)
    world.run(2)
    executed = sum(reply.startswith(b":") for reply in client.replies)
    assert (client.is_closed, len(client.replies), executed == count) == (True, count, is_whole)
    assert int(world.ask("INCRBY", "n", "0")[1:]) == executed


def test_stopping_proxy_takes_the_rest_of_a_transaction_whose_start_is_still_waiting(world) -> None:
    client = Raw(world)
    world.kill_all()
    client.send(b"MULTI\r\nINCR n\r\n")
    world.run(0.01)
    world.clients.begin_drain()
    world.run(1.5)
    client.send(b"EXEC\r\n")
    world.restart_all()
    assert (client.replies[-1], client.is_closed) == (b"*1\r\n:1\r\n", True)


@pytest.mark.parametrize(("line", "code"), [(b"INCR n\r\n", b"-UNKNOWN"), (b"PING\r\n", b"-LOADING")])
def test_proxy_that_stops_during_an_outage_replies_to_each_request(world, line, code) -> None:
    client = Raw(world)
    client.send(line)
    world.run(0.002)
    world.kill_all()
    world.clients.begin_drain()
    world.run(GIVE_UP_S + 0.3)
    assert [each.split(b";")[0] for each in client.replies] == [code + b" the proxy is stopping"]
    assert client.is_closed


def test_stopping_proxy_keeps_a_client_whose_watch_waits_behind_a_blocking_command(world) -> None:
    client = Raw(world)
    client.send(b"BLPOP jobs 0\r\nWATCH n\r\n")
    world.run(0.5)
    world.clients.begin_drain()
    world.ask("RPUSH", "jobs", "one")
    world.run(3)
    client.send(b"MULTI\r\nINCR n\r\nEXEC\r\n")
    world.run(3)
    assert (client.replies[-1], client.is_closed) == (b"*1\r\n:1\r\n", True)


def test_stopping_proxy_refuses_the_transaction_after_a_watch_and_a_blocking_command(world) -> None:
    client = Raw(world)
    client.send(b"WATCH n\r\nXREAD BLOCK 0 STREAMS none 0\r\nMULTI\r\nINCR n\r\nEXEC\r\n")
    world.run(1)
    world.clients.begin_drain()
    world.run(3)
    assert (len(client.replies), client.replies[-1][:10], client.is_closed) == (5, b"-EXECABORT", True)


@pytest.mark.parametrize(("stops_after_s", "reply", "is_closed"), [(1, b"-LOADING", True), (25, b"+OK", False)])
def test_stopping_proxy_accepts_multi_in_an_outage_only_if_it_keeps_the_client(world, stops_after_s, reply, is_closed):
    client = Raw(world)
    world.kill_all()
    client.send(b"MULTI\r\n")
    world.run(stops_after_s)
    world.clients.begin_drain()
    world.run(min(31 - stops_after_s, 10))
    assert ([each.split()[0] for each in client.replies], client.is_closed) == ([reply], is_closed)


def test_stopping_proxy_logs_a_transaction_that_it_has_to_cut(world) -> None:
    client = Raw(world)
    client.send(b"WATCH n\r\n")
    world.run(1)
    world.clients.begin_drain()
    world.run(GIVE_UP_S + 0.3)
    assert (client.is_closed, ["in a transaction" in line for line in world.proxy.log]) == (True, [True])


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize("size", [1, 100_000])
def test_writes_of_a_busy_client_that_times_out_in_an_outage_are_not_sent(world, is_new, size) -> None:
    client = Raw(world, new=is_new)
    world.kill_all()
    world.run(0.1)
    for _ in range(40):
        client.send(encode(["RPUSH", "list", "x" * size]))
        world.run(0.05)
    client.send(None)
    world.run(0.01)
    world.restart_all()
    assert (world.ask("LLEN", "list"), world.clients.counters.timed_out) == (b":0\r\n", 1)


@pytest.mark.parametrize("start", [b"", b"CLIENT REPLY OFF\r\n"])
def test_client_that_does_not_wait_for_replies_has_not_timed_out(world, start) -> None:
    client = Raw(world)
    world.kill_all()
    client.send(start)
    for _ in range(40):
        client.send(encode(["RPUSH", "list", "x" * 50_000]))
        world.run(0.05 if start else 0)
    client.send(None)
    world.run(2)
    world.restart_all()
    assert (world.ask("LLEN", "list"), world.clients.counters.timed_out) == (b":40\r\n", 0)


@pytest.mark.parametrize("request_", [b"GET big\r\n", b"GETDEL big\r\n", b"MULTI\r\nSET big x GET\r\nEXEC\r\n"])
@pytest.mark.parametrize("buffers", [2 * MB, 10 * MB])
def test_large_reply_on_a_shared_socket_counts_for_its_client_and_harms_no_other(
    world, monkeypatch, request_, buffers
) -> None:
    world.ask("SET", "big", "x" * (4 * MB))
    world.clients.settings = replace(world.clients.settings, buffers_bytes_max=buffers)
    before, large, after = Raw(world), Raw(world), Raw(world)
    hears, feed, held = busy.SlowSocket.hears, ReplySplitter.feed, [0]

    def hears_in_pieces(socket, connection, data):
        for start in range(0, len(data), 65_536):
            hears(socket, connection, data[start : start + 65_536])

    def measured_feed(splitter, data):
        held.append(len(splitter.buffer) + len(data))
        return feed(splitter, data)

    monkeypatch.setattr(busy.SlowSocket, "hears", hears_in_pieces)
    monkeypatch.setattr(ReplySplitter, "feed", measured_feed)
    for client, data in ((before, b"INCR a\r\nGET a\r\n"), (large, request_), (after, b"INCR b\r\nGET b\r\n")):
        client.send(data)
    world.run(2)
    assert before.replies == after.replies == [b":1\r\n", b"$1\r\n1\r\n"]
    fits = buffers > 4 * MB
    assert (large.is_closed, sum(map(len, large.replies)) > 4 * MB) == (not fits, fits)
    assert (max(held) < buffers + 200_000, world.clients.buffered_bytes) == (True, 0)


@pytest.mark.parametrize("last", [b"WAIT 1 0", b"BRPOP none 0.2", b"BRPOP none 3"])
@pytest.mark.parametrize("after_s", [0.002, 0.15])
def test_stopping_proxy_finishes_a_pipeline_that_ends_with_a_short_wait(world, last, after_s) -> None:
    client = Raw(world)
    client.send(b"INCR n\r\n" + last + b"\r\n")
    world.run(after_s)
    world.clients.begin_drain()
    world.run(4)
    assert (len(client.replies), client.is_closed) == (2, True)


@pytest.mark.parametrize(("data", "seconds"), [(b"BRPOP none 5\r\n", 0.5), (b"PING\r\nBRPOP none 0\r\n", 1.5)])
def test_stopping_proxy_does_not_wait_for_other_blocked_clients(world, data, seconds) -> None:
    client = Raw(world)
    client.send(data)
    world.run(0.5)
    world.clients.begin_drain()
    world.run(seconds)
    assert (client.is_closed, len(client.replies)) == (True, data.count(b"PING"))


@pytest.mark.parametrize("start", [b"INCR n\r\n", b"MULTI\r\nINCR n\r\nEXEC\r\n", b"GET n\r\n" * 40 + b"INCR n\r\n"])
@pytest.mark.parametrize("wait", [b"BRPOP none 0\r\n", b"XREAD BLOCK 30000 STREAMS none 0\r\n"])
@pytest.mark.parametrize("after_s", [0.002, 0.5])
def test_stopping_proxy_refuses_the_rest_of_a_pipeline_that_writes_and_then_blocks(world, start, wait, after_s) -> None:
    client = Raw(world)
    client.send(start + wait + b"INCR n\r\n")
    world.run(after_s)
    world.clients.begin_drain()
    world.run(2)
    assert (client.is_closed, len(client.replies)) == (True, start.count(b"\n") + 2)
    assert client.replies[-2:] == [b"-UNAVAILABLE the proxy is stopping; the command was not executed\r\n"] * 2
    assert world.ask("GET", "n") == b"$1\r\n1\r\n"


def test_stopping_proxy_takes_the_rest_of_a_pipeline_that_it_has_held_back(world, monkeypatch) -> None:
    monkeypatch.setattr(limits, "QUEUED_BYTES", 100)
    client = Raw(world)
    for _ in range(30):
        client.send(b"INCR n\r\n" * 5)
    world.run(0.01)
    world.clients.begin_drain()
    world.run(7)
    assert (len(client.replies), client.is_closed) == (150, True)


@pytest.mark.parametrize(
    ("start", "has_outage", "replies"),
    [(b"INCR n\r\nBRPOP none 0\r\n", False, 42), (b"INCR n\r\n", True, 41), (b"BRPOP none 0\r\n", False, 0)],
)
def test_stopping_proxy_refuses_unparsed_requests_only_after_a_write(world, start, has_outage, replies) -> None:
    client = Raw(world)
    client.send(start)
    world.run(0.01)
    if has_outage:
        world.kill_all()
    for _ in range(40):
        client.send(encode(["SET", "k", "x" * 50_000]))
    world.run(0.5)
    world.clients.begin_drain()
    world.run(GIVE_UP_S + 0.5)
    assert (len(client.replies), world.clients.buffered_bytes) == (replies, 0)
    assert all(reply.startswith(b"-UNAVAILABLE") for reply in client.replies[1:])
    world.run(1)
    assert client.is_closed


@pytest.mark.parametrize("stops_at", range(4, 12))
def test_stopping_proxy_cuts_none_of_the_pipelines_that_arrive_back_to_back_in_large_pieces(world, stops_at) -> None:
    client, sent = Raw(world), 0
    for step in range(50):
        if step == stops_at:
            world.clients.begin_drain()
        if not client.is_closed and step % 2 == 0 and (sent % 3 or len(client.replies) == sent):
            client.send(encode(["RPUSH", "list", "x" * 5000]))
            sent += 1
        world.run(0.1)
    assert (client.is_closed, len(client.replies) % 3, world.ask("LLEN", "list")) == (True, 0, client.replies[-1])


def test_stopping_proxy_refuses_the_pieces_that_arrive_after_its_wait_for_them(world) -> None:
    client = Raw(world)
    for step in range(25):
        client.send(encode(["RPUSH", "list", "x" * 5000]))
        world.run(0.2)
        if step == 0:
            world.clients.begin_drain()
    world.run(3)
    executed = [reply for reply in client.replies if not reply.startswith(b"-UNAVAILABLE")]
    assert (client.is_closed, len(client.replies), world.ask("LLEN", "list")) == (True, 25, executed[-1])


def test_stopping_proxy_replies_to_a_large_request_in_an_open_transaction(world) -> None:
    client = Raw(world)
    client.send(b"MULTI\r\n" + encode(["SET", "k", "x" * 5000]))
    world.run(0.002)
    world.clients.begin_drain()
    world.run(1)
    assert (client.replies, client.is_closed) == ([b"+OK\r\n", b"+QUEUED\r\n"], False)


@pytest.mark.parametrize("stops_after_s", [0.002, 0.2, 0.45])
@pytest.mark.parametrize("small", [b"", b"INCR m\r\n"])
def test_stopping_proxy_takes_the_large_piece_that_follows_a_small_write(world, stops_after_s, small) -> None:
    client, large = Raw(world), encode(["SET", "k", "x" * 7000])
    client.send(b"INCR n\r\n")
    world.run(stops_after_s)
    world.clients.begin_drain()
    world.run(0.49 - stops_after_s)
    for piece in (large, small, large) if small else (large,):
        client.send(piece)
        world.run(0.49)
    world.run(1)
    assert (client.replies, client.is_closed) == ([b":1\r\n", b"+OK\r\n"] * (2 if small else 1), True)


@pytest.mark.parametrize(
    ("data", "seconds"), [(b"GET n\r\n", 0.3), (b"MULTI\r\nINCR n\r\nEXEC\r\n", 0.3), (b"INCR n\r\n", 0.7)]
)
def test_stopping_proxy_delays_only_the_reply_to_a_plain_write(world, data, seconds) -> None:
    client = Raw(world)
    client.send(data)
    world.run(0.002)
    world.clients.begin_drain()
    world.run(seconds)
    assert (len(client.replies), client.is_closed) == (data.count(b"\n"), True)


@pytest.mark.parametrize("gap_s", [0.02, 0.3])
def test_stopping_proxy_neither_waits_for_nor_refuses_a_client_that_sends_without_waiting(world, gap_s) -> None:
    client = Raw(world)
    for number in range(round(1.8 / gap_s)):
        if not client.is_closed:
            client.send(b"INCR n\r\n")
        world.run(gap_s)
        if number == 0:
            world.clients.begin_drain()
    assert (client.is_closed, world.ask("INCRBY", "n", "0")) == (True, client.replies[-1])
