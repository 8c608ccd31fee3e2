"""The check that a leader is replaced if its store actor hangs, although it could still send heartbeats."""

from typing import Final

from messages.ids import NodeId
from simulator.scenarios.events import Flood, StoreHang, type_of
from simulator.virtual.world.threaded_node import ThreadedNode
from simulator.virtual.world.world import World

IS_REPLACED: Final = "a leader whose store hangs is replaced"

_NOTICED_S: Final = 2.0
"""Seconds after which a blocked store counts as stuck.

It duplicates the node's own limit instead of importing it, so that the check catches a wrong value there.
"""
_PAUSE_S: Final = 2.0
"""Extra seconds for which followers tolerate a silent leader that has recently executed a large command."""
_ELECTIONS: Final = 6
_REPLICAS_MIN: Final = 3
_ALLOWED: Final = frozenset({type_of(Flood(time=0, requests=0)), type_of(StoreHang(time=0))})


class StuckStoreCheck:
    """Periodically checks the leader's store. It applies while one hanging store is the run's only fault so far."""

    def __init__(self, world: World) -> None:
        self._world: Final = world
        slowest = 1 - world.settings.clock_error_percent / 100
        self.bound_s: Final = (
            _NOTICED_S + _PAUSE_S + _ELECTIONS * world.settings.election_timeout_max_ms / 1000
        ) / slowest

    def check(self) -> None:
        """Report a leader whose store has hung for longer than `bound_s`, unless there is a leader of a later term."""
        world = self._world
        hanging = {name for name, _, until in world.disturbances.hangs if world.now < until}
        if len(hanging) != 1 or not self._could_be_replaced():
            return
        (name,) = hanging
        node = world.machines.nodes[name]
        assert isinstance(node, ThreadedNode), "only a node with simulated threads can hang"
        since = node.store_hangs_since  # not before the end of the command that was running
        if since is not None and world.now - since > self.bound_s and self._latest_leader() == name:
            sentence = f"{name} leads, and its store has hung for {world.now - since:.1f} s"
            world.monitor.report(IS_REPLACED, f"{sentence}; {self.bound_s:.1f} s are allowed", "liveness")

    def _could_be_replaced(self) -> bool:
        run = self._world.run
        is_large_enough = (run.config.founders or run.config.replicas) >= _REPLICAS_MIN
        is_prompt = run.network.is_reliable and not run.config.virtual.haste
        return is_large_enough and is_prompt and _ALLOWED.issuperset(run.injected)

    def _latest_leader(self) -> NodeId | None:
        replicas = self._world.monitor.replicas
        leaders = [name for name, replica in replicas.items() if replica.is_leading]
        return max(leaders, key=lambda name: replicas[name].leadership.term, default=None)
