"""A client keeps to the cluster that it first saw, and follows a restored copy only with errors and a log line."""

import math
from dataclasses import dataclass, field

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from client_failover.connection import ResumableConnection
from client_failover.nodes import SURVEY_KEPT_S, NodeList
from kvstore.keyspace.ancestry import ANCESTORS_MAX, with_ancestor
from protocol.resp import replies
from protocol.resp.parser import Limits, RequestParser
from tests.sizes import sized

DEAD, FROZEN = "dead", "frozen"


@dataclass
class Node:
    """A scripted node. `ids` are those of its cluster and of the ancestors; it replies to data commands with its ID."""

    ids: str
    members: str = ""
    password: str = ""
    is_proxy: bool = False
    has_majority: bool = True
    swallows_writes: bool = False
    data_requests: list = field(default_factory=list)

    def reply(self, request, is_authenticated: bool) -> str:
        name, cluster = request[request[0] == "SESSION"], self.ids.split()[0]
        if name in {"RUN", "GET"}:
            self.data_requests.append(name)
        if name == "ATTACH":
            return replies.OK if self.has_majority else "-UNAVAILABLE no majority\r\n"
        if name == "CLUSTER":
            return "-ERR unknown subcommand\r\n" if self.is_proxy else replies.bulk(self.ids)
        if name == "AUTH":
            return replies.OK if request[1] == self.password else "-WRONGPASS invalid\r\n"
        if self.password and not is_authenticated:
            return "-NOAUTH Authentication required.\r\n"
        return {
            "NODES": replies.bulk(self.members),
            "INFO": replies.bulk(f"# Raft\r\ncluster:{cluster}\r\nnode:0001\r\n"),
            "OPEN": replies.bulk("id"),
            "RUN": "" if self.swallows_writes else f"*1\r\n+{cluster}\r\n",
        }.get(name, f"+{cluster}\r\n")


class World:
    """The nodes at the hosts `a`, `b` and so on, a clock, and the state that the connections of one client share."""

    def __init__(self, given_hosts: str, **hosts) -> None:
        self.hosts, self.now, self.log, self.dialled, self.connections = hosts, 0.0, [], [], []
        self.nodes = NodeList(((host, 1) for host in given_hosts), self.log.append)

    def put(self, **hosts) -> None:
        self.hosts.update(hosts)
        for each in self.connections:
            if each.host in hosts:
                each.core.disconnected("reset", self.now)


class Connection:
    def __init__(self, world: World, timeout_s: float = 10) -> None:
        self.world, self.host, self.unsent, self.delivered = world, None, [], b""
        self.is_authenticated = self.is_closed = False
        self.core = ResumableConnection(self, world.nodes, world.now, timeout_s=timeout_s)
        world.connections.append(self)

    def connect(self, address) -> None:
        self.host, self.is_authenticated = address[0], False
        self.world.dialled.append(self.host)
        assert len(self.world.dialled) < 100_000, "the client reconnects without end"

    def send(self, data) -> None:
        self.unsent += RequestParser().receive(data, Limits())

    def disconnect(self) -> None:
        self.host, self.unsent = None, []

    def deliver(self, data) -> None:
        self.delivered += data

    def close(self, _reason) -> None:
        self.is_closed = True

    def exchange(self) -> None:
        """Let the nodes reply, until the connection waits for time."""
        while self.unsent:
            node, requests, self.unsent, data = self.world.hosts[self.host], self.unsent, [], ""
            if node == DEAD:
                self.core.disconnected("connection refused", self.world.now)
            elif node != FROZEN:
                for request in requests:
                    self.is_authenticated |= request == ["AUTH", node.password]
                    data += node.reply(request, self.is_authenticated)
                self.core.received(data.encode(), self.world.now)

    def finish(self) -> str:
        self.exchange()
        while self.core.requests:
            assert self.core.deadline < math.inf
            self.world.now = max(self.world.now, self.core.deadline)
            self.core.tick(self.world.now)
            self.exchange()
        reply, self.delivered = self.delivered.decode().strip(), b""
        return reply

    def call(self, line: str = "GET k", limit_s: float = math.inf) -> str:
        self.core.submit([line.split()], self.world.now, limit_s)
        return self.finish()


