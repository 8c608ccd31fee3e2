"""The progress property, and clients whose nodes reply but cannot serve while the membership changes.

Once a reachable majority has a leader, each request that does not block is answered within `PROGRESS_S` of its arrival,
or of the start of the latest fault. So is a blocked client whose element was pushed, and a subscriber gets its message.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from random import Random
from typing import Final

from client_failover.frames import encode
from client_failover.nodes import NodeList
from messages.kvstore.gateway import NodeBusy
from messages.members import Join, Remove
from messages.versions import NEWEST
from messages.wire import AppendEntries, ForwardReplies, InstallSnapshot
from tests.conversations.proxy import ProxyClient, StageProxy
from tests.conversations.stage import TIMEOUT_S, AsyncClient, ConversationStage, PlainClient

PROGRESS_S: Final = 3.0
"""Less than the 3.5 s after which a node replies with an error, if no transfer extends its deadlines."""
STALLS: Final = (
    "joining",
    "learner behind",
    "voter behind",
    "congested",
    "installing",
    "replaced",
    "removed",
    "cut off",
    "unheard",
)
ROLES: Final = ("counter", "transaction", "feed", "worker", "subscriber")

_STEP_S: Final = 0.05
_ROUNDS: Final = 4


class Progress:
    """The clock of the property. Call `is_overdue` often while a request waits."""

    def __init__(self, stage: ConversationStage) -> None:
        self._stage: Final = stage
        self._unavailable_at = 0.0

    def is_overdue(self, since: float) -> bool:
        now = self._stage.cluster.now
        if not self._stage.is_available:
            self._unavailable_at = now
        return now > max(since, self._unavailable_at) + PROGRESS_S


class Episode:
    """Clients that prefer a node which is stalled until the end. The stage must be calm, and is unusable afterwards."""

    def __init__(self, stage: ConversationStage, rng: Random, note: Callable[[str], None] = print) -> None:
        self._stage, self._cluster, self._rng, self._note = stage, stage.cluster, rng, note
        self._behind: set[str] = set()
        self._installing: set[str] = set()
        self._congested: set[str] = set()
        """The nodes whose replies from the leader queue up behind their entries, as large ones do."""
        send, heartbeat_due = self._cluster.sent, dict[str, float]()

        def send_unless_behind(node, message, datagram) -> None:
            if message.dst in self._congested and isinstance(message, ForwardReplies):
                return
            if message.dst in self._behind and isinstance(message, InstallSnapshot):
                self._installing.add(message.dst)
                if not message.done:
                    send(node, message, datagram)
            elif not (message.dst in self._behind and isinstance(message, AppendEntries) and message.entries):
                send(node, message, datagram)
            elif self._cluster.now >= heartbeat_due.get(message.dst, 0):  # entries count as the leader's heartbeat
                heartbeat_due[message.dst] = self._cluster.now + _STEP_S
                node.send(replace(message, entries=()))

        self._cluster.sent = send_unless_behind

    def play(self, stall: str, roles: Sequence[str]) -> str:
        """Return the finding, if any."""
        rng, stage = self._rng, self._stage
        if rng.random() < 0.3:
            self._fall_behind(self._join(votes=False))
        voter = rng.choice(stage.followers[:2])
        name = self._join(votes=stall == "joining") if stall in {"joining", "learner behind"} else voter
        if stall == "joining":
            self._fall_behind(name)
        names = [name, *rng.sample(sorted(self._cluster.nodes), len(self._cluster.nodes))]
        may_lose_leader = stall in {"joining", "learner behind", "replaced"} and rng.random() < 0.7
        if may_lose_leader and rng.random() < 0.5:
            names.insert(0, stage.leader().name)
        self._note(f"{name} is {stall}; clients {roles} of {names}, with the leader {stage.leader().name}")
        clients = self._connect(names, roles)
        for number in range(_ROUNDS):
            if number == 2:
                self._stall(stall, name)
            if number == 2 + (rng.random() < 0.5) and may_lose_leader:
                may_lose_leader = False
                self._lose_leader()
            if finding := self._round(clients, number):
                return f"{finding}, while {name} was {stall}"
        return ""

    def _connect(self, names: list[str], roles: Sequence[str]) -> dict:
        """Return a client for each role, and the producer. Its list of nodes is its own, so it moves no other."""
        stage, addresses = self._stage, [(each, 7001) for each in names]
        proxy = StageProxy(stage, NodeList(addresses), TIMEOUT_S)
        proxy.follows_leader = self._rng.random() < 0.3
        clients = {
            role: ProxyClient(proxy) if self._rng.random() < 0.6 else AsyncClient(stage, NodeList(addresses))
            for role in roles
        }
        return {"producer": AsyncClient(stage, NodeList(reversed(addresses))), **clients}

    def _round(self, clients: dict, number: int) -> str:
        """Let each client send its requests, and wait for the starts of its replies."""
        exchanges = {role: _exchange(role, number) for role in clients}
        for role, (lines, _) in exchanges.items():
            clients[role].submit(*lines)
        progress, since = Progress(self._stage), self._cluster.now
        produced_at = since
        for role, (_, expected) in exchanges.items():
            client, began_at = clients[role], produced_at if role in {"worker", "subscriber"} else since
            while len(client.frames) < len(expected):
                if progress.is_overdue(began_at) or self._cluster.now > since + TIMEOUT_S:
                    return f"no progress for the {role} at {client.node.name} in round {number}"
                self._cluster.run(_STEP_S)
            if role == "producer":
                produced_at = self._cluster.now
            frames, client.frames = client.frames, []
            if len(frames) > len(expected) or not all(map(bytes.startswith, frames, expected)):
                return f"the {role} got {frames} instead of {expected}"
        return ""

    # --- faults ------------------------------------------------------------------------------------------------

    def _stall(self, stall: str, name: str) -> None:
        leader = self._stage.leader().name
        if stall.endswith("behind"):
            self._fall_behind(name)
        elif stall == "congested":
            self._congested.add(name)
            self._fall_behind(name)
        elif stall == "installing":
            self._begin_snapshot(name)
        elif stall == "replaced":
            self._join(votes=True, replaces=name)
            self._stage.run_until(lambda: name not in self._members())
        elif stall == "removed":
            self._change(lambda at: Remove(number=0, node=name, at=at), lambda: name not in self._members())
        elif stall != "joining":
            self._cluster.cut |= {(name, leader), (leader, name)} if stall == "cut off" else {(name, leader)}

    def _lose_leader(self) -> None:
        leader, is_frozen = self._stage.leader(), self._rng.random() < 0.3
        self._note(f"fault: {'freeze' if is_frozen else 'kill'}, {leader.name}")
        if is_frozen:
            leader.paused_until = self._cluster.now + 1000
        else:
            self._cluster.at(self._cluster.now + self._rng.random() / 500, self._stage.kill, leader.name)

    def _fall_behind(self, name: str) -> None:
        """Let heartbeats reach a node, but no entries. Its slow link reports progress, which extends its deadlines."""
        self._behind.add(name)
        self._stage.gateways[name].tell(NodeBusy(at=self._cluster.nodes[name].now()))
        self._cluster.at(self._cluster.now + 1, self._fall_behind, name)

    def _begin_snapshot(self, name: str) -> None:
        """Compact the leader's log beyond a node's, and let that node get all of the snapshot but its last chunk."""
        leader = self._stage.leader()
        self._fall_behind(name)
        writer = PlainClient(self._stage, leader.name)
        for number in range(3):
            writer.call(["SET", f"progress:{number}", "x" * 40_000])
        leader._mailboxes["log_store"]._handle.__self__._snapshots._margin = 0
        leader.store._take_snapshot(0)
        self._stage.run_until(lambda: name in self._installing)

    def _members(self) -> list[str]:
        return [each.node for each in self._stage.configuration_at(self._stage.leader()).members]

    def _join(self, *, votes: bool, replaces: str | None = None) -> str:
        name = f"{len(self._cluster.nodes):04X}"
        member = {"disk": name, "address": f"{name}:7001", "votes": votes, "replaces": replaces}
        self._change(lambda at: Join(number=0, at=at, knows=NEWEST, **member), lambda: name in self._members())
        self._stage.start_member(name, self._stage.configuration_at(self._stage.leader()))
        return name

    def _change(self, request, is_done) -> None:
        def ask() -> bool:
            leader = self._stage.leader()
            self._stage.consensus[leader.name].tell(request(leader.now()))
            self._cluster.run(_STEP_S)
            return is_done()

        self._stage.run_until(ask)


def _exchange(role: str, number: int) -> tuple[list[str], list[bytes]]:
    """Return a client's requests in a round, and the starts of its replies. In the first, clients only connect."""
    if not number:
        return (["SUBSCRIBE progress"], [b"*3"]) if role == "subscriber" else (["PING"], [b"+PONG"])
    count = b":%d\r\n" % number
    return {
        "producer": ([f"RPUSH progress {number}", f"PUBLISH progress {number}"], [b":", b":"]),
        "counter": (["INCR progress:n"], [count]),
        "transaction": (["MULTI", "INCR progress:t", "EXEC"], [b"+OK", b"+QUEUED", b"*1\r\n" + count]),
        "feed": (["INCR progress:f", "CHANGES $ PREFIX none: WITHCURSOR"], [count, b"*"]),
        "worker": (["BLPOP progress 0"], [encode(["progress", str(number)])]),
        "subscriber": ([], [encode(["message", "progress", str(number)])]),
    }[role]
