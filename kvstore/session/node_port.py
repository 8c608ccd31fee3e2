"""The interface through which sessions get information about their node and manage the cluster."""

from collections.abc import Iterable, Mapping
from typing import Protocol


class NodePort(Protocol):
    """A session's interface to its node. All methods return immediately, from local state."""

    def info(self) -> Mapping[str, Mapping[str, object]]:
        """Return the fields for INFO, by section (`server`, `memory`, `keyspace`, ... in lower case) and name."""

    def config(self) -> Mapping[str, str]:
        """Return the settings for CONFIG GET, with Redis' names and units."""

    def clients(self) -> Iterable[str]:
        """Return the CLIENT LIST line of each connection to this node."""

    def missing(self) -> str:
        """Return a text that names the unreachable nodes if they prevent a majority; otherwise an empty string."""

    def manage(self, words: tuple[str, ...]) -> str:
        """Run a cluster administration request and return its outcome as JSON; `words` are the arguments after RAFT."""


class StubNode:
    """A `NodePort` that has no information, for tests and replay."""

    def info(self) -> Mapping[str, Mapping[str, object]]:
        """Return no INFO fields."""
        return {}

    def config(self) -> Mapping[str, str]:
        """Return no settings."""
        return {}

    def clients(self) -> Iterable[str]:
        """Return no connections."""
        return ()

    def missing(self) -> str:
        """Report no unreachable nodes."""
        return ""

    def manage(self, words: tuple[str, ...]) -> str:
        """Ignore the administration request, and return an empty JSON object."""
        del words
        return "{}"
