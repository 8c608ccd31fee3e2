"""The clients of a proxy share connections and sessions, and each still behaves as if it had its own."""

import pytest

from client_failover.commands import QUICK, SCRIPTS, shared_kind
from client_failover.sharing import shared
from client_failover.sharing.hub import IDLE_S
from client_failover.sharing.pool import REFUSED_S
from client_failover.sharing.proxied import ALONE_AFTER_ERRORS, ONLY_READER_AFTER, SOCKET_IDLE_S
from kvstore.commands.sessions import lifecycle
from kvstore.commands.table import COMMANDS, uses_lua
from kvstore.connections.node_port import StubNode
from kvstore.store.request_batch import REPLIES_TOO_LONG
from messages.kvstore.call import Call
from protocol.resp import replies
from tests.client_failover.virtual_proxy import Setup
from tests.conversations.proxy import ProxyClient, StageSocket, gateway_of
from tests.conversations.stage import PlainClient


@pytest.fixture
def setup():
    return Setup()


def test_commands_that_a_node_handles_itself_are_never_shared() -> None:
    local = [name for name, each in COMMANDS.items() if any(one.run is None for one in each.subcommands or (each,))]
    has_only_help = [name for name in local if name in {"object", "xgroup", "xinfo"}]
    assert [name for name in local if shared_kind([name]) and name not in has_only_help] == []


def test_client_knows_the_scripts_and_the_error_texts_of_a_node() -> None:
    scripts = {name for name in COMMANDS if uses_lua(Call(db=0, protocol=2, arguments=(name,))) and shared_kind([name])}
    assert (scripts, replies.error(REPLIES_TOO_LONG).encode().startswith(shared.REPLIES_TOO_LONG)) == (SCRIPTS, True)


@pytest.mark.parametrize("nodes_multiplex", [True, False])
def test_writes_of_many_clients_take_one_request_and_one_session(nodes_multiplex) -> None:
    setup = Setup(nodes_multiplex=nodes_multiplex)
    clients = setup.clients(50)
    assert setup.each(clients, "INCRBY n{0} {0}") == [b":%d\r\n" % number for number in range(50)]
    assert (setup.sent(b"\r\nRUN\r\n"), len(setup.stage.keyspace.sessions.records)) == (1, 1)
    assert len(setup.proxy.used_sockets) == (2 if nodes_multiplex else 51)


def test_connection_per_request_with_a_login_costs_no_socket_and_only_the_entries_of_its_writes(setup) -> None:
    def visit() -> None:
        (client,) = setup.clients(1, "AUTH ann secret", "GET a", "INCR a", "MULTI", "INCR b", "EXEC")
        client.leave()

    setup.operate("ACL SETUSER ann on >secret ~* +@all")
    visit()
    index, sockets = setup.stage.leader().store.last_applied, setup.proxy.used_sockets
    for _ in range(10):
        visit()
    assert (setup.stage.leader().store.last_applied - index, setup.proxy.used_sockets) == (20, sockets)


def test_each_client_gets_its_own_reply_once_when_the_shared_reply_is_lost(setup) -> None:
    clients = setup.clients(5, "INCRBY n{0} {0}")
    socket = setup.shared_sockets[0]
    socket.drops_replies = True
    setup.stage.cluster.at(setup.stage.cluster.now + 0.02, socket.break_connection)
    assert setup.each(clients, "INCR n{0}") == [b":%d\r\n" % (number + 1) for number in range(5)]
    assert setup.proxy.hub.counts["recovered"] == 5


def test_clients_with_other_databases_protocols_or_users_do_not_mix(setup) -> None:
    setup.operate("ACL SETUSER ann on >secret ~* +get")
    clients = setup.clients(4)
    for client, line in zip(clients, ("SET a 1", "SELECT 1", "HELLO 3", "AUTH ann secret"), strict=True):
        client.call(line)
    found = setup.each(clients, "MGET a b")
    assert found[:3] == [b"*2\r\n$1\r\n1\r\n$-1\r\n", b"*2\r\n$-1\r\n$-1\r\n", b"*2\r\n$1\r\n1\r\n_\r\n"]
    assert found[3].startswith(b"-NOPERM")


