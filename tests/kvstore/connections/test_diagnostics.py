"""CLIENT KILL, UNBLOCK and REPLY, MONITOR, SLOWLOG, ACL LOG and INFO, on a follower of a cluster in virtual time."""

import pytest

from client_failover.identity import parse_info
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.diagnostics.command_stats import ERROR_CODES_MAX, CommandStats, errors_in
from kvstore.connections.diagnostics.monitor import ARGUMENT_BYTES_MAX, monitor_line
from kvstore.connections.node_port import StubNode
from tests.kvstore.stage import Stage, followers
from tests.kvstore.stepped_client import Client
from tests.protocol.resp.decoding import decode_all


class Follower:
    """A node with two clients: `admin` inspects what `app` does."""

    def __init__(self) -> None:
        self.stage = Stage(0)
        self.stage.cluster.run(4.0)
        name = followers(self.stage)[0]
        self.admin, self.app = Client(self.stage, name), Client(self.stage, name)
        self.ask("CONFIG RESETSTAT")

    def ask(self, line: str):
        return decode_all(self.admin.ask(line))[0]

    def info(self, section: str) -> dict[str, str]:
        return parse_info(self.ask(f"INFO {section}"))

    def counts(self, command: str) -> tuple[int, ...]:
        fields = dict(each.split("=") for each in self.info("commandstats")[f"cmdstat_{command}"].split(","))
        return tuple(int(fields[name]) for name in ("calls", "rejected_calls", "failed_calls"))

    def is_connected(self, client: Client) -> bool:
        return client.connection in self.stage.clients


@pytest.fixture
def node() -> Follower:
    return Follower()


def test_kill_with_maxage_closes_only_older_clients(node: Follower) -> None:
    node.stage.cluster.run(10)
    young = Client(node.stage, node.app.node.name)
    assert node.ask("CLIENT KILL MAXAGE 100") == 0
    assert node.ask("CLIENT KILL MAXAGE 5") == 1
    assert [node.is_connected(each) for each in (node.app, node.admin, young)] == [False, True, True]


def test_killed_blocked_client_pops_no_element(node: Follower) -> None:
    node.app.ask("BLPOP q 0")
    assert node.ask("CLIENT KILL TYPE normal") == 1
    assert (node.is_connected(node.app), node.is_connected(node.admin)) == (False, True)
    assert (node.ask("RPUSH q x"), node.ask("LLEN q")) == (1, 1)


def test_client_kill_needs_all_filters_to_match_and_can_close_the_caller(node: Follower) -> None:
    assert node.ask(f"CLIENT KILL ID {node.app.connection} TYPE pubsub") == 0
    assert node.ask("CLIENT KILL USER default SKIPME no") == 2
    assert not node.stage.clients


@pytest.mark.parametrize(
    ("request_", "how", "reply"),
    [("BLPOP q 0", "", b"*-1"), ("BLPOP q 0", "ERROR", b"-UNBLOCKED"), ("CHANGES 1 BLOCK 0", "ERROR", b"-UNBLOCKED")],
)
def test_client_unblock_ends_a_blocking_command_permanently(
    node: Follower, request_: str, how: str, reply: bytes
) -> None:
    assert node.app.ask(request_, "PING") == b""
    assert node.ask(f"CLIENT UNBLOCK {node.app.connection} {how}") == 1
    assert node.app.heard.startswith(reply)
    assert node.app.heard.endswith(b"+PONG\r\n")
    assert (node.ask("RPUSH q x"), node.ask("LLEN q"), node.ask(f"CLIENT UNBLOCK {node.app.connection}")) == (1, 1, 0)


def test_xread_from_the_end_of_a_stream_counts_as_one_command_in_the_statistics(node: Follower) -> None:
    node.app.ask("XREAD BLOCK 0 STREAMS s $")
    node.ask(f"CLIENT UNBLOCK {node.app.connection}")
    assert (node.app.heard, node.counts("xread")) == (b"*-1\r\n", (1, 0, 0))


