"""The simulated operator, which sends each membership change to the leader until it is done or refused."""

from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import count
from typing import Final, Protocol, assert_never

from messages.consensus import TransferLeadership
from messages.ids import Instant, NodeId
from messages.leadership import AdminMessage, CommitsLost
from messages.members import (
    ChangeMembers,
    ChangeStatus,
    Configuration,
    ConfigurationChanged,
    Join,
    Member,
    Move,
    PeerVersions,
    Promote,
    Remove,
    Ruling,
    Upgrade,
    at_version,
    version_of,
)
from messages.versions import FIRST, FLOOR, NEWEST, PROVEN_LINKS
from simulator.scenarios.events import MemberChange
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node

NOBODY_LOCKED_OUT: Final = "links need proofs only once every member has the secret"

_AGAIN_S: Final = (0.02, 0.3)
"""Minimum and maximum seconds between retries of a membership change."""
_KNOWN_S: Final = 1.0
"""Interval in seconds at which replicas are sent the data versions that their peers support."""
_SAVES: Final = 0.4
"""The probability that a node saves the cluster's secret in one such interval."""
_NO_MEMBERS: Final = Configuration(members=(), next=0)


class Machines(Protocol):
    """The part of the simulated machines that the operator needs: access to the nodes."""

    @property
    def nodes(self) -> Mapping[NodeId, Node]:
        """The most recent process of each replica, alive or dead."""


@dataclass(slots=True)
class _PendingChange:
    number: int
    change: MemberChange
    replica: NodeId | None
    newcomer: NodeId | None = None
    """The joining replica, remembered so that each retry names the same one."""


