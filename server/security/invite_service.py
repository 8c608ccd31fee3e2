"""The interface through which a running node issues invitations and admits invited nodes."""

import socket
from collections.abc import Callable
from typing import Protocol, TypeAlias

from protocol.net.errors import ClusterError
from protocol.net.hello import HelloReply, InvitedJoinRequest, JoinRequest
from protocol.net.sockets import remote_address
from server.net.worker_threads import WorkerThreads
from server.peers.identity import Identity
from util.terminal import as_text


class InviteService(Protocol):
    """Issues and redeems invitations. In a cluster with its own CA, `InviteServer` implements it."""

    def invite(self) -> object:
        """Issue an invitation, whose `str` is the token. Called on the core thread; raises ClusterError."""

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        """Reply to the join request of an invited node, on a worker thread; raises ClusterError to refuse it."""

    def leave(self) -> None:
        """Discard the cluster's secrets, because this node has been removed from the cluster."""


JoinHandler: TypeAlias = Callable[[JoinRequest], HelloReply]
"""Callback that submits a join request through this node (`MembershipAdmin.join`). May block or raise TimeoutError."""

InviteServiceFactory: TypeAlias = Callable[[JoinHandler, Callable[[], Identity]], InviteService]
"""A function that builds the `InviteService` from a running node's join handler and a getter of its identity."""


class NoInviteService:
    """The `InviteService` of a cluster with an external CA or without TLS: it refuses every request."""

    def invite(self) -> object:
        """Raise ClusterError, since this node cannot issue certificates."""
        raise ClusterError("only a cluster that was created with --secure issues certificates for new machines")

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        """Raise ClusterError, since the invitation must come from another cluster."""
        del stream
        raise ClusterError(f"{newcomer.address} has an invitation from another cluster; this one issues none")

    def leave(self) -> None:
        """Do nothing, since this node has no cluster secrets."""


def invite_handler(
    service: InviteService, refused: Callable[[str, str], None]
) -> Callable[[socket.socket, InvitedJoinRequest], None]:
    """Return a callback that serves each invited node on a worker thread, and reports refusals to `refused`."""

    def handle(stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        try:
            service.handle(stream, newcomer)
        except ClusterError as error:
            refused(remote_address(stream), as_text(str(error)))  # the text may quote untrusted input
            raise

    return WorkerThreads("newcomer", handle).take
