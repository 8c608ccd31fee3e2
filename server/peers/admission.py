"""Whether another node is who it says, and belongs here: asked by who dials and by who is dialled.

Who is a member, though this node has not heard of it yet: the members that it knows say so.

Where nodes are known by their keys, a newer node could be anybody whose certificate is in order, such as a machine that
was removed and still has the authority's key. So whoever is not known here is asked about, and let in when he comes
again. That takes a moment after each joining, and is needed by a node that was away while others joined.
"""

import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Final, Literal, TypeAlias

from messages.ids import NodeId
from messages.members import outdated, version_of
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import (
    MEMBERS,
    BackupRequest,
    BootstrapRequest,
    ClusterInfo,
    Hello,
    HelloReply,
    InvitedJoinRequest,
    JoinRequest,
    LinkRequest,
    PeerInfo,
    Refusal,
    RetryLater,
    Welcome,
    protocol_mismatch,
)
from server.peers.identity import Identity, member_infos
from server.peers.member_registry import MemberRegistry

Membership: TypeAlias = Literal["member", "stranger", "unclear"]
"""`unclear`: others are being asked."""

NON_MEMBERS_MAX: Final = 100


class MembershipVerifier:
    """`ask` asks a member who belongs to the cluster, and may take a while; raises ClusterError.

    All but the asking is for any thread, and answers at once.
    """

    def __init__(self, registry: MemberRegistry, ask: Callable[[Address], ClusterInfo]) -> None:
        self._registry: Final = registry
        self._ask: Final = ask
        self._named: dict[str, NodeId] = {}
        """By the name of his directory, whom others have named."""
        self._strangers: Final[dict[str, None]] = {}
        """Whom nobody knew who was asked last."""
        self._asking: Final = threading.Lock()

    def trusts(self, disk: str) -> bool:
        """Whether that directory is known to be a member's."""
        identity = self._registry.identity
        if disk in identity.disks.values():
            return True
        node = self._named.get(disk)
        return node is not None and not identity.has_removed(node)

    def membership_of(self, disk: str) -> Membership:
        """The same; who is not known is asked about, for the next time."""
        if self.trusts(disk):
            return "member"
        if self._asking.acquire(blocking=False):
            threading.Thread(target=self._ask_about, args=(disk,), name="vouching", daemon=True).start()
        return "stranger" if disk in self._strangers else "unclear"

    def _ask_about(self, disk: str) -> None:
        """All are asked, for one who is behind himself knows no more."""
        try:
            said, is_alone = [*self._said()], len(self._registry.identity.members) == 1
            self._named = {member.disk: NodeId(member.node) for founded in said for member in founded.members}
            self._strangers.pop(disk, None)
            if (said or is_alone) and not self.trusts(disk):
                self._strangers[disk] = None
                if len(self._strangers) > NON_MEMBERS_MAX:
                    del self._strangers[next(iter(self._strangers))]
        finally:
            self._asking.release()

    def _said(self) -> Iterator[ClusterInfo]:
        identity = self._registry.identity
        for node, address in identity.members.items():
            if node != identity.node:
                try:
                    founded = self._ask(address)
                except ClusterError:
                    continue
                if founded.cluster == identity.cluster:
                    yield founded


def refuse_join(joiner: JoinRequest) -> HelloReply:
    """Where nobody can join."""
    return Refusal(reason=f"{joiner.address} cannot join here")


