"""A login is checked against the current users, and no connection keeps rights that the log has taken away."""

import pytest

from kvstore.commands.admin.acl_users import DIGEST_CALL, UNCONFIRMED, digest_reply, password_hash
from kvstore.connections.node_port import StubNode
from kvstore.gateway.actor import Gateway
from kvstore.gateway.deadlines import REPLY_TIMEOUT_S
from kvstore.gateway.pending import NOT_EXECUTED
from messages.batch import Batch
from messages.entry import Entry
from messages.gateway import (
    ConfirmUsers,
    Connected,
    LeaderHeard,
    PeerFeatures,
    Published,
    Received,
    Seen,
    Serving,
    Skipped,
    Traffic,
    UsersChanged,
)
from messages.ids import Instant, Term
from messages.state_machine import Apply
from messages.timer import Rang
from messages.wire import Answers, Forward
from tests.actors.probes import FakeTimer, Probe, Wire
from tests.kvstore.gateway.test_actor import LEADER, ME, ConnectionsProbe
from tests.kvstore.resp.decoding import decode_all
from tests.kvstore.single_leader import store_of


def user(password: str, rules: str = "+@all") -> str:
    return f"on #{password_hash(password)} ~* &* {rules}"


OLD = {"ann": user("old")}
NEW = {"ann": user("new"), "default": user("secret")}


class Follower:
    """A gateway whose store, leader and clock are played by the test."""

    def __init__(self, users: dict[str, str], *, is_running: bool = True) -> None:
        self.wire, self.timer, self.connections, self.now = Wire(), FakeTimer(), ConnectionsProbe(), 0.0
        self.gateway = Gateway(
            me=ME,
            process="p",
            datagrams=self.wire,
            store=Probe(),
            connections=self.connections,
            timer=self.timer,
            node=StubNode(),
        )
        self.forwarded: dict[int, tuple[str, ...]] = {}
        self._rounds: set[int] = set()
        self._clients: set[int] = set()
        self.apply(users)
        if is_running:
            self.find_leader()
            self.confirm(users)

    def find_leader(self) -> None:
        self.gateway.on_receive(Serving(term=Term(1), leader=LEADER, is_certain=True))

    def apply(self, users: dict[str, str]) -> None:
        self.gateway.on_receive(UsersChanged(users=tuple(users.items())))

    def send(self, *lines: str, client: int = 1) -> None:
        events = [] if client in self._clients else [Connected(connection=client, address="")]
        self._clients.add(client)
        data = "".join(f"{line}\r\n" for line in lines).encode()
        self.gateway.on_receive(Traffic(events=(*events, Received(connection=client, data=data)), at=Instant(self.now)))

    def requests(self) -> dict[int, tuple[str, ...]]:
        """Return the forwarded requests by number."""
        for forward in self.wire.take():
            assert isinstance(forward, Forward)
            self.forwarded |= {number: each.call.arguments for number, each in enumerate(forward.asked, forward.first)}
        return self.forwarded

    def commands(self) -> list[str]:
        """The names of the clients' commands that were forwarded."""
        return [each[0] for each in self.requests().values() if each != DIGEST_CALL.arguments]

    def confirm(self, users: dict[str, str] | None) -> None:
        """Reply to the round in flight as a leader with these users; for None, as a leader of an older release."""
        (number,) = {number for number, each in self.requests().items() if each == DIGEST_CALL.arguments} - self._rounds
        self._rounds.add(number)
        text = "-ERR unknown command\r\n" if users is None else digest_reply(users)
        names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p"}
        self.gateway.on_receive(Answers(**names, term=Term(1), taken=number, answers=((number, text),), applied=9))

    def catch_up(self, users: dict[str, str]) -> None:
        """The store was behind when the leader replied, and applies the leader's users now."""
        self.gateway.on_receive(Seen(connection=0, answers=()))
        self.apply(users)

    def wait(self, seconds: float) -> None:
        self.now += seconds
        self.gateway.on_receive(Rang(epoch=self.timer.epoch, at=Instant(self.now)))

    def replies(self, client: int = 1) -> list[str]:
        """The first word of each new reply, and `closed` if the connection was."""
        data = self.connections.sent.get(client, b"")
        self.connections.sent[client] = b""
        said = [str(each).split()[0] for each in decode_all(data.removesuffix(b"closed"))]
        return [*said, "closed"] if data.endswith(b"closed") else said


