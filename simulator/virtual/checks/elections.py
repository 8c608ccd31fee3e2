"""The check that an established leader stays in office until a fault is injected, whatever load clients bring."""

from itertools import pairwise
from typing import Final

from messages.ids import NodeId
from simulator.scenarios.events import Flood, ResetConnections
from simulator.virtual.world.world import World

NO_ELECTION: Final = "no election without a fault"

_HARMLESS: Final = (Flood.__struct_config__.tag, ResetConnections.__struct_config__.tag)
"""The types of the events that are no faults: more client requests, and resets of one connection at a time."""
_MESSAGE_DELAYS: Final = 4
_DISK_SYNCS_MS: Final = 40
"""Milliseconds allowed for the two disk syncs of an election.

They and two round trips must fit into the election timeout; otherwise the slow machines count as a fault.
"""


class ElectionCheck:
    """Checks that there is no election between a run's first established leader and its first fault.

    A leader is established when all running replicas are in its term at two consecutive polls; before that, a candidate
    of the first election may still depose it. `ConvergenceCheck` checks the same for the idle cluster at the end of a
    run.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world
        virtual = world.run.config.virtual
        needed_ms = _MESSAGE_DELAYS * (virtual.latency_ms[1] + virtual.tick_ms) + _DISK_SYNCS_MS
        redis = world.run.config.redis
        hands_over = redis is not None and redis.control
        self._is_over = virtual.haste > 0 or needed_ms > world.shortest.election_timeout_min_ms or hands_over
        self._seen: tuple[NodeId, int] | None = None
        self._established: tuple[NodeId, int] | None = None

    def check(self) -> None:
        """Report a leader that has stepped down, or a term that has begun, although there was no fault."""
        self._is_over = self._is_over or self._has_fault()
        if self._is_over:
            return
        before, self._seen = self._seen, self._agreed_leader()
        if self._established is None:
            self._established = self._seen if self._seen == before else None
        elif self._seen != self._established:
            leader, term = self._established
            sentence = f"{leader} led term {term} and lost its leadership, although no fault was injected"
            self._world.monitor.report(NO_ELECTION, sentence, "liveness")

    def _has_fault(self) -> bool:
        world, run = self._world, self._world.run
        apart_s = world.settings.election_timeout_min_ms / 1000
        resets = pairwise(world.peer_connections.resets)
        has_close_resets = any(one != other and later - at < apart_s for (at, one), (later, other) in resets)
        was_injected = any(kind not in _HARMLESS for kind in run.injected)
        return has_close_resets or was_injected or not run.network.is_reliable or bool(world.disturbances.hangs)

    def _agreed_leader(self) -> tuple[NodeId, int] | None:
        """Return the current leader and its term, or None if there is none or a replica is in a later term.

        Until a leader is established, the result is also None if a replica is in an earlier term.
        """
        replicas = self._world.monitor.replicas
        terms = {replica.hard_state[0] for replica in replicas.values()} - {0}  # 0: it has not joined
        if self._established is None and len(terms) > 1:
            return None
        leaders = ((name, replica.leadership.term) for name, replica in replicas.items() if replica.is_leading)
        return next((leader for leader in leaders if leader[1] >= max(terms, default=0)), None)
