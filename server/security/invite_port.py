"""The port through which a node invites others, and lets them join."""

import socket
from collections.abc import Callable
from typing import Protocol, TypeAlias

from server.net.errors import ClusterError
from server.net.hello import Joiner, Newcomer, Reply
from server.net.streams import peer
from server.net.worker_threads import Visitors
from server.peers.identity import Identity
from util.terminal import as_text


class Guests(Protocol):
    """Where the cluster makes certificates itself, this is `server.security.invite_server`."""

    def invite(self) -> object:
        """A new invitation, as text; on the core's thread. Raises ClusterError."""

    def attend(self, stream: socket.socket, newcomer: Newcomer) -> None:
        """Answer somebody who says that he was invited; on another thread. Raises ClusterError for a refusal."""

    def leave(self) -> None:
        """This node belongs to its cluster no more."""


class NoGuests:
    """Where nodes have the files of somebody else's authority, or none."""

    def invite(self) -> object:
        """Nobody can be."""
        raise ClusterError("only a cluster that was begun with --secure makes certificates for new machines")

    def attend(self, stream: socket.socket, newcomer: Newcomer) -> None:
        """Likewise."""
        del stream
        raise ClusterError(f"{newcomer.address} was invited by another cluster; this one invites nobody")

    def leave(self) -> None:
        """There is nothing to forget."""


Join: TypeAlias = Callable[[Joiner], Reply]
"""Has this node ask for a newcomer (`MembershipAdmin.join`); may take a while, and raises TimeoutError."""

Hosts: TypeAlias = Callable[[Join, Callable[[], Identity]], Guests]
"""Makes the port from what a running node has; the second one says who belongs to the cluster."""


def welcoming(guests: Guests, refused: Callable[[str, str], None]) -> Callable[[socket.socket, Newcomer], None]:
    """Takes connections of newcomers over, each for a thread of its own; `refused` is told who is refused, and why."""

    def attend(stream: socket.socket, newcomer: Newcomer) -> None:
        try:
            guests.attend(stream, newcomer)
        except ClusterError as error:
            refused(peer(stream), as_text(str(error)))  # anybody may come, and say anything
            raise

    return Visitors("newcomer", attend).take