def test_a_restarted_node_lets_clients_wait_until_it_knows_the_current_users() -> None:
    node = Follower(OLD, is_running=False)
    for client, line in enumerate(("PING", "GET a", "AUTH ann old", "AUTH ann new"), 1):
        node.send(line, client=client)
    node.wait(1.0)
    node.find_leader()
    node.confirm(NEW)
    assert not any(node.connections.sent.values())
    node.catch_up(NEW)
    node.wait(1.0)
    assert [node.replies(client) for client in (1, 2, 3, 4)] == [["NOAUTH"], ["NOAUTH"], ["WRONGPASS"], ["OK"]]
    assert node.commands() == []


@pytest.mark.parametrize("line", ["PING", "INFO", "AUTH ann old", "AUTH ann new", "RAFT MEMBERS", "SUBSCRIBE a"])
def test_a_restarted_node_without_a_leader_serves_nothing(line) -> None:
    node = Follower(OLD, is_running=False)
    node.send(line)
    node.wait(REPLY_TIMEOUT_S)
    assert node.connections.sent[1].removesuffix(b"closed") == f"-{UNCONFIRMED}\r\n".encode()


@pytest.mark.parametrize("line", ["MULTI", "SELECT 1"])
def test_connection_is_closed_when_multi_or_select_times_out(line) -> None:
    node = Follower({}, is_running=False)
    node.send(line)
    node.wait(REPLY_TIMEOUT_S)
    assert node.replies() == ["UNAVAILABLE", "closed"]


def test_partitioned_node_serves_only_diagnostics_and_rechecks_the_login() -> None:
    node = Follower(OLD)
    node.gateway.on_receive(LeaderHeard(leader=None))
    node.send("AUTH ann old", "PING", "READONLY", "RAFT MEMBERS")
    assert node.replies() == ["OK", "PONG", "OK", "{}"]
    for line in ("GET a", "CHANGES 0", "RAFT INVITE", "CLIENT LIST"):
        node.send(line)
        node.wait(REPLY_TIMEOUT_S)
        assert node.connections.sent.pop(1) == f"-{NOT_EXECUTED}\r\n".encode()
    node.send("GET a")
    node.gateway.on_receive(LeaderHeard(leader=LEADER))
    node.confirm(NEW)
    node.catch_up(NEW)
    assert (node.replies(), node.commands()) == (["NOAUTH"], [])


def test_partitioned_node_never_replies_wrongpass() -> None:
    node = Follower(OLD)
    node.gateway.on_receive(LeaderHeard(leader=None))
    node.send("AUTH ann new")
    assert node.replies() == [], "a wrong password must still be delayed"
    node.wait(1.0)
    assert node.replies() == ["UNAVAILABLE", "closed"]


def test_leader_confirmation_that_began_before_a_login_does_not_validate_that_login() -> None:
    node = Follower(OLD)
    node.send("PING", client=2)
    node.send("AUTH ann old", "GET a")
    node.confirm(OLD)
    assert (node.replies(2), node.replies()) == (["PONG"], [])
    node.confirm(OLD)
    assert (node.replies(), node.commands()) == (["OK"], ["GET"])


def test_login_confirmed_by_the_leader_is_not_checked_again_and_survives_a_password_change() -> None:
    node = Follower(OLD)
    node.send("AUTH ann old")
    node.confirm(OLD)
    node.apply(NEW)
    node.send("GET a")
    assert node.commands() == ["GET"]


