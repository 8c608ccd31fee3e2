"""Who is told what a run does: every message and its fate, what clients ask, which processes come and go.

A witness decides nothing and draws nothing, so a run is the same whoever watches.
"""

from __future__ import annotations

from simulator.network.actions import Exit
from simulator.network.cluster import LeaderTerm
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId
from trail.network.events import Fate


class RunObserver:
    """Keeps nothing of it: most runs leave no record."""

    def begin(self, config: Config, *, scenario: str, program: str, seed: int) -> None:
        """This is played."""

    def noted(self, text: str) -> None:
        """Something happened to replicas or network, in words."""

    def requests_begin(self) -> None:
        """The first request is due."""

    def started(self, replica: NodeId, process: int) -> None:
        """A process of a replica is started."""

    def ready(self, replica: NodeId, process: int) -> None:
        """It has said hello."""

    def ended(self, replica: NodeId, process: int, state: str, how: Exit) -> None:
        """It is gone."""

    def leader_changed(self, leader_term: LeaderTerm) -> None:
        """A replica begins to say of itself that it leads."""

    def sent(self, src: NodeId, dst: NodeId, kind: str, payload: bytes, fate: Fate) -> int:  # noqa: ARG002
        """A replica has sent another a message; the number by which it is known when it has `arrived`."""
        return 0

    def arrived(self, number: int, *, is_received: bool) -> None:
        """A message that was under way has come."""

    def request_sent(self, replica: NodeId, payload: bytes, first: str) -> None:
        """A client has sent a request; `first` is the MID under which it asked for the same thing first."""

    def reply_sent(self, replica: NodeId, payload: bytes) -> None:
        """A replica has answered a client."""

    def reply_flagged(self, verdict: str) -> None:
        """Something is wrong with the answer that came last."""

    def incorrect(self, replica: NodeId, payload: bytes, why: str) -> None:
        """A replica has sent what reaches nobody, for the contract does not allow it."""

    def forged(self, replica: NodeId, payload: bytes) -> None:
        """A replica is sent a hostile datagram."""

    def on_idle(self) -> bool:
        """Nothing else is to be done for some milliseconds; whether there is work left for another such moment."""
        return False

    def close(self) -> None:
        """Nothing more will happen."""


NULL_OBSERVER = RunObserver()