@pytest.mark.parametrize("line", ["NOSUCH", "GET large"])
def test_client_whose_request_ends_a_shared_run_sends_its_next_ones_alone(setup, line) -> None:
    setup.operate("SET large " + "x" * 100_000)
    (client,) = setup.clients(1, line)
    before = [len(each.sent) for each in setup.shared_sockets]
    assert (client.call("INCR n"), [len(each.sent) for each in setup.shared_sockets]) == (b":1\r\n", before)


@pytest.mark.parametrize("failing", ["EVAL error() 0", "INCR text"])
@pytest.mark.parametrize("is_in_a_row", [True, False])
def test_client_whose_scripts_all_fail_sends_its_next_requests_alone(setup, failing, is_in_a_row) -> None:
    setup.operate("SET text a")
    errors = [failing] * (ALONE_AFTER_ERRORS - 1)
    (client,) = setup.clients(1, *errors, *([failing] if is_in_a_row else ["INCR other", *errors]))
    before = [len(each.sent) for each in setup.shared_sockets]
    assert client.call("INCR n") == b":1\r\n"
    assert ([len(each.sent) for each in setup.shared_sockets] == before) == (is_in_a_row and "EVAL" in failing)


@pytest.mark.parametrize("second", ["GET large", "INCR n"])
def test_pipeline_with_large_replies_is_delivered_in_parts_and_continues_on_a_socket_of_its_own(setup, second) -> None:
    setup.operate("SET large " + "x" * 600_000)
    (client,) = setup.clients(1)
    client.submit(*["GET large", second] * 5)
    setup.stage.run_until(lambda: client.frames)
    assert len(client.frames) == 1
    frames = client.take(10)
    counts = [b":%d\r\n" % number for number in range(1, 6)]
    assert (frames[1::2], client.driver.socket.has_socket) == (counts if second == "INCR n" else frames[::2], True)


@pytest.mark.parametrize(
    ("count", "line", "has_socket"), [(1, "GET a", True), (2, "GET a", False), (1, "INCR a", False)]
)
def test_only_client_that_keeps_reading_gets_a_socket_of_its_own(setup, count, line, has_socket) -> None:
    clients = setup.clients(count, *[line] * (ONLY_READER_AFTER + 2))
    assert clients[0].driver.socket.has_socket == has_socket


def test_clients_that_keep_writing_come_to_share_each_log_entry(setup) -> None:
    clients = setup.clients(8, "INCR n")
    for number, client in enumerate(clients):
        client.driver.deliver = lambda _, client=client: setup.stage.cluster.at(
            setup.stage.cluster.now + 0.0001, client.submit, "INCR n"
        )
        setup.stage.cluster.at(setup.stage.cluster.now + number / 500, client.submit, "INCR n")
    setup.run(0.2)
    runs, commands = setup.sent(b"\r\nRUN\r\n"), setup.sent(b"INCR")
    setup.run(0.2)
    assert setup.sent(b"INCR") - commands == 8 * (setup.sent(b"\r\nRUN\r\n") - runs) > 0


def test_run_that_is_slow_does_not_hold_up_later_requests(setup) -> None:
    slow, other = setup.clients(2, "INCR n{0}")
    setup.shared_sockets[0].holds_requests = True
    slow.submit("INCR n0")
    setup.run(0.01)
    assert (other.call("INCR n1"), slow.frames) == (b":2\r\n", [])


def test_client_that_reads_nothing_gets_no_further_replies_and_holds_up_no_other(setup) -> None:
    stalled, other = setup.clients(2)
    stalled.driver.set_paused(True)
    stalled.submit("INCR n")
    assert (other.call("INCR n"), stalled.frames) == (b":1\r\n", [])
    stalled.driver.set_paused(False)
    assert stalled.take(1) == [b":2\r\n"]


