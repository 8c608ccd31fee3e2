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
from server.net.hello import Admitted, Founded, Joiner, Later, Newcomer, Reply, other_protocol, written
from server.net.tls import Tls
from server.peers.dialer import RefusedError, ask
from server.peers.identity import Identity
from server.security.ca import proven
from server.security.credentials import Credentials
from server.security.invitation import Invitation, Invitations
from server.security.invite_port import Join

CLOCKS_DIFFER_S: Final = 300
"""By more, and certificates would seem to have expired, or not to be valid yet."""


class Hosting:
    """`join` has this node ask for a newcomer, and `identity` says who belongs to the cluster."""

    def __init__(
        self, address: Address, credentials: Credentials, tls: Tls, join: Join, identity: Callable[[], Identity]
    ) -> None:
        self._address: Final = address
        self._credentials: Final = credentials
        self._tls: Final = tls
        self._join: Final = join
        self._identity: Final = identity
        self._invitations: Final = Invitations()
        self._me: Final = credentials.disk

    def invite(self) -> Invitation:
        """A new one."""
        return Invitation(
            address=self._address,
            authority=self._credentials.fingerprint,
            host=self._me,
            secret=self._invitations.make(),
        )

    def attend(self, stream: socket.socket, newcomer: Newcomer) -> None:
        """Answer somebody who says that he was invited; raises ClusterError for a refusal."""
        stream.sendall(written(self._reply(newcomer)))

    def leave(self) -> None:
        """Keep nothing with which others could be deceived, if the disk allows that: the node ends all the same."""
        with contextlib.suppress(ClusterError):
            self._credentials.forget()

    def _reply(self, newcomer: Newcomer) -> Reply:
        if wrong := other_protocol(newcomer.protocol, newcomer.address, str(self._address)):
            raise ClusterError(wrong)
        self._check_host(newcomer.host)
        self._check_clock(newcomer)
        guest = proven(newcomer.proof)
        self._invitations.use(newcomer.secret, guest)
        joiner = Joiner(
            disk=guest,
            address=newcomer.address,
            votes=newcomer.votes,
            replaces=newcomer.replaces,
            knows=newcomer.knows,
        )
        reply = self._joined(joiner)
        if not isinstance(reply, Founded):
            return reply
        shared = self._credentials.shared
        return Admitted(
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

    def _check_clock(self, newcomer: Newcomer) -> None:
        ahead_s = newcomer.unix_s - time.time()
        if abs(ahead_s) > CLOCKS_DIFFER_S:
            differs = f"{_described(abs(ahead_s))} {'ahead of' if ahead_s > 0 else 'behind'}"
            raise ClusterError(f"the clock of {newcomer.address} is {differs} that of {self._address}; set both right")

    def _joined(self, joiner: Joiner) -> Reply:
        """What the leader says; who is asked for a newcomer is asked by a member, and trusts that."""
        try:
            reply = self._join(joiner)
        except TimeoutError as error:
            return Later(reason=str(error))
        if not isinstance(reply, Later) or not reply.leader:
            return reply
        try:
            stream, reply = ask(Address.parse(reply.leader), joiner, self._tls)
        except RefusedError as error:
            raise ClusterError(str(error)) from None
        except ClusterError as error:
            return Later(reason=str(error))
        stream.close()
        return Later(reason=reply.reason) if isinstance(reply, Later) else reply


def _described(seconds: float) -> str:
    """For people, who look for the wrong year, day, hour or minute."""
    for unit, length in (("days", 86_400), ("hours", 3600)):
        if seconds >= 2 * length:
            return f"{seconds / length:.0f} {unit}"
    return f"{seconds / 60:.0f} minutes"
