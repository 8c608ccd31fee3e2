"""What only the node knows that a client is connected to."""

from collections.abc import Iterable, Mapping
from typing import Protocol


class NodePort(Protocol):
    """The port through which sessions ask; it answers at once, from what it has."""

    def info(self) -> Mapping[str, Mapping[str, object]]:
        """Facts for INFO, by section (`server`, `memory`, `keyspace`, ... in lower case) and name."""

    def config(self) -> Mapping[str, str]:
        """Settings for CONFIG GET, in Redis' names and units."""

    def clients(self) -> Iterable[str]:
        """`Session.description` of each connection to this node."""

    def missing(self) -> str:
        """Which nodes are not heard, where so many are that nobody can lead; else empty."""

    def manage(self, words: tuple[str, ...]) -> str:
        """What has come of a wish that concerns the cluster's members, as JSON; `words` are those behind RAFT."""


class StubNode:
    """Knows nothing of itself; for tests, and for a start."""

    def info(self) -> Mapping[str, Mapping[str, object]]:
        """Nothing."""
        return {}

    def config(self) -> Mapping[str, str]:
        """Nothing."""
        return {}

    def clients(self) -> Iterable[str]:
        """Nobody."""
        return ()

    def missing(self) -> str:
        """Nobody."""
        return ""

    def manage(self, words: tuple[str, ...]) -> str:
        """There are no members."""
        del words
        return "{}"
