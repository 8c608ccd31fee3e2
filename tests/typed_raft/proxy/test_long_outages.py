"""After the proxy's timeout, each request gets a reply: `LOADING` exactly if its pipeline may be sent again."""

from dataclasses import replace

import pytest
import redis

from client_failover.frames import encode
from tests.typed_raft.proxy.world import Raw, World

OUTAGE_S = 32


@pytest.fixture
def world():
    return World()


def codes(client: Raw) -> list[bytes]:
    return [reply.split()[0] for reply in client.replies]


@pytest.mark.parametrize("is_new", [False, True])
def test_requests_that_have_not_executed_get_loading_and_their_connections_continue(world, is_new) -> None:
    lines = (b"INCR n\r\n", b"GET n\r\n", b"BLPOP q 0\r\n", encode(["SET", "n", "1" * 300_000]))
    clients = {Raw(world, new=is_new): line for line in lines}
    for client in () if is_new else clients:
        client.send(b"PING\r\n")  # a large request would count as the rest of the write before it
    world.ask("SET", "n", "0")
    world.run(1)
    for client in clients:
        client.replies.clear()
    world.kill_all()
    world.run(0.1)
    for client, line in clients.items():
        client.send(line)
    world.run(OUTAGE_S)
    world.restart_all()
    for client in clients:
        client.send(b"GET n\r\n")
    world.run(2)
    assert [(codes(each), each.replies[-1]) for each in clients] == [([b"-LOADING", b"$1"], b"$1\r\n0\r\n")] * 4


def refuse(world: World, before: bytes, during: bytes, after: bytes) -> Raw:
    """Send requests before, during and after a long outage. The client has the replies to the last two."""
    client = Raw(world)
    client.send(before or b"PING\r\n")
    world.run(1)
    client.replies.clear()
    world.kill_all()
    world.run(0.1)
    client.send(during)
    world.run(30.2)
    for name in world.stage.cluster.nodes:
        world.stage.restart(name)
    client.send(after)
    world.run(8)
    return client


@pytest.mark.parametrize(
    ("before", "during", "after", "expected"),
    [
        ("WATCH n", "MULTI,INCR n,EXEC", "PING", "+OK -LOADING -EXECABORT +PONG"),
        ("WATCH n", "GET n", "MULTI,INCR n,EXEC", "-LOADING +OK +QUEUED *-1"),
        ("WATCH n,MULTI,INCR n", "EXEC", "PING", "*-1 +PONG"),
        ("MULTI,INCR n", "EXEC", "EXEC", "-LOADING -ERR"),
        ("MULTI,INCR n", "INCR n", "INCR n,EXEC", "-LOADING +QUEUED -EXECABORT"),
        ("MULTI,INCR n", "DISCARD", "PING", "+OK +PONG"),
        ("", "MULTI", "INCR n,DISCARD", "+OK +QUEUED +OK"),
        ("", "WATCH n", "MULTI,INCR n,EXEC,MULTI,EXEC", "-LOADING +OK +QUEUED -EXECABORT +OK *0"),
        ("", "WATCH n,UNWATCH", "MULTI,EXEC", "-LOADING +OK +OK *0"),
    ],
)
def test_transaction_in_an_outage_keeps_its_connection_and_its_beginning(world, before, during, after, expected):
    client = refuse(world, *(f"{each or 'PING'},".replace(",", "\r\n").encode() for each in (before, during, after)))
    assert (codes(client), client.is_closed) == (expected.encode().split(), False)
    assert world.ask("GET", "n") == b"$1\r\n0\r\n"


@pytest.mark.parametrize(
    "line",
    [b"GET n\r\nSELECT 1", b"SELECT 99", b"AUTH app secret", b"HELLO 3 AUTH app secret", b"MULTI\r\nSELECT 1\r\nEXEC"],
)
def test_nothing_executes_after_a_refused_setting(world, line) -> None:
    client = refuse(world, b"", line + b"\r\n", b"INCR n\r\n")
    assert (codes(client)[-1], client.is_closed, world.ask("GET", "n")) == (b"-LOADING", True, b"$1\r\n0\r\n")


