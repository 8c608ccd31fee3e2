"""Detection of quiescence: the state after the last fault and request, in which the cluster must converge."""

from collections.abc import Mapping
from typing import Final

from messages.ids import NodeId
from simulator.network.cluster import State
from simulator.scenarios.config import Config
from simulator.scenarios.events import Delay, Duplicate, Reorder, Restart, RestartAll, Wipe
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.checks.membership import CommittedMembership
from simulator.virtual.checks.reachability import has_connected_majority, reachable_peers, restrict_to
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.world.world import World


class Quiescence:
    """Decides whether all faults have ended, all requests have been sent, and a majority is fully connected."""

    def __init__(self, world: World, redis: RedisClients | None = None) -> None:
        self._world: Final = world
        self._redis: Final = redis
        self._run: Final = world.run
        self._all_arrived_at: Final = end_of_events(world.run.config) + longest_delay_s(world.run.config)
        """The time by which all delayed messages have arrived; late duplicates cause replies too."""
        self._membership: Final = CommittedMembership(world)
        self._seen = (0, 0)

    def is_now(self) -> bool:
        """Return True if the run is quiescent and nothing has changed since the previous call."""
        return not self._is_active() and not self._is_disturbed() and self._can_agree()

    def waits_for_clients(self) -> bool:
        """Return True if only outstanding client requests keep the run from being quiescent."""
        return (
            self._has_pending_requests()
            and self._is_past_last_event()
            and not self._is_disturbed()
            and self._can_agree()
        )

    def has_fault(self) -> bool:
        """Return True while a partition or another fault lasts."""
        return (
            self._run.network.partition.active
            or self._world.now < self._world.disturbances.until
            or self._is_disturbed()
        )

    def has_lost_majority(self) -> bool:
        """Return True if, after the last event, too few voters are left that can reach each other."""
        return self._world.now >= self._all_arrived_at and not self._can_agree()

    def _can_agree(self) -> bool:
        if self._world.operator is not None:
            return self._membership.can_agree(reachable_peers(self._run))
        return has_connected_majority(self.voters(), self._membership.majority)

    def _is_active(self) -> bool:
        """Return True if requests, messages or events are outstanding, or something changed since the previous call.

        Changes can come after the last configured time: some events wait for a leader, and disk corruption shows only
        on a read.
        """
        run, world = self._run, self._world
        before, self._seen = self._seen, (run.injected.total(), len(world.machines.living))
        return self._has_pending_requests() or not self._is_past_last_event() or self._seen != before

    def _has_pending_requests(self) -> bool:
        run, redis = self._run, self._redis
        return run.workload.unsent > 0 or run.clients.has_repeats_due or (redis is not None and redis.in_flight > 0)

    def _is_past_last_event(self) -> bool:
        """Return True once all events are past, delayed messages have arrived and disturbances have ended."""
        return self._world.now >= max(self._all_arrived_at, self._world.disturbances.until)

    def _is_disturbed(self) -> bool:
        """Return True while a network, disk or machine fault, a leadership transfer or a restart is in progress."""
        run, machines = self._run, self._world.machines
        if not run.network.is_reliable or run.hostile_stream.is_on or run.is_unseating:
            return True
        if self._world.settings.figure_2 and self._has_outsiders():
            return True
        if machines.have_bad_disks or self._world.is_settling():
            return True
        if any(self._world.now < node.hands_over_until for node in machines.living.values()):
            return True
        return any(each.is_expected or each.state is State.STARTING for each in run.cluster.replicas.values())

    def _has_outsiders(self) -> bool:
        """Return True if a running node is cut off or removed. By Figure 2, it may lead or campaign forever."""
        replicas = self._world.monitor.replicas
        joined = (name for name in self._world.machines.living if replicas[name].hard_state[0] > 0)
        return self._run.network.partition.active or not all(map(self._membership.belongs, joined))

    def voters(self) -> Mapping[RunId, frozenset[RunId]]:
        """Return the reachability map of the replicas that can vote.

        A replica that lost its disk cannot vote, unless its peers never knew that disk and have registered the new one.
        Nor can one whose disk id was never registered with its peers, if it reaches too few of them to register it.
        """
        run, reached = self._run, reachable_peers(self._run)
        replicas = len(run.cluster.replicas)
        needed = (replicas + (replicas - 1) // 2 - 2) // 2 + 1

        def can_vote(name: RunId) -> bool:
            if self._world.operator is not None:
                return self._membership.votes(name)
            if self._world.machines.is_introduced(NodeId(name)):
                return True
            return not run.cluster.replicas[name].is_wiped and len(reached[name]) - 1 >= needed

        return restrict_to(reached, can_vote)


def end_of_events(config: Config) -> float:
    """Return the run time in seconds of the last event or restart; events that wait for a leader may be later."""
    ends = (
        each.time + (each.after_s if isinstance(each, Restart | RestartAll | Wipe) else 0.0)
        for each in config.all_events
    )
    return config.start_wait + max(ends, default=0.0)


def longest_delay_s(config: Config) -> float:
    """Return the maximum time in seconds for which the network may delay a message."""
    delays_ms = (each.max_ms for each in config.all_events if isinstance(each, Delay | Duplicate | Reorder))
    return max(delays_ms, default=0.0) / 1000
