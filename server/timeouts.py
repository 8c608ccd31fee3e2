"""The effect of `--election-timeout` and `--heartbeat` on the Raft settings, and their comparison between nodes."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from actors.settings import Settings
from protocol.net.errors import ClusterError
from protocol.net.hello import PeerInfo
from util.log_message import LogMessage

ELECTION_TIMEOUTS_MS: Final = (150, 10_000)
"""Minimum and maximum of `--election-timeout`, in milliseconds.

No leader's read lease is longer than the default. After its start, and after hearing from a leader that has not
declared that it uses no lease, a node neither votes nor campaigns for at least the default. That outlasts the lease,
whatever release and options either node was started or restarted with (Raft thesis §6.4.1).
"""

HEARTBEAT_MIN_MS: Final = 10

UNIT_HINT: Final = "A number without a unit is in milliseconds."


def with_timeouts(defaults: Settings, election_timeout_ms: int, heartbeat_ms: int | None) -> Settings:
    """Return `defaults` with this minimum election timeout, and heartbeat interval if given. Raises ClusterError."""
    least, most = ELECTION_TIMEOUTS_MS
    if not least <= election_timeout_ms <= most:
        raise ClusterError(
            f"--election-timeout must be from {least}ms to {most // 1000}s, not {election_timeout_ms}ms. {UNIT_HINT}"
        )
    settings = defaults.with_election_timeout(election_timeout_ms)
    if heartbeat_ms is None:
        return settings
    if not HEARTBEAT_MIN_MS <= heartbeat_ms <= election_timeout_ms // 3:
        raise ClusterError(
            f"--heartbeat must be from {HEARTBEAT_MIN_MS}ms to {election_timeout_ms // 3}ms, not {heartbeat_ms}ms: at "
            f"most a third of --election-timeout, so that two lost heartbeats cause no election. {UNIT_HINT}"
        )
    return replace(settings, heartbeat_ms=heartbeat_ms)


class TimeoutComparison:
    """Warns once about each peer process that was started with other timeouts than this node."""

    def __init__(self, settings: Settings) -> None:
        self._own: Final = (settings.election_timeout_min_ms, settings.heartbeat_ms)
        self._compared: Final[dict[str, str]] = {}
        """For each peer, the id of the process whose timeouts were last compared; a restart changes that id."""

    def warnings(self, peers: Iterable[PeerInfo]) -> list[LogMessage]:
        """Return a warning for each peer whose timeouts differ from this node's, once per start of that peer."""
        found = []
        for peer in peers:
            if self._compared.get(peer.node) != peer.process and _timeouts_of(peer) != self._own:
                text = (
                    f"Node {peer.node} runs with {_as_options(*_timeouts_of(peer))}, this node with "
                    f"{_as_options(*self._own)}. Use the same on all nodes, to avoid needless or slow elections."
                )
                found.append(LogMessage("warning", "peer.timeouts_differ", text, peer=peer.node))
            self._compared[peer.node] = peer.process
        return found


def _timeouts_of(peer: PeerInfo) -> tuple[int, int]:
    return peer.election_timeout_ms, peer.heartbeat_ms


def _as_options(election_timeout_ms: int, heartbeat_ms: int) -> str:
    return f"--election-timeout {election_timeout_ms}ms --heartbeat {heartbeat_ms}ms"