class Admission:
    """Who this node is, and what it objects to in others. Each objection names both sides: both of them read it.

    `join` answers who wants to be a member; `others` says where those are that are linked to this node. Where nodes are
    known by their keys, `membership_of` says whether the directory with a name like that is a member's.
    """

    def __init__(
        self,
        registry: MemberRegistry,
        me: PeerInfo,
        join: Callable[[JoinRequest], HelloReply] = refuse_join,
        others: Callable[[], Mapping[NodeId, str]] = dict,
        membership_of: Callable[[str], Membership] = lambda _: "member",
    ) -> None:
        self.me: Final = me
        self._registry: Final = registry
        self._join: Final = join
        self._others: Final = others
        self._membership_of: Final = membership_of

    def reply(self, hello: Hello, owner: str | None = None) -> HelloReply:
        """Let in who belongs here, and tell who wants to found a cluster of the one that there is.

        `owner` is whose key was shown, where nodes are known by their keys.
        """
        if isinstance(hello, BackupRequest | InvitedJoinRequest):
            raise ClusterError("this cannot be had here")
        if isinstance(hello, LinkRequest):
            return self._linked(hello.sender, owner)
        if self._is_unclear(hello.address, owner):
            return RetryLater(reason=self._asks_about(hello.address))
        if isinstance(hello, BootstrapRequest):
            return self.cluster_info()
        if wrong := protocol_mismatch(hello.protocol, hello.address, self.me.address):
            raise ClusterError(wrong)
        if (removed := self._registry.identity.removed.get(hello.disk)) is not None:
            return Refusal(reason=f"node {removed} was removed; to join again, start with a new directory")
        Address.parse(hello.address)  # all members read it in the log, and none could go on with what is no address
        return self._join(hello)

    def _linked(self, sender: PeerInfo, owner: str | None) -> HelloReply:
        if self.has_removed(sender):
            return Refusal(reason=f"node {sender.node} was removed from this cluster", is_final=True)
        if objection := self.objection(sender, owner):
            raise ClusterError(objection)
        if self._is_unclear(sender.address, owner):
            return Refusal(reason=self._asks_about(sender.address))
        return Welcome(sender=self.me, others=dict(self._others()))

    def _is_unclear(self, address: str, owner: str | None) -> bool:
        """Whether others are asked who that is: most often it has just joined, and comes again in a moment.

        Raises ClusterError when it is no member.
        """
        word = "member" if owner is None else self._membership_of(owner)
        if word == "stranger":
            raise ClusterError(
                f"{address} shows the key of no member; `typed-raft invite {self.me.address}` says how to join"
            )
        return word == "unclear"

    def _asks_about(self, address: str) -> str:
        return f"{self.me.address} asks the others whether {address} is a member"

    def cluster_info(self) -> ClusterInfo:
        """Who belongs to this cluster."""
        who = self._registry.identity
        return ClusterInfo(cluster=self.me.cluster, members=member_infos(who), configuration=who.configuration)

    def has_removed(self, other: PeerInfo) -> bool:
        """Whether `other` was a member once, and is no more."""
        return other.cluster == self.me.cluster and self._registry.identity.has_removed(NodeId(other.node))

    def is_obsolete(self, other: PeerInfo) -> bool:
        """Whether the cluster has gone on without `other`, or to a version of the data that it does not know."""
        return self.has_removed(other) or self._outdated(other) is not None

    def _outdated(self, other: PeerInfo) -> str | None:
        return outdated(other.address, other.knows, version_of(self._registry.identity.last_configuration))

    def objection(self, other: PeerInfo, owner: str | None = None) -> str | None:
        """What is wrong with `other`, who has shown the key of `owner`; None when nothing is."""
        me, who = self.me, self._registry.identity
        if wrong := protocol_mismatch(other.protocol, other.address, me.address):
            return wrong
        if other.cluster != me.cluster:
            return (
                f"{other.address} belongs to cluster {other.cluster[:8]} and {me.address} to {me.cluster[:8]}; "
                "start one of them with a directory of the other's cluster, or with a new one, to join it"
            )
        if who.configuration is not None and MEMBERS not in other.features:
            return f"{other.address} runs release {other.release}, which knows nothing of members that come; update it"
        if wrong := self._outdated(other):
            return wrong
        if other.node == me.node and other.disk == me.disk and other.process != me.process:
            return duplicate_node_reason(other, me.address)
        return _identity_mismatch(other, who, owner)


def _identity_mismatch(other: PeerInfo, who: Identity, owner: str | None) -> str | None:
    """What is wrong with the name that a node of this cluster gives; it may be newer than all that is known here."""
    if owner not in {None, other.disk}:
        return f"{other.address} shows the key of another directory than that of node {other.node}"
    if other.node not in who.disks:
        if MEMBERS in other.features and int(other.node, 16) >= who.last_configuration.next:
            return None
        return f"{other.address} says that it is node {other.node}, and this cluster has none of that name"
    if other.disk != who.disks[NodeId(other.node)]:
        return (
            f"{other.address} says that it is node {other.node}, but its directory is not that node's; "
            f"start it with the directory that it had"
        )
    return None


def duplicate_node_reason(other: PeerInfo, address: str) -> str:
    """Two processes have the same directory, or copies of it."""
    return (
        f"{other.address} and {address} both run as node {other.node}, so one has a copy of the other's directory; "
        f"stop the one that was copied later, and remove its directory"
    )
