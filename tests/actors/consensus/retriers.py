"""Clients that resend a write with the same MID, to any replica, until they know its outcome (Raft §8).

Each writes 1, 2, 3... to its own key. A request carries the last index that the client had seen before the first
attempt. A write ends with `ok` or `fail`. A failed write may have been applied, but never after a later acknowledged
one. Some writes are followed by a different one with the same MID, which must never get `ok`.
"""

from collections import Counter
from dataclasses import replace
from typing import Final

from messages.ids import NOBODY, ClientId, LogIndex, NodeId, RequestId
from messages.wire import Fail, Get, GetOk, Outbound, Put, PutOk, Redirect
from tests.actors.cluster import Cluster
from tests.actors.consensus.clients import encode_request

RETRY_AFTER_S: Final = 0.7
"""Seconds without a reply after which a request is resent, to any replica."""
REUSED: Final = "reused"
"""The value of each put that reuses a MID."""


class Retrier:
    """Writes increasing numbers and reads them back, and retries each request until it has a result."""

    def __init__(self, cluster: Cluster, name: ClientId) -> None:
        self.cluster: Final = cluster
        self.name: Final = name
        self.is_stopped = False
        self.asked = 0
        self.known = 0
        """The last number that was acknowledged."""
        self.refused = 0
        self.repeated = 0
        self.reused = 0
        self.waiting: Put | Get | None = None
        self._heard_of = LogIndex(0)
        self._must_read = False
        self._count = 0
        self._unanswered: Counter[object] = Counter()
        """By MID, the number of copies that may still get a reply."""
        self._leader = NOBODY
        cluster.at(cluster.random.uniform(0, 1), self._ask)

    def _ask(self) -> None:
        if self.is_stopped:
            return
        self._count += 1
        mid = RequestId(f"{self.name}-{self._count}")
        if self._must_read or self.cluster.random.random() < 0.4:
            self._must_read = False
            self.waiting = Get(src=self.name, dst=NOBODY, leader=NOBODY, MID=mid, key=self.name, since=self._heard_of)
        else:
            self.asked += 1
            value = str(self.asked)
            self.waiting = Put(
                src=self.name, dst=NOBODY, leader=NOBODY, MID=mid, key=self.name, value=value, since=self._heard_of
            )
        self._send(self.waiting)

    def _send(self, request: Put | Get) -> None:
        """Send to the presumed leader or to any replica, and schedule a retry."""
        if self.waiting is not request:
            return
        living = [name for name, node in self.cluster.nodes.items() if not node.is_dead]
        knows = self._leader in living and self.cluster.random.random() < 0.7
        whom = self._leader if knows else self.cluster.random.choice(living)
        self._unanswered[request.MID] += 1
        self.cluster.nodes[whom].receive(encode_request(request))
        self.cluster.at(self.cluster.now + RETRY_AFTER_S, lambda: self._send_again(request))

    def _send_again(self, request: Put | Get) -> None:
        self.repeated += self.waiting is request
        self._send(request)

    def answered(self, answer: Outbound) -> None:
        """Handle a reply. Every attempt gets one, and the first with a result counts."""
        assert isinstance(answer, PutOk | GetOk | Redirect | Fail), "a client got a message that is no reply"
        self._unanswered[answer.MID] -= 1
        request = self.waiting
        if request is None or answer.MID != request.MID:
            return
        match answer:
            case Redirect():
                self._leader = NodeId(answer.leader)
                self.cluster.at(self.cluster.now + 0.05, lambda: self._send_again(request))
                return
            case PutOk() | Fail() if isinstance(request, Put) and request.value == REUSED:
                assert isinstance(answer, Fail), "a put with a reused MID got `ok`"
                self.reused += 1
            case Fail():
                assert isinstance(request, Put), "a read was refused"
                self.refused += 1
                self._must_read = True
            case PutOk():
                assert isinstance(request, Put)
                assert isinstance(answer.index, int)
                assert request.since is not None
                assert answer.index > request.since, "the write's index is not after its `since`"
                self.known = max(self.known, int(request.value))
                self._heard_of = max(self._heard_of, answer.index)
                if not self._unanswered[request.MID] and self.cluster.random.random() < 0.3:
                    self.waiting = reuse = replace(request, value=REUSED)
                    self.cluster.at(self.cluster.now + self.cluster.random.uniform(0, 1), lambda: self._send(reuse))
                    return
            case GetOk():
                assert isinstance(answer.index, int)
                assert self.known <= int(answer.value or 0) <= self.asked, "read a stale or unwritten value"
                self._heard_of = max(self._heard_of, answer.index)
        self.waiting = None
        self.cluster.at(self.cluster.now + self.cluster.random.uniform(0, 0.1), self._ask)
