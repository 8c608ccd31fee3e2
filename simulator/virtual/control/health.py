"""The checks that a node's verdicts are true, and that the preferred node leads."""

from bisect import bisect_right
from collections.abc import Collection
from itertools import combinations
from typing import Final

from messages.causes import Cause
from messages.consensus import TransferLeadership
from messages.ids import NodeId
from protocol.health.cluster import ClusterHealth, MemberHealth
from protocol.health.problem_kinds import Shortage
from protocol.health.report import State
from protocol.health.stop_verdict import stop_obstacles
from server.control.messages import Assessed
from simulator.virtual.control.facts import Facts
from simulator.virtual.control.machine import ControlledNode

READY: Final = "a node that is ready can store writes, and lacks none that is older than a few seconds"
HEALTHY: Final = "each lasting problem is reported, and its node is not called healthy"
CAN_LOSE: Final = "a majority remains after the loss of any nodes that a verdict says the cluster can lose"
MAY_STOP: Final = "once status --wait would end, any one of three or more voters can stop, and a majority remains"
NO_FALSE_ALARM: Final = "a cluster without faults reports no problem"
PREFERRED: Final = "leadership goes to the healthy node with the highest priority, once that has been stable"

_DOWN_S: Final = 2.0
_FAULT_S: Final = 4.5
"""Seconds within which a node must report a dead or paused member, and any other problem."""

_RESUMED_S: Final = 0.2
"""Seconds in which a node reads the reports that were queued during its pause."""

_FIRST_REPORT_S: Final = 1.0
"""Seconds from the start of a process until its peers have its first report."""

_HANDOVER_S: Final = 1.0
"""Seconds in which a damaged node that has won an election hands over."""

_LAG_S: Final = 3.5


