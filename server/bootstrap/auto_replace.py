"""`--auto-replace`: an empty or damaged node takes the place of the member that had its address.

The node only chooses the arguments of an ordinary join request. So it gets a new ID, and counts towards no majority
until the voters have committed its promotion; the old ID stays bound to the old data directory, should that return.
"""

import random
import time
from collections.abc import Mapping
from typing import Final, NamedTuple

from messages.ids import NodeId
from messages.members import Configuration
from messages.versions import NEWEST
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BootstrapRequest, ClusterInfo, HelloReply, JoinRequest, RetryLater
from server.bootstrap.join import RETRY_DELAY_S, JoiningNode
from server.bootstrap.responder import BootstrapResponder
from server.peers.dialer import RefusedError, ask
from server.peers.identity import Identity, identity_in, identity_of
from util.log_message import Level, LogMessage

_NO_QUORUM: Final = "no quorum"
"""The beginning of a member's reason for postponing a join while it cannot reach a majority of the voters."""

_REMOVED: Final = "was removed; to join again"
"""Part of the only lasting refusal: this directory had been added before a crash, and has been replaced since."""

_RECOVER: Final = (
    "If a majority of the nodes has lost its data for good, run 'typed-raft recover' on a surviving node's directory, "
    "or restore a backup into new directories"
)


class _NotYetError(Exception):
    """The node cannot become a member in this round. The message is a sentence for the operator."""

    def __init__(self, text: str, level: Level = "warning") -> None:
        super().__init__(text)
        self.level: Final = level


class DamagedMember(NamedTuple):
    """The member whose damaged files a node has. `cluster` is None if its ID cannot be read."""

    node: NodeId
    cluster: str | None