@pytest.mark.parametrize("is_proxy", [False, True])
@pytest.mark.parametrize("password", ["", "secret"])
def test_client_skips_a_node_of_another_cluster_and_names_both_ids_if_no_other_serves(is_proxy, password) -> None:
    ours, other = Node("A", "a:1 b:1", password, is_proxy), Node("X", "x:1", password, is_proxy)
    world = World("a", a=ours, b=ours)
    app = Connection(world)
    assert not password or app.call(f"AUTH {password}") == "+OK"
    assert app.call("INCR n") == "+A"
    world.put(a=other)
    assert app.call("INCR n") == "+A"
    world.put(b=DEAD)
    reply = app.call("INCR n")
    assert reply.startswith("-UNAVAILABLE")
    assert "a:1: it belongs to cluster X, not to cluster A" in reply
    assert (other.data_requests, "x" in world.dialled, world.log) == ([], False, [])


def test_error_names_both_ids_although_the_time_limit_cuts_the_last_attempt_short() -> None:
    world = World("a", a=Node("A"))
    app = Connection(world)
    app.call()
    world.put(a=Node("X"))
    app.core.submit([["GET", "k"]], world.now)
    app.exchange()
    world.hosts["a"], world.now = FROZEN, 9.9
    assert "cluster X, not to cluster A" in app.finish()


def test_new_connection_is_checked_at_a_proxy_once_it_has_logged_in() -> None:
    world = World("a", a=Node("A", is_proxy=True))
    assert Connection(world).call() == "+A"
    world.put(a=Node("X", password="secret", is_proxy=True))
    app = Connection(world)
    app.call("AUTH secret")
    assert "cluster X, not to cluster A" in app.call()


def test_client_skips_another_cluster_that_would_reject_its_password() -> None:
    world = World("ab", a=Node("A", password="secret"), b=Node("A", password="secret"))
    app = Connection(world)
    app.call("AUTH secret")
    assert app.call() == "+A"
    world.put(a=Node("X", password="other"))
    assert app.call() == "+A"


@pytest.mark.parametrize("password", ["", "secret"])
def test_client_uses_neither_cluster_while_the_given_addresses_belong_to_two(password) -> None:
    ours = Node("A", "b:1 c:1", password)
    world = World("abc", a=Node("X", "a:1", password), b=ours, c=ours)

    def first_request() -> str:
        app = Connection(world)
        assert not password or app.call(f"AUTH {password}") == "+OK"
        return app.call()

    assert "a:1: it belongs to cluster X, but b:1 to cluster A" in first_request()
    world.put(a=DEAD)
    assert first_request() == "+A"


def test_new_client_does_not_enter_an_empty_cluster_while_its_own_has_no_majority() -> None:
    empty, ours = Node("X", "a:1"), Node("A", "a:1 b:1 c:1", has_majority=False)
    world = World("abc", a=empty, b=ours, c=DEAD)
    assert "a:1: it belongs to cluster X, but b:1 to cluster A" in Connection(world).call()
    ours.has_majority = True
    assert (Connection(world).call(), empty.data_requests) == ("+A", [])


ABANDONED = Node("O", has_majority=False)


@pytest.mark.parametrize("other", [DEAD, FROZEN, Node("A O"), ABANDONED, Node("A", is_proxy=True)])
def test_client_asks_a_given_address_that_is_no_member_only_once_and_briefly(other) -> None:
    world = World("ab", a=Node("A O", "a:1"), b=other)
    assert [Connection(world).call() for _ in range(3)] == ["+A"] * 3
    assert (world.dialled.count("b"), world.now < 0.6) == (1, True)


def test_client_opens_one_connection_if_all_given_addresses_are_members() -> None:
    world = World("ab", a=Node("A", "a:1 b:1"), b=FROZEN)
    assert (Connection(world).call(), world.dialled) == ("+A", ["a"])


