"""A gateway with test doubles for its connections, its store and the leader."""

from functools import partial

from kvstore.commands.admin.acl_users import DIGEST_CALL, digest_reply, password_hash
from kvstore.connections.node_port import StubNode
from kvstore.execution.subscriber_counts import report_call
from kvstore.gateway.actor import Gateway
from messages.ids import Instant, NodeId, Term
from messages.kvstore.gateway import Connected, LeaderReady, Received, StaleReadReplies, Traffic, UsersChanged
from messages.timer import TimerFired
from messages.wire import Forward, ForwardReplies
from protocol.resp.replies import OK
from tests.actors.probes import FakeTimer, Probe, Wire
from tests.protocol.resp.decoding import decode_all

ME, LEADER = NodeId("0001"), NodeId("0002")


class ConnectionsProbe:
    """A `Connections` port that records the replies to each client."""

    def __init__(self) -> None:
        self.sent: dict[int, bytes] = {}

    def send(self, connection, data) -> None:
        self.sent[connection] = self.sent.get(connection, b"") + data

    def close(self, connection) -> None:
        self.sent[connection] += b"closed"

    def set_paused(self, connection, paused) -> None:
        pass


def gateway_of(wire, timer, connections, node=StubNode(), wait_scale=1.0) -> Gateway:  # noqa: B008  # it cannot be changed
    """Return a gateway that asks the leader for no confirmation of logins, so that it forwards only the requests."""
    gateway = Gateway(
        me=ME,
        process="p",
        datagrams=wire,
        store=Probe(),
        connections=connections,
        timer=timer,
        node=node,
        serves_stale_reads=True,
        wait_scale=wait_scale,
    )
    gateway.users.are_known = True
    gateway._connections._create = partial(gateway._connections._create, confirms_login=False)
    return gateway


def acknowledge_reports(gateway, requests: dict[int, tuple[str, ...]]) -> None:
    """Reply as the leader to the reports of subscriber counts among the forwarded `requests`."""
    name = report_call("p", [], is_first=True).arguments[0]
    answers = tuple((number, OK) for number, each in requests.items() if each[0] == name)
    names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p"}
    gateway.on_receive(ForwardReplies(**names, term=Term(1), taken=max(requests, default=0), answers=answers))


def subscribe_at(gateway, wire, lines) -> None:
    """Send each line from a new client, numbered from 1, and confirm the subscriptions as the leader."""
    for client, line in enumerate(lines, 1):
        events = (Connected(connection=client, address=""), Received(connection=client, data=f"{line}\r\n".encode()))
        gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
    gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))
    acknowledge_reports(gateway, _numbered(wire.take()))


def _numbered(forwards) -> dict[int, tuple[str, ...]]:
    return {number: each.call.arguments for one in forwards for number, each in enumerate(one.asked, one.first)}


def user(password: str, rules: str = "+@all") -> str:
    return f"on #{password_hash(password)} ~* &* {rules}"


OLD = {"ann": user("old")}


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
            serves_stale_reads=True,
        )
        self.forwarded: dict[int, tuple[str, ...]] = {}
        self._rounds: set[int] = set()
        self._clients: set[int] = set()
        self.apply(users)
        if is_running:
            self.find_leader()
            self.confirm(users)

    def find_leader(self) -> None:
        self.gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))

    def apply(self, users: dict[str, str]) -> None:
        self.gateway.on_receive(UsersChanged(users=tuple(users.items())))

    def send(self, *lines: str, client: int = 1) -> None:
        events = [] if client in self._clients else [Connected(connection=client, address="")]
        self._clients.add(client)
        data = "".join(f"{line}\r\n" for line in lines).encode()
        self.gateway.on_receive(Traffic(events=(*events, Received(connection=client, data=data)), at=Instant(self.now)))

    def requests(self) -> dict[int, tuple[str, ...]]:
        """Return the forwarded requests by number."""
        self.forwarded |= _numbered(self.wire.take())
        return self.forwarded

    def commands(self) -> list[str]:
        """The names of the clients' commands that were forwarded."""
        return [each[0] for each in self.requests().values() if each != DIGEST_CALL.arguments]

    def confirm(self, users: dict[str, str]) -> None:
        """Reply to the round in flight as a leader with these users."""
        (number,) = {number for number, each in self.requests().items() if each == DIGEST_CALL.arguments} - self._rounds
        self._rounds.add(number)
        text = digest_reply(users)
        names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p"}
        self.gateway.on_receive(
            ForwardReplies(**names, term=Term(1), taken=number, answers=((number, text),), applied=9)
        )

    def catch_up(self, users: dict[str, str]) -> None:
        """The store was behind when the leader replied, and applies the leader's users now."""
        self.gateway.on_receive(StaleReadReplies(connection=0, answers=()))
        self.apply(users)

    def wait(self, seconds: float) -> None:
        self.now += seconds
        self.gateway.on_receive(TimerFired(epoch=self.timer.epoch, at=Instant(self.now)))

    def replies(self, client: int = 1) -> list[str]:
        """The first word of each new reply, and `closed` if the connection was."""
        data = self.connections.sent.get(client, b"")
        self.connections.sent[client] = b""
        said = [str(each).split()[0] for each in decode_all(data.removesuffix(b"closed"))]
        return [*said, "closed"] if data.endswith(b"closed") else said


class OneNode:
    """A gateway whose leader is played by the test."""

    def __init__(self) -> None:
        self.wire, self.connections, self.timer = Wire(), ConnectionsProbe(), FakeTimer()
        self.gateway = gateway_of(self.wire, self.timer, self.connections)
        self.lead(1)

    def lead(self, term: int) -> None:
        self.gateway.on_receive(LeaderReady(term=Term(term), leader=LEADER, is_certain=True))

    def receive(self, data: bytes, at: float = 0.0) -> None:
        events = (Connected(connection=1, address=""), Received(connection=1, data=data))
        self.gateway.on_receive(Traffic(events=events, at=Instant(at)))

    def answer(self, number: int, text: str, term: int = 1) -> None:
        names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p"}
        self.gateway.on_receive(ForwardReplies(**names, term=term, taken=number, answers=((number, text),)))

    def ring(self, at: float) -> None:
        self.gateway.on_receive(TimerFired(epoch=self.timer.epoch, at=Instant(at)))

    @property
    def asked(self) -> list[tuple[tuple[str, ...], object]]:
        return [(asked.call.arguments, asked.ends) for each in self.wire.only(Forward) for asked in each.asked]