def test_client_keeps_its_id_and_has_a_socket_only_while_it_blocks(setup) -> None:
    (client,) = setup.clients(1, "CLIENT SETNAME worker")
    own_id = client.call("CLIENT ID")
    client.submit("BLPOP jobs 0")
    setup.run(0.1)
    assert (len(setup.proxy.used_sockets), setup.operate(f"CLIENT UNBLOCK {int(own_id[1:])}")) == (2, b":1\r\n")
    setup.run(SOCKET_IDLE_S + 2)
    assert (client.take(1), len(setup.proxy.used_sockets)) == ([b"*-1\r\n"], 1)
    assert (client.call("CLIENT ID"), client.call("CLIENT GETNAME")) == (own_id, b"$6\r\nworker\r\n")


def test_client_kill_ends_one_client_and_killing_a_shared_connection_ends_none(setup) -> None:
    killed, other = setup.clients(2, "INCR n{0}")
    assert setup.operate(f"CLIENT KILL ID {int(killed.call('CLIENT ID')[1:])}") == b":1\r\n"
    assert setup.operate(f"CLIENT KILL ID {setup.shared_sockets[0].connection}") == b":1\r\n"
    assert (killed.close_reason, other.call("INCR n1")) == ("the node closed the connection", b":2\r\n")


def test_changed_password_refuses_new_logins_and_leaves_existing_ones_working(setup) -> None:
    setup.operate("ACL SETUSER ann on >old ~* +@all")
    (client,) = setup.clients(1, "AUTH ann old", "GET n")
    setup.operate("ACL SETUSER ann <old >new")
    assert ProxyClient(setup.proxy).call("AUTH ann old").startswith(b"-WRONGPASS")
    assert [client.call(line) for line in ("INCR n", "BLPOP none 0.01", "GET n")] == [
        b":1\r\n",
        b"*-1\r\n",
        b"$1\r\n1\r\n",
    ]


def test_new_password_of_the_default_user_stops_only_new_clients(setup) -> None:
    (early,) = setup.clients(1, "GET n")
    setup.operate("ACL SETUSER default >secret")
    assert (ProxyClient(setup.proxy).call("GET n")[:7], early.call("INCR n")) == (b"-NOAUTH", b":1\r\n")


def test_deleted_user_loses_its_idle_clients(setup) -> None:
    setup.operate("ACL SETUSER ann on >secret ~* +@all")
    clients = setup.clients(2, "AUTH ann secret", "INCR n")
    setup.operate("ACL DELUSER ann")
    assert [client.close_reason for client in clients] == ["the node closed the connection"] * 2


def test_monitor_sees_the_commands_of_other_clients_although_the_leader_is_another_node(setup) -> None:
    setup.proxy.follows_leader = True
    setup.run(1.1)
    (monitor,), (client,) = setup.clients(1, "MONITOR"), setup.clients(1, "INCR n")
    assert (b'"INCR" "n"' in monitor.take(1)[0], client.close_reason) == (True, None)


def test_shared_connections_follow_the_leader_and_no_client_moves(setup) -> None:
    (client,) = setup.clients(1, "INCR n")
    own_id, setup.proxy.follows_leader = client.call("CLIENT ID"), True
    setup.run(1.1)
    assert (client.call("INCR n"), client.call("CLIENT ID")) == (b":2\r\n", own_id)
    assert [each.node for each in setup.shared_sockets] == [setup.stage.leader()]


def test_failover_uses_the_connections_that_were_kept_ready(setup) -> None:
    (client,) = setup.clients(1, "INCR n")
    setup.run(1.1)
    ready = set(setup.proxy.sockets)
    setup.stage.kill(client.node.name)
    assert (client.call("INCR n"), set(setup.proxy.used_sockets) - ready) == (b":2\r\n", set())


def test_outage_fails_shared_requests_after_the_timeout_and_says_which_may_have_executed(setup) -> None:
    writer, reader = setup.clients(2, "INCR n", "GET n")
    for socket in setup.shared_sockets:
        socket.drops_replies = True
    writer.submit("INCR n")
    reader.submit("GET n")
    setup.run(0.01)
    for name in setup.stage.cluster.nodes:
        setup.stage.kill(name)
    setup.run(5.5)
    assert [each.frames[0].split()[0] for each in (writer, reader)] == [b"-UNKNOWN", b"-LOADING"]


