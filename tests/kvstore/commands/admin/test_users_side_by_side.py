"""ACL users and their permissions, compared with a real Redis."""

import re
import time
from contextlib import closing

import pytest

from kvstore.commands.admin.acl_users import password_hash
from kvstore.connections.auth import Users
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from kvstore.execution.glob import matcher
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call
from tests.kvstore.commands.comparing import without_denial_wording
from tests.kvstore.commands.reference import VERSION, Real, Reply, replies, request, started


@pytest.fixture(scope="module")
def redis(tmp_path_factory, real):
    """A separate server, because these tests change its users."""
    for path in started(tmp_path_factory.mktemp("users")):
        with closing(Real(path)) as server:
            yield server


class LocalNode:
    """A node on which each `say` opens a new connection."""

    def __init__(self, password: bytes | None = None) -> None:
        self.keyspace, self.users, self._index = Keyspace(), Users(password), 0

    def ask(self, data: bytes) -> bytes:
        session = ClientConnection(id=1, node=StubNode(), users=self.users)
        session.receive(data)
        while (calls := session.calls()) or session.has_failed_auth:
            session.end_auth_delay()
            self._index += 1
            batch = BatchExecutor(self.keyspace, index=self._index, now_ms=time.time_ns() // 1_000_000)
            answers = [(number, batch.execute(call)) for number, call in calls]
            assert batch.failures == []
            self.keyspace.apply(batch.changes)
            self.users.records = self.keyspace.users
            for answer in answers:
                session.answer(*answer)
        return session.outgoing()

    def say(self, *lines: str) -> list[str]:
        """Send these lines on one connection, and return the replies."""
        return [
            str(reply[1]) for reply in replies(self.ask(b"".join(request(*line.encode().split()) for line in lines)))
        ]


TALKS = (
    ("ACL LIST", "ACL USERS", "ACL WHOAMI", "ACL GETUSER nobody"),
    ("ACL SETUSER ann", "ACL LIST", "ACL GETUSER ann"),
    ("ACL SETUSER ann on >secret ~a* %R~b* +@read +set -get", "ACL LIST", "ACL GETUSER ann"),
    ("HELLO 3", "ACL GETUSER ann", "ACL GETUSER nobody", "ACL LIST"),
    ("ACL SETUSER ann +foo", "ACL SETUSER ann +@foo", "ACL SETUSER ann hello", "ACL SETUSER ann <nope"),
    ("ACL SETUSER ann #xyz", "ACL SETUSER ann !xyz", "ACL SETUSER ann ~x off -nothing", "ACL GETUSER ann"),
    ("ACL DELUSER default", "ACL DELUSER bob", "ACL CAT foo", "ACL NOTHING", "ACL"),
    ("AUTH ann bad", "AUTH nobody bad", "AUTH secret", "AUTH ann secret", "AUTH a b c"),
    ("AUTH ann secret", "GET a", "SET a 1", "SET b 1", "STRLEN a", "STRLEN b", "STRLEN c", "MGET a c", "ACL WHOAMI"),
    ("AUTH ann secret", "MULTI", "SET a 1", "EXEC", "PING", "EVAL return 0", "FLUSHALL", "CONFIG GET save"),
    ("ACL SETUSER ann resetkeys ~* +@all -@dangerous", "ACL LIST", "ACL SETUSER ann ~x"),
    ("AUTH ann secret", "MULTI", "SET a 1", "KEYS *", "EXEC", "GET a", "FLUSHALL", "ACL LIST", "COPY a b"),
    ("HELLO 2 AUTH ann secret", "HELLO 2 AUTH ann wrong", "ACL WHOAMI", "RESET", "ACL WHOAMI"),
    ("ACL SETUSER ann reset on nopass ~k:? +get +incr", "AUTH ann anything", "INCR k:1", "INCR k:10"),
    ("ACL SETUSER ann off", "AUTH ann anything", "ACL SETUSER ann allkeys allcommands allchannels"),
    ("ACL SETUSER bob >one >two <one", "ACL GETUSER bob", "ACL SETUSER bob resetpass", "ACL GETUSER bob"),
    (
        "ACL SETUSER eve on nopass &news:* &w* +@all",
        "AUTH eve x",
        "PUBLISH news:1 a",
        "PUBLISH other a",
        "PUBSUB NUMPAT",
    ),
    ("AUTH eve x", "MULTI", "PUBLISH other a", "PUBLISH news:1 a", "EXEC", "EVAL return 0"),
    ("AUTH eve x", "PSUBSCRIBE n*", "SUBSCRIBE news:1 other", "PSUBSCRIBE w*", "PSUBSCRIBE news:*", "SUBSCRIBE news:1"),
    ("ACL SETUSER eve resetchannels", "AUTH eve x", "PUBLISH news:1 a", "SUBSCRIBE news:1", "PSUBSCRIBE *"),
    ("ACL SETUSER eve allchannels", "AUTH eve x", "PUBLISH news:1 a", "PSUBSCRIBE *", "ACL DELUSER eve"),
    ("ACL DELUSER eve", "ACL SETUSER bob -@all +client", "ACL GETUSER bob", "ACL DELUSER ann bob ann", "ACL USERS"),
    ("ACL SETUSER u on nopass +@all -debug -shutdown -monitor -@geo +@stream -cluster|reset", "ACL DELUSER u"),
    ("ACL SETUSER u on nopass +select|0 +select|2", "ACL LIST", "AUTH u x", "SELECT 0", "SELECT 1", "SELECT 2"),
    ("ACL SETUSER u -select|0", "ACL SETUSER u +config|foo", "ACL SETUSER u +get|a|b", "ACL SETUSER u +@read|a"),
    ("ACL SETUSER u -@connection clearselectors", "AUTH u x", "SELECT 0"),
    ("ACL SETUSER u +@all ~città:* ~ą? %WR~a* %r~b* %R~c %w~c", "ACL LIST", "ACL GETUSER u"),
    ("AUTH u x", "SET città:1 1", "SET cittá:1 1", "INCR ą1", "INCR a1", "INCR b1", "GET b1", "INCR c"),
    ("ACL SETUSER u resetkeys %W~*", "AUTH u x", "SET k v", "SET k get", "SET k v GET", "SET k v xx get", "GET k"),
    ("ACL SETUSER u resetkeys ~l* %R~r*", "AUTH u x", "RPUSH l 1", "SORT l BY w*", "SORT_RO l GET #", "SORT l BY no"),
    ("AUTH u x", "SORT l STORE l2", "SORT l STORE r", "SORT l STORE l2 STORE r", "MULTI", "SORT l GET w*", "EXEC"),
    ("AUTH u x", "BITFIELD r GET u8 0", "BITFIELD r SET u8 0 1", "BITOP OR l3 r", "BITOP OR r l3", "LCS r x"),
    ("AUTH u x", "PFCOUNT r", "PFMERGE r l5", "GEORADIUS r 0 0 1 m STORE l4", "GEORADIUS r 0 0 1 m STOREDIST r"),
    ("ACL SETUSER u %R~*", "AUTH u x", "SORT l BY w* GET #", "SORT l STORE r", "DEL l l2"),
    ("ACL SETUSER città on", "ACL DELUSER u città"),
)


def sorted_words(reply: object) -> object:
    """Redis names commands in an order that changes with each start."""
    if isinstance(reply, tuple):
        return tuple(map(sorted_words, reply))
    return sorted(reply.split()) if isinstance(reply, bytes) else reply


def comparable(data: bytes) -> list[Reply]:
    """The replies without the known differences. Redis 7.2 drops WRONGPASS while other replies are pending."""
    found = [without_unsupported_flags(reply) for reply in replies(without_denial_wording(data))]
    return [reply for reply in found if VERSION < (7, 2) or "WRONGPASS" not in str(reply)]


def without_unsupported_flags(reply: Reply) -> Reply:
    """The reply without `sanitize-payload`, and without the `nopass` of the default user."""
    kind, content = reply
    if isinstance(content, tuple):
        return kind, tuple(without_unsupported_flags(part) for part in content if part[1] != b"sanitize-payload")
    return kind, content and content.replace(b" sanitize-payload", b"").replace(b"default on nopass", b"default on")


@pytest.mark.processes
def test_acl_commands_reply_as_in_redis(redis) -> None:
    here, different = LocalNode(), []
    for talk in TALKS:
        data = b"".join(request(*line.encode().split()) for line in talk)
        different += [
            (talk, ours, theirs)
            for ours, theirs in zip(comparable(here.ask(data)), comparable(redis.ask(data)), strict=True)
            if sorted_words(ours) != sorted_words(theirs) and "server" not in str(theirs)
        ]
    assert different == []


def test_node_password_is_valid_until_the_default_user_gets_another() -> None:
    here = LocalNode(b"file")
    assert here.say("GET a", "AUTH wrong", "AUTH file", "ACL SETUSER ann on >a +@all", "ACL WHOAMI")[3:] == [
        "b'OK'",
        "b'default'",
    ]
    assert here.say("AUTH ann a", "ACL SETUSER default -flushall", "AUTH file", "FLUSHALL")[1:3] == ["b'OK'", "b'OK'"]
    assert "NOPERM" in here.say("AUTH file", "FLUSHALL")[1]
    assert here.say("AUTH ann a", "ACL SETUSER default >new") == ["b'OK'", "b'OK'"]
    assert ["OK" in said for said in (*here.say("AUTH file"), *here.say("AUTH new"))] == [False, True]
    assert "NOAUTH" in here.say("GET a")[0]


@pytest.mark.parametrize("password", [None, b"file"])
@pytest.mark.parametrize("removal", ["<new", f"!{password_hash('new')}"])
def test_default_user_is_locked_when_its_last_password_is_removed(password, removal) -> None:
    here = LocalNode(password)
    here.say("AUTH default file", "ACL SETUSER ann on >a +@all", "ACL SETUSER default >new")
    here.say("AUTH ann a", f"ACL SETUSER default {removal}", "ACL SETUSER default -flushall")
    said = here.say("GET a", "AUTH file", "AUTH default new", "AUTH default anything")
    assert [each[2:8] for each in said] == ["NOAUTH", "WRONGP", "WRONGP", "WRONGP"]
    assert "user default on ~* &* +@all -flushall" in here.say("AUTH ann a", "ACL LIST")[1]
    assert re.search("#[0-9a-f]{64}", here.keyspace.users["default"]), "older releases must see a password too"
    here.say("AUTH ann a", "ACL SETUSER default nopass")
    assert here.say("GET a") == ["None"]


@pytest.mark.parametrize(("password", "opens"), [(None, False), (b"file", True)])
def test_resetpass_leaves_the_default_user_only_the_node_password(password, opens) -> None:
    here = LocalNode(password)
    here.say("AUTH default file", "ACL SETUSER default >new", "ACL SETUSER default resetpass")
    assert "NOAUTH" in here.say("GET a")[0]
    assert ["OK" in said for said in here.say("AUTH default new", "AUTH default file")] == [False, opens]


@pytest.mark.parametrize("password", [None, b"file"])
def test_default_user_stored_without_a_password_by_an_older_release_keeps_its_meaning(password) -> None:
    here = LocalNode(password)
    here.keyspace.apply((("a/default", "on ~* &* +@all"),))
    here.users.records = here.keyspace.users
    assert here.say("AUTH default file", "ACL SETUSER default -flushall") == ["b'OK'", "b'OK'"]
    assert (here.say("GET a") == ["None"]) == (password is None)
    assert here.say("AUTH default file", "GET a") == ["b'OK'", "None"]


def test_stored_key_patterns_have_no_byte_that_older_releases_take_for_a_space() -> None:
    here = LocalNode()
    assert here.say("ACL SETUSER ann ~città:* %wr~ą") == ["b'OK'"]
    patterns = here.keyspace.users["ann"].split(" ")[1:3]
    assert all(re.fullmatch(r"(~|%RW?~|%W~)\S+", each) for each in patterns)
    matches = matcher(patterns[0][1:])
    assert [matches(f"citt\xc3{byte}:1") for byte in "\x9f\xa0\xa1"] == [False, True, False]


@pytest.mark.parametrize(
    ("rules", "is_allowed"),
    [("~* +@read", True), ("%R~* +changes", True), ("~* +@all -@read", False), ("%W~* +@all", False)],
)
def test_change_feed_command_needs_read_permission(rules, is_allowed) -> None:
    here = LocalNode()
    here.say(f"ACL SETUSER ann on nopass {rules}")
    assert here.users.may("ann", "CHANGES", "0") == is_allowed


def test_acl_change_applies_to_the_rest_of_its_batch() -> None:
    here = LocalNode()
    here.say("ACL SETUSER ann on nopass ~* +@all")
    batch = BatchExecutor(here.keyspace, index=9, now_ms=0)
    batch.execute(Call(db=0, protocol=2, arguments=("ACL", "SETUSER", "ann", "-get")))
    assert batch.execute(Call(db=0, protocol=2, arguments=("GET", "a"), user="ann")).startswith("-NOPERM")


def test_a_script_cannot_select_a_database_that_its_user_may_not() -> None:
    here = LocalNode()
    here.say("ACL SETUSER ann on nopass ~* +eval +select|0")
    said = here.say("AUTH ann x", "EVAL return(redis.call('select',0)) 0", "EVAL return(redis.call('select',1)) 0")
    assert said[1] == "b'OK'"
    assert "NOPERM" in said[2]


def test_script_has_no_more_permissions_than_its_caller() -> None:
    here = LocalNode()
    here.say("ACL SETUSER ann on nopass ~a +eval +get")
    said = replies(here.ask(request("AUTH", "ann", "") + request("EVAL", "return redis.call('set', 'a', 1)", "0")))
    assert b"NOPERM" in said[1][1]
    assert here.say("GET a") == ["None"]


def test_deleted_user_can_run_no_more_commands() -> None:
    here = LocalNode()
    here.say("ACL SETUSER ann on nopass ~* +@all")
    session = ClientConnection(id=1, node=StubNode(), users=here.users)
    session.receive(request("AUTH", "ann", "") + request("SET", "a", "1"))
    ((_, call),) = session.calls()
    here.say("ACL DELUSER ann")
    batch = BatchExecutor(here.keyspace, index=9, now_ms=0)
    assert batch.execute(call) == "-NOAUTH Authentication required.\r\n", (
        "the leader must refuse a deleted user even if its node does not know yet"
    )
    session.answer(1, "")
    session.outgoing()
    session.receive(request("PING"))
    assert session.calls() == []
    assert session.outgoing() == b"-NOAUTH Authentication required.\r\n"
    assert session.is_over