@pytest.mark.parametrize(
    ("before", "during", "after", "expected"),
    [
        ("SUBSCRIBE old", "SUBSCRIBE news,PSUBSCRIBE n*", "INCR n", ""),
        ("PING", "UNSUBSCRIBE", "INCR n", ""),
        ("PING", "INCR n,SUBSCRIBE news", "INCR n", "-LOADING"),
        ("MULTI", "SUBSCRIBE news", "DISCARD", "-LOADING +OK"),
        ("PING", "AUTH secret", "SUBSCRIBE news,MULTI,INCR n,EXEC", "-LOADING"),
        ("WATCH n", "SUBSCRIBE news", "UNWATCH", "-LOADING +OK"),
    ],
)
def test_subscription_that_cannot_wait_ends_its_connection(world, before, during, after, expected):
    client = refuse(world, *(f"{each},".replace(",", "\r\n").encode() for each in (before, during, after)))
    assert (codes(client), client.is_closed) == (expected.encode().split(), True)
    assert world.ask("GET", "n") == b"$1\r\n0\r\n"


@pytest.mark.parametrize("fault", ["all", "majority", "freeze"])
def test_first_subscription_waits_for_the_cluster_and_then_gets_its_messages(world, fault) -> None:
    old, nodes, handshake = Raw(world), world.stage.cluster.nodes, b"HELLO 3\r\nCLIENT SETINFO lib-name x\r\n"
    victims = [name for name in nodes if fault != "majority" or name != world.proxy.nodes.current[0]]
    for name in victims:
        if fault == "freeze":
            nodes[name].paused_until = world.stage.cluster.now + 3 * OUTAGE_S
        else:
            world.stage.kill(name)
    bare, greeted, pipelined = (Raw(world, new=True) for _ in range(3))
    old.send(b"SUBSCRIBE other\r\nSUBSCRIBE news\r\n")
    world.run(3)
    bare.send(b"psubscribe n*\r\nPING\r\n")
    pipelined.send(handshake + b"SSUBSCRIBE news\r\n")
    greeted.send(handshake)
    world.run(30.2)
    assert codes(greeted) == [b"%7", b"+OK"]
    greeted.send(b"SUBSCRIBE news\r\n")
    world.run(2 * OUTAGE_S)
    for name in () if fault == "freeze" else victims:
        world.stage.restart(name)
    world.run(8)
    world.ask("PUBLISH", "news", "extra")
    world.ask("SPUBLISH", "news", "extra")
    world.run(1)
    for client in old, bare, greeted, pipelined:
        assert (b"".join(client.replies).count(b"extra"), client.is_closed) == (1, False)
        assert not any(code.startswith(b"-") for code in codes(client))


def test_client_that_leaves_while_its_subscription_waits_is_freed(world) -> None:
    others, client = len(world.clients.open), Raw(world)
    world.kill_all()
    client.send(b"HELLO 3\r\nSUBSCRIBE news\r\n")
    (other := Raw(world, new=True)).send(b"SUBSCRIBE news\r\n")
    world.run(OUTAGE_S)
    client.send(None)
    other.send(None)
    world.run(OUTAGE_S)
    assert len(world.clients.open) == others


@pytest.mark.parametrize("delay_s", [0, 10, 100])
def test_command_behind_a_waiting_subscription_keeps_its_time_limit(world, delay_s) -> None:
    (client := Raw(world)).send(b"HELLO 3\r\n")
    world.run(1)
    world.kill_all()
    client.send(b"SUBSCRIBE news\r\n")
    world.run(delay_s)
    client.send(b"INCR n\r\n")
    world.run(OUTAGE_S)
    assert client.is_closed
    world.restart_all()
    assert world.ask("GET", "n") == b"$1\r\n0\r\n"


