"""A pipeline is forwarded as one call, and its replies are the same as for separate commands."""

import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call
from protocol.resp import replies
from tests.kvstore.commands.reference import request


def connected() -> ClientConnection:
    return ClientConnection(id=1, node=StubNode(), batch_max=100)


def answer_to(call: Call, keyspace: Keyspace, memory_max: int | None = None) -> str:
    batch = BatchExecutor(keyspace, index=2, now_ms=1, memory_max=memory_max)
    answer = batch.execute(call)
    keyspace.apply(batch.changes)
    return answer


def test_pipeline_of_simple_commands_is_forwarded_as_one_call_with_a_reply_for_each() -> None:
    session, keyspace = connected(), Keyspace()
    session.receive(
        request("SET", "a", "1") + request("INCR", "a") + request("HSET", "a", "b", "c") + request("GET", "a")
    )
    ((number, call),) = session.calls()
    assert call.transaction is not None
    assert len(call.transaction.calls) == 4
    assert session.calls() == []  # the next request waits for the reply
    session.answer(number, answer_to(call, keyspace))
    said = session.outgoing().split(b"\r\n")
    assert said[:2] == [b"+OK", b":2"]
    assert said[2].startswith(b"-WRONGTYPE")
    assert said[3:] == [b"$1", b"2", b""]
    assert session.answered == 4


@pytest.mark.parametrize(
    "other",
    [
        ("LPUSH", "a", "b"),
        ("PING",),
        ("MULTI",),
        ("GET",),
        ("BLPOP", "a", "1"),
        ("nonsense",),
        ("EVAL", "return 1", "0"),
    ],
)
def test_pipeline_with_a_non_simple_command_is_forwarded_command_by_command(other: tuple[str, ...]) -> None:
    session = connected()
    session.receive(request("SET", "a", "1") + request("SET", "b", "1") + request(*other))
    assert [call.arguments[0] for _, call in session.calls()][:2] == ["SET", "SET"]


def test_combined_pipeline_that_is_refused_is_retried_command_by_command() -> None:
    """At the memory limit, the combined transaction is refused, but reads and deletions must still succeed."""
    session, keyspace = connected(), Keyspace()
    answer_to(Call(db=0, protocol=2, arguments=("SET", "full", "v" * 1000)), keyspace)
    session.receive(request("GET", "none") + request("SET", "a", "1") + request("DEL", "full"))
    session.receive(request("GET", "none"))
    asked = []
    while calls := session.calls():
        for number, call in calls:
            asked.append(call.arguments[0])
            session.answer(number, answer_to(call, keyspace, memory_max=100))
    said = session.outgoing().split(b"\r\n")
    assert (said[0], said[1][:4], said[2:]) == (b"$-1", b"-OOM", [b":1", b"$-1", b""])
    assert asked == ["EXEC", "GET", "SET", "DEL", "GET"]


def test_error_of_a_combined_pipeline_is_the_reply_to_each_of_its_commands() -> None:
    session = connected()
    session.receive(request("INCR", "a") * 3)
    ((number, _),) = session.calls()
    session.answer(number, replies.error("UNKNOWN this may have been done"))
    assert session.outgoing() == b"-UNKNOWN this may have been done\r\n" * 3