def test_client_follows_a_restored_cluster_after_an_error_on_each_open_connection() -> None:
    world = World("ab", a=Node("A", "a:1 b:1"), b=FROZEN)
    writer, idle = Connection(world), Connection(world)
    assert (writer.call("INCR n"), idle.call()) == ("+A", "+A")
    world.hosts["a"].swallows_writes = True
    writer.core.submit([["INCR", "n"]], world.now)
    writer.exchange()
    world.put(a=Node("B A"))
    assert writer.finish().startswith("-UNKNOWN cluster A was replaced by cluster B")
    assert idle.call().startswith("-UNAVAILABLE cluster A was replaced by cluster B")
    assert (writer.is_closed, idle.is_closed, world.hosts["a"].data_requests) == (True, True, [])
    assert (Connection(world).call("INCR n"), len(world.log)) == ("+B", 1)


def test_client_prefers_its_own_cluster_to_a_restored_copy_that_runs_beside_it() -> None:
    world = World("a", a=Node("A", "a:1 b:1"), b=Node("A", "a:1 b:1"))
    app = Connection(world)
    app.call()
    world.put(a=Node("B A"))
    assert (app.call(), world.log) == ("+A", [])


def test_client_never_moves_to_a_copy_that_it_saw_beside_its_cluster_but_follows_a_later_one() -> None:
    world = World("a", a=Node("A", "a:1 b:1"), b=Node("A", "a:1 b:1"))
    Connection(world).call()
    world.put(a=Node("B A"))
    assert Connection(world).call("INCR n") == "+A"
    world.put(b=DEAD)
    assert "cluster B, a copy that has run beside cluster A" in Connection(world).call()
    world.put(b=Node("C A"))
    assert "it belongs to cluster C, but a:1 to cluster B" in Connection(world).call()
    world.put(a=DEAD)
    assert Connection(world).call() == "+C"


@pytest.mark.parametrize("members", ["a:1", "a:1 b:1 c:1"])
def test_client_switches_to_none_of_several_restores_until_only_one_is_left(members) -> None:
    world = World("a", **{host: Node("A", "a:1 b:1 c:1") for host in "abc"})
    Connection(world).call()
    world.put(a=Node("B A", members), b=DEAD, c=Node("C A", "c:1"))
    assert "c:1: it belongs to cluster C, but a:1 to cluster B" in Connection(world).call("INCR n")
    assert (world.hosts["a"].data_requests, world.hosts["c"].data_requests, world.log) == ([], [], [])
    world.put(c=DEAD)
    assert Connection(world).call() == "+B"


@pytest.mark.parametrize("other", [DEAD, FROZEN, Node("X"), Node("B A"), Node("A", has_majority=False)])
def test_switch_to_a_copy_is_not_held_up_by_an_address_that_no_client_would_use_instead(other) -> None:
    world = World("ab", a=Node("A", "a:1 b:1"), b=FROZEN)
    Connection(world).call()
    world.put(a=Node("B A"), b=other)
    assert Connection(world).call() == "+B"


@pytest.mark.parametrize(("timeout_s", "limit_s"), [(1, math.inf), (10, 2)])
def test_client_follows_a_copy_although_no_single_request_has_the_time_to_ask_all_lost_machines(timeout_s, limit_s):
    world = World("abcde", **{host: Node("A", "a:1 b:1 c:1 d:1 e:1") for host in "abcde"})
    Connection(world).call()
    world.put(a=Node("B A", "a:1"), **dict.fromkeys("bcde", FROZEN))
    assert [Connection(world, timeout_s).call(limit_s=limit_s) for _ in range(15)][-1] == "+B"


