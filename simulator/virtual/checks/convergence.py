"""Liveness check: after the last fault, a leader is elected, all requests get replies and all replicas converge.

The cluster must then stay idle: no elections, and only heartbeats, to which every follower replies periodically.
"""

from typing import Final

from actors.replicator import QUIET_MAX
from actors.settings import Settings
from kvstore.execution.subscriber_counts import REPORT_INTERVAL_S
from messages.ids import NodeId
from simulator.network.cluster import GONE
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.checks.elections import ElectionCheck
from simulator.virtual.checks.fast_failover import FastFailoverCheck
from simulator.virtual.checks.heartbeats import HeartbeatCheck
from simulator.virtual.checks.majority import MajorityCheck
from simulator.virtual.checks.membership import ActiveConfigurationCheck, CommittedMembership
from simulator.virtual.checks.quiescence import Quiescence, end_of_events
from simulator.virtual.checks.reachability import reachable_peers
from simulator.virtual.checks.stalled_disks import StalledDiskCheck
from simulator.virtual.checks.stuck_stores import StuckStoreCheck
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.redis.liveness import SERVED_WITHIN_S
from simulator.virtual.world.node import Node
from simulator.virtual.world.process import COMMIT_S
from simulator.virtual.world.threaded_node import MESSAGE_MAX_S
from simulator.virtual.world.world import World

SETTLES: Final = "once nothing is wrong, one leads, all is answered, and all agree (liveness)"
STAYS_QUIET: Final = "while nothing is wrong, nobody begins a term (Raft §5.2)"
SAYS_LITTLE: Final = "while nothing is asked, replicas send heartbeats and no more"
HEARS_ALL: Final = "a leader hears from every follower that it can talk to, every few heartbeats"

_POLL_INTERVAL_S: Final = 0.1
_ELECTIONS: Final = 8
"""Maximum time to converge, in longest election timeouts; it allows for a few split votes."""

CHANGES_S: Final = 10.0
"""Extra seconds for new members to become voters and replaced ones to be removed.

A run with membership changes gets them in addition to twice the usual time to converge.
"""

_RECORD_BYTES: Final = 60
"""Approximate maximum overhead of a snapshot record in bytes, excluding its key and value."""

_SLACK: Final = 8
"""Extra messages that an idle cluster may send per replica.

They cover messages other than heartbeats, and heartbeats at the edges of the measured interval.
"""

_SLACK_GONE: Final = 24
"""Extra messages allowed per dead replica, because the leader backs off from it gradually."""

_SLACK_S: Final = 0.3
"""Extra seconds allowed for a round trip, and for a follower that has just returned while the leader still
backs off.
"""


