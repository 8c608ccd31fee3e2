"""The interface through which connections get information about their node and manage the cluster."""

from collections.abc import Mapping, Set
from typing import NamedTuple, Protocol

from messages.ids import NodeId
from util.latin1 import Latin1


class SocketState(NamedTuple):
    """A client's socket and its buffers. `input_bytes` were received since the last reply; the output is unsent."""

    fd: int = -1
    input_bytes: int = 0
    output_chunks: int = 0
    output_bytes: int = 0
    events: str = "r"
    """`r` if the node reads from the socket, and `w` if it waits to write."""


class NodeReadings(Protocol):
    """The node's state, for replies to clients and for logs.

    The trail does not record these results, so what the gateway decides by must arrive in a message instead.
    A `str` in a result is text, and must be converted for a reply.
    """

    def info(self, wanted: Set[str], /) -> Mapping[str, Mapping[str, object]]:
        """Return the fields for INFO, by section (`server`, `memory`, `keyspace`, ... in lower case) and name.

        `wanted` has the command's arguments, or `default`. Sections that these do not ask for may be missing.
        """

    def config(self) -> Mapping[str, str]:
        """Return the settings for CONFIG GET, with Redis' names and units."""

    def ancestors(self) -> list[str]:
        """Return the IDs of the clusters from which this one descends by `restore` or `recover`, oldest first."""

    def memory_stats(self) -> Mapping[str, int]:
        """Return the fields for MEMORY STATS."""

    def socket(self, connection: int) -> SocketState:
        """Return the state of a client's socket, for CLIENT LIST."""

    def unix_time(self) -> float:
        """Return the node's wall-clock time in seconds, for the timestamps in diagnostics."""

    def missing(self) -> Latin1:
        """Return a text that names the unreachable nodes if they prevent a majority; otherwise an empty string."""

    def is_down(self, node: NodeId) -> bool:
        """Return True if this node has a majority that does not reach the member `node`, so its clients should move."""


class NodePort(NodeReadings, Protocol):
    """A connection's interface to its node: the readings, and the calls that have an effect."""

    def reset_stats(self) -> None:
        """Restart the counters among the fields for INFO."""

    def manage(self, words: tuple[str, ...]) -> str:
        """Run a cluster administration request and return its outcome as JSON; `words` are the arguments after RAFT."""

    def export_to(self, connection: int, user: str) -> None:
        """Send an RDB file to a client once the gateway has released it, and log the outcome."""

    def log(self, message: str) -> None:
        """Write a line to the operator's log."""

    def report_bug(self, error: Exception) -> None:
        """Log an unexpected exception that has changed no state, and so costs only one client its reply."""


class StubNode:
    """A `NodePort` that has no information, for tests and the fuzzer."""

    def info(self, _wanted: Set[str], /) -> Mapping[str, Mapping[str, object]]:
        """Return no INFO fields."""
        return {}

    def config(self) -> Mapping[str, str]:
        """Return no settings."""
        return {}

    def ancestors(self) -> list[str]:
        """Return no ancestors."""
        return []

    def memory_stats(self) -> Mapping[str, int]:
        """Return no fields."""
        return {}

    def reset_stats(self) -> None:
        """Do nothing: there are no counters."""

    def socket(self, connection: int) -> SocketState:
        """Return the state of a connection without a socket."""
        del connection
        return SocketState()

    def unix_time(self) -> float:
        """Return 0: there is no clock."""
        return 0.0

    def missing(self) -> Latin1:
        """Report no unreachable nodes."""
        return Latin1("")

    def is_down(self, node: NodeId) -> bool:
        """Report every member as reachable."""
        del node
        return False

    def manage(self, words: tuple[str, ...]) -> str:
        """Ignore the administration request, and return an empty JSON object."""
        del words
        return "{}"

    def export_to(self, connection: int, user: str) -> None:
        """Do nothing: there is no data directory."""

    def log(self, message: str) -> None:
        """Do nothing: there is no log."""

    def report_bug(self, error: Exception) -> None:
        """Raise the exception, so that a test or the fuzzer fails."""
        raise error
