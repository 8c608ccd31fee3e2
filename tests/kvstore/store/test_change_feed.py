"""Positions in the change feed, in whole clusters in virtual time: what cannot be continued is refused."""

import hiredis
import pytest

from kvstore.store.change_feed import LAGGING, NO_LEADER
from messages.kvstore.gateway import ChangesRead, Received
from messages.kvstore.store import ClusterIdentified, Cursor
from messages.snapshot import Chunk
from messages.state_machine import LoadChunk
from tests.kvstore.single_leader import store_of
from tests.kvstore.stage import Stage
from tests.kvstore.store.feed_requests import feed_request, read


class Client:
    """A connection on which `ask` lets virtual time pass until the reply has come."""

    def __init__(self, stage: Stage, node: str) -> None:
        self.latest = 0.0
        self._stage = stage
        self._reader = hiredis.Reader(encoding="latin-1")
        self.connection = stage.connect(self, node)

    def hears(self, _: int, data: bytes) -> None:
        self._reader.feed(data)

    def send(self, line: str) -> None:
        self._stage.tell(self.node.name, Received(connection=self.connection, data=f"{line}\r\n".encode()))

    def reply(self, within_s: float = 5.0):
        for _ in range(int(within_s / 0.02)):
            self._stage.cluster.run(0.02)
            if (reply := self._reader.gets()) is not False:
                return str(reply) if isinstance(reply, hiredis.ReplyError) else reply
        return None

    def ask(self, line: str):
        self.send(line)
        return self.reply()


def cluster(name: str = "aaaaaaaa11", seed: int = 0) -> tuple[Stage, Client, Client]:
    """Three nodes, a client of the leader, and a client of a follower."""
    stage = Stage(seed)
    for store in stage.stores.values():
        store.tell(ClusterIdentified(cluster=name))
    stage.cluster.run(3)
    leader = stage.leader().name
    clients = Client(stage, leader), Client(stage, next(node for node in stage.stores if node != leader))
    assert [client.ask("PING") for client in clients] == ["PONG"] * 2  # their logins are confirmed from here on
    return stage, *clients


def cut_off(stage: Stage, client: Client) -> None:
    me = client.node.name
    stage.cluster.cut |= {link for other in stage.stores for link in ((me, other), (other, me))}


@pytest.mark.parametrize("options", ["", "BLOCK 0", "WITHCURSOR", "WITHCURSOR BLOCK 100"])
def test_change_feed_refuses_a_future_index_at_any_node(options: str) -> None:
    _, *clients = cluster()
    code = "RESYNC" if "WITHCURSOR" in options else "ERR"
    for client in clients:
        assert client.ask(f"CHANGES 999999 {options}").startswith(f"{code} index 999999 is beyond the end of")


@pytest.mark.parametrize("options", ["", "WITHCURSOR"])
def test_lagging_node_accepts_a_committed_change_feed_index(options: str) -> None:
    stage, leader, follower = cluster()
    cut_off(stage, follower)
    leader.ask("SET a 1")
    since, _ = leader.ask("CHANGES $")
    leader.ask("SET b 2")
    follower.send(f"CHANGES {since} BLOCK 0 {options}")
    assert follower.reply(0.1) is None
    stage.cluster.cut.clear()
    assert follower.reply()[1] == [[since + 1, "b", "string", -1, "2"]]


def test_initial_change_feed_state_at_a_lagging_node_includes_all_acknowledged_writes() -> None:
    stage, leader, follower = cluster()
    cut_off(stage, follower)
    leader.ask("SET a 1")
    follower.send("CHANGES INITIAL")
    assert follower.reply(0.1) is None
    stage.cluster.cut.clear()
    _, [[_, *change]], complete = follower.reply()
    assert (change, complete) == (["a", "string", -1, "1"], 1)


def test_change_feed_refuses_a_cursor_of_another_cluster_although_its_log_is_longer() -> None:
    cursor, *_ = cluster()[1].ask("CHANGES $ WITHCURSOR")
    _, other, _ = cluster("bbbbbbbb22")
    for _ in range(5):
        other.ask("INCR a")
    assert other.ask(f"CHANGES {cursor}").startswith("RESYNC the cursor belongs to cluster aaaaaaaa, and this is")


