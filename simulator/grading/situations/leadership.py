"""A situation without client requests, for a replica that holds elections but has no log yet."""

from __future__ import annotations

from typing import Final

from simulator.grading.director import Director
from simulator.grading.outcomes import NotReachedError
from simulator.scenarios.ids import NodeId

_STEADY_S: Final = 3.0
_ELECTION_S: Final = 30.0


async def idle_leaders(director: Director, _: NodeId) -> None:
    """Wait for a leader and kill it, until a bare majority has elected one."""
    run = director.run
    leader = await _require_leader(director)
    while len(run.cluster.living()) > len(run.names) // 2 + 1:
        run.kill(leader)
        run.narrate(f"killed {leader}, the leader")
        leader = await _require_leader(director)


async def _require_leader(director: Director) -> NodeId:
    """Return a steady leader. A cluster without one fails only if it serves no put either."""
    if (leader := await _steady_leader(director)) is None:
        await director.commit(director.run.cluster.living())
        if (leader := await _steady_leader(director)) is None:
            raise NotReachedError("a put was acknowledged, but no replica could be recognized as a steady leader")
    return leader


async def _steady_leader(director: Director) -> NodeId | None:
    run = director.run
    deadline, leader, since = run.now + _ELECTION_S, None, run.now
    while found := await run.await_idle_leader(deadline - run.now):
        if found != leader:
            leader, since = found, run.now
        elif run.now - since >= _STEADY_S:
            return leader
    return None
