"""Client-side caching at a node: races with replication, failures, permissions and limits."""

from dataclasses import replace

import pytest
from msgspec import UNSET

from actors.settings import CLUSTER
from kvstore.connections.auth import Users
from kvstore.connections.tracking import table
from kvstore.gateway import freshness, invalidation
from kvstore.gateway.freshness import LAG_MAX_S
from kvstore.store import changed_keys
from messages.kvstore.gateway import EntriesSkipped, KeysChanged, LeaderReachability
from messages.wire import ForwardReplies
from tests.client_failover.application import SessionStage
from tests.kvstore.connections.tracking.talk import SETTLE_S, Talk

ON = "CLIENT TRACKING ON"
ALL = ["invalidate", None]
REMOVED_WITHIN_S = 1.1
"""Maximum seconds from the expiry time of an unread key to its removal, as docs/guarantees.md states it."""


def dropped(*keys: str) -> list:
    return ["invalidate", list(keys)]


class Interception:
    """Holds back the messages of one type that reach a node's gateway, or changes them."""

    def __init__(self, talk: Talk, kind: type, change=None) -> None:
        self._mailbox = talk.stage.cluster.nodes[talk.node]._mailboxes["gateway"]
        self._handle, self.held = self._mailbox._handle, []

        def handle(message) -> None:
            if not isinstance(message, kind):
                self._handle(message)
            elif change is not None:
                self._handle(change(message))
            else:
                self.held.append(message)

        self._mailbox._handle = handle

    def release(self) -> None:
        self._mailbox._handle = self._handle
        for message in self.held:
            self._handle(message)


def without_reports(message: ForwardReplies) -> ForwardReplies:
    """Return the replies as a leader resends them."""
    return replace(message, accesses=UNSET)


@pytest.fixture
def talk() -> Talk:
    """The RESP3 client `a` at a follower, and the client `w` at the leader."""
    talk = Talk()
    talk.client("w", talk.stage.leader().name)
    talk.say("w", "SET k old")
    talk.say("a", "HELLO 3")
    return talk


@pytest.mark.parametrize("mode", ["", "BCAST"])
@pytest.mark.parametrize("is_reported", [True, False])
@pytest.mark.parametrize(("write", "recent_bytes"), [("SET k new", 10**6), ("FLUSHALL", 10**6), ("SET k new", 1)])
def test_reply_that_arrives_after_a_newer_write_is_followed_by_its_invalidation(
    talk: Talk, monkeypatch, mode: str, is_reported: bool, write: str, recent_bytes: int
) -> None:
    monkeypatch.setattr(invalidation, "RECENT_BYTES", recent_bytes)
    talk.say("a", f"{ON} {mode}")
    replies = Interception(talk, ForwardReplies)
    talk.send("a", "GET k")
    talk.stage.cluster.run(0.01)
    talk.send("w", write)
    for other in "xy":
        talk.stage.cluster.run(0.01)
        talk.send("w", f"SET {other} 1")
    talk.stage.cluster.run(0.2)
    talk.heard("a")
    replies.held = replies.held if is_reported else list(map(without_reports, replies.held))
    replies.release()
    talk.stage.cluster.run(0.01)
    assert talk.heard("a") == ["old", dropped("k")]


def test_entry_that_a_reply_already_reflects_invalidates_nothing(talk: Talk) -> None:
    talk.say("a", ON)
    changes = Interception(talk, KeysChanged)
    talk.say("w", "SET k new")
    assert talk.say("a", "GET k") == {"a": ["new"]}
    changes.release()
    assert talk.say("w", "PING") == {"w": ["PONG"]}
    assert talk.say("w", "DEL k")["a"] == [dropped("k")]


@pytest.mark.parametrize("mode", ["", "BCAST"])
@pytest.mark.parametrize(("write", "message"), [("SET k new", dropped("k")), ("FLUSHALL", ALL)])
def test_own_write_invalidates_with_its_reply_and_only_once(talk: Talk, mode: str, write: str, message: list) -> None:
    talk.say("a", f"{ON} {mode}; GET k")
    talk.say("b", f"HELLO 3; {ON} {mode}; GET k")
    changes = Interception(talk, KeysChanged)
    assert talk.say("a", write) == {"a": ["OK", message], "b": [message]}
    changes.release()
    assert talk.say("w", "PING") == {"w": ["PONG"]}


