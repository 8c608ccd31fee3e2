"""The new node's side of a join by invitation. It contacts only the member that issued the invitation."""

import random
import socket
import ssl
import time
from dataclasses import dataclass
from typing import Final

from messages.ids import NodeId
from messages.versions import NEWEST
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import InviteAccepted, InvitedJoinRequest, RetryLater
from protocol.net.invitation import Invitation
from protocol.net.tls import wrap_client
from server.bootstrap.join import RETRY_DELAY_S, JoiningNode
from server.peers.dialer import RefusedError, ask
from server.peers.identity import Identity, identity_of
from server.security.ca import fingerprint, owner_of
from server.security.credentials import ClusterSecrets, Credentials
from util.log_message import LogMessage
from util.terminal import as_text


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinByInvitation:
    """The `JoinMethod` for an invitation: joins through its issuer, and stores the cluster's secrets in `credentials`.

    With `votes`, the node becomes a voter once it has caught up. `replaces` is the id of a member that it replaces.
    """

    invitation: Invitation
    credentials: Credentials
    votes: bool = True
    replaces: NodeId | None = None

    @property
    def places(self) -> tuple[HostPort, ...]:
        """The address of the member that issued the invitation, the only one to contact."""
        return (self.invitation.address,)

    def enter(self, joining_node: JoiningNode) -> Identity:
        """Block until the node is a member and has stored the cluster's secrets; raises ClusterError if refused."""
        logged = ""
        while not isinstance(reply := self._try_join(joining_node.address), InviteAccepted):
            if reply != logged:
                logged = reply
                joining_node.log(LogMessage("info", "join.waiting", f"Waiting for {reply}."))
            time.sleep(random.uniform(*RETRY_DELAY_S))
            joining_node.check_directory()
        joining_node.check_directory()
        if fingerprint(reply.authority.encode()) != self.invitation.authority:
            raise ClusterError(f"{self.invitation.address} sent a CA certificate that does not match the invitation.")
        identity = identity_of(
            reply.founded.cluster, joining_node.disk, reply.founded.members, reply.founded.configuration
        )
        if identity is None:
            raise ClusterError(
                f"{self.invitation.address} accepted this node, but its member list does not include it."
            )
        self.credentials.store_secrets(
            ClusterSecrets(
                authority=reply.authority.encode(),
                authority_key=reply.authority_key.encode(),
                password=reply.password.encode("latin-1"),
            )
        )
        return identity

    def _try_join(self, address: HostPort) -> InviteAccepted | str:
        """Send the join request once; returns the acceptance, or a text with the reason to retry."""
        host = _PinnedTls(self.invitation.host)
        try:
            reply = ask(self.invitation.address, self._request(address, self.invitation.secret), host)
        except RefusedError as error:
            raise ClusterError(f"{error}.") from None
        except ClusterError as error:
            if host.is_mismatch:
                raise self._wrong_node_error(address) from None
            return str(error)
        if isinstance(reply, InviteAccepted):
            return reply
        reason = reply.reason if isinstance(reply, RetryLater) else "the leader is not known yet"
        return f"{self.invitation.address}: {reason}"

    def _wrong_node_error(self, address: HostPort) -> ClusterError:
        """Build the error for the case that the node at the invitation's address did not issue the invitation.

        The join request is first resent without the secret, so that the other node logs the refusal too, and can name
        the issuer.
        """
        try:
            ask(self.invitation.address, self._request(address, ""), _PinnedTls(""))
        except RefusedError as error:
            return ClusterError(f"{as_text(str(error))}.")
        except ClusterError:
            pass
        return ClusterError(f"{self.invitation.address} is not the node that issued this invitation.")

    def _request(self, address: HostPort, secret: str) -> InvitedJoinRequest:
        return InvitedJoinRequest(
            host=self.invitation.host,
            secret=secret,
            proof=self.credentials.proof,
            unix_s=int(time.time()),
            address=str(address),
            votes=self.votes,
            replaces=self.replaces,
            knows=NEWEST,
        )


class _PinnedTls:
    """A TLS client that pins the server's key to a disk id, because an invited node has no CA certificate yet."""

    def __init__(self, disk: str) -> None:
        self._disk: Final = disk
        self.is_mismatch = False
        """True if the server presented another key. With an empty disk id, any key is accepted."""

    def dial(self, stream: socket.socket) -> ssl.SSLSocket:
        """Perform the TLS handshake; raises OSError, or ClusterError if the server's key does not match the disk id."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        secured = wrap_client(context, stream)
        shown = secured.getpeercert(binary_form=True)
        if self._disk and (not shown or owner_of(shown) != self._disk):
            self.is_mismatch = True
            secured.close()
            raise ClusterError("the server's key does not match the invitation")
        return secured
