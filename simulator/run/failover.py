"""Failover times: the time from the loss of a leader until clients are served again."""

from dataclasses import dataclass
from typing import Literal, TypeAlias

from simulator.scenarios.ids import NodeId

Cause: TypeAlias = Literal["killed", "cut off", "paused"]


@dataclass(slots=True, kw_only=True)
class Failover:
    """One loss of a leader (killed, partitioned or paused); times are seconds since the run began.

    The failover ends with the first `ok` from another replica to a request sent after `at`. Once the old leader is back
    (partition healed, process resumed), its own `ok` counts too.
    """

    leader: NodeId
    cause: Cause
    at: float
    served_at: float | None = None
    given_back: bool = False

    @property
    def took_s(self) -> float | None:
        """Seconds until clients were served again; None if the run ended first."""
        return None if self.served_at is None else self.served_at - self.at


class Failovers:
    """All failovers of a run, finished or not."""

    def __init__(self) -> None:
        self.all: list[Failover] = []
        self._open: list[Failover] = []

    def begin(self, now: float, leader: NodeId, cause: Cause) -> None:
        """Record that the leader was lost at `now`."""
        failover = Failover(leader=leader, cause=cause, at=now)
        self.all.append(failover)
        self._open.append(failover)

    def give_back(self, cause: Cause) -> None:
        """Record that the leaders lost through `cause` are reachable again, so that their replies too can end a
        failover.
        """
        for failover in self._open:
            failover.given_back = failover.given_back or failover.cause == cause

    def served(self, now: float, sender: NodeId, sent_at: float) -> None:
        """End the open failovers for which this `ok` from `sender`, to a request sent at `sent_at`, counts as
        service.
        """
        if not self._open:
            return
        for failover in self._open:
            if sent_at >= failover.at and (failover.given_back or failover.leader != sender):
                failover.served_at = now
        self._open = [failover for failover in self._open if failover.served_at is None]
