"""The time from which redis-py gets the pushes that restart its timeout."""

import pytest

from client_failover.frames import encode
from tests.typed_raft.proxy.world import Raw, World
from typed_raft.proxy.keepalive import PUSH

REDIS_PY = b"HELLO 3\r\nCLIENT SETINFO LIB-NAME redis-py\r\nCLIENT SETINFO LIB-VER 8.2.1\r\n"


def waiting_client(world: World, earlier: str) -> Raw:
    world.ask("RPUSH", "jobs", "mail")
    client = Raw(world)
    for data in (REDIS_PY, f"{earlier}\r\n".encode()):
        client.send(data)
        world.run(2)
    client.replies.clear()
    return client


@pytest.mark.parametrize(
    ("earlier", "line", "first_s"),
    [
        ("PING", "INCR n", 4),
        ("BRPOP jobs 1", "GET n", 4),
        ("RPOP jobs", "GET n", 4),
        ("GET none\r\nRPOP jobs", "GET n", 4),
        ("INCR n", "GET n", 100),
        ("LPOP none", "GET n", 100),
        ("BLPOP none 0.1", "GET n", 100),
        ("ZPOPMIN none", "GET n", 100),
        ("RPOP jobs\r\nRPOP jobs", "GET n", 100),
    ],
)
def test_pushes_begin_early_only_for_a_write_or_after_a_popped_element(earlier, line, first_s) -> None:
    client = waiting_client(world := World(timeout_s=150), earlier)
    world.kill_all()
    client.send(f"{line}\r\n".encode())
    world.run(first_s - 0.2)
    assert client.replies == []
    world.run(1.5)
    assert client.replies == [PUSH, PUSH]


@pytest.mark.parametrize(
    ("earlier", "line", "has_pushes"), [("PING", "RPOP jobs", True), ("BRPOP jobs 1", "GET n", False)]
)
def test_only_the_request_just_before_counts_on_the_fast_path_too(earlier, line, has_pushes) -> None:
    client = waiting_client(world := World(timeout_s=150), earlier)
    world.clients.check = lambda: None  # it takes a client that waits off the fast path
    client.send(encode(line.split()))
    world.stage.run_until(lambda: client.replies)
    assert client.replies.pop().startswith(b"$")
    client.connection._client.data_received(encode(["GET", "n"]))  # still on the fast path
    del world.clients.check
    world.kill_all()
    world.run(5.5)
    assert client.replies == [PUSH, PUSH] * has_pushes


@pytest.mark.parametrize("line", ["BLPOP none 0", "XREAD BLOCK 0 STREAMS none $"])
def test_command_that_blocks_at_a_healthy_node_gets_no_pushes(line) -> None:
    client = waiting_client(world := World(timeout_s=150), "BRPOP jobs 1")
    client.send(f"{line}\r\n".encode())
    world.run(105)
    assert client.replies == []