def test_unused_shared_connections_close_their_sessions(setup) -> None:
    setup.clients(2, "INCR n")
    setup.run(IDLE_S + 3)
    assert (setup.shared_sockets, setup.stage.keyspace.sessions.records) == ([], {})


@pytest.mark.parametrize("fault", ["kill", "freeze", "reset"])
def test_idle_subscribers_send_nothing_and_resume_from_the_shared_position(setup, monkeypatch, fault) -> None:
    monkeypatch.setattr("kvstore.store.change_buffer.CHANGED_CHARACTERS_MAX", 10_000)
    subscribers = setup.clients(3, "SUBSCRIBE news")
    publisher = PlainClient(setup.stage, setup.stage.leader().name)
    publisher.call(["PUBLISH", "news", "1"])
    setup.run(3)
    asked = setup.sent(b"MESSAGES")
    for letter in "abcde":  # more than the nodes keep
        publisher.call(["SET", "flood", letter * 5000])
    setup.run(3)
    assert setup.sent(b"MESSAGES") == asked
    if fault == "freeze":
        subscribers[0].node.paused_until = setup.stage.cluster.now + 100
    elif fault == "kill":
        setup.stage.kill(subscribers[0].node.name)
    else:
        for socket in (lost := [each.driver.socket._socket for each in subscribers]):
            socket.drops_replies = True
        setup.stage.cluster.at(setup.stage.cluster.now + 1.1, lambda: [each.break_connection() for each in lost])
    publisher.call(["PUBLISH", "news", "2"])
    setup.run(5)
    assert [[frame[-3:-2] for frame in each.frames] for each in subscribers] == [[b"1", b"2"]] * 3


def test_client_gets_an_error_if_a_new_shared_connection_finds_a_restored_cluster(setup, monkeypatch) -> None:
    nodes = setup.proxy.nodes
    (client,) = setup.clients(1)
    nodes.cluster.id = "original"
    monkeypatch.setattr(StubNode, "ancestors", lambda _: ("original",))
    reply = client.call("INCR n")
    assert (reply[:12], b"was replaced" in reply, setup.operate("GET n")) == (b"-UNAVAILABLE", True, b"$-1\r\n")


def test_client_without_replies_is_disconnected_if_the_outcome_of_its_write_is_unknown(setup, monkeypatch) -> None:
    (client,) = setup.clients(1)
    client.submit("CLIENT REPLY OFF", "INCR n")
    setup.run(0.1)
    for socket in (used := setup.proxy.used_sockets):
        socket.holds_requests = True
    client.submit("INCR n")
    setup.run(0.1)
    monkeypatch.setattr(lifecycle, "find_session", lambda *_: None)
    for socket in used:
        socket.break_connection()
    setup.run(1)
    assert "may or may not have executed" in str(client.close_reason)


@pytest.mark.parametrize(("line", "has_socket"), [("GET a", True), ("LRANGE l 0 -1", True), ("INCR n", False)])
def test_transaction_whose_reply_may_be_large_does_not_use_the_carrier(setup, line, has_socket) -> None:
    (client,) = setup.clients(1)
    client.submit("MULTI", line, "EXEC")
    assert (client.take(3)[2][:4], client.driver.circuit.has_socket) == (b"*1\r\n", has_socket)


def test_large_reply_on_a_slow_link_makes_no_client_leave_the_node(setup) -> None:
    setup.operate("SET large " + "x" * 100_000)
    reader, other = setup.clients(2)
    (carrier,), cluster, node = setup.proxy.used_sockets, setup.stage.cluster, setup.proxy.nodes.current
    hears, free_at = carrier.hears, 0.0

    def hears_slowly(connection: int, data: bytes) -> None:
        nonlocal free_at
        for start in range(0, len(data), 1000):
            free_at = max(free_at, cluster.now) + 0.03
            cluster.at(free_at, hears, connection, data[start : start + 1000])

    carrier.hears = hears_slowly
    reader.submit("MULTI", "SET large small GET", "EXEC")
    setup.run(0.5)
    assert (other.call("PING"), len(reader.take(3)[2])) == (b"+PONG\r\n", 100_015)
    assert (setup.proxy.nodes.current, setup.proxy.hub.counts["failovers"]) == (node, 0)