class AutoReplacement:
    """Makes `node` a member of the cluster that the other addresses of `cluster` have. It never forms a cluster.

    Each round starts from the members' current replies, because any of them may be outdated or change. With
    `damaged`, the node replaces only that member.
    """

    def __init__(self, node: JoiningNode, cluster: tuple[HostPort, ...], damaged: DamagedMember | None = None) -> None:
        self._node: Final = node
        self._damaged: Final = damaged
        self._listed: Final = frozenset(map(str, cluster))
        self._peers: Final = tuple(each for each in cluster if each != node.address)
        self._me: Final = BootstrapRequest(disk=node.disk, address=str(node.address), cluster=(), seed=node.seed)
        self._logged: Final[set[str]] = set()

    def run(self) -> Identity:
        """Block until the node is a member, and return its identity. Raises ClusterError if it was removed."""
        with BootstrapResponder(self._node.listener, self._me, self._node.tls, self._node.log):
            while True:
                try:
                    return self._round()
                except _NotYetError as obstacle:
                    self._log_once(str(obstacle), obstacle.level)
                time.sleep(random.uniform(*RETRY_DELAY_S))

    def _round(self) -> Identity:
        members = self._find_members()
        newest = max(members.values(), key=lambda each: _configuration(each).next)
        if (identity := self._identity_in(newest)) is not None:
            return identity
        request = self._request(_configuration(newest))
        self._check_damaged_member(newest)
        self._check_address()
        what = "as a new member" if request.replaces is None else f"in place of node {request.replaces}"
        state = "damaged" if self._damaged else "empty"
        self._log_once(
            f"This data directory is {state}. Asking to join cluster {newest.cluster[:8]} {what}.", "warning"
        )
        return self._join(request, tuple(members))

    def _find_members(self) -> Mapping[HostPort, ClusterInfo]:
        """Return the replies of the listed nodes that belong to a cluster: at least one, and all of the same."""
        replies = {each: self._ask(each, self._me) for each in self._peers}
        members = {address: reply for address, reply in replies.items() if isinstance(reply, ClusterInfo)}
        if not members:
            for error in (each for each in replies.values() if isinstance(each, ClusterError)):
                self._log_once(f"Cannot connect to {error}.", "warning")
            raise _NotYetError(
                "This node has found a cluster before, and will not form a new one, but no reachable node in --cluster "
                f"has its data. {_RECOVER}."
            )
        if len({each.cluster for each in members.values()}) > 1:
            found = ", ".join(f"{address} to {each.cluster[:8]}" for address, each in members.items())
            raise _NotYetError(
                f"The nodes in --cluster belong to different clusters: {found}. Stop the nodes of the abandoned one."
            )
        return members

    def _request(self, configuration: Configuration) -> JoinRequest:
        """Build the request to replace the oldest member at this address; a later one is an unfinished replacement.

        Without such a member, as after `recover`, the node joins only a cluster that it cannot grow beyond `--cluster`.
        """
        address = self._me.address
        lost = next((each for each in configuration.members if each.address == address), None)
        if lost is None and (unlisted := {each.address for each in configuration.members} - self._listed):
            raise _NotYetError(
                f"No member has the address {address}, and --cluster does not list {', '.join(sorted(unlisted))}. "
                "Correct --cluster, or start this node with --join in place of --cluster and --auto-replace, and with "
                "--replace if it replaces a member."
            )
        if lost is not None and lost.standing == "learner":
            raise _NotYetError(
                f"Node {lost.node} at {address} is a learner, and only voters are replaced automatically. Remove it, "
                "and start this node with --join and --learner in place of --cluster and --auto-replace."
            )
        return JoinRequest(
            disk=self._me.disk,
            address=address,
            replaces=None if lost is None else lost.node,
            knows=NEWEST,
            password=self._node.password(),
            seed=self._node.seed,
        )

    def _check_damaged_member(self, info: ClusterInfo) -> None:
        """Check that damaged files are those of a member at this address, and not of a former or foreign one."""
        own, address = self._damaged, self._me.address
        here = {each.node for each in _configuration(info).members if each.address == address}
        if own is not None and (own.node not in here or own.cluster not in {None, info.cluster}):
            raise _NotYetError(
                f"The damaged files are not those of the member at {address} in cluster {info.cluster[:8]}. "
                "Mount that member's volume, or empty the data directory."
            )

    def _check_address(self) -> None:
        """Check that this node's address leads to this node: a copied configuration must not evict a healthy member."""
        address = self._node.address
        reply = self._ask(address, self._me)
        if isinstance(reply, ClusterError):
            raise _NotYetError(f"Waiting until this node can reach itself at {reply}.")
        if not isinstance(reply, BootstrapRequest) or reply.disk != self._me.disk:
            raise _NotYetError(f"Another node is running at {address}. Give this node its own --address.")

    def _join(self, request: JoinRequest, members: tuple[HostPort, ...]) -> Identity:
        """Send the request to each member, and to the leader if it is not among them."""
        places, reasons = list(members), {}
        for address in places:
            reply = self._ask(address, request)
            if isinstance(reply, ClusterInfo) and (identity := self._identity_in(reply)) is not None:
                return identity
            if isinstance(reply, RetryLater):
                if reply.leader and (leader := HostPort.parse(reply.leader)) not in (*places, self._node.address):
                    places.append(leader)
                reasons[address] = reply.reason
            elif isinstance(reply, RefusedError) and _REMOVED in str(reply):
                raise ClusterError(f"{reply}.")
            elif isinstance(reply, ClusterError):
                self._log_once(f"Cannot join: {reply}.", "warning")
        if reasons and all(each.startswith(_NO_QUORUM) for each in reasons.values()):
            address, reason = reasons.popitem()
            raise _NotYetError(f"Waiting for {address}: {reason}. {_RECOVER}.")
        raise _NotYetError("Waiting for the cluster to add this node.", "info")

    def _identity_in(self, info: ClusterInfo) -> Identity | None:
        return identity_in(info, self._me.disk)

    def _ask(self, address: HostPort, request: BootstrapRequest | JoinRequest) -> HelloReply | ClusterError:
        """Return a node's reply, or the reason why there is none."""
        self._node.check_directory()
        try:
            return ask(address, request, self._node.tls)
        except ClusterError as error:
            return error

    def _log_once(self, text: str, level: Level) -> None:
        if text not in self._logged:
            self._logged.add(text)
            self._node.log(LogMessage(level, "join.waiting", text))


def _configuration(info: ClusterInfo) -> Configuration:
    """Return the latest configuration that the sender of `info` knows to be committed."""
    sender = identity_of(info.cluster, info.members[0].disk, info.members, info.configuration)
    assert sender is not None
    return sender.last_configuration