def test_connection_that_must_end_stays_until_the_end_of_its_transaction(world) -> None:
    client = refuse(world, b"WATCH n\r\n", b"AUTH secret\r\n", b"MULTI\r\n")
    assert not client.is_closed
    client.send(b"INCR n\r\nEXEC\r\n")
    world.run(1)
    assert (codes(client), client.is_closed) == ([b"-LOADING", b"+OK", b"-LOADING", b"-EXECABORT"], True)


def test_connection_that_must_end_does_not_wait_for_ever_for_an_abandoned_transaction(world) -> None:
    client = refuse(world, b"WATCH n\r\n", b"AUTH secret\r\n", b"PING\r\n")
    world.run(OUTAGE_S)
    assert client.is_closed


def test_rest_of_a_pipeline_does_not_execute_after_its_start_has_got_loading(world) -> None:
    client = refuse(world, b"", b"INCR n\r\nINCR", b" n\r\n")
    assert (codes(client), world.ask("GET", "n")) == ([b"-LOADING"] * 2, b"$1\r\n0\r\n")


@pytest.mark.parametrize("line", [b"INCR n\r\n", b"GET n\r\n", b"INCR n\r\n" * 40, b"WATCH n\r\n"])
@pytest.mark.parametrize("is_frozen", [False, True])
def test_reply_comes_within_the_timeout_of_the_requests_arrival(world, line, is_frozen) -> None:
    client, nodes = Raw(world), world.stage.cluster.nodes
    for name, node in nodes.items():
        if is_frozen:
            node.paused_until = world.stage.cluster.now + 1000
        elif name != world.proxy.nodes.current[0]:
            world.stage.kill(name)
    world.run(0 if is_frozen or b"INCR" in line else 1)  # the lease for reads ends
    client.send(line)
    world.run(29.9)
    assert client.replies == []
    world.run(0.3)
    assert len(client.replies) == line.count(b"\n")


def test_timeout_of_a_blocked_read_counts_from_the_start_of_the_outage(world) -> None:
    client = Raw(world)
    client.send(b"XREAD BLOCK 0 STREAMS none 0\r\n")
    world.run(70)
    world.kill_all()
    world.run(29)
    assert client.replies == []
    world.run(1.2)
    assert codes(client) == [b"-LOADING"]


def test_every_request_after_a_write_in_doubt_gets_a_reply_even_if_it_was_not_parsed(world) -> None:
    client = Raw(world)
    client.send(b"INCR n\r\n")
    world.run(0.01)
    world.kill_all()
    for _ in range(40):
        client.send(encode(["SET", "k", "x" * 50_000]))
    world.run(OUTAGE_S)
    assert (codes(client), client.is_closed) == ([b"-UNKNOWN", *[b"-UNAVAILABLE"] * 40], False)


def test_rest_of_a_slowly_arriving_pipeline_that_has_written_gets_errors(world) -> None:
    client = Raw(world)
    client.send(b"INCR n\r\nINCR")
    world.run(1)
    world.kill_all()
    client.send(b" n\r\n")
    world.run(OUTAGE_S)
    assert codes(client) == [b":1", b"-UNAVAILABLE"]


INCR, LARGE = ("INCR", "n"), ("SET", "k", "x" * 7000)


@pytest.mark.parametrize(
    "pipeline",
    [
        [INCR] * 400,
        [INCR, LARGE],
        [LARGE, INCR],
        [INCR, *[("GET", "n")] * 700],
        [("MULTI",), INCR, ("EXEC",)] * 121,
    ],
)
def test_pipeline_that_redis_py_sends_in_pieces_gets_all_replies_after_any_pause(world, pipeline) -> None:
    client = Raw(world)
    *start, last = redis.Connection().pack_commands(pipeline)
    for piece in start:
        client.send(piece)
        world.run(3)
    world.kill_all()
    client.send(last)
    world.run(OUTAGE_S)
    assert (len(client.replies), b"-LOADING" in codes(client)) == (len(pipeline), False)
    assert codes(client)[-1] == (b"-EXECABORT" if pipeline[-1] == ("EXEC",) else b"-UNAVAILABLE")