def test_under_a_leader_of_an_older_release_a_login_waits_for_its_applied_index() -> None:
    node = Follower(OLD)
    node.send("AUTH ann old")
    node.confirm(None)
    node.gateway.on_receive(Seen(connection=0, answers=()))
    node.wait(0.1)
    assert node.replies() == []
    node.gateway.on_receive(Seen(connection=0, answers=("*2",)))
    assert node.replies() == ["OK"]


def test_client_logins_are_checked_again_after_a_snapshot_is_installed() -> None:
    node = Follower(OLD)
    node.send("AUTH ann old")
    node.confirm(OLD)
    node.gateway.on_receive(Skipped(last=9))
    node.apply(NEW)
    node.send("GET a")
    node.confirm(NEW)
    assert (node.replies(), node.commands()) == (["OK", "NOAUTH"], [])


def test_a_blocked_connection_is_closed_when_a_snapshot_invalidates_its_login() -> None:
    node = Follower(OLD)
    node.send("AUTH ann old", "BLPOP a 0")
    node.confirm(OLD)
    node.gateway.on_receive(Skipped(last=9))
    node.apply(NEW)
    assert node.replies() == ["OK", "closed"]


@pytest.mark.parametrize("line", ["BLPOP a 0", "CHANGES $ BLOCK 0", "SUBSCRIBE a"])
@pytest.mark.parametrize(
    ("users", "is_closed"),
    [({}, True), ({"ann": user("old", "+ping")}, True), ({"ann": user("old", "+@all -set")}, False)],
)
def test_blocked_connection_is_closed_when_it_loses_permission_for_its_command(line, users, is_closed) -> None:
    node = Follower(OLD)
    node.gateway.on_receive(PeerFeatures(count_subscribers=False))  # a subscription is confirmed without the leader
    node.send("AUTH ann old", line)
    node.confirm(OLD)
    node.replies()
    node.apply(users)
    assert node.replies() == ["closed"] * is_closed


def test_exec_checks_queued_commands_against_the_current_rights() -> None:
    node = Follower(OLD)
    node.send("AUTH ann old", "MULTI", "RAFT MEMBERS")
    node.confirm(OLD)
    node.apply({"ann": user("old", "+@all -@admin")})
    node.wire.take()
    node.send("EXEC")
    (forward,) = node.wire.only(Forward)
    assert forward.asked[0].call.transaction.calls[0].startswith("-NOPERM")


@pytest.mark.parametrize("lines", [("RAFT INVITE",), ("MULTI", "RAFT INVITE", "EXEC")])
def test_invite_command_needs_up_to_date_acl_users_even_on_an_authenticated_connection(lines) -> None:
    node = Follower(OLD)
    node.send("AUTH ann old")
    node.confirm(OLD)
    node.gateway.on_receive(LeaderHeard(leader=None))
    node.send(*lines)
    node.wait(REPLY_TIMEOUT_S)
    assert node.replies()[-1] == "UNAVAILABLE"
    node.gateway.on_receive(LeaderHeard(leader=LEADER))
    assert node.commands() == []


def test_backup_request_waits_for_its_own_confirmation_of_the_acl_users_by_the_leader() -> None:
    node = Follower(OLD)
    node.send("PING")
    node.gateway.on_receive(ConfirmUsers(at=Instant(1.0)))
    node.confirm(OLD)
    assert node.gateway.users.confirmed_at < 1.0
    node.confirm(OLD)
    assert node.gateway.users.confirmed_at == 1.0


def test_store_tells_the_gateway_of_changed_users_before_later_published_messages() -> None:
    store, gateway = store_of(("a/ann", user("old")))
    gateway.take()
    changes = ((("a/ann", None),), (("p/0/a", "1"),))
    store.on_receive(Apply(first=2, entries=tuple(Entry(term=1, batch=Batch(changes=c, answers=())) for c in changes)))
    assert gateway.take() == [UsersChanged(users=()), Published(messages=(("a", "1"),))]