def delay_new_sockets(setup: Setup, monkeypatch, handshake_s: float) -> None:
    """Let the sockets that circuits take connect one after another, as with TLS on a slow processor."""
    write, cluster, free_at = StageSocket.write, setup.stage.cluster, 0.0

    def write_after_handshake(socket: StageSocket, data: bytes) -> None:
        nonlocal free_at
        if b"\r\nTAKE\r\n" in data:
            free_at = max(free_at, cluster.now) + handshake_s
            cluster.at(free_at, write, socket, data)
        else:
            write(socket, data)

    monkeypatch.setattr(StageSocket, "write", write_after_handshake)


@pytest.mark.parametrize("line", ["SUBSCRIBE news", "BLPOP none 0.01"])
def test_slow_handshakes_make_no_client_leave_a_node_that_replies_to_the_others(setup, monkeypatch, line) -> None:
    clients, node = setup.clients(20), setup.proxy.nodes.current
    delay_new_sockets(setup, monkeypatch, 0.2)
    assert {reply[:1] for reply in setup.each(clients, line)} == {b"*"}
    assert (setup.proxy.nodes.current, setup.proxy.hub.counts["failovers"]) == (node, 0)


def test_client_leaves_a_node_that_replies_to_the_others_but_accepts_no_new_socket(setup, monkeypatch) -> None:
    (client,), node = setup.clients(1), setup.proxy.nodes.current
    delay_new_sockets(setup, monkeypatch, 1000.0)
    client.submit("SUBSCRIBE news")
    setup.run(7)
    assert setup.proxy.nodes.current != node


def test_quick_commands_are_the_shared_ones_that_the_command_table_declares_fast() -> None:
    fast = {name for name, command in COMMANDS.items() if "fast" in command.flags and shared_kind([name])}
    assert {name.lower() for name in QUICK} == fast | {"del", "mset", "psetex", "set", "setbit", "setex"}


@pytest.mark.parametrize(
    ("slow", "quick"), [("SORT list STORE sorted", "INCR n"), ("SORT_RO list", "GET n"), ("SET one", "INCR n")]
)
def test_pipeline_of_slow_or_rejected_commands_does_not_hold_up_another_pipeline(
    setup, monkeypatch, slow, quick
) -> None:
    setup.operate("RPUSH list" + " 1" * 1000)
    heavy, light = setup.clients(2, *[quick] * 20)
    for limit in ("commands.sessions.run.WORK_UNITS", "store.leader.BATCH_WORK", "store.request_batch.BATCH_WORK"):
        monkeypatch.setattr(f"kvstore.{limit}", 500)
    heavy.submit(*[slow] * 30)
    light.submit(*[quick] * 30)
    started_at = setup.stage.cluster.now
    light.take(30)
    light_s = setup.stage.cluster.now - started_at
    heavy.take(30)
    alone_at = setup.stage.cluster.now
    light.submit(*[quick] * 30)
    light.take(30)
    assert light_s < 6 * (setup.stage.cluster.now - alone_at)


def test_pipeline_does_not_wait_for_the_further_large_replies_of_another_client(setup) -> None:
    setup.operate("SET large " + "x" * 100_000)
    heavy, light = setup.clients(2, "PING", "GET n")
    (socket,) = setup.shared_sockets
    hears, budget = socket.hears, 150_000

    def hears_only_the_start(connection: int, data: bytes) -> None:
        nonlocal budget
        hears(connection, data[: max(budget, 0)])
        budget -= len(data)

    socket.hears = hears_only_the_start
    heavy.submit(*["GET large"] * 10)
    light.submit(*["GET n"] * 10)
    setup.run(0.5)
    assert light.frames == [b"$-1\r\n"] * 10


