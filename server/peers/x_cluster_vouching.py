"""Who is a member, though this node has not heard of it yet: the members that it knows say so.

Where nodes are known by their keys, a newer node could be anybody whose certificate is in order, such as a machine that
was removed and still has the authority's key. So whoever is not known here is asked about, and let in when he comes
again. That takes a moment after each joining, and is needed by a node that was away while others joined.
"""

import threading
from collections.abc import Callable, Iterator
from typing import Final, Literal, TypeAlias

from messages.ids import NodeId
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import Founded
from server.peers.member_registry import Register

Word: TypeAlias = Literal["member", "stranger", "unclear"]
"""`unclear`: others are being asked."""

STRANGERS_MAX: Final = 100


class Vouching:
    """`ask` asks a member who belongs to the cluster, and may take a while; raises ClusterError.

    All but the asking is for any thread, and answers at once.
    """

    def __init__(self, register: Register, ask: Callable[[Address], Founded]) -> None:
        self._register: Final = register
        self._ask: Final = ask
        self._named: dict[str, NodeId] = {}
        """By the name of his directory, whom others have named."""
        self._strangers: Final[dict[str, None]] = {}
        """Whom nobody knew who was asked last."""
        self._asking: Final = threading.Lock()

    def trusts(self, disk: str) -> bool:
        """Whether that directory is known to be a member's."""
        identity = self._register.identity
        if disk in identity.disks.values():
            return True
        node = self._named.get(disk)
        return node is not None and not identity.has_removed(node)

    def word_for(self, disk: str) -> Word:
        """The same; who is not known is asked about, for the next time."""
        if self.trusts(disk):
            return "member"
        if self._asking.acquire(blocking=False):
            threading.Thread(target=self._ask_about, args=(disk,), name="vouching", daemon=True).start()
        return "stranger" if disk in self._strangers else "unclear"

    def _ask_about(self, disk: str) -> None:
        """All are asked, for one who is behind himself knows no more."""
        try:
            said, is_alone = [*self._said()], len(self._register.identity.members) == 1
            self._named = {member.disk: NodeId(member.node) for founded in said for member in founded.members}
            self._strangers.pop(disk, None)
            if (said or is_alone) and not self.trusts(disk):
                self._strangers[disk] = None
                if len(self._strangers) > STRANGERS_MAX:
                    del self._strangers[next(iter(self._strangers))]
        finally:
            self._asking.release()

    def _said(self) -> Iterator[Founded]:
        identity = self._register.identity
        for node, address in identity.members.items():
            if node != identity.node:
                try:
                    founded = self._ask(address)
                except ClusterError:
                    continue
                if founded.cluster == identity.cluster:
                    yield founded
