"""The identity of a cluster as its nodes report it, and the rule by which a client keeps to one cluster.

The proxy and `connect` remember the ID of the first cluster that they reach.

- At the start, the addresses belong to different clusters: they use none of them, and report the conflict.
- At the start, only one address replies: they use its cluster.
- Later, an address belongs to an unrelated cluster: they skip it. To use that cluster, restart the proxy or call
  `connect` again.
- Later, an address belongs to a copy of their cluster: they switch to the copy once all other addresses have failed,
  and never switch back.
- Before that switch, they compare all their addresses. While these belong to several copies that serve, they use none,
  and report the conflict. Otherwise two clients could choose different copies, and both get the same lock.
- They have seen that copy serve while their cluster still did: they never switch to it, as it lacks their writes. To
  use it, restart the proxy or call `connect` again.

A *copy* is a cluster that `restore` or `recover` made from theirs. If theirs is itself a copy, another copy of the same
original counts too.
"""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from client_failover.frames import text_of

ASK_IDENTITY: Final = ["SESSION", "CLUSTER"]
ASK_INFO: Final = ["INFO", "raft"]
"""The substitute for `ASK_IDENTITY` at a proxy. It needs a permission."""


class ClusterIdentity(NamedTuple):
    """A cluster's ID, and the IDs of the clusters from which it descends by `restore` or `recover`."""

    id: str
    ancestors: tuple[str, ...] = ()

    def is_related_to(self, other: ClusterIdentity) -> bool:
        """Return True if the two clusters have a common origin."""
        return not {self.id, *self.ancestors}.isdisjoint((other.id, *other.ancestors))


class Sighting(NamedTuple):
    """The cluster of the node at an address, and whether that node has a majority."""

    cluster: ClusterIdentity
    serves: bool


def identity_in(reply: bytes) -> ClusterIdentity | None:
    """Parse the reply to `ASK_IDENTITY`; return None if it names no cluster."""
    ids = text_of(reply).split() if reply[:1] == b"$" else []
    return ClusterIdentity(ids[0], tuple(ids[1:])) if ids else None


def parse_info(reply: object) -> dict[str, str]:
    """Return the fields in the text of `INFO`; none if the reply is no text."""
    lines = re.split(r"\r?\n", reply) if isinstance(reply, str) else []  # a name may hold other line breaks
    return dict(line.split(":", 1) for line in lines if ":" in line)


def identity_in_info(reply: bytes) -> ClusterIdentity | None:
    """Parse the reply to `ASK_INFO`; return None if it names no cluster."""
    fields = parse_info(reply.decode("latin-1"))
    ancestors = tuple(filter(None, fields.get("ancestors", "").split(",")))
    return ClusterIdentity(fields["cluster"], ancestors) if fields.get("cluster") else None


class KnownCluster:
    """The cluster that a client uses: the first that it saw, or one that has replaced it since.

    Only a cluster with a common origin can replace it, such as a restore of its backup, or a second restore of the
    backup that it came from. An ancestor cannot, nor a cluster that was replaced before: those were abandoned.
    """

    def __init__(self, on_replaced: Callable[[str], None] = lambda _: None) -> None:
        self.id = ""
        """The cluster's ID; empty until the first one is adopted."""
        self._on_replaced: Final = on_replaced
        self._ancestors: frozenset[str] = frozenset()
        self._replaced: tuple[str, ...] = ()
        self.replacements = 0
        """The number of times that the cluster was replaced."""

    @property
    def change(self) -> str:
        """The description of the latest replacement."""
        return (
            f"cluster {self._replaced[-1][:8]} was replaced by cluster {self.id[:8]} through a restore or a recovery, "
            "so the data may have gone back"
        )

    def objection(self, other: ClusterIdentity) -> str:
        """Return the reason why a node of the cluster `other` must never be used; empty if there is none."""
        if self.id in {"", other.id}:
            return ""
        former = {*self._ancestors, *self._replaced}
        if other.id in former:
            return f"it belongs to cluster {other.id[:8]}, which was replaced by cluster {self.id[:8]}"
        if {self.id, *former}.isdisjoint(other.ancestors):
            return f"it belongs to cluster {other.id[:8]}, not to cluster {self.id[:8]}"
        return ""

    def adopt(self, other: ClusterIdentity) -> None:
        """Use a cluster to which there is no objection."""
        self._ancestors |= frozenset(other.ancestors)
        previous, self.id = self.id, other.id
        if previous not in {"", other.id}:
            self._replaced += (previous,)
            self.replacements += 1
            self._on_replaced(f"The {self.change}.")