class Operator:
    """Tracks the pending membership changes, and each node's stored member list (`node.json` on a real node).

    The first `founders` of the replicas `names` are the initial members. The others join one at a time and in order, so
    that the cluster assigns each the id that it has in the simulation.
    """

    def __init__(
        self,
        world: Environment,
        machines: Machines,
        names: tuple[NodeId, ...],
        founders: int,
        draw: Callable[[], float],
    ) -> None:
        members = tuple(Member(node=name, disk=f"{name}-1", address=f"{name}:1") for name in names[:founders])
        config = world.run.config
        self._oldest_release: Final = FLOOR if config.is_upgraded and not config.begins_at_newest_version else NEWEST
        version = NEWEST if config.begins_at_newest_version else FIRST
        self._founded: Final = at_version(Configuration(members=members, next=founders), version)
        self._founders: Final = frozenset(names[:founders])
        self._world: Final = world
        self._machines: Final = machines
        self._names: Final = names
        self._draw: Final = draw
        self._committed: Final[dict[NodeId, Configuration]] = dict.fromkeys(names[:founders], self._founded)
        self.counted_by: Final[dict[NodeId, Configuration]] = {}
        """The active configuration that each node last reported, committed or not."""
        self._pending: Final[dict[int, _PendingChange]] = {}
        self._joining: Final[deque[_PendingChange]] = deque()
        """The queue of pending joins; only the first is in progress."""
        self._numbers: Final = count(1)
        self.removal_obstacle: Callable[[Node, NodeId], Ruling | None] = lambda _asked, _removed: None
        """The ruling of the asked node's own checks, if they keep a removal from reaching Consensus."""
        self.on_proposal: Callable[[Node, Configuration, Configuration], None] = lambda _leader, _old, _new: None
        self.on_commits_lost: Callable[[Node], None] = lambda _node: None
        """Stops a node. Without older copies, the message that it has dropped as impossible ends the run anyway."""
        world.monitor.configuration = self._founded
        self._is_upgraded: Final = config.is_upgraded
        self._with_secret: Final[set[NodeId]] = set()
        if version < NEWEST:
            world.at(world.now, self._tell_known, None)

    @property
    def is_waiting(self) -> bool:
        """True if a requested change is neither done nor refused."""
        return bool(self._pending)

    def known_to(self, name: NodeId) -> Configuration:
        """Return the last configuration that the node knows to be committed; it is empty before the node joins."""
        return self._committed.get(name, _NO_MEMBERS)

    def noted_by(self, name: NodeId) -> Configuration:
        """Return the stored configuration with which the node's process starts; outdated if `stale_notes` is set."""
        is_stale = self._world.run.config.virtual.stale_notes and name in self._founders
        return self._founded if is_stale else self.known_to(name)

    # --- releases ----------------------------------------------------------------------------------------------

    def release_of(self, node: Node) -> int:
        """Return the data version that a process supports; in an upgrade run, a restart installs the new release.

        Every second joining node is upgraded only at its second restart.
        """
        is_forgotten = node.name not in self._founders and int(node.name, 16) % 2
        return NEWEST if self._is_upgraded and node.incarnation > 1 + is_forgotten else self._oldest_release

    def _tell_known(self, _: None) -> None:
        """Periodically send each running node the data versions of all running nodes, as peer handshakes do.

        Each node saves the cluster's secret at a random moment, while it runs the new release.
        """
        running = [node for node in self._machines.nodes.values() if not node.is_dead and not node.is_paused]
        versions = tuple((node.name, self.release_of(node)) for node in running)
        self._with_secret.update(name for name, knows in versions if knows >= PROVEN_LINKS and self._draw() < _SAVES)
        lacking = tuple(name for name, _ in versions if name not in self._with_secret)
        for node in running:
            node.consensus.tell(PeerVersions(versions=versions, without_secret=lacking, at=node.now()))
        self._world.at(self._world.now + _KNOWN_S, self._tell_known, None)

    # --- requested changes -------------------------------------------------------------------------------------

    def wants(self, change: MemberChange, replica: NodeId | None) -> None:
        """Request a membership change, and keep retrying it until it is done or refused."""
        pending = _PendingChange(next(self._numbers), change, replica)
        if change in {"join", "learn", "replace"}:
            self._joining.append(pending)
            if len(self._joining) > 1:
                return
        self._pending[pending.number] = pending
        self._ask(pending)

    # --- sending requests --------------------------------------------------------------------------------------

    def _ask(self, pending: _PendingChange) -> None:
        """Send the request to a leader or, occasionally, to a random node that may reject it; schedule a retry."""
        if pending.number not in self._pending:
            return
        least, most = _AGAIN_S
        self._world.at(self._world.now + least + self._draw() * (most - least), self._ask, pending)
        shown = self._world.monitor.replicas
        nodes = [node for node in self._machines.nodes.values() if not node.is_dead and not node.is_paused]
        leading = [node for node in nodes if shown[node.name].is_leading and self._draw() < 0.9] or nodes
        if not leading:
            return
        node = leading[int(self._draw() * len(leading))]
        if pending.change == "transfer" and pending.replica is not None:
            node.consensus.tell(TransferLeadership(at=node.now(), to=pending.replica))
            self._end(pending)
        elif pending.change == "upgrade":
            node.consensus.tell(Upgrade(number=pending.number, at=node.now()))
        elif (message := self._message(pending, node.now())) is None:
            self._end(pending)
        elif isinstance(message, Remove) and (ruling := self.removal_obstacle(node, message.node)):
            if ruling == "refused":
                self._end(pending)
        else:
            node.consensus.tell(message)

    def _message(self, pending: _PendingChange, at: Instant) -> ChangeMembers | None:
        """Build the request message for a change; return None if there is no replica that it could apply to."""
        number, replica = pending.number, pending.replica
        match pending.change:
            case "join" | "learn" | "replace":
                if (name := self._newcomer(pending)) is None:
                    return None
                return Join(
                    number=number,
                    disk=f"{name}-1",
                    address=f"{name}:1",
                    votes=pending.change != "learn",
                    replaces=replica,
                    at=at,
                    knows=self.release_of(self._machines.nodes[name])
                    if name in self._machines.nodes
                    else self._oldest_release,
                )
            case "promote":
                learner = self._learner()
                return None if learner is None else Promote(number=number, node=learner, at=at)
            case "remove":
                return None if replica is None else Remove(number=number, node=replica, at=at)
            case "move":
                address = f"{replica}:{number + 1}"
                return None if replica is None else Move(number=number, node=replica, address=address, at=at)
            case "transfer" | "upgrade":
                return None
            case _:
                assert_never(pending.change)

    def _newcomer(self, pending: _PendingChange) -> NodeId | None:
        """Return the replica that is to join; None if none is left, or if it has joined and been removed since."""
        configuration = self._world.monitor.configuration
        assert configuration is not None
        if pending.newcomer is None and configuration.next < len(self._names):
            pending.newcomer = self._names[configuration.next]
        is_next = pending.newcomer in self._names[configuration.next : configuration.next + 1]
        is_member = any(member.node == pending.newcomer for member in configuration.members)
        return pending.newcomer if is_next or is_member else None

    def _learner(self) -> NodeId | None:
        configuration = self._world.monitor.configuration
        assert configuration is not None
        return next((member.node for member in configuration.members if member.standing == "learner"), None)

    # --- notifications -----------------------------------------------------------------------------------------

    def heard(self, node: Node, message: AdminMessage) -> None:
        """Handle a node's report of a change's outcome, or of a new configuration, which is stored once committed."""
        if isinstance(message, ConfigurationChanged):
            before = self.counted_by.get(node.name, message.configuration)
            if before != message.configuration and self._world.monitor.replicas[node.name].is_leading:
                self._check_secrets(before, message.configuration)
                self.on_proposal(node, before, message.configuration)
            self.counted_by[node.name] = message.configuration
            if message.is_committed:
                self._committed[node.name] = message.configuration
        elif isinstance(message, CommitsLost):
            self.on_commits_lost(node)
        elif (
            isinstance(message, ChangeStatus)
            and message.ruling in {"done", "refused"}
            and message.number in self._pending
        ):
            self._end(self._pending[message.number])

    def _check_secrets(self, before: Configuration, proposed: Configuration) -> None:
        lacking = [each.node for each in proposed.members if each.node not in self._with_secret]
        if lacking and version_of(before) < PROVEN_LINKS <= version_of(proposed):
            self._world.monitor.report(NOBODY_LOCKED_OUT, f"{lacking[0]} lacks the secret", "assertions")

    def _end(self, pending: _PendingChange) -> None:
        del self._pending[pending.number]
        if self._joining and self._joining[0] is pending:
            self._joining.popleft()
            if self._joining:
                self._pending[self._joining[0].number] = self._joining[0]
                self._ask(self._joining[0])


class OperatorAddress:
    """The address to which a virtual node sends its membership notifications; it passes them to the operator."""

    def __init__(self, operator: Operator, node: Node) -> None:
        self._operator: Final = operator
        self._node: Final = node

    def tell(self, message: AdminMessage, /) -> None:
        """Deliver the notification to the operator immediately."""
        self._operator.heard(self._node, message)
