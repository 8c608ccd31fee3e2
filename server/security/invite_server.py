"""How a member lets those join whom it has invited.

It speaks for them to the leader, which takes the word of members alone, and gives them what all members have.
"""

import contextlib
import socket
import time
from collections.abc import Callable
from typing import Final

from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import (
    ClusterInfo,
    HelloReply,
    InviteAccepted,
    InvitedJoinRequest,
    JoinRequest,
    RetryLater,
    encode_hello,
    protocol_mismatch,
)
from server.net.tls import Tls
from server.peers.dialer import RefusedError, dial
from server.peers.identity import Identity
from server.security.ca import verify_proof
from server.security.credentials import Credentials
from server.security.invitation import Invitation, IssuedInvitations
from server.security.invite_service import JoinHandler

CLOCK_SKEW_MAX_S: Final = 300
"""By more, and certificates would seem to have expired, or not to be valid yet."""


class InviteServer:
    """`join` has this node ask for a newcomer, and `identity` says who belongs to the cluster."""

    def __init__(
        self, address: Address, credentials: Credentials, tls: Tls, join: JoinHandler, identity: Callable[[], Identity]
    ) -> None:
        self._address: Final = address
        self._credentials: Final = credentials
        self._tls: Final = tls
        self._join: Final = join
        self._identity: Final = identity
        self._invitations: Final = IssuedInvitations()
        self._me: Final = credentials.disk

    def invite(self) -> Invitation:
        """A new one."""
        return Invitation(
            address=self._address,
            authority=self._credentials.fingerprint,
            host=self._me,
            secret=self._invitations.make(),
        )

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        """Answer somebody who says that he was invited; raises ClusterError for a refusal."""
        stream.sendall(encode_hello(self._reply(newcomer)))

    def leave(self) -> None:
        """Keep nothing with which others could be deceived, if the disk allows that: the node ends all the same."""
        with contextlib.suppress(ClusterError):
            self._credentials.discard_secrets()

    def _reply(self, newcomer: InvitedJoinRequest) -> HelloReply:
        if wrong := protocol_mismatch(newcomer.protocol, newcomer.address, str(self._address)):
            raise ClusterError(wrong)
        self._check_host(newcomer.host)
        self._check_clock(newcomer)
        guest = verify_proof(newcomer.proof)
        self._invitations.use(newcomer.secret, guest)
        joiner = JoinRequest(
            disk=guest,
            address=newcomer.address,
            votes=newcomer.votes,
            replaces=newcomer.replaces,
            knows=newcomer.knows,
        )
        reply = self._joined(joiner)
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
        """Whoever comes to the wrong one hears where the right one is."""
        if host == self._me:
            return
        who = self._identity()
        maker = next((node for node, disk in who.disks.items() if disk == host), None)
        if maker is None:
            raise ClusterError(f"the invitation was made by no member of the cluster of {self._address}")
        raise ClusterError(f"the invitation was made by node {maker}: only {who.members[maker]} takes it")

    def _check_clock(self, newcomer: InvitedJoinRequest) -> None:
        ahead_s = newcomer.unix_s - time.time()
        if abs(ahead_s) > CLOCK_SKEW_MAX_S:
            differs = f"{_format_duration(abs(ahead_s))} {'ahead of' if ahead_s > 0 else 'behind'}"
            raise ClusterError(f"the clock of {newcomer.address} is {differs} that of {self._address}; set both right")

    def _joined(self, joiner: JoinRequest) -> HelloReply:
        """What the leader says; who is asked for a newcomer is asked by a member, and trusts that."""
        try:
            reply = self._join(joiner)
        except TimeoutError as error:
            return RetryLater(reason=str(error))
        if not isinstance(reply, RetryLater) or not reply.leader:
            return reply
        try:
            stream, reply = dial(Address.parse(reply.leader), joiner, self._tls)
        except RefusedError as error:
            raise ClusterError(str(error)) from None
        except ClusterError as error:
            return RetryLater(reason=str(error))
        stream.close()
        return RetryLater(reason=reply.reason) if isinstance(reply, RetryLater) else reply


def _format_duration(seconds: float) -> str:
    """For people, who look for the wrong year, day, hour or minute."""
    for unit, length in (("days", 86_400), ("hours", 3600)):
        if seconds >= 2 * length:
            return f"{seconds / length:.0f} {unit}"
    return f"{seconds / 60:.0f} minutes"