class ConvergenceCheck:
    """Polls the cluster throughout a run, runs the periodic checks, and reports failures to the invariant monitor."""

    def __init__(self, world: World, redis: RedisClients | None = None) -> None:
        """Schedule the first poll; `redis` holds the clients if the nodes serve the Redis protocol."""
        self._world: Final = world
        self._redis: Final = redis
        self._run: Final = world.run
        self._quiet_s: Final = _quiet_s(world.settings)
        self._silence_s: Final = _silence_s(world.settings)
        self.events_until: Final = end_of_events(world.run.config)
        self._active_configuration: Final = ActiveConfigurationCheck(world)
        self._majority: Final = MajorityCheck(world)
        self._elections: Final = ElectionCheck(world)
        self._fast_failover: Final = FastFailoverCheck(world)
        self._heartbeats: Final = HeartbeatCheck(world)
        self._stalled_disks: Final = StalledDiskCheck(world)
        self._stuck_stores: Final = StuckStoreCheck(world)
        self._quiescence: Final = Quiescence(world, redis)
        self._membership: Final = CommittedMembership(world)
        self._calm_since: float | None = None
        self._lag = 0
        """The difference in entries between the longest and the shortest log at `_calm_since`."""
        self._retried_terms = 0
        """The number of terms since `_calm_since` in which a voter was silent, or the vote was split."""
        self._has_lost_majority = False
        """The state at the last poll, since the end of the run stops all nodes."""
        self.settled_at: float | None = None
        self._term = 0
        self._messages = 0
        world.at(_POLL_INTERVAL_S, self._poll, None)

    @property
    def needs_more_time(self) -> bool:
        """True if all faults have ended, so that the run should continue until convergence is decided.

        Without a leader, clients keep retrying long after the last event.
        """
        return self._calm_since is not None or self._quiescence.waits_for_clients()

    def describe(self) -> str:
        """Return the state of convergence as a line for the report."""
        if self._calm_since is None:
            is_whole = not (self._run.violations.aborted or self._world.monitor.findings)
            if is_whole and self._has_lost_majority:
                return "the faults left no majority"
            is_cause = is_whole and self._quiescence.has_fault()
            return "a fault lasted until the end" if is_cause else "the run ended before the cluster had to settle"
        if self.settled_at is None:
            calm_s = self._world.now - self._calm_since
            return f"no fault for {calm_s:.1f} s, {self._allowed_s():.1f} s are allowed"
        after_s, quiet_s = self.settled_at - self._calm_since, self._world.now - self.settled_at
        return f"settled {after_s:.1f} s after the last fault and request, and quiet for {quiet_s:.1f} s"

    def _poll(self, _: None) -> None:
        world = self._world
        world.at(world.now + _POLL_INTERVAL_S, self._poll, None)
        self._active_configuration.check()
        self._majority.poll()
        self._elections.check()
        self._fast_failover.check_step_down()
        self._heartbeats.check()
        self._stalled_disks.check()
        self._stuck_stores.check()
        if not self._quiescence.is_now() or (self._redis is not None and self._redis.is_in_burst):
            self._calm_since = self.settled_at = None
            self._has_lost_majority = self._quiescence.has_lost_majority()
            if self._redis is not None:
                self._redis.begin_anew()
        elif self._calm_since is None:
            self._calm_since = world.now
            lengths = [world.monitor.replicas[NodeId(name)].log.last_index for name in self._quiescence.voters()]
            self._lag = max(lengths, default=0) - min(lengths, default=0)
            self._retried_terms = 0
        elif self.settled_at is None:
            self._wait_for_agreement(world.now, self._calm_since)
        else:
            self._check_idle(world.now, self.settled_at)

    # --- waiting for convergence -------------------------------------------------------------------------------

    def _wait_for_agreement(self, now: float, since: float) -> None:
        self._retried_terms = self._world.monitor.campaigns.retried_terms(since, reachable_peers(self._run))
        missing = self._missing(since)
        if missing is None:
            self.settled_at = now
            self._term = self._highest_term()
            self._messages = self._run.router.traffic.total
        elif now - self._backlog_ends_at(since) > self._allowed_s():
            sentence = f"{now - since:.1f} s after the last fault and request, {missing}"
            self._world.monitor.report(SETTLES, sentence, "liveness")

    def _backlog_ends_at(self, since: float) -> float:
        """Return when the nodes have done the work that was left at `since`, such as repeating a large reply."""
        return max(since, min(self._world.works_until, since + MESSAGE_MAX_S))

    def _allowed_s(self) -> float:
        sending_s = self._transfer_s() + self._backtracking_s() + self._catch_up_s()
        settings = self._world.settings
        return _allowed_s(self._run.config, settings) + sending_s + _retrying_s(settings, self._retried_terms)

    def _catch_up_s(self) -> float:
        """Return the worst-case seconds to send the missing entries. Each full window takes a round trip and a sync."""
        settings, virtual = self._world.settings, self._run.config.virtual
        windows = self._lag // (settings.batch_entries * settings.window)
        return windows * (2 * (virtual.latency_ms[1] + virtual.tick_ms) / 1000 + COMMIT_S)

    def _backtracking_s(self) -> float:
        """Return the worst-case seconds to find where two logs match. Figure 2 takes a round trip for each entry."""
        if not self._world.settings.figure_2:
            return 0.0
        entries = max(each.log.last_index for each in self._world.monitor.replicas.values())
        virtual = self._run.config.virtual
        return entries * 2 * (virtual.latency_ms[1] + virtual.tick_ms) / 1000

    def _transfer_s(self) -> float:
        """Return the worst-case seconds to send a snapshot of the committed state, chunk by chunk, with these settings.

        A follower that lacks compacted entries needs one. The number of chunks is bounded in two ways: one per record
        (each entry may add a record), and by size, since two consecutive chunks together exceed the chunk limit.
        """
        settings, committed, model = self._world.settings, self._world.monitor.committed_index, self._world.model()
        if committed <= settings.snapshot_margin:
            return 0.0
        size = sum(len(key) + len(value) for key, value in model.items()) + _RECORD_BYTES * (len(model) + committed)
        parts = min(len(model) + committed, 2 * size / settings.part_bytes + 1)
        return parts * (settings.snapshot_pause_ms + 2 * self._run.config.virtual.latency_ms[1]) / 1000

    def _highest_term(self) -> int:
        replicas = self._world.monitor.replicas
        return max((replicas[NodeId(name)].hard_state[0] for name in self._quiescence.voters()), default=0)

    def _missing(self, since: float) -> str | None:
        """Return a description of what has not converged yet, or None if the cluster has converged.

        A leader counts as stable only once a majority has sent it a message since `since`: one that was unreachable for
        long may still rightly step down. Little is required of a partitioned replica: it must not lead, and if it can
        reach a majority, it must learn from them where to redirect its clients.
        """
        reached = self._quiescence.voters()
        replicas = self._world.monitor.replicas
        leaders = [name for name in reached if replicas[NodeId(name)].is_leading]
        if len(leaders) != 1:
            return f"{' and '.join(leaders) or 'no replica'} leads"
        (leader,), majority = leaders, self._membership.majority
        if len(reached[leader]) < majority:
            return f"{leader} leads, but can reach only {len(reached[leader]) - 1} others"
        sent_at = self._world.monitor.sent_at
        heard = sum(sent_at.get((NodeId(name), NodeId(leader)), 0.0) >= since for name in reached[leader])
        if heard + 1 < majority:
            return f"{leader} leads, but has received messages from only {heard} others"
        for name, others in reached.items():
            waits = self._waits(name, reaches_leader=leader in others)
            if waits and len(others) >= majority:
                return f"{waits} requests to {name} are not answered"
        followers = [
            NodeId(name) for name in sorted(reachable_peers(self._run)[leader]) if self._membership.belongs(name)
        ]
        terms = {name: replicas[name].hard_state[0] for name in followers}
        if len(set(terms.values())) != 1:
            return f"the replicas are in different terms: {terms}"
        nodes = self._world.machines.nodes
        lack = self._membership.unfinished(reachable_peers(self._run)[leader]) or next(
            filter(None, (self._lack(nodes[name]) for name in followers)), None
        )
        return lack if lack is not None or self._redis is None else self._redis.not_served_by(followers)

    def _waits(self, name: RunId, *, reaches_leader: bool) -> int:
        """Count the requests pending at a replica that it should be able to reply to.

        A replica that cannot reach the leader can redirect clients to the leader that its peers name. Writes that it
        appended as leader are excluded, because only the log can decide their outcome.
        """
        clients = self._run.clients
        if reaches_leader or not clients.waiting_at[name]:
            return clients.waiting_at[name]
        incarnation = self._run.cluster.replicas[name].incarnation
        return sum(
            each.is_owed and not each.is_answered and (each.replica, each.incarnation) == (name, incarnation)
            for attempt in clients.attempts()
            if attempt.mid not in self._world.monitor.logged
            for each in attempt.transmissions
        )

    def _lack(self, node: Node) -> str | None:
        """Describe how a replica's log or state differs from the committed log; return None if it does not."""
        monitor = self._world.monitor
        log, last = monitor.replicas[node.name].log, monitor.committed_index
        applied = node.state_machine.last_applied
        if (log.last_index, applied) != (last, last):
            return f"{node.name} has a log of {log.last_index} entries, {applied} of them applied; {last} are committed"
        if node.state != self._world.model():
            return f"{node.name} has applied all entries, but its state differs from the committed log"
        return None

    # --- the idle cluster --------------------------------------------------------------------------------------

    def _check_idle(self, now: float, since: float) -> None:
        """Check that the converged cluster holds no election and sends no more messages than heartbeats need."""
        term = self._highest_term()
        if term != self._term:
            sentence = f"term {term} began after the cluster had converged in term {self._term}"
            self._world.monitor.report(STAYS_QUIET, sentence, "liveness")
        elif now - since > self._quiet_s:
            self._check_follower_contact(now)
            if not self._run.network.partition.active:
                self._count_messages(now - since)
            self._world.end()

    def _check_follower_contact(self, now: float) -> None:
        """Check that each reachable follower replies now and then; otherwise the leader cannot know its progress."""
        monitor, calm_since = self._world.monitor, self._calm_since
        assert calm_since is not None, "the cluster counts as quiet although a fault is still active"
        for name in self._quiescence.voters():
            if not monitor.replicas[NodeId(name)].is_leading:
                continue
            others = reachable_peers(self._run)[name] - {name}
            for other in sorted(filter(self._membership.belongs, others)):
                silent_s = now - max(monitor.sent_at.get((NodeId(other), NodeId(name)), 0.0), calm_since)
                if silent_s > self._silence_s:
                    sentence = (
                        f"{name} got no reply from {other} for {silent_s:.1f} s; {self._silence_s:.1f} s are allowed"
                    )
                    monitor.report(HEARS_ALL, sentence, "liveness")

    def _count_messages(self, seconds: float) -> None:
        settings, replicas = self._world.shortest, self._run.cluster.replicas.values()
        sent = self._run.router.traffic.total - self._messages
        fastest = 1 + settings.clock_error_percent / 100
        per_s = 2 * fastest * 1000 / min(settings.heartbeat_ms, settings.probe_max_ms)
        gone = sum(1 for replica in replicas if replica.state in GONE)
        allowed = (len(replicas) - 1) * (seconds * per_s + _SLACK) + gone * _SLACK_GONE
        # A node with a subscriber reports its counts periodically: a request, a confirmation round and a reply.
        subscribers = 0 if self._redis is None else self._redis.subscriber_count
        allowed += subscribers * (seconds * fastest / REPORT_INTERVAL_S) * (2 + 2 * (len(replicas) - 1))
        if sent > allowed:
            sentence = f"{sent} messages in {seconds:.1f} s, but heartbeats need at most {allowed:.0f}"
            self._world.monitor.report(SAYS_LITTLE, sentence, "liveness")


