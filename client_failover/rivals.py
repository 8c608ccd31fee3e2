"""The rule that a client never moves between two copies of a cluster that it has seen serving at the same time.

A copy that begins to serve after the client's cluster has stopped is its successor. A copy that served beside it is a
*rival*: the client's cluster went on to acknowledge writes that the rival lacks, and a move would lose them.
"""

from typing import Final


class Rivals:
    """The IDs of the clusters that were seen serving before the client's own cluster last was. Threads may share it."""

    def __init__(self) -> None:
        self._seen: Final[set[str]] = set()
        self._rivals: frozenset[str] = frozenset()

    def note_serving(self, cluster: str) -> None:
        """Note that a node of this cluster has a majority."""
        self._seen.add(cluster)

    def note_own_serving(self, own: str) -> None:
        """Note that the client's cluster serves, which makes a rival of each other one that was seen so far."""
        self._rivals = frozenset(self._seen) - {own}

    def objection(self, cluster: str, own: str) -> str:
        """Return the reason why a node of `cluster` must never be used; empty if there is none."""
        if cluster not in self._rivals:
            return ""
        return (
            f"it belongs to cluster {cluster[:8]}, a copy that has run beside cluster {own[:8]} and may lack its "
            "writes; to use it, restart the proxy or connect again"
        )
