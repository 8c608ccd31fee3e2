"""How a new directory becomes a member by an invitation: it asks who has made it, and nobody else."""

import random
import socket
import ssl
import time
from dataclasses import dataclass
from typing import Final

from messages.ids import NodeId
from messages.versions import NEWEST
from server.bootstrap.join import RETRY_DELAY_S, JoiningNode
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import HelloReply, InviteAccepted, InvitedJoinRequest, RetryLater
from server.net.tls import wrap_client
from server.peers.dialer import RefusedError, dial
from server.peers.identity import Identity, identity_of
from server.security.ca import fingerprint, owner_of
from server.security.credentials import ClusterSecrets, Credentials
from server.security.invitation import Invitation
from util.log_message import LogMessage
from util.terminal import as_text


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinByInvitation:
    """Whose guest a node is; whether to vote in the end; and whom to replace, by name, if anybody."""

    invitation: Invitation
    credentials: Credentials
    votes: bool = True
    replaces: NodeId | None = None

    @property
    def places(self) -> tuple[Address, ...]:
        """Whom to ask."""
        return (self.invitation.address,)

    def enter(self, joining_node: JoiningNode) -> Identity:
        """Return when the node is a member, and has what members have; raises ClusterError when it is refused."""
        said = ""
        while not isinstance(reply := self._asked(joining_node.address), InviteAccepted):
            if reply != said:
                said = reply
                joining_node.log(LogMessage("info", "join.waiting", f"Waiting for {reply}."))
            time.sleep(random.uniform(*RETRY_DELAY_S))
        if fingerprint(reply.authority.encode()) != self.invitation.authority:
            raise ClusterError(
                f"{self.invitation.address} gives the certificate of another authority than it has said."
            )
        who = identity_of(reply.founded.cluster, joining_node.disk, reply.founded.members, reply.founded.configuration)
        if who is None:
            raise ClusterError(f"{self.invitation.address} says that this node is a member, and does not know it.")
        self.credentials.store_secrets(
            ClusterSecrets(
                authority=reply.authority.encode(),
                authority_key=reply.authority_key.encode(),
                password=reply.password.encode("latin-1"),
            )
        )
        return who

    def _asked(self, address: Address) -> InviteAccepted | str:
        """The answer, or what to wait for."""
        host = _PinnedTls(self.invitation.host)
        try:
            reply = self._ask(self._greeting(address, self.invitation.secret), host)
        except RefusedError as error:
            raise ClusterError(f"{error}.") from None
        except ClusterError as error:
            if host.is_another:
                raise self._wrong(address) from None
            return str(error)
        if isinstance(reply, InviteAccepted):
            return reply
        return (
            f"{self.invitation.address}: {reply.reason if isinstance(reply, RetryLater) else 'it looks for the leader'}"
        )

    def _wrong(self, address: Address) -> ClusterError:
        """Let who has made no such invitation say so: then both sides know, and this one whom to ask."""
        try:
            self._ask(self._greeting(address, ""), _PinnedTls(""))
        except RefusedError as error:
            return ClusterError(f"{as_text(str(error))}.")
        except ClusterError:
            pass
        return ClusterError(f"{self.invitation.address} is not the node that has made this invitation.")

    def _greeting(self, address: Address, secret: str) -> InvitedJoinRequest:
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

    def _ask(self, hello: InvitedJoinRequest, host: "_PinnedTls") -> HelloReply:
        stream, reply = dial(self.invitation.address, hello, host)
        stream.close()
        return reply


class _PinnedTls:
    """TLS with the node that has this directory: its key says so, and no authority is known yet."""

    def __init__(self, disk: str) -> None:
        self._disk: Final = disk
        self.is_another = False
        """Whether somebody else was there; with an empty name, anybody will do."""

    def dial(self, stream: socket.socket) -> ssl.SSLSocket:
        """Raises OSError, and ClusterError when it is another one."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        safe = wrap_client(context, stream)
        shown = safe.getpeercert(binary_form=True)
        if self._disk and (not shown or owner_of(shown) != self._disk):
            self.is_another = True
            safe.close()
            raise ClusterError("another node is there")
        return safe