def test_client_unblock_never_discards_an_element_that_was_already_popped() -> None:
    session = ClientConnection(id=1, node=StubNode())
    session.receive(b"BLPOP q 0\r\n")
    [(number, _)] = session.calls()
    assert session.unblock(with_error=True)
    session.answer(number, "*2\r\n$1\r\nq\r\n$1\r\nx\r\n")
    assert session.outgoing() == b"*2\r\n$1\r\nq\r\n$1\r\nx\r\n"


def test_client_reply_off_and_skip_drop_exactly_their_replies(node: Follower) -> None:
    lines = ("INCR n", "CLIENT REPLY OFF", "INCR n", "INCR n", "NOTHING", "CLIENT REPLY ON", "CLIENT REPLY SKIP")
    assert node.app.ask(*lines, "INCR n", "INCR n") == b":1\r\n+OK\r\n:5\r\n"


def test_monitor_shows_each_command_once_and_no_password(node: Follower) -> None:
    node.admin.ask("MONITOR")
    node.app.ask("SET a 1")
    node.app.ask("INCR a", "INCR b")
    node.app.ask("ACL SETUSER ann on >secret +@all ~*", "AUTH ann wrong", "HELLO 2 AUTH ann secret", for_s=2.0)
    node.app.ask("MULTI", "DEL a", "DISCARD", "MULTI", "GET a", "EXEC")
    assert [line.partition("] ")[2].replace('"', "") for line in node.admin.heard.decode().splitlines()[1:]] == [
        *("SET a 1", "INCR a", "INCR b", "AUTH (redacted) (redacted)", "HELLO 2 (redacted) (redacted) (redacted)"),
        *("MULTI", "DISCARD", "MULTI", "GET a", "EXEC"),
    ]


def test_monitor_mode_ends_on_reset_and_on_loss_of_permission(node: Follower) -> None:
    node.app.ask("MONITOR", "RESET")
    node.app.ask()
    node.ask("ACL SETUSER ann on nopass +@all")
    node.ask("PING")
    assert node.app.heard == b""
    node.app.ask("AUTH ann x", "MONITOR")
    node.ask("ACL SETUSER ann -monitor")
    assert not node.is_connected(node.app)
    assert node.ask("PING") == "PONG"


def test_a_monitor_line_is_escaped_and_bounded() -> None:
    line = monitor_line(("SET", 'a"\r\n\xff', "v" * (ARGUMENT_BYTES_MAX + 7)), unix_s=1.5, db=2, address="h:1")
    assert line == f'+1.500000 [2 h:1] "SET" "a\\"\\r\\n\\xff" "{"v" * ARGUMENT_BYTES_MAX}... (7 more bytes)"\r\n'


def test_the_slow_log_has_the_commands_that_waited_for_the_cluster(node: Follower) -> None:
    node.ask("CONFIG SET slowlog-log-slower-than 50000")
    node.app.ask("CLIENT SETNAME app", "SET fast 1", "BLPOP q 1", for_s=1.5)
    node.stage.leader().is_dead = True
    node.app.ask("SET slow 1", for_s=4.0)
    [[_, _, microseconds, arguments, _, name]] = node.ask("SLOWLOG GET")
    assert (arguments, name) == (["SET", "slow", "1"], "app")
    assert 50_000 <= microseconds <= 4_000_000
    assert (node.ask("SLOWLOG RESET"), node.ask("SLOWLOG LEN")) == ("OK", 0)


def test_config_set_explains_that_node_and_cluster_settings_cannot_be_mixed(node):
    assert "this setting is per node" in str(node.ask("CONFIG SET maxmemory-policy noeviction slowlog-max-len 5"))


