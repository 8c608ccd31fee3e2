"""A push restarts the timeout of redis-py while its write waits. No other client or request gets one."""

from dataclasses import replace

import pytest

from tests.typed_raft.proxy.world import Raw, World
from typed_raft.proxy.keepalive import PUSH, PUSHES_MAX


@pytest.fixture
def world():
    return World()


def send(client: Raw, lines: str) -> None:
    client.send(f"{lines},".replace(",", "\r\n").encode())


def redis_py(world: World, then: str = "PING") -> Raw:
    client = Raw(world)
    send(client, f"HELLO 3,CLIENT SETINFO LIB-NAME redis-py(rq_v3),CLIENT SETINFO LIB-VER 8.0.0,{then}")
    world.run(1)
    client.replies.clear()
    return client


@pytest.mark.parametrize("offset_s", [0.1, 0.45, 0.8])
@pytest.mark.parametrize(
    ("before", "lines"), [("PING", "INCR n"), ("PING", "GET n,MULTI,INCR n,EXEC"), ("MULTI,INCR n", "EXEC")]
)
def test_write_gets_a_push_each_second_from_4_s_until_its_reply(world, before, lines, offset_s) -> None:
    client = redis_py(world, before)
    world.kill_all()
    world.run(offset_s)
    send(client, lines)
    for pushes, seconds in enumerate((3.95, 0.15, 1, 1)):
        world.run(seconds)
        assert client.replies == [PUSH] * pushes
    world.restart_all()
    assert client.replies[-1].endswith(b":1\r\n")


@pytest.mark.parametrize("is_frozen", [False, True])
@pytest.mark.parametrize("line", ["INCR n", "BLMOVE a b LEFT LEFT 1", "BLPOP a 4.5", "BLPOP a 0"])
def test_client_of_a_node_without_a_majority_is_never_left_in_silence_for_5_s(world, line, is_frozen) -> None:
    client = redis_py(world, "BLPOP none 0.01")
    for name, node in world.stage.cluster.nodes.items():
        if is_frozen or name != world.proxy.nodes.current[0]:
            node.paused_until = world.stage.cluster.now + 1000
    send(client, line)
    for seconds in (4.9, *[2] * 10):
        world.run(seconds)
        assert set(client.replies) == {PUSH}
        client.replies.clear()


@pytest.mark.parametrize(
    ("before", "lines"),
    [
        ("HELLO 2", "INCR n"),
        ("CLIENT SETINFO LIB-VER 7.4.0", "INCR n"),
        ("CLIENT SETINFO LIB-NAME redis-python", "INCR n"),
        ("SUBSCRIBE news", "INCR n"),
        ("CLIENT REPLY OFF", "INCR n"),
        ("PING", "SUBSCRIBE news,INCR n"),
        ("PING", "MULTI,GET n,EXEC"),
        ("PING", "XREAD BLOCK 1 STREAMS s 0"),
    ],
)
def test_other_clients_and_reads_get_no_push(world, before, lines) -> None:
    client = redis_py(world, before)
    world.kill_all()
    send(client, lines)
    world.run(8)
    assert client.replies == []


def test_option_turns_the_pushes_off(world) -> None:
    world.clients.settings = replace(world.clients.settings, sends_keepalives=False)
    client = redis_py(world)
    world.kill_all()
    send(client, "INCR n")
    world.run(8)
    assert client.replies == []


def test_blocked_client_gets_pushes_only_in_an_outage_and_not_for_ever(world) -> None:
    client = redis_py(world)
    send(client, "BLPOP none 0")
    world.run(10)
    assert client.replies == []
    world.kill_all()
    world.run(PUSHES_MAX + 20)
    assert client.replies == [PUSH] * PUSHES_MAX


def test_user_without_the_permission_to_name_its_library_gets_pushes_too(world) -> None:
    world.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@read", "+@write")
    client = Raw(world)
    send(client, "HELLO 3 AUTH app secret,CLIENT SETINFO LIB-NAME redis-py,CLIENT SETINFO LIB-VER 8.0.0")
    world.run(1)
    assert client.replies[-1].startswith(b"-NOPERM")
    world.kill_all()
    send(client, "INCR n")
    world.run(4.5)
    assert client.replies[3:] == [PUSH]
    world.restart_all()
    assert client.replies[-1] == b":1\r\n"
