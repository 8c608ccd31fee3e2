"""Clients that send one request at a time to a cluster, and check the replies.

Each client writes 1, 2, 3... to its own key, and reads all keys. With one writer per key, a history is linearizable if
no read returns a value older than one that was known when it began, or newer than the last one sent. A write that was
redirected must never be read.
"""

from typing import Final

import msgspec

from messages.ids import NOBODY, ClientId, NodeId, RequestId
from messages.wire import ClientRequest, Fail, Get, GetOk, Outbound, Put, PutOk, Redirect
from tests.actors.cluster import Cluster


class Key:
    """The last value written to one client's key, the last one known to be applied, and the redirected ones."""

    def __init__(self) -> None:
        self.asked = 0
        self.known = 0
        self.lost: Final[set[int]] = set()


class Client:
    """Sends a request, waits for its reply, pauses, and sends the next: to the presumed leader, or to any replica."""

    def __init__(self, group: Clients, name: ClientId) -> None:
        self._group: Final = group
        self.name: Final = name
        self._key: Final = group.keys[name]
        self._count = 0
        self._leader = NOBODY
        self.asked: ClientRequest | None = None
        self.asked_whom = NOBODY
        self._known_when_asked = 0

    def ask(self) -> None:
        """Send the next request, unless the clients were stopped."""
        if self._group.is_stopped:
            return
        self._count += 1
        living = [name for name, node in self._group.cluster.nodes.items() if not node.is_dead]
        knows = self._leader in living and self._group.random.random() < 0.7
        self.asked_whom = self._leader if knows else self._group.random.choice(living)
        self.asked = self._put() if self._group.random.random() < 0.5 else self._get()
        self._group.cluster.nodes[self.asked_whom].receive(encode_request(self.asked))

    def _put(self) -> Put:
        self._key.asked += 1
        return Put(
            src=self.name,
            dst=self.asked_whom,
            leader=NOBODY,
            MID=self._mid(),
            key=self.name,
            value=str(self._key.asked),
        )

    def _get(self) -> Get:
        key = self._group.random.choice(list(self._group.keys))
        self._known_when_asked = self._group.keys[key].known
        return Get(src=self.name, dst=self.asked_whom, leader=NOBODY, MID=self._mid(), key=key)

    def _mid(self) -> RequestId:
        return RequestId(f"{self.name}-{self._count}")

    def answered(self, answer: Outbound) -> None:
        """Check that this is the only reply to the pending request, from the replica that got it."""
        asked, self.asked = self.asked, None
        assert asked is not None, f"reply without a request: {answer}"
        assert isinstance(answer, PutOk | GetOk | Redirect | Fail), "a client got a message that is no reply"
        assert (answer.MID, answer.src) == (asked.MID, self.asked_whom), f"{answer} is not a reply to {asked}"
        match asked, answer:
            case Put(), PutOk():
                self._key.known = max(self._key.known, int(asked.value))
            case Put(), Redirect():
                self._key.lost.add(int(asked.value))
            case Put(), Fail():
                assert self._group.has_short_window, "a request was refused although no limit was reached"
            case Get(), GetOk():
                self._has_read(self._group.keys[ClientId(asked.key)], int(answer.value or 0))
            case _:
                assert isinstance(answer, Redirect), f"{answer} is not a reply to {asked}"
        self._leader = NodeId(answer.leader) if isinstance(answer, Redirect) else self.asked_whom
        self._group.cluster.at(self._group.cluster.now + self._group.random.uniform(0, 0.1), self.ask)

    def _has_read(self, key: Key, value: int) -> None:
        assert value >= self._known_when_asked, f"a stale read: {value} after {self._known_when_asked} was known"
        assert value <= key.asked, "read a value that was never written"
        assert value not in key.lost, "read a value whose write was redirected"
        key.known = max(key.known, value)


class Clients:
    """All clients of a cluster."""

    def __init__(self, cluster: Cluster, size: int) -> None:
        self.cluster: Final = cluster
        self.random: Final = cluster.random
        self.is_stopped = False
        self.has_short_window = False
        """True if a snapshot may have forgotten a pending put, which then gets `fail`."""
        names = [ClientId(f"{0x100 + number:04X}") for number in range(size)]
        self.keys: Final = {name: Key() for name in names}
        self._clients: Final = {name: Client(self, name) for name in names}
        cluster.to_client = self._answer
        for client in self._clients.values():
            cluster.at(self.random.uniform(0, 1), client.ask)

    def _answer(self, answer: Outbound) -> None:
        self._clients[ClientId(answer.dst)].answered(answer)

    def waiting(self) -> list[ClientRequest]:
        """Return the requests to running replicas that have no reply yet."""
        return [
            client.asked
            for client in self._clients.values()
            if client.asked is not None and not self.cluster.nodes[client.asked_whom].is_dead
        ]

    def known(self) -> int:
        """Return a lower bound on the number of applied writes."""
        return sum(key.known for key in self.keys.values())


def encode_request(request: ClientRequest) -> bytes:
    """Return the datagram of `request`, as a client program would encode it."""
    return msgspec.json.encode(request)