def test_change_feed_refuses_a_cursor_whose_entry_has_another_term() -> None:
    _, leader, _ = cluster()
    index, term, name = leader.ask("CHANGES $ WITHCURSOR")[0].split("-")
    assert leader.ask(f"CHANGES {index}-{int(term) + 1}-{name}").endswith("data were rolled back")


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_change_feed_of_a_partitioned_node_does_not_report_that_nothing_changed(role: str) -> None:
    stage, leader, follower = cluster()
    client = leader if role == "leader" else follower
    cursor, *_ = client.ask("CHANGES $ WITHCURSOR")
    assert client.ask(f"CHANGES {cursor} BLOCK 0") == [cursor, [], 1]
    cut_off(stage, client)
    assert client.ask(f"CHANGES {cursor} BLOCK 0") == NO_LEADER
    stage.cluster.cut.clear()
    assert client.ask(f"CHANGES {cursor}")[1:] == [[], 1]


def test_change_feed_returns_an_error_if_the_node_does_not_catch_up_in_time() -> None:
    store, gateway = store_of(("k/0.0/a", "s1::x"))
    store.on_receive(feed_request(since=3, cursor=Cursor()))
    store.on_receive(feed_request(since=3, cursor=Cursor(), committed=4, is_update=True))
    assert not any(isinstance(each, ChangesRead) for each in gateway.take())
    store.on_receive(feed_request(since=3, cursor=Cursor(), committed=4, is_overdue=True, is_update=True))
    assert [str(read(each.answer)) for each in gateway.take()] == [LAGGING]


def test_blocked_change_feed_client_learns_at_once_that_a_snapshot_skipped_changes() -> None:
    store, gateway = store_of(("k/0.0/a", "s1::x"))
    store.on_receive(feed_request(since=1, waits=True))
    chunk = Chunk(last_included_index=9, last_included_term=1, offset=0, records=(), done=True)
    store.on_receive(LoadChunk(chunk=chunk))
    replies = [str(read(each.answer)) for each in gateway.take() if isinstance(each, ChangesRead)]
    assert replies == ["ERR changes up to 9 are not kept: the first is 10"]


def test_change_feed_requests_of_disconnected_clients_are_released() -> None:
    stage, _, follower = cluster()
    cut_off(stage, follower)
    follower.send("CHANGES INITIAL")
    assert follower.reply(0.1) is None
    assert follower.node.store._feed._held
    stage.disconnect(follower.connection)
    stage.cluster.run(0.1)
    assert not follower.node.store._feed._held


def test_initial_change_feed_state_needs_read_permission_of_the_caller_not_of_the_default_user() -> None:
    _, admin, client = cluster()
    admin.ask("MSET user:1 Ann secret 1")
    assert admin.ask("ACL SETUSER reader on >pw %R~user:* %W~secret* +@read +changes") == "OK"
    assert admin.ask("ACL SETUSER default -@all") == "OK"
    assert client.ask("AUTH reader pw") == "OK"
    assert [key for _, key, *_ in client.ask("CHANGES INITIAL PREFIX user:")[1]] == ["user:1"]
    for options in ("", "PREFIX secret", "WITHCURSOR PREFIX user: PREFIX s"):
        assert client.ask(f"CHANGES INITIAL {options}").startswith("NOPERM")


@pytest.mark.parametrize(
    "cursor",
    [
        "1-1",
        "1-1-xyz",
        "1-1-aaaaaaaa-0",
        "1-1-aaaaaaaa-0-5.5",
        "1-1-aaaaaaaa-0-0.100000001",
        f"1-1-aaaaaaaa-0{'-0.1' * 9}",
    ],
)
def test_change_feed_refuses_a_malformed_cursor(cursor: str) -> None:
    assert cluster()[1].ask(f"CHANGES {cursor}") == "ERR invalid cursor"
