"""How a new directory becomes a member of a cluster that there is: it asks until it is one, and founds nothing.

Whoever is asked says where the leader is, and the leader puts the newcomer into the log. A newcomer is known by its
directory, so it may ask as often as it likes, of whomever it likes, and be ended and started again in between.
"""

import random
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Protocol

from messages.ids import NodeId
from messages.versions import NEWEST
from server.bootstrap.responder import BootstrapResponder
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import BootstrapRequest, ClusterInfo, HelloReply, JoinRequest, RetryLater
from server.net.tls import Tls
from server.net.tls_handshake import ONLY_TLS
from server.peers.dialer import RefusedError, dial
from server.peers.identity import Identity, identity_of
from util.log_message import LogMessage

RETRY_DELAY_S: Final = (0.1, 0.3)
"""Between two questions, from - to."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinByAddress:
    """Which nodes to ask, any of them; whether to vote in the end; and whom to replace, by name, if anybody."""

    places: tuple[Address, ...]
    votes: bool = True
    replaces: NodeId | None = None

    def enter(self, joining_node: "JoiningNode") -> Identity:
        """Return when it is a member; raises ClusterError when it is refused."""
        disk, address = joining_node.disk, str(joining_node.address)
        joiner = JoinRequest(disk=disk, address=address, votes=self.votes, replaces=self.replaces, knows=NEWEST)
        with BootstrapResponder(
            joining_node.listener,
            BootstrapRequest(disk=disk, address=address, cluster=()),
            joining_node.tls,
            joining_node.log,
        ):
            return _JoinLoop(joiner, self.places, joining_node.tls, joining_node.log).run()


@dataclass(frozen=True, slots=True, kw_only=True)
class JoiningNode:
    """A new directory, and what it has to become a member with."""

    disk: str
    address: Address
    listener: socket.socket
    tls: Tls | None
    log: Callable[[str], None]


class JoinMethod(Protocol):
    """A way to become a member of a cluster that there is; `places` are the nodes that are asked."""

    @property
    def places(self) -> tuple[Address, ...]:
        """Any of them, or all."""

    def enter(self, joining_node: JoiningNode) -> Identity:
        """Return when it is a member; raises ClusterError when it is refused."""


class _JoinLoop:
    """Asks one node after the other, the leader first where somebody has said who that is."""

    def __init__(
        self, joiner: JoinRequest, places: tuple[Address, ...], tls: Tls | None, log: Callable[[str], None]
    ) -> None:
        self._joiner: Final = joiner
        self._places: Final = places
        self._tls: Final = tls
        self._log: Final = log
        self._leader: Address | None = None
        self._said = ""

    def run(self) -> Identity:
        """Return when this is a member."""
        while True:
            for place in dict.fromkeys((*(() if self._leader is None else (self._leader,)), *self._places)):
                reply = self._ask(place)
                if isinstance(reply, ClusterInfo):
                    return self._identity(place, reply)
                if isinstance(reply, RetryLater):
                    self._leader = Address.parse(reply.leader) if reply.leader else place
                    self._tell(f"Waiting for {place}: {reply.reason or 'it looks for the leader'}.")
                    break
            time.sleep(random.uniform(*RETRY_DELAY_S))

    def _ask(self, place: Address) -> HelloReply | None:
        """None: it cannot be asked now."""
        try:
            stream, reply = dial(place, self._joiner, self._tls)
        except RefusedError as error:
            if str(error).endswith("belongs to no cluster yet"):
                self._tell(f"{error}.")
                return None
            if str(error).endswith(ONLY_TLS):
                raise ClusterError(f"{error}: give --tls, or what `typed-raft invite {place}` prints.") from None
            raise ClusterError(f"{error}.") from None
        except ClusterError as error:
            self._leader = None
            self._tell(f"Waiting for {error}.")
            return None
        stream.close()
        return reply

    def _identity(self, place: Address, founded: ClusterInfo) -> Identity:
        who = identity_of(founded.cluster, self._joiner.disk, founded.members, founded.configuration)
        if who is None:
            raise ClusterError(f"{place} says that this node is a member, and does not know it.")
        return who

    def _tell(self, sentence: str) -> None:
        """What has not changed is said once."""
        if sentence != self._said:
            self._said = sentence
            self._log(LogMessage("info", "join.waiting", sentence))
