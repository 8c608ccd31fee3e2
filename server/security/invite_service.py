"""The port through which a node invites others, and lets them join."""

import socket
from collections.abc import Callable
from typing import Protocol, TypeAlias

from server.net.errors import ClusterError
from server.net.hello import HelloReply, InvitedJoinRequest, JoinRequest
from server.net.streams import remote_address
from server.net.worker_threads import WorkerThreads
from server.peers.identity import Identity
from util.terminal import as_text


class InviteService(Protocol):
    """Where the cluster makes certificates itself, this is `server.security.invite_server`."""

    def invite(self) -> object:
        """A new invitation, as text; on the core's thread. Raises ClusterError."""

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        """Answer somebody who says that he was invited; on another thread. Raises ClusterError for a refusal."""

    def leave(self) -> None:
        """This node belongs to its cluster no more."""


class NoInviteService:
    """Where nodes have the files of somebody else's authority, or none."""

    def invite(self) -> object:
        """Nobody can be."""
        raise ClusterError("only a cluster that was begun with --secure makes certificates for new machines")

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        """Likewise."""
        del stream
        raise ClusterError(f"{newcomer.address} was invited by another cluster; this one invites nobody")

    def leave(self) -> None:
        """There is nothing to forget."""


JoinHandler: TypeAlias = Callable[[JoinRequest], HelloReply]
"""Has this node ask for a newcomer (`MembershipAdmin.join`); may take a while, and raises TimeoutError."""

InviteServiceFactory: TypeAlias = Callable[[JoinHandler, Callable[[], Identity]], InviteService]
"""Makes the port from what a running node has; the second one says who belongs to the cluster."""


def invite_handler(
    service: InviteService, refused: Callable[[str, str], None]
) -> Callable[[socket.socket, InvitedJoinRequest], None]:
    """Takes connections of newcomers over, each for a thread of its own; `refused` is told who is refused, and why."""

    def handle(stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        try:
            service.handle(stream, newcomer)
        except ClusterError as error:
            refused(remote_address(stream), as_text(str(error)))  # anybody may come, and say anything
            raise

    return WorkerThreads("newcomer", handle).take