def test_watch_invalidates_a_key_whose_change_the_node_has_not_applied(talk: Talk) -> None:
    talk.say("a", f"{ON}; GET k")
    assert talk.say("a", "WATCH k; UNWATCH") == {"a": ["OK", "OK"]}
    Interception(talk, KeysChanged)
    talk.say("w", "SET k new")
    assert talk.say("a", "WATCH k") == {"a": ["OK", dropped("k")]}


@pytest.mark.parametrize("mode", ["", "BCAST PREFIX k PREFIX own"])
@pytest.mark.parametrize("order", ["aw", "wa"])
def test_noloop_hides_no_write_of_another_client_in_the_same_entry(order: str, mode: str) -> None:
    talk = Talk(at_leader=True)
    talk.say("w", "PING")
    talk.say("a", f"HELLO 3; {ON} NOLOOP {mode}; MGET k own")
    talk.send("w", "SET first 1")  # while its entry is in flight, the next requests gather for one batch
    for name in order:
        talk.send(name, "MSET k a own a" if name == "a" else "SET k w")
    before = talk.stage.leader().store.last_applied
    assert talk.say("w", "PING")["a"] == ["OK", dropped("k")]
    assert talk.stage.leader().store.last_applied <= before + 2
    assert talk.say("w", "SET own w")["a"] == [dropped("own")]


@pytest.mark.parametrize(("mode", "request_", "reply"), [("", "HGET h f", "1"), ("NOLOOP", "HSET h f 2", 1)])
def test_later_write_to_a_collection_in_the_same_entry_invalidates(mode: str, request_: str, reply) -> None:
    talk = Talk(at_leader=True)
    talk.say("v", "PING")
    talk.say("w", "PING")
    talk.say("a", f"HELLO 3; {ON} {mode}" + "; EXISTS h" * bool(mode))
    talk.send("w", "SET first 1")  # while its entry is in flight, the next requests gather for one batch
    if not mode:
        talk.send("a", "HSET h f 1")
    talk.send("a", request_)
    talk.send("v", "HSET h f 3")
    before = talk.stage.leader().store.last_applied
    assert talk.say("w", "PING")["a"][-2:] == [reply, dropped("h")]
    assert talk.stage.leader().store.last_applied <= before + 2


@pytest.mark.parametrize("write", ["SET k 1 PX 600", "HSET k2 f 1 g 2; HPEXPIRE k2 600 FIELDS 1 f"])
@pytest.mark.parametrize("start_s", [0, 0.25, 0.5, 0.75])
def test_expiry_invalidates(talk: Talk, write: str, start_s: float) -> None:
    cluster, key = talk.stage.cluster, write.split()[1]
    cluster.run(start_s)  # active expiry waits for the end of the second in which a key expires
    expires_at = cluster.now + 0.6
    talk.say("w", write)
    assert talk.say("a", f"{ON} NOLOOP; EXISTS {key}") == {"a": ["OK", 1]}
    talk.stage.run_until(lambda: talk.client("a").frames)
    assert talk.heard("a") == [dropped(key)]
    assert 0 <= cluster.now - expires_at <= REMOVED_WITHIN_S + SETTLE_S


@pytest.mark.parametrize(
    ("write", "message"), [("MOVE k 1", dropped("k")), ("SWAPDB 0 1", ALL), ("SELECT 1; SET k 1", dropped("k"))]
)
@pytest.mark.parametrize("db", [0, 1])
def test_key_is_invalidated_in_every_database(talk: Talk, db: int, write: str, message: list) -> None:
    talk.say("a", f"SELECT {db}; {ON}; GET k")
    assert talk.say("w", write)["a"] == [message]


def test_change_to_a_map_of_an_object_invalidates_the_object(talk: Talk) -> None:
    talk.say("a", f"{ON}; EXISTS object:Shop:main")
    assert talk.say("w", "HSET object:Shop:main/stock a 1")["a"] == [dropped("object:Shop:main")]


