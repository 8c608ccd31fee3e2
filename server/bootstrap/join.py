"""Joining an existing cluster: a new node repeats its join request until it is a member, and never forms a cluster.

Any member redirects it to the leader, which appends the new configuration to the log. The request is idempotent,
because the node is identified by its disk id: it may be repeated, sent to any member, and interrupted by a restart.
"""

import random
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final, Protocol

from msgspec.structs import replace

from messages.ids import NodeId
from messages.versions import NEWEST
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BootstrapRequest, ClusterInfo, HelloReply, JoinRequest, RetryLater
from protocol.net.node_names import node_at
from protocol.net.tls import Tls
from protocol.resp.errors import ONLY_TLS
from server.bootstrap.responder import NO_CLUSTER_YET, BootstrapResponder
from server.peers.dialer import RefusedError, ask
from server.peers.identity import Identity, identity_in
from util.log_message import LogMessage

RETRY_DELAY_S: Final = (0.1, 0.3)
"""Range of the random delay in seconds between two join attempts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinByAddress:
    """The `JoinMethod` of `--join`: sends the join request to any of the members at `places`.

    With `votes`, the node becomes a voter once it has caught up. `replaces` is the ID or the address of a member
    that it replaces.
    """

    places: tuple[HostPort, ...]
    votes: bool = True
    replaces: NodeId | HostPort | None = None

    def enter(self, joining_node: JoiningNode) -> Identity:
        """Block until the node is a member, and return its identity; raises ClusterError if it is refused."""
        disk, address = joining_node.disk, str(joining_node.address)
        node, place = (None, self.replaces) if isinstance(self.replaces, HostPort) else (self.replaces, None)
        joiner = JoinRequest(
            disk=disk,
            address=address,
            votes=self.votes,
            replaces=node,
            knows=NEWEST,
            password=joining_node.password(),
            seed=joining_node.seed,
        )
        with BootstrapResponder(
            joining_node.listener,
            BootstrapRequest(disk=disk, address=address, cluster=()),
            joining_node.tls,
            joining_node.log,
        ):
            return _JoinLoop(joiner, self.places, joining_node.tls, joining_node.log, place).run(
                joining_node.check_directory
            )


@dataclass(frozen=True, slots=True, kw_only=True)
class JoiningNode:
    """The node that wants to join: its disk id, address, listening socket, TLS contexts and operator's log."""

    disk: str
    address: HostPort
    listener: socket.socket
    tls: Tls | None
    log: Callable[[str], None]
    check_directory: Callable[[], None] = lambda: None
    """Raises ClusterError if the directory no longer has this disk id. It is called before each request."""
    seed: str = field(default="", repr=False)
    read_password: Callable[[], bytes | None] = lambda: None

    def password(self) -> str:
        """Return the node's current password as Latin-1, or an empty string. Raises ClusterError."""
        return (self.read_password() or b"").decode("latin-1")


class JoinMethod(Protocol):
    """A way to join an existing cluster: by the address of a member, or by an invitation."""

    @property
    def places(self) -> tuple[HostPort, ...]:
        """The addresses of the members to contact; they need not be all members."""

    def enter(self, joining_node: JoiningNode) -> Identity:
        """Block until the node is a member, and return its identity; raises ClusterError if it is refused."""


class _JoinLoop:
    """Sends a join request to each given member in turn, and to the leader first once its address is known."""

    def __init__(
        self,
        joiner: JoinRequest,
        places: tuple[HostPort, ...],
        tls: Tls | None,
        log: Callable[[str], None],
        replaced_address: HostPort | None,
    ) -> None:
        self._joiner = joiner
        self._replaced_address = replaced_address
        """The address of the member to replace, until a member list has given its ID."""
        self._places: Final = places
        self._tls: Final = tls
        self._log: Final = log
        self._leader: HostPort | None = None
        self._last_logged = ""

    def run(self, check_directory: Callable[[], None]) -> Identity:
        """Retry until the node is a member, and return its identity."""
        while True:
            for address in dict.fromkeys((*(() if self._leader is None else (self._leader,)), *self._places)):
                check_directory()
                reply = self._ask(address, self._joiner) if self._knows_replaced(address) else None
                if isinstance(reply, ClusterInfo):
                    return self._identity(address, reply)
                if isinstance(reply, RetryLater):
                    self._leader = HostPort.parse(reply.leader) if reply.leader else address
                    self._log_change(f"Waiting for {address}: {reply.reason or 'the leader is not known yet'}.")
                    break
            time.sleep(random.uniform(*RETRY_DELAY_S))

    def _knows_replaced(self, address: HostPort) -> bool:
        """Look up the member to replace at the node `address`, if necessary. Return False to try again later."""
        if self._replaced_address is None:
            return True
        reply = self._ask(address, BootstrapRequest(disk=self._joiner.disk, address=self._joiner.address, cluster=()))
        if not isinstance(reply, ClusterInfo):
            return False
        if all(each.disk != self._joiner.disk for each in reply.members):  # else it has joined before a restart
            node = node_at(self._replaced_address, {each.node: each.address for each in reply.members})
            self._joiner = replace(self._joiner, replaces=node)
        self._replaced_address = None
        return True

    def _ask(self, address: HostPort, request: JoinRequest | BootstrapRequest) -> HelloReply | None:
        """Send a request to one node; returns None on a temporary failure, raises ClusterError if refused."""
        try:
            return ask(address, request, self._tls)
        except RefusedError as error:
            if str(error).endswith(NO_CLUSTER_YET):
                self._log_change(f"{error}.")
                return None
            if str(error).endswith(ONLY_TLS):
                raise ClusterError(
                    f"{error}: pass --tls, or run the command that `typed-raft invite {address}` prints."
                ) from None
            raise ClusterError(f"{error}.") from None
        except ClusterError as error:
            self._leader = None
            self._log_change(f"Waiting for {error}.")
            return None

    def _identity(self, address: HostPort, founded: ClusterInfo) -> Identity:
        identity = identity_in(founded, self._joiner.disk)
        if identity is None:
            raise ClusterError(f"{address} accepted this node, but its member list does not include it.")
        return identity

    def _log_change(self, text: str) -> None:
        """Log `text`, unless it repeats the previous message."""
        if text != self._last_logged:
            self._last_logged = text
            self._log(LogMessage("info", "join.waiting", text))