@pytest.mark.parametrize("returned", ["A", "C A"])
def test_client_that_was_idle_does_not_switch_on_the_answers_of_an_old_survey(returned) -> None:
    world = World("abcde", **{host: Node("A", "a:1 b:1 c:1 d:1 e:1") for host in "abcde"})
    Connection(world).call()
    world.put(a=Node("B A", "a:1"), **dict.fromkeys("bcde", FROZEN))
    for _ in range(4):  # the last one asks b, and runs out of time
        Connection(world).call(limit_s=2)
    world.now += SURVEY_KEPT_S
    world.put(b=Node(returned, "b:1"))
    Connection(world).call()
    assert world.nodes.cluster.id == "A"


def test_client_with_rare_requests_follows_a_copy_although_the_survey_outlasts_its_failover_timeout() -> None:
    world = World("abcde", **{host: Node("A", "a:1 b:1 c:1 d:1 e:1") for host in "abcde"})
    Connection(world).call()
    world.put(a=Node("B A", "a:1"), **dict.fromkeys("bcde", FROZEN))
    for _ in range(15):
        world.now += SURVEY_KEPT_S
        reply = Connection(world, timeout_s=1).call()
    assert reply == "+B"


def test_client_follows_a_copy_that_had_no_majority_while_its_cluster_served() -> None:
    copy = Node("B A", has_majority=False)
    world = World("a", a=Node("A", "a:1 b:1"), b=Node("A", "a:1 b:1"))
    Connection(world).call()
    world.put(a=copy)
    assert Connection(world).call() == "+A"
    copy.has_majority = True
    world.put(b=DEAD)
    assert Connection(world).call() == "+B"


@pytest.mark.parametrize(
    ("history", "is_followed"),
    [
        (["A", "C A B"], True),
        (["B A", "C A"], True),
        (["A", "B A", "C A"], True),
        (["B A", "A"], False),
        (["A", "B A", "A"], False),
        (["B A", "C A", "B A"], False),
        (["A", "Y X"], False),
    ],
)
def test_client_follows_a_cluster_with_a_common_origin_but_no_abandoned_one(history, is_followed) -> None:
    world = World("a")
    for ids in history:
        world.put(a=Node(ids))
        reply = Connection(world).call()
    assert reply == f"+{history[-1][0]}" if is_followed else reply.startswith("-UNAVAILABLE")


def test_client_stays_at_the_only_running_node_although_all_have_failed_at_the_same_time() -> None:
    world = World("abc", a=DEAD, b=DEAD, c=Node("A"))
    for host in "abc":
        world.nodes.leave((host, 1), world.now)
    assert (Connection(world).call(), world.nodes.current) == ("+A", ("c", 1))


NODES = st.sampled_from([DEAD, FROZEN, "A", "A", "B A", "C A", "X"])


@settings(max_examples=sized(500), deadline=None)
@given(st.lists(st.one_of(st.tuples(st.sampled_from("abc"), NODES), st.integers(0, 2)), max_size=30))
def test_no_connection_gets_replies_from_two_clusters_whatever_runs_at_the_addresses(steps) -> None:
    world = World("abc", **{host: Node("A", "a:1 b:1 c:1") for host in "abc"})
    served, apps, seen, beside = [Connection(world).call()], {}, {}, set()
    for step in steps:
        if isinstance(step, tuple):
            host, ids = step
            world.put(**{host: ids if ids in {DEAD, FROZEN} else Node(ids)})
            continue
        app = apps[step] = apps[step] if step in apps and not apps[step].is_closed else Connection(world)
        world.dialled.clear()
        if (reply := app.call()).startswith("+"):
            assert reply not in beside, "the client has moved to a copy that it saw beside its cluster"
            met = (world.hosts[host] for host in world.dialled)
            beside |= {f"+{each.ids[0]}" for each in met if isinstance(each, Node)} - {reply}
            assert seen.setdefault(app, reply) == reply != "+X"
            served += [reply] * (reply != served[-1])
    assert len(served) == len(set(served)) <= len(world.log) + 1


def test_record_of_ancestors_keeps_the_oldest_and_the_latest_ids() -> None:
    content = ""
    for number in range(100):
        content = with_ancestor(content, str(number))
    assert content.split() == ["0", *map(str, range(101 - ANCESTORS_MAX, 100))]