def longest_s(config: Config, settings: Settings) -> float:
    """Return the maximum seconds from the last fault until convergence is decided."""
    return _allowed_s(config, settings) + _retrying_s(settings, _ELECTIONS) + _quiet_s(settings) + 4 * _POLL_INTERVAL_S


def _allowed_s(config: Config, settings: Settings) -> float:
    """Return the seconds allowed for convergence, excluding snapshot transfers."""
    served_s = 0.0 if config.redis is None else SERVED_WITHIN_S
    changes_s = CHANGES_S + _bound_s(settings) if config.founders else 0.0
    return _bound_s(settings) + served_s + changes_s


def _retrying_s(settings: Settings, terms: int) -> float:
    """Return the seconds for which the candidates of this many terms may repeat their requests for votes."""
    return min(terms, _ELECTIONS) * settings.campaign_tries * settings.campaign_retry_ms / 1000


def _bound_s(settings: Settings) -> float:
    return (_ELECTIONS * settings.election_timeout_max_ms + 2 * settings.probe_max_ms) / 1000


def _silence_s(settings: Settings) -> float:
    """Return the maximum seconds between two replies of a follower in an idle cluster.

    Up to `QUIET_MAX` heartbeats in a row need no reply, and the leader may wait one more probe interval.
    """
    slowest = 1 - settings.clock_error_percent / 100
    return ((QUIET_MAX + 1) * settings.heartbeat_ms + settings.probe_max_ms) / 1000 / slowest + _SLACK_S


def _quiet_s(settings: Settings) -> float:
    return 2 * settings.election_timeout_max_ms / 1000 + 0.5
