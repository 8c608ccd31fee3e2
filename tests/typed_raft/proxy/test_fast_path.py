"""On the fast path, a client's requests bypass its session, and nobody can tell the difference."""

from collections import Counter

import pytest

from client_failover.frames import encode
from client_failover.sharing.proxied import ALONE_AFTER_ERRORS, ONLY_READER_AFTER
from tests.conversations.kinds import PLAYS
from tests.conversations.rough import RoughConnection
from tests.conversations.transcripts import transcript
from tests.sizes import sized
from tests.typed_raft.proxy.world import Raw, World
from typed_raft.proxy.client import Client
from typed_raft.proxy.fast_path import UNCOUNTED_BYTES, FastPath


def call(world: World, client: Raw, *words: str) -> bytes:
    client.send(encode(words))
    world.stage.run_until(lambda: client.replies)
    return client.replies.pop()


@pytest.mark.sweep
@pytest.mark.parametrize("kind", ["outages", "rough"])
def test_proxy_does_exactly_the_same_without_the_fast_path(monkeypatch, kind) -> None:
    def transcripts() -> list[list]:
        found = []
        for seed in range(sized(200)):
            with transcript() as lines:
                PLAYS[kind](seed)
            found.append(lines)
        return found

    def counted_catch_up(path, activity) -> None:
        ends.update([path.is_waiting] if path._finished or path._waiting else [])
        catch_up(path, activity)

    ends, catch_up = Counter(), FastPath.catch_up
    monkeypatch.setattr(FastPath, "catch_up", counted_catch_up)
    with_fast_path = transcripts()
    assert ends.keys() == {False, True}
    monkeypatch.setattr(Client, "_enter_fast_path", lambda _: None)
    assert [seed for seed, lines in enumerate(transcripts()) if lines != with_fast_path[seed]] == []


def test_single_requests_reach_the_session_only_when_something_else_happens() -> None:
    client = Raw(world := World())
    world.clients.check = lambda: None  # it takes a client that waits off the fast path
    queue = client.connection._client._core.queue
    before = queue.submitted, world.clients.counters.requests
    assert [call(world, client, "INCR", "n") for _ in range(20)] == [b":%d\r\n" % n for n in range(1, 21)]
    assert (queue.submitted, world.clients.counters.requests) == (before[0], before[1] + 20)
    assert call(world, client, "LPUSH", "n", "x").startswith(b"-WRONGTYPE")
    assert (queue.submitted, world.clients.buffered_bytes) == (before[0] + 2, 0)


def test_client_on_the_fast_path_is_still_recognized_as_the_only_reader() -> None:
    client = Raw(world := World())
    assert {call(world, client, "GET", "n") for _ in range(ONLY_READER_AFTER + 2)} == {b"$1\r\n0\r\n"}
    assert client.connection._client._driver.circuit.has_socket


def test_replies_that_a_client_on_the_fast_path_does_not_read_count_as_its_buffers() -> None:
    world = World()
    world.ask("SET", "page", "x" * 1000)
    connection = RoughConnection(world.proxy, lambda _: None, lambda: None)
    for number in range(9):
        connection.send(encode(["GET", "page"]))
        world.run(1)
        if not number:
            connection.stop_reading()
    assert world.clients.buffered_bytes >= 8000 - UNCOUNTED_BYTES


@pytest.mark.parametrize(("key", "has_popped"), [("jobs", True), ("none", False)])
def test_session_learns_whether_the_latest_request_has_popped_an_element(key, has_popped) -> None:
    client = Raw(world := World())
    world.clients.check = lambda: None
    world.ask("RPUSH", "jobs", "x" * 10_000)
    call(world, client, "LPOP", key)
    proxied = client.connection._client
    assert proxied._fast_path._finished[0].replies == [b"$10" if has_popped else b"$-1"]
    proxied.on_progress()
    assert proxied._core.queue.has_popped == has_popped


def test_script_that_fails_only_now_and_then_still_shares() -> None:
    client = Raw(world := World())
    world.clients.check = lambda: None
    for _ in range(ALONE_AFTER_ERRORS):
        assert call(world, client, "EVAL", "return 1", "0") == b":1\r\n"
        assert call(world, client, "EVAL", "return redis.error_reply('NO luck')", "0").startswith(b"-NO")
    assert call(world, client, "EVAL", "return 1", "0") == b":1\r\n"
    assert client.connection._client._fast_path is not None


def test_periodic_work_leaves_an_idle_client_on_the_fast_path() -> None:
    client = Raw(world := World())
    proxied = client.connection._client
    world.clients.check = lambda: None
    assert call(world, client, "INCR", "n") == b":1\r\n"
    proxied.check()
    proxied.stop_trying(world.clients.nodes.current)
    assert proxied.is_authenticated
    assert proxied._fast_path is not None


@pytest.mark.parametrize(
    ("start", "error"), [(b"*3\r\n", b"-ERR Protocol error"), (b"*1\r\n$18\r\n", b"-ERR unknown command")]
)
def test_continuation_of_a_request_is_not_taken_for_a_request(start, error) -> None:
    client = Raw(world := World())
    for data in start, encode(["DEL", "n"]):
        client.send(data)
        world.run(1)
    assert [reply[: len(error)] for reply in client.replies] == [error]
    assert world.ask("GET", "n") == b"$1\r\n0\r\n"