def test_blocking_read_is_tracked(talk: Talk) -> None:
    talk.say("a", f"{ON} OPTIN; CLIENT CACHING YES; XREAD BLOCK 0 STREAMS s $")
    heard = talk.say("w", "XADD s 1-1 f 1")["a"] + talk.say("w", "XADD s 2-1 f 2").get("a", [])
    assert heard == [["s", [["1-1", ["f", "1"]]]], dropped("s")]


def test_invalidation_does_not_wait_for_a_request_in_flight(talk: Talk) -> None:
    talk.say("a", f"{ON}; GET k")
    Interception(talk, ForwardReplies)
    talk.send("a", "GET other")
    assert talk.say("w", "SET k new")["a"] == [dropped("k")]


def test_invalidation_is_sent_at_once_and_repeated_after_replies_that_wait_for_an_earlier_one(talk: Talk) -> None:
    talk.say("a", f"{ON}; GET k")
    replies = Interception(talk, ForwardReplies)
    talk.send("a", "GET other; PING")
    assert talk.say("w", "SET k new")["a"] == [dropped("k")]
    replies.release()
    assert talk.say("w", "PING")["a"] == [None, "PONG", dropped("k")]


@pytest.mark.parametrize("waiting", ["SUBSCRIBE news", "AUTH nobody wrong"])
def test_invalidation_does_not_wait_for_output_that_is_held(talk: Talk, waiting: str) -> None:
    talk.say("a", f"{ON}; GET k")
    if waiting.startswith("SUBSCRIBE"):
        Interception(talk, ForwardReplies)
    talk.send("a", waiting)
    talk.stage.cluster.run(0.05)
    assert talk.say("w", "SET k new").get("a") == [dropped("k")]


def test_held_resp2_target_gets_invalidations_only_after_its_first_subscription_is_confirmed(talk: Talk) -> None:
    message = ["message", "__redis__:invalidate", ["k"]]
    talk.say("a", f"{ON} BCAST REDIRECT {talk.say('b', 'CLIENT ID')['b'][0]}")
    for count, (channel, early) in enumerate((("__redis__:invalidate", []), ("news", [message])), 1):
        replies = Interception(talk, ForwardReplies)
        talk.send("b", f"SUBSCRIBE {channel}")
        assert talk.say("w", "SET k new").get("b", []) == early
        replies.release()
        assert talk.say("w", "PING")["b"] == [["subscribe", channel, count], message]


def test_stale_read_is_tracked(talk: Talk) -> None:
    talk.say("a", "READONLY; GET other")
    assert talk.say("a", f"{ON}; GET k") == {"a": ["OK", "old"]}
    assert talk.say("w", "SET k new")["a"] == [dropped("k")]


def test_script_without_a_report_of_its_reads_drops_the_cache(talk: Talk) -> None:
    Interception(talk, ForwardReplies, without_reports)
    assert talk.say("a", f"""{ON}; EVAL_RO "return redis.call('get', 'k')" 0""") == {"a": ["OK", "old", ALL]}


def test_failover_drops_the_cache_and_tracking_continues(talk: Talk) -> None:
    talk.say("a", f"{ON}; GET k")
    talk.stage.kill(talk.stage.leader().name)
    talk.stage.cluster.run(3)
    assert talk.heard("a")[:1] == [ALL]
    assert talk.say("a", "GET k") == {"a": ["old"]}
    assert talk.say("b", "SET k new")["a"] == [dropped("k")]


def test_key_that_was_read_before_a_failover_is_named_when_it_changes(talk: Talk) -> None:
    """Lettuce ignores the invalidation of all keys, which Redis sends only for a flush."""
    talk.say("a", f"{ON}; MGET k unchanged")
    talk.stage.kill(talk.stage.leader().name)
    talk.stage.cluster.run(3)
    assert talk.heard("a") == [ALL]
    assert talk.say("b", "SET k new")["a"] == [dropped("k")]


