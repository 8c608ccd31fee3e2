"""A blocking or a lone pop is undone if its client has left before the reply. Other taken elements are logged."""

import pytest

from client_failover.frames import encode
from kvstore.store.leader import LeaderState
from messages.kvstore.gateway import NodeBusy
from tests.typed_raft.proxy.world import Raw, World
from typed_raft.proxy.graceful_stop import GIVE_UP_S

ELEMENTS = ["a", "b\r\n\xff", "c"]


@pytest.fixture
def world():
    world = World()
    world.ask("RPUSH", "list", *ELEMENTS)
    world.ask("ZADD", "set", "-inf", "a", "0.1", "b", "1e300", "c")
    for number in "123":
        world.ask("XADD", "stream", number, "field", "value")
    world.ask("XGROUP", "CREATE", "stream", "noack", "0")
    return world


def contents(world: World) -> tuple[bytes, bytes]:
    return world.ask("LRANGE", "list", "0", "-1"), world.ask("ZRANGE", "set", "0", "-1", "WITHSCORES")


def pop_before_an_outage(world: World, line: str, start: str = "PING") -> Raw:
    """Let a client's pop execute, and kill all nodes before the proxy has the reply."""
    client, before = Raw(world), contents(world)
    client.send(f"{start}\r\nBLPOP none 0.01\r\n".encode())
    world.run(2)
    client.replies.clear()
    client.send(f"{line}\r\n".encode())
    world.stage.run_until(lambda: contents(world) != before)
    world.kill_all()
    world.run(1)
    assert client.replies == []
    return client


def events(world: World) -> list[str]:
    return [line.event for line in world.proxy.log if line.event.startswith("client.pop")]


@pytest.mark.parametrize("start", ["PING", "HELLO 3"])
@pytest.mark.parametrize(
    "line",
    [
        "BLPOP none list 1",
        "brpop list 0",
        "BLMPOP 1 2 none list left COUNT 2",
        "BLMPOP 1 1 list RIGHT COUNT 9",
        "BZPOPMIN set 1",
        "BZPOPMAX set 1",
        "BZMPOP 1 1 set MIN COUNT 2",
        "BLPOP list 1\r\nDEL list",
    ],
)
def test_element_returns_to_its_place_however_long_the_outage_is(world, line, start) -> None:
    before = contents(world)
    client = pop_before_an_outage(world, line, start)
    client.send(None)
    world.run(65)
    world.restart_all()
    assert (contents(world), events(world), world.clients.open) == (before, ["client.pop_undone"], set())


LONE_POPS = ["LPOP list", "rpop list 9", "LMPOP 2 none list RIGHT COUNT 2", "ZPOPMAX set", "ZMPOP 1 set MIN COUNT 9"]
EMPTYING_POPS = ["LPOP list 3", "ZPOPMIN set 3", "BLMPOP 1 1 list RIGHT COUNT 3", "BZMPOP 0 2 none set MAX COUNT 3"]


def key_of(line: str) -> str:
    return "list" if "list" in line else "set"


@pytest.mark.parametrize("start", ["PING", "HELLO 3", "CLIENT TRACKING ON"])
@pytest.mark.parametrize("line", LONE_POPS)
def test_element_of_a_lone_pop_returns_to_its_place(world, line, start) -> None:
    before = contents(world)
    pop_before_an_outage(world, line, start).send(None)
    world.restart_all()
    assert (contents(world), events(world), world.clients.open) == (before, ["client.pop_undone"], set())
    assert world.ask("TTL", key_of(line)) == b":-1\r\n"


def test_member_of_a_set_is_not_put_back_or_logged(world) -> None:
    world.ask("SADD", "tokens", "secret")
    client = Raw(world)
    client.send(b"SPOP tokens\r\n")
    world.stage.run_until(lambda: world.ask("EXISTS", "tokens") == b":0\r\n")
    world.kill_all()
    world.run(1)
    client.send(None)
    world.restart_all()
    assert (world.ask("EXISTS", "tokens"), events(world)) == (b":0\r\n", ["client.pop_lost"])
    assert not any("secret" in line for line in world.proxy.log)


@pytest.mark.parametrize("start", ["PING", "HELLO 3"])
@pytest.mark.parametrize("line", EMPTYING_POPS)
def test_key_that_a_pop_has_emptied_returns_with_its_expiry(world, line, start) -> None:
    world.ask("EXPIRE", key := key_of(line), "1000")
    before = contents(world), world.ask("PEXPIRETIME", key)
    pop_before_an_outage(world, line, start).send(None)
    world.restart_all()
    assert (contents(world), world.ask("PEXPIRETIME", key)) == before


@pytest.mark.parametrize("line", [*EMPTYING_POPS, "LPOP list", "BZPOPMIN set 1"])
def test_key_that_expires_during_the_outage_does_not_return(world, line) -> None:
    world.ask("EXPIRE", key := key_of(line), "8")
    pop_before_an_outage(world, line).send(None)
    world.run(10)
    world.restart_all()
    assert (world.ask("EXISTS", key), events(world)) == (b":0\r\n", ["client.pop_undone"])


