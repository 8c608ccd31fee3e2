"""In a long outage, the proxy answers the commands with which libraries connect, as a loading Redis does."""

import re

import pytest

from client_failover.identity import parse_info
from tests.typed_raft.proxy.world import Raw, World

HANDSHAKE = (
    "HELLO 3 SETNAME first",
    "CLIENT MAINT_NOTIFICATIONS ON moving-endpoint-type none",
    "client setname Worker",
    "CLIENT SETINFO LIB-NAME redis-py",
    "SELECT 1",
    "ECHO Hi",
)


@pytest.fixture
def world():
    return World()


def call(world: World, client: Raw, line: str) -> bytes:
    client.send(f"{line}\r\n".encode())
    for _ in range(320):
        world.run(0.1)
        if client.replies:
            break
    return re.sub(rb"id\r\n:\d+", b"id", client.replies.pop(0))


def test_handshake_gets_the_replies_of_a_node_and_its_settings_reach_the_next_node(world) -> None:
    healthy, client = Raw(world), Raw(world, new=True)
    expected = [call(world, healthy, line) for line in HANDSHAKE]
    world.kill_all()
    began_at = world.proxy.time()
    assert [call(world, client, line) for line in HANDSHAKE] == expected
    assert call(world, client, "PING").startswith(b"-LOADING")
    assert 30 < world.proxy.time() - began_at < 40, "the whole call has one timeout"
    client.send(b"CLIENT INFO\r\n")
    world.run(15)
    world.restart_all()
    assert {b"name=Worker", b"db=1", b"resp=3", b"lib-name=redis-py"} <= set(client.replies[0].split())


@pytest.mark.parametrize("line", ["INFO", "info ALL", "INFO Server persistence"])
def test_info_differs_from_that_of_a_node_only_in_loading(world, line) -> None:
    client = Raw(world)
    real = parse_info(call(world, client, line).decode())
    real["maxmemory_policy"] = world.ask("CONFIG", "GET", "maxmemory-policy").split()[-1].decode()
    world.kill_all()
    fields = parse_info(call(world, client, line).decode())
    assert (fields.items() - real.items(), "redis_version" in fields) == ({("loading", "1")}, True)
    world.restart_all()
    assert b"loading:0" in call(world, client, line)


@pytest.mark.parametrize("line", ["INFO keyspace", "INFO server raft", "CLIENT ID", 'CLIENT SETNAME "a b"', "HELLO 4"])
def test_request_that_needs_a_node_gets_loading(world, line) -> None:
    client = Raw(world)
    world.kill_all()
    assert call(world, client, line).startswith(b"-LOADING")


def test_proxy_that_has_never_reached_a_node_assumes_a_password(world) -> None:
    world.kill_all()
    assert call(world, Raw(world, new=True), "INFO").startswith(b"-LOADING")


def test_cluster_with_a_password_answers_only_clients_that_have_logged_in(world) -> None:
    Raw(world)
    world.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
    assert world.ask("ACL", "SETUSER", "default", "off") == b"+OK\r\n"
    world.run(1)
    assert call(world, known := Raw(world, new=True), "AUTH app secret") == b"+OK\r\n"
    world.kill_all()
    assert b"loading:1" in call(world, known, "INFO")
    for line in ("INFO", "HELLO 3", "SELECT 1", "AUTH app secret"):
        assert call(world, Raw(world, new=True), line).startswith(b"-LOADING")


def test_select_that_the_user_may_not_run_lets_no_later_write_execute(world) -> None:
    world.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-select")
    call(world, client := Raw(world), "AUTH app secret")
    world.kill_all()
    assert call(world, client, "SELECT 1") == b"+OK\r\n"
    world.restart_all()
    assert b"NOPERM" in call(world, client, "SET unwritten 1")
    assert world.ask("EXISTS", "unwritten") == b":0\r\n"
