"""Observer interface for a run's events: messages and their fate, client requests, and process starts and exits.

An observer makes no decisions and uses no random numbers, so a run is identical with or without one.
"""

from simulator.network.actions import Exit
from simulator.network.cluster import LeaderTerm
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId
from trail.network.events import Fate


class RunObserver:
    """Base observer that ignores all events, since most runs are not recorded."""

    def begin(self, config: Config, *, scenario: str, program: str, seed: int) -> None:
        """Record the start of a run with its configuration and seed."""

    def noted(self, text: str) -> None:
        """Record a journal line about the replicas or the network."""

    def requests_begin(self) -> None:
        """Record that the client load starts."""

    def started(self, replica: NodeId, process: int) -> None:
        """Record that a replica's process was started."""

    def ready(self, replica: NodeId, process: int) -> None:
        """Record that a replica's process has sent hello."""

    def ended(self, replica: NodeId, process: int, state: str, how: Exit) -> None:
        """Record that a replica's process has exited."""

    def leader_changed(self, leader_term: LeaderTerm) -> None:
        """Record that a replica has started to name itself as leader."""

    def sent(self, src: NodeId, dst: NodeId, kind: str, payload: bytes, fate: Fate) -> int:  # noqa: ARG002
        """Record a message between replicas; return the number that identifies it in a later call of `arrived`."""
        return 0

    def arrived(self, number: int, *, is_received: bool) -> None:
        """Record the arrival of a message that was in flight."""

    def request_sent(self, replica: NodeId, payload: bytes, first: str) -> None:
        """Record a client request; `first` is the MID of the request's first attempt."""

    def reply_sent(self, replica: NodeId, payload: bytes) -> None:
        """Record a replica's reply to a client."""

    def reply_flagged(self, verdict: str) -> None:
        """Mark the most recently recorded reply as a duplicate or as incorrect."""

    def incorrect(self, replica: NodeId, payload: bytes, why: str) -> None:
        """Record a datagram that was discarded because it violates the simulator protocol."""

    def forged(self, replica: NodeId, payload: bytes) -> None:
        """Record a malformed datagram that the simulator sent to a replica."""

    def on_idle(self) -> bool:
        """Do deferred work during a few idle milliseconds; return True if more remains."""
        return False

    def close(self) -> None:
        """Finish recording at the end of the run."""


NULL_OBSERVER = RunObserver()