def test_read_after_a_write_does_not_fail_for_the_long_replies_of_other_clients(setup, monkeypatch) -> None:
    clients = setup.clients(8, *["INCR n{0}"] * 8)
    monkeypatch.setattr("kvstore.commands.sessions.run.REPLY_CHARACTERS", len(":1\r\n") * len(clients))
    monkeypatch.setattr("kvstore.store.request_batch.CLIENT_REPLY_CHARACTERS_MAX", 1)
    for number, client in enumerate(clients):
        client.submit(f"RPUSH list{number} a", f"LRANGE list{number} 0 -1")
    assert [client.take(2) for client in clients] == [[b":1\r\n", b"*1\r\n$1\r\na\r\n"]] * len(clients)


def test_client_whose_replies_make_the_node_drop_the_shared_connection_fails_no_other(setup, monkeypatch) -> None:
    setup.operate("SET large " + "x" * 100_000)
    heavy, light = setup.clients(2, "PING", "GET n")
    own_id, hears = light.call("CLIENT ID"), StageSocket.hears

    def hears_below_the_output_limit(socket: StageSocket, connection: int, data: bytes) -> None:
        if len(data) > 100_000:
            socket.break_connection()
        else:
            hears(socket, connection, data)

    monkeypatch.setattr(StageSocket, "hears", hears_below_the_output_limit)
    heavy.submit("GET large")
    light.submit("GET n", "GET n")
    assert light.take(2) == [b"$-1\r\n"] * 2
    assert light.call("CLIENT ID") == own_id
    assert heavy.take(1)[0].startswith(b"-UNAVAILABLE the request is not sent again")


def test_write_of_a_killed_client_is_not_sent_again(setup) -> None:
    killed, other = setup.clients(2, "INCR n{0}")
    own_id, (socket,) = int(killed.call("CLIENT ID")[1:]), setup.shared_sockets
    socket.holds_requests = True
    killed.submit("INCR n0")
    other.submit("INCR n1")
    assert setup.operate(f"CLIENT KILL ID {own_id}") == b":1\r\n"
    socket.break_connection()
    assert (other.take(1), setup.operate("GET n0")) == ([b":2\r\n"], b"$1\r\n1\r\n")
    assert (killed.frames, killed.close_reason) == ([], "the node closed the connection")


def test_client_keeps_its_id_if_the_return_of_its_socket_reaches_the_node_late(setup) -> None:
    (client,) = setup.clients(1, "BLPOP none 0.01")
    own_id, carrier = client.call("CLIENT ID"), setup.proxy.used_sockets[0]
    write, cluster = carrier.write, setup.stage.cluster
    carrier.write = lambda data: cluster.at(cluster.now + 0.01, write, data)
    setup.run(SOCKET_IDLE_S + 2)
    assert (client.call("CLIENT ID"), setup.proxy.used_sockets) == (own_id, [carrier])


def test_client_that_keeps_sending_large_requests_keeps_its_socket(setup) -> None:
    (client,), sockets = setup.clients(1), set()
    for _ in range(round(SOCKET_IDLE_S) // 2 + 2):
        client.call(["SET", "large", "x" * 20_000])
        sockets.update(setup.proxy.used_sockets)
        setup.run(2)
    assert len(sockets) == 2


def test_node_counts_each_command_of_a_shared_run_as_a_request(setup) -> None:
    clients = setup.clients(20, "INCR n")
    stats = gateway_of(setup.shared_sockets[0].node).stats
    before = stats.counts().answered
    setup.each(clients, "INCR n")
    assert stats.counts().answered - before == len(clients)


def test_old_password_is_tried_once_and_is_shared_again_by_new_clients_if_it_returns(setup) -> None:
    setup.operate("ACL SETUSER ann on >old ~* +@all")
    clients = setup.clients(2, "AUTH ann old", "INCR n{0}")
    setup.operate("ACL SETUSER ann <old >new")
    for socket in setup.shared_sockets:
        socket.break_connection()
    for count in range(2, 6):
        assert setup.each(clients, "INCR n{0}") == [b":%d\r\n" % count] * 2
        setup.run(REFUSED_S + 1)
    assert b"count\r\n:1\r\n" in setup.operate("ACL LOG")
    setup.operate("ACL SETUSER ann >old")
    setup.clients(1, "AUTH ann old", "INCR n")
    assert len(setup.shared_sockets) == 1