def test_key_that_exists_keeps_its_newer_expiry(world) -> None:
    world.ask("EXPIRE", "list", "1000")
    pop_before_an_outage(world, "BLPOP list 1").send(None)
    for name in world.stage.cluster.nodes:
        world.stage.restart(name)
    world.stage.run_until(lambda: world.stage.is_available)
    assert (world.ask("PERSIST", "list"), world.ask("LLEN", "list")) == (b":1\r\n", b":2\r\n")
    world.run(3)
    assert (world.ask("LRANGE", "list", "0", "-1"), world.ask("TTL", "list")) == (encode(ELEMENTS), b":-1\r\n")


def test_expiry_at_an_earlier_pop_does_not_apply_to_a_later_one(world) -> None:
    world.ask("EXPIRE", "list", "1000")
    client = Raw(world)
    client.send(b"BLMPOP 1 1 list LEFT COUNT 3\r\nBLPOP list 0\r\n")
    world.run(2)
    world.ask("RPUSH", "list", "lasting")
    world.kill_all()
    world.run(1)
    client.send(None)
    world.restart_all()
    assert (world.ask("LLEN", "list"), world.ask("TTL", "list")) == (b":1\r\n", b":-1\r\n")


def test_expiring_key_is_not_put_back_without_permission_to_set_its_expiry(world) -> None:
    world.ask("ACL", "SETUSER", "worker", "on", ">secret", "~*", "+@all", "-pexpireat")
    world.ask("EXPIRE", "list", "1000")
    pop_before_an_outage(world, "LPOP list 3", "AUTH worker secret").send(None)
    world.restart_all()
    assert (world.ask("EXISTS", "list"), events(world)) == (b":0\r\n", ["client.pop_lost"])


@pytest.mark.parametrize("after_s", [0.02 * step for step in range(1, 25, 2)])
def test_element_returns_once_although_the_nodes_fail_again(world, after_s) -> None:
    before = contents(world)
    pop_before_an_outage(world, "BLPOP list 1").send(None)
    for name in world.stage.cluster.nodes:
        world.stage.restart(name)
    world.stage.run_until(lambda: world.stage.is_available)
    world.run(after_s)
    world.kill_all()
    world.run(35)
    world.restart_all()
    assert (contents(world), events(world)) == (before, ["client.pop_undone"])


@pytest.mark.parametrize(
    ("line", "write", "read", "expected", "event"),
    [
        ("BZPOPMIN set 1", "ZADD set 7 a", "ZSCORE set a", b"$1\r\n7\r\n", "client.pop_undone"),
        ("BLPOP list 1", "DEL list", "LRANGE list 0 -1", encode(["a"]), "client.pop_undone"),
        ("BLPOP list 1", "SET list x", "GET list", b"$1\r\nx\r\n", "client.pop_lost"),
    ],
)
def test_putting_back_is_a_new_write_that_overwrites_nothing(world, line, write, read, expected, event) -> None:
    pop_before_an_outage(world, line).send(None)
    for name in world.stage.cluster.nodes:
        world.stage.restart(name)
    world.stage.run_until(lambda: world.stage.is_available)
    world.ask(*write.split())
    world.run(3)
    assert (world.ask(*read.split()), events(world)) == (expected, [event])


def take_and_leave(world: World, line: str, start: str = "PING") -> None:
    """Let a client's command execute, kill all nodes before the proxy has the reply, and let the client time out."""
    client = Raw(world)
    client.send(f"{start}\r\nBLPOP none 0.01\r\nINCR n\r\n".encode())
    world.run(2)
    read = (
        ("XINFO", "GROUPS", "stream") if "stream" in line else ("ZCARD", "set") if "set" in line else ("LLEN", "list")
    )
    before = world.ask(*read)
    client.send(f"{line}\r\n".encode())
    world.stage.run_until(lambda: world.ask(*read) != before)
    world.kill_all()
    world.run(1)
    client.send(None)


READ, PENDING = "XREADGROUP GROUP noack ann", "now pending for the consumer 'ann' of the group 'noack'"


@pytest.mark.parametrize("start", ["PING", "HELLO 3"])
@pytest.mark.parametrize(
    ("line", "outage_s", "event", "text"),
    [
        ("BLMOVE list taken LEFT LEFT 1", 65, "stranded", "an element from 'list', now in the list 'taken'"),
        ("brpoplpush list taken 0", 65, "stranded", "an element from 'list', now in the list 'taken'"),
        (f"{READ} BLOCK 0 STREAMS stream >", 65, "stranded", f"entries 1-0 to 3-0 of 'stream', {PENDING}"),
        (f"{READ} COUNT 1 BLOCK 9 NOACK STREAMS stream >", 65, "lost", "the entry 1-0 of 'stream'"),
        (f"{READ} COUNT 1 STREAMS stream >", 1, "stranded", f"the entry 1-0 of 'stream', {PENDING}"),
        ("LPOP none\r\nRPOPLPUSH list taken", 1, "stranded", "an element from 'list', now in the list 'taken'"),
        ("LMOVE list taken LEFT LEFT", 65, "stranded", "An element of 'list' may be in the list 'taken'"),
        ("INCR n\r\nLPOP list 2", 1, "lost", "LPOP took 2 elements from 'list'"),
        ("ZMPOP 2 none set MIN COUNT 2\r\nGET n", 1, "lost", "ZMPOP took 2 elements from 'set'"),
    ],
)
def test_log_says_what_was_taken_and_where_it_is(world, start, line, outage_s, event, text) -> None:
    take_and_leave(world, line, start)
    world.run(outage_s)
    world.restart_all()
    assert (events(world), world.clients.open) == ([f"client.pop_{event}"], set())
    assert any(text in each for each in world.proxy.log)
    assert world.ask("LLEN", "taken") == b":%d\r\n" % ("taken" in line)


