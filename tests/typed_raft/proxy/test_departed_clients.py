"""At the limit on clients, one that has left gives way to a new one."""

from dataclasses import replace

import pytest

from tests.conversations.rough import RoughConnection
from tests.typed_raft.proxy.world import Raw, World

FULL = b"-ERR max number of clients reached\r\n"


@pytest.fixture
def world():
    world = World()
    world.clients.settings = replace(world.clients.settings, clients_max=2)
    return world


def leave(world: World, line: bytes, *, is_tls: bool = False) -> list[bytes]:
    """Send a request, and close the sending side at once. Return a list that gets what the proxy sends."""
    received = []
    connection = RoughConnection(world.proxy, received.append, lambda: None, is_tls=is_tls)
    connection.send(line + b"\r\n")
    connection.half_close()
    world.run(0.01)
    return received


def arrive(world: World, line: bytes = b"INCR live") -> Raw:
    client = Raw(world, new=True)
    client.send(line + b"\r\n")
    world.run(0.1)
    return client


@pytest.mark.parametrize("is_tls", [False, True])
@pytest.mark.parametrize("line", [b"GET page", b"BLPOP jobs 0"])
def test_clients_that_have_left_during_an_outage_do_not_keep_out_a_live_one(world, line, is_tls) -> None:
    world.kill_all()
    for _ in range(6):
        leave(world, line, is_tls=is_tls)
        world.run(0.5)
    live = arrive(world)
    assert len(world.clients.open) <= 2
    world.restart_all()
    assert (live.replies, world.clients.counters.rejected, world.clients.room) == ([b":1\r\n"], 0, 1)


def test_live_clients_keep_their_places_in_an_outage(world) -> None:
    world.kill_all()
    waiting = [arrive(world), arrive(world)]
    world.run(1)
    assert arrive(world).replies == [FULL]
    world.restart_all()
    assert sorted(each.replies for each in waiting) == [[b":1\r\n"], [b":2\r\n"]]


def test_read_gives_way_before_an_older_write_which_still_executes(world) -> None:
    world.kill_all()
    write, read = leave(world, b"INCR hits"), leave(world, b"GET page")
    world.run(1)
    arrive(world)
    world.restart_all()
    assert (write, read[0].split()[0]) == ([b":1\r\n"], b"-LOADING")


def test_oldest_read_gives_way_and_is_logged(world) -> None:
    world.kill_all()
    first, second = leave(world, b"GET first"), leave(world, b"GET second")
    world.run(1)
    arrive(world)
    world.restart_all()
    assert (first[0].endswith(b"the command was not executed\r\n"), second) == (True, [b"$-1\r\n"])
    assert ([line.event for line in world.proxy.log].count("client.evicted"), world.clients.counters.evicted) == (1, 1)


@pytest.mark.parametrize("is_tls", [False, True])
@pytest.mark.parametrize(
    "lines",
    [
        b"INCR hits",
        b"GET page\r\nINCR hits",
        b"MULTI\r\nINCR hits\r\nEXEC",
        b"CLIENT REPLY OFF\r\nINCR hits",
        b"EVAL \"redis.call('INCR', KEYS[1])\" 1 hits",
    ],
)
def test_writes_whose_clients_did_not_wait_for_the_reply_keep_their_places_and_execute(world, lines, is_tls) -> None:
    world.kill_all()
    for _ in range(2):
        leave(world, lines, is_tls=is_tls)
    world.run(1)
    assert arrive(world, b"GET page").replies == [FULL]
    world.restart_all()
    assert world.ask("GET", "hits") == b"$1\r\n2\r\n"


def test_half_closed_client_with_a_write_in_flight_keeps_its_place_and_gets_the_reply(world) -> None:
    Raw(world)
    received = []
    connection = RoughConnection(world.proxy, received.append, lambda: None)
    connection.send(b"INCR n\r\n")
    connection.half_close()
    world.stage.run_until(lambda: world.ask("GET", "n") == b"$1\r\n1\r\n")
    world.kill_all()
    world.run(1)
    assert arrive(world).replies == [FULL]
    world.restart_all()
    assert received == [b":1\r\n"]


def test_half_closed_client_that_is_being_served_keeps_its_place(world) -> None:
    Raw(world)
    received = leave(world, b"INCR n")
    assert arrive(world).replies == [FULL]
    world.run(2)
    assert received == [b":1\r\n"]


def test_half_closed_client_that_has_yet_to_read_its_reply_keeps_its_place(world) -> None:
    Raw(world)
    received = []
    connection = RoughConnection(world.proxy, received.append, lambda: None)
    connection.stop_reading()
    connection.send(b"INCR n\r\n")
    connection.half_close()
    world.run(2)
    assert arrive(world).replies == [FULL]
    connection.read_on()
    world.run(1)
    assert received == [b":1\r\n"]


@pytest.mark.parametrize("line", [b"BLPOP jobs 0", b"LPOP jobs"])
def test_client_for_which_a_job_may_have_been_taken_keeps_its_place(world, line) -> None:
    world.ask("RPUSH", "jobs", "one")
    Raw(world)
    worker = Raw(world)
    worker.send(line + b"\r\n")
    world.stage.run_until(lambda: world.ask("LLEN", "jobs") == b":0\r\n")
    world.kill_all()
    world.run(1)
    worker.send(None)
    world.run(1)
    assert arrive(world).replies == [FULL]
    world.restart_all()
    assert [each.event for each in world.proxy.log if each.event.startswith("client.pop")] == ["client.pop_undone"]


def test_write_that_has_timed_out_gives_way_before_an_older_one_which_still_executes(world) -> None:
    world.ask("SET", "lock", "mine")
    world.kill_all()
    release = leave(world, b"DEL lock")
    impatient = arrive(world, b"INCR hits")
    world.run(1)
    impatient.send(None)
    world.run(0.1)
    arrive(world)
    world.restart_all()
    assert (release, world.clients.counters.evicted, world.ask("EXISTS", "lock", "hits")) == ([b":1\r\n"], 1, b":0\r\n")


@pytest.mark.parametrize(
    "lines", [b"LPOP jobs", b"MULTI\r\nLPOP jobs\r\nEXEC", b"EVAL \"return redis.call('LPOP', KEYS[1])\" 1 jobs"]
)
def test_half_closed_client_that_has_taken_a_job_keeps_its_place_and_gets_the_job(world, lines) -> None:
    world.ask("RPUSH", "jobs", "one")
    Raw(world)
    received = leave(world, lines)
    world.stage.run_until(lambda: world.ask("LLEN", "jobs") == b":0\r\n")
    world.kill_all()
    world.run(1)
    assert arrive(world).replies == [FULL]
    world.restart_all()
    assert b"".join(received).endswith(b"$3\r\none\r\n")


def test_workers_that_keep_their_places_are_no_room_and_are_not_searched_for_each_new_client(world) -> None:
    workers = [Raw(world), Raw(world)]
    for worker in workers:
        worker.send(b"BLPOP jobs 0\r\n")
    world.run(1)
    world.kill_all()
    for worker in workers:
        worker.send(None)
    world.run(1)
    assert (len(world.clients.open), world.clients.room) == (2, 0)