class HealthCheck:
    """Compares each verdict with the facts."""

    def __init__(self, facts: Facts) -> None:
        self._facts: Final = facts
        self._commits: Final = [(0.0, 0)]
        """Each commit index that was seen, with the time."""
        self._leads_since: Final[dict[tuple[NodeId, int], float]] = {}
        """The time at which a node was first seen to lead in a term."""

    def poll(self) -> None:
        """Note the commit index."""
        world = self._facts.world
        if world.monitor.committed_index > self._commits[-1][1]:
            self._commits.append((world.now, world.monitor.committed_index))

    def check(self, node: ControlledNode, assessed: Assessed) -> None:
        """Check a verdict at the moment at which it is given."""
        facts, health = self._facts, assessed.cluster
        if facts.world.now < facts.world.disturbances.until:
            return
        if all(each.holds for each in assessed.node.checks):
            self._check_ready(node)
        if facts.lasts(_FAULT_S, "up", node.name) and node.name in facts.voters:
            for member in health.members:
                self._check_member(node, health, member)
            self._check_tolerance(health)
            self._check_wait(health)
            self._check_disk(node, assessed.node.state)
        elif node.node.resumed_at > node.started_at + _FAULT_S and facts.lasts(_RESUMED_S, "up", node.name):
            self._check_after_pause(node, health)

    def _check_after_pause(self, node: ControlledNode, health: ClusterHealth) -> None:
        """Check that queued reports count as old. Only an earlier report of the same process can date them."""
        facts = self._facts
        for member in health.members:
            is_wrong = member.state == State.HEALTHY and facts.lasts(_DOWN_S, "down", member.node)
            if is_wrong and facts.nodes[NodeId(member.node)].started_at < node.node.paused_at - _FIRST_REPORT_S:
                facts.report(HEALTHY, f"{node.name} calls {member.node} healthy, by reports from its own pause")

    def _check_ready(self, node: ControlledNode) -> None:
        facts, world = self._facts, self._facts.world
        before = world.now - _LAG_S * world.settings.wait_scale
        _, due = self._commits[max(bisect_right(self._commits, before, key=lambda each: each[0]) - 1, 0)]
        reached = min(node.node.last_applied, node.durable_index)
        if reached < due:
            facts.report(READY, f"{node.name} is ready at entry {reached}; {due} was committed {_LAG_S} s ago")
        elif facts.is_unfit(_FAULT_S, node.name):
            facts.report(READY, f"{node.name} is ready, although its disk fails or it reaches no majority")
        elif node.stopping_since is not None and world.now > node.stopping_since + 0.1:
            facts.report(READY, f"{node.name} is ready while it shuts down")

    def _check_disk(self, node: ControlledNode, state: State) -> None:
        """Check that a node names the fault of its disk, rather than a result such as its lag."""
        lasts, is_full = self._facts.lasts, node.is_disk_full
        is_due = lasts(0.5, "full", node.name) or (lasts(_FAULT_S, "hung", node.name) and not is_full)
        if is_due and state not in {State.STOPPING, State.DISK_FULL if is_full else State.DISK_STALLED}:
            self._facts.report(HEALTHY, f"{node.name} is {state}, and its disk {'is full' if is_full else 'hangs'}")

    def _check_member(self, node: ControlledNode, health: ClusterHealth, member: MemberHealth) -> None:
        facts, name, me = self._facts, member.node, node.name
        is_named = any(each.node == name for each in health.problems)
        is_apart = facts.lasts(_FAULT_S, "apart", name, me) and facts.lasts(_DOWN_S, "unhealed")
        if facts.lasts(_DOWN_S, "down", name) or is_apart:
            if member.state != State.UNREACHABLE or not is_named:
                facts.report(HEALTHY, f"{me} calls {name} {member.state}, and has not heard from it for seconds")
        elif facts.is_unfit(_FAULT_S, name) or facts.lasts(_FAULT_S, "damaged", name):
            if member.state == State.HEALTHY or (health.available and not is_named):
                facts.report(HEALTHY, f"{me} reports no problem of {name}, which cannot store writes")
        elif facts.lasts(_FAULT_S, "cut", me, name) and self._has_lasting_relay(me, name):
            if all(each.node != me for each in health.members):
                return  # its removal is in effect, although not committed yet
            broken = ({each.node, each.peer} for each in health.problems if each.kind == Shortage.BROKEN_LINK)
            if {me, name} not in broken:
                facts.report(HEALTHY, f"{me} does not report its broken link to {name}")

    def _has_lasting_relay(self, one: str, other: str) -> bool:
        lasts, voters = self._facts.lasts, self._facts.voters
        relays = (
            via for via in voters if lasts(_FAULT_S, "joined", one, via) and lasts(_FAULT_S, "joined", via, other)
        )
        return other in voters and any(relays)

    def _check_tolerance(self, health: ClusterHealth) -> None:
        facts = self._facts
        voters = [each.node for each in health.members if each.is_voter]
        if not health.available or 2 * health.healthy_voters <= len(voters) or set(voters) != set(facts.voters):
            return
        if (lost := self._fatal_loss(voters, health.failure_tolerance)) is not None:
            facts.report(CAN_LOSE, f"{health.node} says '{health.summary}', but none is left without {lost}")

    def _check_wait(self, health: ClusterHealth) -> None:
        facts, voters = self._facts, self._facts.voters
        if len(voters) < 3 or {each.node for each in health.members if each.is_voter} != set(voters):
            return  # the command also waits until a membership change is committed
        if not stop_obstacles(health) and (lost := self._fatal_loss(voters, 1)) is not None:
            facts.report(MAY_STOP, f"the wait ends at {health.node}, but no majority is left if {lost[0]} stops")

    def _fatal_loss(self, voters: Collection[str], count: int) -> tuple[str, ...] | None:
        """Return `count` voters without which no majority can store writes, given the faults that are noticeable."""
        facts = self._facts
        running = {name for name in voters if not facts.lasts(_DOWN_S, "down", name)}
        fit = {name for name in running if not facts.is_unfit(_FAULT_S, name)}
        if count:  # a disk without space serves for now, but may not store the vote after a loss
            fit = {name for name in fit if not facts.lacks_space(_FAULT_S, name)}
        for lost in combinations(voters, count):
            groups = combinations(fit.difference(lost), len(voters) // 2 + 1)
            if not any(self._are_connected(group, running.difference(lost)) for group in groups):
                return lost
        return None

    def _are_connected(self, group: Collection[str], relays: Collection[str]) -> bool:
        def is_direct(one: str, other: str) -> bool:
            return not self._facts.lasts(_FAULT_S, "cut", one, other)

        return all(any(is_direct(a, via) and is_direct(via, b) for via in relays) for a, b in combinations(group, 2))

    def told_consensus(self, node: ControlledNode, message: object) -> None:
        """Check a transfer because of a priority."""
        if isinstance(message, TransferLeadership) and message.cause == Cause.PRIORITY and node.latest is not None:
            facts = self._facts
            assert isinstance(message.to, str), "the transfer has no target"
            target = facts.nodes[message.to]
            if target.files.priority <= node.files.priority:
                facts.report(PREFERRED, f"{node.name} hands over to {target.name}, whose priority is no higher")
            elif facts.world.now - target.started_at < 4.0 and facts.lasts(1.0, "joined", node.name, target.name):
                facts.report(PREFERRED, f"{node.name} hands over to {target.name}, which has only just started")

    def check_damaged_leader(self) -> None:
        """Check that a leader whose files cannot be repaired hands over, if all others are well."""
        facts = self._facts
        for node in facts.serving:
            if node.latest is None or (health := node.latest.cluster).leader != node.name:
                continue
            since = self._leads_since.setdefault((node.name, health.term), facts.world.now)
            is_late = facts.world.now > since + _HANDOVER_S * facts.world.settings.wait_scale
            if is_late and facts.lasts(3.0, "damaged", node.name):
                others = [each for each in facts.voters if each != node.name]
                are_well = all(facts.lasts(5.0, "joined", node.name, each) for each in others)
                if are_well and health.healthy_voters == len(others) > 0:
                    facts.report(HEALTHY, f"{node.name} keeps leading, although it can send no snapshot", "liveness")

    def missing(self) -> tuple[str, str] | None:
        """Return the rule and the lack, unless the verdicts and the leader are those of a cluster without faults."""
        facts = self._facts
        serving, voters = facts.serving, facts.voters
        gone = set(voters).difference(each.name for each in serving)
        awaited = Shortage.UNPROVEN_LINKS if gone or facts.world.run.config.is_upgraded else None
        for node in serving:
            if node.latest is None or not all(each.holds for each in node.latest.node.checks):
                return NO_FALSE_ALARM, f"{node.name} is not ready"
            health = node.latest.cluster
            if problems := [each.text for each in health.problems if each.node not in gone and each.kind != awaited]:
                return NO_FALSE_ALARM, f"{node.name} reports: {problems[0]}"
            if not health.available or health.failure_tolerance != len(serving) - len(voters) // 2 - 1:
                return NO_FALSE_ALARM, f"{node.name} says: {health.summary}"
            if not gone and (obstacles := stop_obstacles(health)):
                return NO_FALSE_ALARM, f"the wait does not end at {node.name}: {obstacles[0]}"
            if facts.nodes[NodeId(health.leader)].files.priority < node.files.priority:
                return PREFERRED, f"{health.leader} leads, and {node.name} has a higher priority"
        return None
