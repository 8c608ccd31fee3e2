"""WAIT and WAITAOF count only the replicas that are known to have the client's writes."""

import pytest

from tests.kvstore.stepped_client import cluster, cut_off


@pytest.mark.parametrize(("line", "reply"), [("WAIT 2 0", b":2\r\n"), ("WAITAOF 1 2 0", b"*2\r\n:1\r\n:2\r\n")])
def test_wait_for_all_replicas_blocks_until_the_lagging_one_has_the_write(line: str, reply: bytes) -> None:
    stage, _, client, lagging = cluster()
    assert client.ask("SET k 1", line, for_s=0.3) == b"+OK\r\n" + reply
    cut_off(stage, lagging.node.name)
    assert client.ask("SET k 2", line, for_s=5.0) == b"+OK\r\n"
    stage.cluster.cut = set()
    stage.cluster.run(2.0)
    assert client.heard.endswith(reply)


def test_wait_command_returns_the_known_number_of_replicas_at_its_timeout() -> None:
    stage, _, client, lagging = cluster()
    assert client.ask("WAIT 3 500", for_s=0.45) == b""
    stage.cluster.run(0.2)
    assert client.heard == b":2\r\n"
    cut_off(stage, lagging.node.name)
    assert client.ask("SET k 1", "WAIT 2 200", "GET k", for_s=0.5) == b"+OK\r\n:1\r\n$1\r\n1\r\n"


def test_wait_command_continues_under_the_next_leader() -> None:
    stage, old, client, _ = cluster()
    assert client.ask("WAIT 3 4000", for_s=0.3) == b""
    cut_off(stage, old.node.name)
    stage.cluster.run(4.0)
    assert client.heard == b":1\r\n"


def test_wait_in_a_transaction_or_script_reports_a_majority_without_blocking() -> None:
    _, _, client, _ = cluster()
    assert client.ask("MULTI", "WAIT 9 0", "EXEC").endswith(b"*1\r\n:1\r\n")
    assert client.ask("EVAL \"return redis.call('wait',9,0)\" 0") == b":1\r\n"