@pytest.mark.parametrize("fault", ["cut off", "lagging"])
def test_node_that_may_miss_changes_lets_nothing_be_cached(talk: Talk, fault: str) -> None:
    cluster = talk.stage.cluster
    talk.say("a", f"READONLY; {ON}; GET k")
    changes = Interception(talk, KeysChanged)
    if fault == "cut off":
        cluster.isolate(cluster.nodes[talk.node])
    talk.send("w", "SET other 1")
    cluster.run(LAG_MAX_S + 0.11)
    assert talk.heard("a") == [ALL]
    assert talk.say("a", "GET k")["a"] == ["old", dropped("k")]
    cluster.cut.clear()
    changes.release()
    cluster.run(3)
    assert talk.say("a", "GET k") == {"a": ["old"]}


def test_snapshot_that_skips_a_change_drops_the_cache(monkeypatch) -> None:
    monkeypatch.setattr(freshness, "LAG_MAX_S", 60)  # or the lag alone would drop the cache
    talk = Talk(SessionStage(settings=replace(CLUSTER, snapshot_entries=2, snapshot_margin=0)))
    cluster = talk.stage.cluster
    talk.client("w", talk.stage.leader().name)
    talk.say("a", f"HELLO 3; {ON}; GET k")
    Interception(talk, LeaderReachability)
    snapshots = Interception(talk, EntriesSkipped)
    cluster.isolate(cluster.nodes[talk.node])
    for key in "kabcdefghi":
        assert "a" not in talk.say("w", f"SET {key} 1")
    cluster.cut.clear()
    talk.stage.run_until(lambda: snapshots.held)
    cluster.run(2)
    assert talk.heard("a") == [ALL, dropped("k")]
    assert talk.say("a", "GET k") == {"a": ["1"]}
    assert talk.say("w", "SET k 2")["a"] == [dropped("k")]


def test_lagging_node_keeps_dropping_a_broadcast_cache_that_other_connections_fill(talk: Talk) -> None:
    talk.say("a", f"{ON} BCAST")
    changes = Interception(talk, KeysChanged)
    talk.send("w", "SET other 1")
    talk.stage.run_until(lambda: talk.heard("a") == [ALL])
    for value in "12":
        talk.send("b", "GET k")
        talk.send("w", f"SET k {value}")
        talk.stage.cluster.run(LAG_MAX_S)
        assert ALL in talk.heard("a")
    changes.release()
    talk.say("w", "PING")
    talk.stage.cluster.run(2)
    assert talk.heard("a") == []


def test_broadcast_names_only_keys_that_the_user_may_read(talk: Talk) -> None:
    talk.say("w", "ACL SETUSER ann on nopass +@all ~a* ~b* %W~c*")
    talk.say("a", f"AUTH ann x; {ON} BCAST")
    assert talk.say("w", "MSET a 1 b 1 c 1 secret 1")["a"] == [dropped("a", "b")]
    talk.say("w", "ACL SETUSER ann resetkeys ~a*")
    assert talk.say("w", "SET b 2")["a"] == [ALL]
    assert "a" not in talk.say("w", "SET b 3")


def test_broadcast_checks_each_key_once_per_user_and_not_per_client(talk: Talk, monkeypatch) -> None:
    """Otherwise one large write with many BCAST clients holds up all clients of the node for seconds."""
    talk.say("w", "ACL SETUSER ann on nopass +@all ~a*")
    for number in range(3):
        talk.say(f"default{number}", f"HELLO 3; {ON} BCAST")
        talk.say(f"ann{number}", f"HELLO 3 AUTH ann x; {ON} BCAST")
    checks, may_read = [], Users.may_read
    monkeypatch.setattr(Users, "may_read", lambda *arguments: checks.append(arguments) or may_read(*arguments))
    heard = talk.say("w", "MSET a 1 b 1")
    assert [heard[f"default{number}"] for number in range(3)] == [[dropped("a", "b")]] * 3
    assert [heard[f"ann{number}"] for number in range(3)] == [[dropped("a")]] * 3
    assert len(checks) == 4