@pytest.mark.parametrize("line", ["BLMOVE none taken LEFT LEFT 0", f"{READ} BLOCK 0 STREAMS stream 0", "LPOP list"])
def test_nothing_is_logged_if_nothing_was_taken_or_the_client_still_reads(world, line) -> None:
    world.ask(*f"{READ} STREAMS stream >".split())
    client = Raw(world)
    client.send(b"BLPOP none 0.01\r\n")
    world.run(2)
    client.send(f"{line}\r\n".encode())
    client.send(None)
    world.run(3)
    assert (events(world), world.clients.open) == ([], set())


def test_proxy_that_stops_before_the_cluster_returns_logs_the_loss(world) -> None:
    pop_before_an_outage(world, "BLPOP list 1").send(None)
    world.clients.begin_drain()
    world.run(GIVE_UP_S + 0.3)
    assert (events(world), world.clients.open) == (["client.pop_lost"], set())
    assert any(line.startswith("An element of 'list' may be lost") for line in world.proxy.log)


@pytest.mark.parametrize("line", ["RPOP list", "BLMOVE list taken LEFT LEFT 0", "MULTI\r\nZPOPMIN set\r\nEXEC"])
def test_pop_that_waits_at_a_busy_leader_is_withdrawn_and_other_writes_execute_once(world, monkeypatch, line) -> None:
    worker, other, before = Raw(world), Raw(world), contents(world)
    worker.send(b"BLPOP none 0.01\r\n")
    world.run(1)
    with monkeypatch.context() as busy:
        busy.setattr(LeaderState, "_execute_waiting", lambda _: None)
        worker.send(f"{line}\r\n".encode())
        other.send(b"INCR n\r\n")
        for second in range(8):
            for name, gateway in world.stage.gateways.items():
                gateway.tell(NodeBusy(at=world.stage.cluster.nodes[name].now()))
            if second == 5:
                worker.send(None)
            world.run(1)
    world.run(3)
    assert (contents(world), events(world), other.replies) == (before, [], [b":1\r\n"])


def test_shared_run_is_not_cancelled_while_another_client_waits_for_its_reply(world, monkeypatch) -> None:
    monkeypatch.setattr("kvstore.commands.sessions.lifecycle.STORED_REPLY_MAX", 0)
    world.ask("SETRANGE", "large", "600000", "x")
    first, worker, other = Raw(world), Raw(world), Raw(world)
    with monkeypatch.context() as slow:  # opens two shared connections, with their sessions
        slow.setattr(LeaderState, "_execute_waiting", lambda _: None)
        for client in first, worker:
            client.send(b"INCR n\r\n")
            world.run(0.1)
    world.run(1)
    with monkeypatch.context() as slow:
        slow.setattr(LeaderState, "_execute_waiting", lambda _: None)
        first.send(b"INCR n\r\n")  # the next two wait for it, and so share a run
        world.run(0.01)
        worker.send(b"RPOP list\r\n")
        other.send(b"GETDEL large\r\n")
        world.run(0.7)
        worker.send(None)
        world.run(0.3)
    world.run(3)
    assert other.replies[-1][:9] == b"$600001\r\n"


def test_expiry_is_kept_although_the_same_run_serves_a_blocked_client(world, monkeypatch) -> None:
    world.ask("EXPIRE", "list", "1000")
    before = contents(world), world.ask("PEXPIRETIME", "list")
    first, worker, producer, blocked = (Raw(world) for _ in range(4))
    blocked.send(b"BLPOP other 0\r\n")
    with monkeypatch.context() as slow:  # opens two shared connections, with their sessions
        slow.setattr(LeaderState, "_execute_waiting", lambda _: None)
        for client in first, worker:
            client.send(b"INCR n\r\n")
            world.run(0.1)
    world.run(1)
    first.send(b"INCR n\r\n")  # the next three wait for it, and so share a run
    world.run(0.001)
    worker.send(b"LPOP list 3\r\n")
    producer.send(b"RPUSH other job\r\nINCR n\r\n")
    world.stage.run_until(lambda: world.ask("EXISTS", "list") == b":0\r\n")
    world.kill_all()
    world.run(1)
    worker.send(None)
    world.restart_all()
    assert (events(world), blocked.replies) == (["client.pop_undone"], [encode(["other", "job"])])
    assert (contents(world), world.ask("PEXPIRETIME", "list")) == before