def test_the_slow_log_is_bounded_and_has_no_password(node: Follower) -> None:
    node.ask("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2")
    node.app.ask("GET a", "GET b", "GET c")
    node.app.ask("ACL SETUSER ann >secret")
    assert [entry[3] for entry in node.ask("SLOWLOG GET -1")] == [
        ["ACL", "SETUSER", "ann", "(redacted)"],
        ["GET", "a", "... (2 more commands)"],
    ]


def test_command_statistics_count_commands_and_errors_sent_alone_in_pipelines_and_in_transactions(
    node: Follower,
) -> None:
    node.app.ask("SET a x")
    node.app.ask("incr a")
    node.app.ask("INCR b", "INCR a", "HGET a f")
    node.app.ask("MULTI", "INCR a", "INCR b", "EXEC", "INCR", "NOTHING")
    assert [node.counts(name) for name in ("set", "incr", "hget", "exec")] == [
        (1, 0, 0),
        (5, 1, 3),
        (1, 0, 1),
        (1, 0, 0),
    ]
    assert node.info("errorstats") == {"errorstat_ERR": "count=5", "errorstat_WRONGTYPE": "count=1"}
    node.ask("CONFIG RESETSTAT")
    node.app.ask("SET a x")
    assert (node.counts("set"), node.info("errorstats")) == ((1, 0, 0), {})


def test_error_statistics_omit_the_request_by_which_a_failover_client_learns_that_it_must_log_in() -> None:
    session = ClientConnection(id=1, node=StubNode(), password=b"secret")
    session.receive(b"SESSION NODES\r\nsession nodes\r\nGET a\r\nAUTH secret\r\nINFO errorstats\r\n")
    session.calls()
    replies = session.outgoing()
    assert replies.count(b"-NOAUTH") == 3
    assert b"errorstat_NOAUTH:count=1\r\n" in replies


def test_error_statistics_count_only_top_level_error_replies() -> None:
    replies = "$6\r\na\r\n-no\r\n*2\r\n-NESTED x\r\n$-1\r\n-ERR one\r\n%1\r\n+a\r\n:-1\r\n-OOM two\r\n"
    assert list(errors_in(replies)) == [(2, "-ERR one\r\n"), (4, "-OOM two\r\n")]


def test_scripts_cannot_grow_the_error_statistics_without_bound() -> None:
    stats = CommandStats()
    for number in range(1000):
        stats.count_error(f"-E{number}\r\n")
    assert (len(stats.errorstats()), stats.error_count) == (ERROR_CODES_MAX, 1000)


def test_the_acl_log_groups_denials(node: Follower) -> None:
    node.ask("ACL SETUSER ann on >secret +get +multi +publish ~a*")
    node.app.ask("AUTH ann wrong", "AUTH ann secret", "GET b", "GET b", "PUBLISH c x", "MULTI", "DEL a", for_s=2.0)
    entries = [dict(zip(entry[::2], entry[1::2], strict=True)) for entry in node.ask("ACL LOG")]
    assert [[each[name] for name in ("count", "reason", "context", "object", "username")] for each in entries] == [
        [1, "command", "multi", "del", "ann"],
        [1, "channel", "toplevel", "c", "ann"],
        [2, "key", "toplevel", "b", "ann"],
        [1, "auth", "toplevel", "AUTH", "ann"],
    ]
    assert (node.ask("ACL LOG RESET"), node.ask("ACL LOG")) == ("OK", [])


def test_a_transaction_cannot_kill_clients(node: Follower) -> None:
    assert b"EXECABORT" in node.admin.ask("MULTI", "CLIENT KILL TYPE normal", "EXEC")
    assert node.is_connected(node.app)


@pytest.mark.parametrize("command", ["INVITE", "PROMOTE 0002 a", "REMOVE 0002 a", "TRANSFER 0002 a", "UPGRADE a"])
def test_transaction_cannot_contain_commands_that_change_the_cluster(node: Follower, command: str) -> None:
    assert b"EXECABORT" in node.admin.ask("MULTI", f"RAFT {command}", "EXEC")