def test_broadcast_names_no_key_that_the_target_of_a_redirect_may_not_read(talk: Talk) -> None:
    talk.say("w", "ACL SETUSER ann on nopass +@all ~a*")
    talk.say("a", f"{ON} BCAST")
    target = talk.say("target", "HELLO 3 AUTH ann x; CLIENT ID")["target"][1]
    talk.say("b", f"{ON} BCAST REDIRECT {target}")
    assert talk.say("w", "SET a 1") == {"w": ["OK"], "a": [dropped("a")], "target": [dropped("a")]}
    assert talk.say("w", "SET k 1") == {"w": ["OK"], "a": [dropped("k")], "target": [ALL]}


def test_key_that_the_user_may_no_longer_read_is_invalidated_without_its_name(talk: Talk) -> None:
    talk.say("w", "ACL SETUSER ann on nopass +@all ~k")
    assert talk.say("a", f"AUTH ann x; {ON}; GET k; GET secret")["a"][-1].startswith("-NOPERM")
    assert "a" not in talk.say("w", "SET secret 1; ACL SETUSER ann resetkeys")
    assert talk.say("w", "SET k new")["a"] == [ALL]


def test_redirect_names_no_key_that_the_target_may_not_read(talk: Talk) -> None:
    talk.say("w", "ACL SETUSER ann on nopass +@all ~a*")
    target = talk.say("a", "AUTH ann x; CLIENT ID")["a"][1]
    assert talk.say("b", f"{ON} REDIRECT {target}; GET k; CLIENT GETREDIR")["b"][2] == target
    assert talk.say("w", "SET k new")["a"] == [ALL]


def test_full_table_invalidates_its_oldest_keys(talk: Talk, monkeypatch) -> None:
    assert talk.say("a", f"CONFIG SET tracking-table-max-keys 2; {ON}; MGET a b c")["a"][3:] == [dropped("a")]
    monkeypatch.setattr(table, "TABLE_BYTES_MAX", 2000)
    heard = talk.say("a", f"CONFIG SET tracking-table-max-keys 0; GET {'x' * 1000}")["a"]
    assert heard[2:] == [dropped("b")]


def test_entry_with_very_many_keys_drops_the_cache(talk: Talk, monkeypatch) -> None:
    monkeypatch.setattr(changed_keys, "KEYS_MAX", 2)
    talk.say("a", f"{ON} BCAST")
    assert talk.say("w", "MSET a 1 b 1 c 1")["a"] == [ALL]


def test_entry_with_very_many_keys_is_followed_by_the_tracked_keys_in_portions(talk: Talk, monkeypatch) -> None:
    monkeypatch.setattr(changed_keys, "KEYS_MAX", 2)
    monkeypatch.setattr(table, "OUTDATED_AT_ONCE", 1, raising=False)
    keys = "abcdefghijklmnop"
    talk.say("a", f"{ON}; MGET {' '.join(keys)}")
    first = talk.say("w", "MSET a 1 b 1 p 1")["a"]
    talk.stage.cluster.run(2)
    assert len(first) < len(keys)
    assert first + talk.heard("a") == [ALL, *map(dropped, keys)]
    assert talk.say("a", "GET a") == {"a": ["1"]}


@pytest.mark.parametrize(
    ("lines", "error"),
    [
        (f"MULTI; {ON}", "not allowed inside a transaction"),
        (f"{ON} BCAST PREFIX {'x' * 1025}", "at most 256 prefixes of 1024 bytes"),
        (f"{ON} BCAST " + " ".join(f"PREFIX {number}:" for number in range(257)), "at most 256 prefixes"),
    ],
    ids=["transaction", "long prefix", "many prefixes"],
)
def test_tracking_is_refused(talk: Talk, lines: str, error: str) -> None:
    assert error in talk.say("a", lines)["a"][-1]


@pytest.mark.parametrize("end", ["CLIENT TRACKING OFF", "RESET", "QUIT"])
def test_node_without_tracking_clients_does_no_work_for_them(talk: Talk, end: str) -> None:
    talk.say("a", f"{ON}; GET k")
    talk.say("a", end)
    changes, replies = Interception(talk, KeysChanged), Interception(talk, ForwardReplies)
    talk.say("w", "SET k new")
    talk.stage.cluster.run(1)
    assert changes.held == replies.held == []
