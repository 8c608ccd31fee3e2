"""The issuing member's side of a join by invitation.

The leader accepts join requests from members only, so this member submits the request for the new node. It then sends
that node the cluster's secrets.
"""

import contextlib
import socket
import time
from collections.abc import Callable
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import (
    ClusterInfo,
    HelloReply,
    InviteAccepted,
    InvitedJoinRequest,
    JoinRequest,
    RetryLater,
    encode_hello,
    protocol_mismatch,
    too_old,
)
from protocol.net.invitation import Invitation
from protocol.net.tls import Tls
from server.peers.dialer import RefusedError, ask
from server.peers.identity import Identity
from server.security.ca import verify_proof
from server.security.credentials import Credentials
from server.security.invitation import IssuedInvitations
from server.security.invite_service import JoinHandler

CLOCK_SKEW_MAX_S: Final = 300
"""Maximum clock skew of an invited node, in seconds. With more, certificates could seem expired or not yet valid."""


class InviteServer:
    """The `InviteService` of a cluster with its own CA.

    `join` submits a join request through this node, and `identity` returns the current members.
    """

    def __init__(
        self, address: HostPort, credentials: Credentials, tls: Tls, join: JoinHandler, identity: Callable[[], Identity]
    ) -> None:
        self._address: Final = address
        self._credentials: Final = credentials
        self._tls: Final = tls
        self._join: Final = join
        self._identity: Final = identity
        self._invitations: Final = IssuedInvitations()
        self._me: Final = credentials.disk

    def invite(self) -> Invitation:
        """Issue a single-use invitation, which only this process can redeem."""
        return Invitation(
            address=self._address,
            authority=self._credentials.fingerprint,
            host=self._me,
            secret=self._invitations.make(),
        )

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        """Reply to the join request of an invited node; raises ClusterError to refuse it."""
        stream.sendall(encode_hello(self._reply(newcomer)))

    def leave(self) -> None:
        """Discard the cluster's secrets, so that they cannot be misused. Errors are ignored: the node exits anyway."""
        with contextlib.suppress(ClusterError):
            self._credentials.discard_secrets()

    def _reply(self, newcomer: InvitedJoinRequest) -> HelloReply:
        wrong = protocol_mismatch(newcomer.protocol, newcomer.address, str(self._address))
        if wrong := wrong or too_old(newcomer.address, newcomer.knows):
            raise ClusterError(wrong)
        self._check_host(newcomer.host)
        self._check_clock(newcomer)
        disk = verify_proof(newcomer.proof)
        self._invitations.use(newcomer.secret, disk)
        joiner = JoinRequest(
            disk=disk,
            address=newcomer.address,
            votes=newcomer.votes,
            replaces=newcomer.replaces,
            knows=newcomer.knows,
        )
        reply = self._join_via_leader(joiner)
        if not isinstance(reply, ClusterInfo):
            return reply
        shared = self._credentials.cluster_secrets
        return InviteAccepted(
            founded=reply,
            authority=shared.authority.decode("ascii"),
            authority_key=shared.authority_key.decode("ascii"),
            password=shared.password.decode("latin-1"),
        )

    def _check_host(self, host: str) -> None:
        """Raise ClusterError unless this node issued the invitation; the message names the issuer if it is a member."""
        if host == self._me:
            return
        identity = self._identity()
        issuer = next((node for node, disk in identity.disks.items() if disk == host), None)
        if issuer is None:
            raise ClusterError(f"the invitation was not issued by a member of the cluster of {self._address}")
        raise ClusterError(f"the invitation was issued by node {issuer}: only {identity.members[issuer]} accepts it")

    def _check_clock(self, newcomer: InvitedJoinRequest) -> None:
        ahead_s = newcomer.unix_s - time.time()
        if abs(ahead_s) > CLOCK_SKEW_MAX_S:
            differs = f"{_format_duration(abs(ahead_s))} {'ahead of' if ahead_s > 0 else 'behind'}"
            raise ClusterError(
                f"the clock of {newcomer.address} is {differs} that of {self._address}; synchronize both clocks"
            )

    def _join_via_leader(self, joiner: JoinRequest) -> HelloReply:
        """Submit the join request, forwarding it if another node leads. The leader trusts only members."""
        try:
            reply = self._join(joiner)
        except TimeoutError as error:
            return RetryLater(reason=str(error))
        if not isinstance(reply, RetryLater) or not reply.leader:
            return reply
        try:
            reply = ask(HostPort.parse(reply.leader), joiner, self._tls)
        except RefusedError as error:
            raise ClusterError(str(error)) from None
        except ClusterError as error:
            return RetryLater(reason=str(error))
        return RetryLater(reason=reply.reason) if isinstance(reply, RetryLater) else reply


def _format_duration(seconds: float) -> str:
    """Format a clock difference in days, hours or minutes, to show the operator which part of the time is wrong."""
    for unit, length in (("days", 86_400), ("hours", 3600)):
        if seconds >= 2 * length:
            return f"{seconds / length:.0f} {unit}"
    return f"{seconds / 60:.0f} minutes"
