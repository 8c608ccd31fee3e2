"""Replay ignores the replies that a node puts into a forwarded transaction, and nothing else."""

import msgspec
import pytest

from audit.replaying.local_replies import differ_only_in_local_replies
from messages.kvstore.call import Call, Transaction
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward


def call(*arguments: str, transaction: Transaction | None = None) -> Call:
    return Call(db=0, protocol=2, arguments=arguments, transaction=transaction)


def datagram(*calls: Call | str) -> bytes:
    asked = ForwardedRequest(connection=1, call=call("EXEC", transaction=Transaction(watched=(), calls=calls)))
    return msgspec.json.encode(
        Forward(src="0001", dst="0002", leader="0002", term=1, asker="a", first=1, settled=0, asked=(asked,))
    )


RECORDED = datagram(call("INCR", "n"), "+uptime 5\r\n")


def test_replay_tolerates_a_difference_in_a_reply_that_the_gateway_computed_locally() -> None:
    assert differ_only_in_local_replies("send", datagram(call("INCR", "n"), "+\r\n"), RECORDED)


@pytest.mark.parametrize(
    "replayed",
    [
        datagram(call("INCR", "m"), "+uptime 5\r\n"),
        datagram("+uptime 5\r\n", call("INCR", "n")),
        datagram(call("INCR", "n")),
        datagram(call("INCR", "n"), call("INFO")),
        b"{",
    ],
    ids=["argument", "order", "missing reply", "call for a reply", "invalid"],
)
def test_replay_reports_any_difference_outside_replies_that_the_gateway_computed_locally(replayed: bytes) -> None:
    assert not differ_only_in_local_replies("send", replayed, RECORDED)
