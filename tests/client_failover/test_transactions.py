"""Pipelined transactions share log entries, and each executes once."""

import pytest

from tests.client_failover.virtual_proxy import Setup
from tests.conversations.stage import PlainClient

ONE = ("MULTI", "INCR n", "PEXPIRE n 600000", "EXEC")
OPENED = [b"+OK\r\n", b"+QUEUED\r\n", b"+QUEUED\r\n"]


def replies_to(count: int) -> list[bytes]:
    return [reply for n in range(1, count + 1) for reply in (*OPENED, b"*2\r\n:%d\r\n:1\r\n" % n)]


def test_pipelined_transactions_share_a_log_entry_and_are_counted_singly() -> None:
    setup = Setup()
    (client,) = setup.clients(1, "MULTI", "SET a 1", "EXEC", "CONFIG RESETSTAT")
    before = setup.stage.leader().store.last_applied
    client.submit(*ONE * 200)
    assert (client.take(800), setup.stage.leader().store.last_applied - before) == (replies_to(200), 1)
    counts = client.call("INFO COMMANDSTATS")
    assert all(b"cmdstat_%s:calls=200," % name in counts for name in (b"multi", b"incr", b"exec"))


@pytest.mark.parametrize("kills_leader", [False, True])
@pytest.mark.parametrize("fault", ["drops_replies", "holds_requests"])
def test_each_pipelined_transaction_executes_once_across_a_failover(fault: str, kills_leader: bool) -> None:
    setup = Setup()
    (client,) = setup.clients(1, "BLPOP none 0.01")
    socket = client.driver.socket._socket
    setattr(socket, fault, True)
    client.submit(*ONE * 200)
    setup.run(0.1)
    assert client.core.queue.in_doubt == 800
    setup.stage.kill(setup.stage.leader().name if kills_leader else client.node.name)
    socket.break_connection()
    assert client.take(800) == replies_to(200)
    setup.stage.deliver_late(socket.held)
    setup.run(0.5)
    assert client.call("GET n") == b"$3\r\n200\r\n"


def test_only_exec_of_a_transaction_in_doubt_gets_unknown() -> None:
    setup = Setup()
    (client,) = setup.clients(1, "BLPOP none 0.01")
    client.submit(*ONE, "INCR m", *ONE)
    for name in setup.stage.cluster.nodes:
        setup.stage.kill(name)
    replies = [reply[:9] for reply in client.take(9)]
    assert replies == [*OPENED, b"-UNKNOWN ", b"-UNKNOWN ", *OPENED, b"-UNKNOWN "]


@pytest.mark.parametrize("rule", ["+@all", "-multi", "-exec", "-pexpire"])
def test_unusual_transactions_in_a_pipeline_reply_as_at_a_node(rule: str) -> None:
    setup = Setup()
    setup.operate(f"ACL SETUSER ann on >pw ~* +@all {rule}")
    lines = ["AUTH ann pw", "FLUSHALL", "SELECT 0", "MULTI", "GET n", "EXEC", "SELECT 0", "MULTI", "EXEC"]
    for odd in ("NOSUCH", "GET", "LPOP n", "PING", "SAVE", "SELECT 1", "MULTI", "DISCARD", "WATCH n", "EXEC x"):
        lines += (*ONE, "multi", "INCR n", odd, "exec", "GET n")
    lines += ("WATCH n", "INCR n", *ONE, *ONE)
    expected = PlainClient(setup.stage, setup.stage.leader().name).call(*map(str.split, lines))
    (client,) = setup.clients(1)
    client.submit(*lines)
    assert client.take(len(lines)) == expected
