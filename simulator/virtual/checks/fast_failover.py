"""The check that a leader that crashes or steps down is replaced by one election, without waiting for a timer."""

from functools import partial
from typing import Final, NamedTuple

from kvstore.store.actor import Store
from messages.ids import NodeId
from simulator.network.cluster import State
from simulator.scenarios.events import (
    DiskHang,
    Drops,
    Flood,
    Heal,
    KillLeader,
    KillNonLeader,
    PartOneway,
    Restart,
    type_of,
)
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

IS_REPLACED_AT_ONCE: Final = "a crashed leader without a lease is replaced at once, in the next term"
IS_SUCCEEDED_AT_ONCE: Final = "a leader that steps down is replaced at once, in the next term"

_MESSAGE_DELAYS: Final = 20
"""Message delays for the notice, the reports, both rounds of votes, the repair of short logs, and the commit index."""
_DISK_SYNCS_MS: Final = 140
_SNAPSHOT_MARGIN_MIN: Final = 100
"""Minimum `snapshot_margin` at which a follower that is a little behind needs no snapshot."""
_LOAD: Final = type_of(Flood(time=0))
_ALLOWED: Final = frozenset({_LOAD, *(type_of(kind(time=0)) for kind in (KillLeader, KillNonLeader, Restart))})
_DROPS: Final = type_of(Drops(time=0, rate=0))
_POLL_S: Final = 0.002
_STEP_DOWN_FAULTS: Final = frozenset({_LOAD, *(type_of(kind(time=0)) for kind in (PartOneway, DiskHang, Heal))})


class _Loss(NamedTuple):
    rule: str
    verb: str
    leader: NodeId
    term: int
    survivors: list[Node]
    faults: int
    """The number of faults that had been injected, including this one."""


