"""The administrative commands reply as Redis does, wherever a reply does not describe the server itself."""

import pytest

from tests.kvstore.commands.comparing import without_denial_wording
from tests.kvstore.commands.reference import Ours, Real, replies, request

CASES = (
    "CLIENT KILL 1.2.3.4:5; CLIENT KILL ID 0; CLIENT KILL ID x; CLIENT KILL ID 99999; CLIENT KILL TYPE x",
    "CLIENT KILL USER x; CLIENT KILL SKIPME x; CLIENT KILL a b; CLIENT KILL ID 1 TYPE; CLIENT KILL LADDR x ADDR y",
    "CLIENT UNBLOCK 99999; CLIENT UNBLOCK x; CLIENT UNBLOCK 1 x; CLIENT UNBLOCK 99999 error; CLIENT NO-EVICT x",
    "CLIENT REPLY x; CLIENT REPLY SKIP; PING; ECHO a; CLIENT REPLY SKIP; CLIENT REPLY ON; PING",
    "CLIENT REPLY OFF; CLIENT REPLY SKIP; PING; PING; CLIENT REPLY x; RESET; PING",
    "SLOWLOG RESET; SLOWLOG GET 0; SLOWLOG GET -2; SLOWLOG GET x; SLOWLOG GET 1 2; CONFIG RESETSTAT",
    "CONFIG SET slowlog-max-len x; CONFIG GET slowlog-max-len",
    "MEMORY USAGE a; MEMORY USAGE a SAMPLES 0; MEMORY USAGE a SAMPLES -1; MEMORY USAGE a SAMPLES x; MEMORY USAGE a b",
    "OBJECT REFCOUNT a; OBJECT FREQ a; SET a b; OBJECT REFCOUNT a; BGSAVE x; MULTI; SAVE; EXEC",
    "ACL LOG RESET; ACL LOG; ACL LOG x; ACL LOG -1; ACL LOG 1 2; ACL GENPASS 0; ACL GENPASS 4097; ACL GENPASS x",
    "ACL SETUSER dry +get +publish ~a* resetchannels; ACL DRYRUN dry GET a; ACL DRYRUN dry GET b; ACL DRYRUN dry GET; "
    "ACL DRYRUN dry DEL a; ACL DRYRUN dry PUBLISH c x; ACL DRYRUN dry no; ACL DRYRUN no GET a; ACL DELUSER dry",
)


@pytest.mark.processes
@pytest.mark.parametrize("protocol", ["2", "3"])
@pytest.mark.parametrize("case", CASES)
def test_admin_commands_reply_as_in_redis(real: Real, case: str, protocol: str) -> None:
    real.reset()
    ours, requests = Ours(), [request("HELLO", protocol), *(request(*line.split()) for line in case.split(";"))]
    mine = b""
    for each in requests:
        mine += ours.ask(each)
        ours.session.connection.users.records = ours.keyspace.users
    theirs = real.ask(b"".join(requests))
    assert replies(without_denial_wording(mine))[1:] == replies(without_denial_wording(theirs))[1:]


@pytest.mark.parametrize("write", ["SET k value", "HSET k a 1 b 22", "ZADD k 1 a 2 bb", "RPUSH k a bb", "XADD k 1 a b"])
def test_memory_usage_of_a_key_equals_its_share_of_used_memory(write: str) -> None:
    ours = Ours()
    _, uncommitted = replies(ours.ask(request(*write.split()) + request("MEMORY", "USAGE", "k")))
    assert [uncommitted] == replies(ours.ask(request("MEMORY", "USAGE", "k"))) == [(":", b"%d" % ours.keyspace.bytes)]


def test_acl_genpass_returns_distinct_passwords_of_the_requested_length() -> None:
    data = request("ACL", "GENPASS") * 2 + request("ACL", "GENPASS", "5")
    first, second, short = (text for _, text in replies(Ours().ask(data)))
    assert (len(first), len(short)) == (64, 2)
    assert first != second