@pytest.mark.parametrize(("first", "second"), [([INCR], LARGE), ([INCR, LARGE], INCR)])
def test_piece_whose_first_bytes_arrive_by_themselves_still_continues_its_pipeline(world, first, second) -> None:
    client, last = Raw(world), encode(list(second))
    client.send(b"".join(encode(list(each)) for each in first))
    world.run(1)
    world.kill_all()
    client.send(last[:10])
    client.send(last[10:])
    world.run(OUTAGE_S)
    assert codes(client)[len(first) :] == [b"-UNAVAILABLE"]


def test_large_transactions_of_a_worker_are_separate_pipelines(world) -> None:
    worker, transaction = Raw(world), b"MULTI\r\n" + encode(list(LARGE)) + b"EXEC\r\n"
    worker.send(transaction)
    world.run(1)
    world.kill_all()
    worker.send(transaction)
    world.run(OUTAGE_S)
    assert codes(worker)[3:] == [b"+OK", b"-LOADING", b"-EXECABORT"]


def test_blocking_command_after_a_write_in_its_pipeline_gets_a_reply_before_the_client_times_out(world) -> None:
    client = Raw(world)
    client.send(b"RPUSH calls one\r\nBLPOP result 5\r\n")
    world.run(1)
    world.kill_all()
    world.run(OUTAGE_S)
    assert codes(client) == [b":1", b"-UNKNOWN"]


def test_worker_gets_the_job_that_it_took_just_before_a_long_outage(world) -> None:
    worker, leaving = Raw(world), Raw(world)
    worker.send(b"BLPOP jobs 5\r\n")
    leaving.send(b"BLPOP none 0\r\n")
    world.run(1)
    world.ask("RPUSH", "jobs", "one", "two")
    world.kill_all()
    world.run(OUTAGE_S)
    leaving.send(None)
    world.run(OUTAGE_S)
    assert (worker.replies, worker.is_closed) == ([], False)
    world.restart_all()
    assert (worker.replies, world.ask("LLEN", "jobs")) == ([encode(["jobs", "one"])], b":1\r\n")
    assert len(world.clients.open) == 1


def test_new_client_of_a_proxy_that_has_not_checked_its_cluster_gets_loading(world) -> None:
    world.clients.denial = lambda: "LOADING no node"
    client = Raw(world, new=True)
    world.run(0.1)
    assert (codes(client), client.is_closed, world.proxy.log) == ([b"-LOADING"], True, ["Refused a client: no node."])


def test_refusal_at_the_limit_of_file_descriptors_is_logged(world) -> None:
    world.clients.settings = replace(world.clients.settings, clients_max=1)
    Raw(world)
    Raw(world, new=True)
    assert "ulimit -n" in world.proxy.log[-1]


def fail_over_with_a_revoked_password(world: World, last: bytes) -> Raw:
    world.ask("ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
    client = Raw(world)
    client.send(b"AUTH app old\r\n" + last)
    world.run(2)
    client.replies.clear()
    world.ask("ACL", "SETUSER", "app", ">new", "<old")
    world.kill_all()
    world.restart_all()
    return client


def test_client_whose_password_has_changed_is_invited_to_log_in_again(world) -> None:
    client = fail_over_with_a_revoked_password(world, b"")
    client.send(b"INCR n\r\n")
    world.run(3)
    assert (codes(client), client.is_closed, world.ask("GET", "n")) == ([b"-LOADING"], True, b"$1\r\n0\r\n")


@pytest.mark.parametrize(("pieces", "is_whole"), [(20, True), (80, False)])
def test_pieces_that_arrive_after_a_failure_get_errors_but_not_for_ever(world, pieces, is_whole) -> None:
    client = fail_over_with_a_revoked_password(world, piece := encode(list(LARGE)))
    for _ in range(pieces):
        client.send(piece)
        world.run(0.1)
    world.run(3)
    assert (set(codes(client)), len(client.replies) == pieces, client.is_closed) == ({b"-UNAVAILABLE"}, is_whole, True)