class FastFailoverCheck:
    """Checks each crash of a leader that all running nodes follow, in a run whose only faults so far are crashes.

    Messages may also be lost from the instant of a crash. The time then counts from the end of that loss.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world
        config, settings = world.run.config, world.settings
        delay_ms = config.virtual.latency_ms[1] + config.virtual.tick_ms
        self._bound_ms: Final = _MESSAGE_DELAYS * delay_ms + _DISK_SYNCS_MS + settings.campaign_retry_ms
        is_prompt = config.redis is not None and not (config.virtual.haste or config.redis.work_ms)
        has_time = 4 * delay_ms < settings.campaign_retry_ms and self._bound_ms < settings.election_timeout_min_ms
        catches_up = not settings.thrifty and settings.snapshot_margin >= _SNAPSHOT_MARGIN_MIN
        has_no_leases = settings.declares_no_lease and not config.virtual.lease_readers
        applies = is_prompt and has_time and catches_up and not config.founders
        if settings.fast_failover and has_no_leases and applies:
            world.peer_connections.on_process_end = self._on_process_end
        crashes = {event.time for event in config.all_events if isinstance(event, Restart)}
        losses = {event.time for event in config.all_events if isinstance(event, Drops) and event.rate}
        self._allowed: Final = _ALLOWED | {_DROPS} if losses and losses <= crashes and not config.drops else _ALLOWED
        self._checks_step_downs: Final = applies and bool(settings.leader_notices)
        self._followed: _Loss | None = None
        """The leader that all other nodes followed at the previous poll."""

    def check_step_down(self) -> None:
        """Check the succession of a leader that has stepped down since the previous poll, if only it has a fault."""
        world, run = self._world, self._world.run
        if not self._checks_step_downs or run.over or not _STEP_DOWN_FAULTS.issuperset(run.injected):
            return
        replicas, loss, self._followed = world.monitor.replicas, self._followed, None
        if loss is not None and not replicas[loss.leader].is_leading:
            world.at(world.now + self._bound_ms / 1000, self._check, loss)
        for name, replica in replicas.items():
            others = [node for other, node in world.machines.living.items() if other != name]
            if replica.is_leading and len(others) >= run.cluster.majority and run.network.is_reliable:
                term = replica.leadership.term
                if all(self._is_ready(node, name, term) and self._is_sound(node, name) for node in others):
                    self._followed = _Loss(IS_SUCCEEDED_AT_ONCE, "stepped down", name, term, others, self._faults())

    def _is_sound(self, node: Node, leader: NodeId) -> bool:
        """Return True if the node's disk works, it receives from all nodes, and it can send to all but the leader."""
        cuts, me = self._world.run.network.partition.cuts, RunId(node.name)
        others = [RunId(name) for name in self._world.machines.living if name != node.name]
        is_cut = any(cuts(other, me) or (other != RunId(leader) and cuts(me, other)) for other in others)
        return not is_cut and (node.disk is None or not node.disk.stands_still)

    def _on_process_end(self, name: NodeId) -> None:
        world, run = self._world, self._world.run
        if (
            run.over
            or not (run.network.is_reliable or _DROPS in self._allowed)
            or not self._allowed.issuperset(run.injected)
        ):
            return
        survivors = [node for other, node in world.machines.living.items() if other != name]
        term = world.monitor.replicas[name].leadership.term if name in world.machines.living else 0
        if len(survivors) >= run.cluster.majority and all(self._is_ready(node, name, term) for node in survivors):
            loss = _Loss(IS_REPLACED_AT_ONCE, "crashed", name, term, survivors, self._faults())
            if run.network.is_reliable:
                world.at(world.now + self._bound_ms / 1000, self._check, loss)
            else:
                repeats_ms = world.settings.election_timeout_min_ms - world.settings.heartbeat_ms
                until = world.now + (repeats_ms - 2 * world.settings.campaign_retry_ms) / 1000
                self._await_delivery(loss, until)

    def _await_delivery(self, loss: _Loss, until: float) -> None:
        """Check a crash once the loss of messages that began with it has ended, if the reports are still repeated."""
        world = self._world
        if not world.run.network.is_reliable and world.now < until:
            world.at(world.now + _POLL_S, partial(self._await_delivery, loss), until)
        elif world.run.network.is_reliable and self._faults() == loss.faults + 1:  # the end of the loss
            world.disturbances.counts["failovers after lost messages"] += 1
            wait_ms = self._bound_ms + world.settings.campaign_retry_ms
            world.at(world.now + wait_ms / 1000, self._check, loss._replace(faults=self._faults()))

    def _is_ready(self, node: Node, leader: NodeId, term: int) -> bool:
        """Return True if the node follows this leader, and has run for long enough to have caught up."""
        world = self._world
        replica = world.run.cluster.replicas[RunId(node.name)]
        up_s = 0.0 if replica.state is not State.UP or replica.ready_at is None else world.now - replica.ready_at
        return up_s * 1000 > world.settings.election_timeout_max_ms and _served_by(node) == (term, leader)

    def _faults(self) -> int:
        return sum(count for kind, count in self._world.run.injected.items() if kind != _LOAD)

    def _check(self, loss: _Loss) -> None:
        if self._faults() != loss.faults:
            return
        for node in loss.survivors:
            served = _served_by(node)
            if served is None or served[0] != loss.term + 1:
                state = "has no new leader" if served is None or served[0] == loss.term else f"is in term {served[0]}"
                sentence = (
                    f"{self._bound_ms:.0f} ms after {loss.leader} {loss.verb} in term {loss.term}, {node.name} {state}"
                )
                self._world.monitor.report(loss.rule, sentence, "liveness")
                return


def _served_by(node: Node) -> tuple[int, NodeId] | None:
    """Return the term and the leader to which the node forwards requests; None if it holds them."""
    store = node.state_machine
    assert isinstance(store, Store)
    term, leader = store.leads
    return (term, leader) if leader is not None and store.records.last_term == term else None
