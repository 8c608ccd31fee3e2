"""Membership administration: join requests from new nodes, and the `RAFT` commands of operators."""

import json
from collections import OrderedDict
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import count
from typing import Final, TypeAlias

import msgspec
from msgspec import UNSET

from actors.runtime.clock import now
from messages.causes import Cause
from messages.consensus import TransferLeadership
from messages.ids import Instant, NodeId, Term
from messages.members import (
    ChangeMembers,
    ChangeStatus,
    Configuration,
    Join,
    Move,
    ProgressReported,
    Promote,
    Remove,
    Upgrade,
    lagging,
    version_of,
)
from messages.versions import NEWEST
from protocol.health.cluster import ClusterHealth, MemberHealth
from protocol.health.integrity import disputed_nodes, outvoted_nodes
from protocol.health.lag import lag_of
from protocol.health.tolerance import lost_quorum
from protocol.net.hello import PENDING, ClusterInfo, HelloReply, JoinRequest, PeerInfo, Refusal, RetryLater
from server.comparison import best_follower, removal_obstacle
from server.member_list import ListedMember, MemberList
from server.net.guesses import GuessLimit
from server.peers.identity import Identity
from storage.files.markers import describe_diverged_peers
from util.log_message import LogMessage

REQUESTS_MAX: Final = 100
"""Maximum number of distinct requests that are tracked; the oldest is dropped first."""

FRESH_S: Final = 3.0
"""Maximum age in seconds of a ruling (the reply of Consensus to a membership request). An older one was meant for an
earlier caller, and is ignored.
"""

SendToConsensus: TypeAlias = Callable[[ChangeMembers | Upgrade | TransferLeadership], None]
GetLeader: TypeAlias = Callable[[], tuple[Term, NodeId | None]]
GetUnreachable: TypeAlias = Callable[[], Collection[NodeId]]


class MembershipAdmin:
    """Handles membership requests without blocking, on the core thread. Callers poll until `done` or `refused`.

    Each call resubmits the request to the Consensus actor and returns that actor's latest reply (its ruling), so
    callers see progress. `tell` sends to Consensus, `leads` returns the term and leader, `identity` the known members,
    `silent` the unreachable nodes, and `met` the handshake information of each reachable peer. `admits` checks a
    joining node's password, once `knows_users`, and `logins` describes those that it accepts. `diverged` returns the
    peers that have stopped with writes that the cluster has lost.
    """

    def __init__(
        self,
        tell: SendToConsensus,
        leads: GetLeader,
        identity: Callable[[], Identity],
        silent: GetUnreachable,
        met: Callable[[], Mapping[NodeId, PeerInfo]] = dict,
        log: Callable[[str], None] = lambda _: None,
        health: Callable[[], ClusterHealth | None] = lambda: None,
        scrub: Callable[[], None] = lambda: None,
        connection_faults: Callable[[], Mapping[NodeId, str]] = dict,
        admits: Callable[[str], bool] = lambda _: True,
        logins: Callable[[], Sequence[str]] = tuple,
        knows_users: Callable[[], bool] = lambda: True,
        diverged: Callable[[], frozenset[str]] = frozenset,
    ) -> None:
        self._passwords: Final = GuessLimit(admits)
        self._logins: Final = logins
        self._knows_users: Final = knows_users
        self._connection_faults: Final = connection_faults
        self._diverged: Final = diverged
        self._health: Final = health
        self._scrub: Final = scrub
        self._log: Final = log
        self._tell: Final = tell
        self._leads: Final = leads
        self._identity: Final = identity
        self._silent: Final = silent
        self._met: Final = met
        self._numbers: Final = count(1)
        self._asked: Final[OrderedDict[tuple[str, ...], int]] = OrderedDict()
        self._ruled: Final[dict[int, tuple[Instant, ChangeStatus]]] = {}
        self.configuration: Configuration = identity().last_configuration
        """The configuration in effect: the latest one, committed or not."""
        self._surveyed: ProgressReported | None = None
        """Replication progress of the other members; only meaningful while this node is leader."""

    def on_progress(self, message: ProgressReported) -> None:
        """Store the members' replication progress, for `RAFT MEMBERS`."""
        self._surveyed = message

    def configure(self, configuration: Configuration) -> None:
        """Adopt a new configuration. The leader logs a join, which has no user whose command would be logged."""
        known = {each.node for each in self.configuration.members}
        asking = {key[1] for key in self._asked if key[0] == "join"}
        self.configuration = configuration
        for each in configuration.members:
            if each.node not in known and each.disk in asking and self._leads()[1] == self._identity().node:
                purpose = f", to replace node {each.replaces}" if each.replaces else ""
                text = f"Adding node {each.node} at {each.address} at its own request{purpose}."
                self._log(LogMessage("info", "admin.join", text, member=each.node, address=each.address))

    def on_ruling(self, message: ChangeStatus) -> None:
        """Store the reply of Consensus to a membership request, for the caller's next poll; ignore an unknown
        request.
        """
        if message.number in self._asked.values():
            self._ruled[message.number] = now(), message

    def missing(self) -> str:
        """Describe the loss of quorum, as `lost_quorum` does, with its known causes.

        A node that has not reached a leader since it started can tell a client nothing else.
        """
        loss = lost_quorum(self.configuration, self._identity().node, self._silent())
        if not loss:
            return ""
        diverged = describe_diverged_peers(self._diverged() & {each.node for each in self.configuration.members})
        return "; ".join(filter(None, (loss, diverged, *dict.fromkeys(self._connection_faults().values()))))

    # --- joining nodes -----------------------------------------------------------------------------------------

    def join(
        self, joiner: JoinRequest, founded: Callable[[str], ClusterInfo], *, is_invited: bool = False
    ) -> HelloReply:
        """Handle a new node's join request. Once the node is a member, reply with the member list from
        `founded(seed)`; until then, with `RetryLater` or `Refusal`.
        """
        if joiner.disk in self._identity().disks.values():
            return founded(joiner.seed)
        if not is_invited and (obstacle := self._check_password(joiner)):
            return obstacle
        is_new = all(each.disk != joiner.disk for each in self.configuration.members)
        if is_new and disputed_nodes(self._member_health()):
            return Refusal(
                reason="the members' data differs, and a new node would give the leader's copy the majority; "
                "run 'typed-raft scrub' when all nodes are up, or remove the node with the wrong data"
            )
        key = ("join", joiner.disk, joiner.address, str(joiner.votes), joiner.replaces or "", str(joiner.knows))

        def make(number: int) -> ChangeMembers:
            replaces = None if joiner.replaces is None else NodeId(joiner.replaces)
            return Join(
                number=number,
                disk=joiner.disk,
                address=joiner.address,
                votes=joiner.votes,
                replaces=replaces,
                at=now(),
                knows=joiner.knows,
            )

        ruling, reason = self._ask(key, make)
        if ruling == "refused":
            return Refusal(reason=reason)
        return RetryLater(reason=self.missing() or reason, leader=self._remote_leader())

    def _check_password(self, joiner: JoinRequest) -> RetryLater | Refusal | None:
        """Return None if the password is right. Only the leader refuses, since a follower's users may be outdated."""
        is_right = self._passwords.check(joiner.password) if self._knows_users() else None
        if is_right:
            return None
        if is_right is None or self._leads()[1] != self._identity().node:
            return RetryLater(reason=self.missing() or PENDING, leader=self._remote_leader())
        has = "a wrong one" if joiner.password else "none"
        if logins := self._logins():
            advice = f"start that node with --password-file, and in that file {', or '.join(logins)}"
        else:
            advice = (
                "no user with all permissions has one, so set one with ACL SETUSER, and put it into --password-file"
            )
        return Refusal(reason=f"a join needs a password, and {joiner.address} has {has}; {advice}")

    def _member_health(self) -> tuple[MemberHealth, ...]:
        return health.members if (health := self._health()) else ()

    def record_moves(self, told: Mapping[NodeId, str]) -> None:
        """On the leader, propose an address change for each member whose advertised address (`told`) has changed."""
        _, leader = self._leads()
        if leader != self._identity().node:
            return
        for each in self.configuration.members:
            address = told.get(each.node, each.address)
            if address != each.address:
                self._tell(Move(number=0, node=each.node, address=address, at=now()))

    # --- operator commands -------------------------------------------------------------------------------------

    def command(self, words: tuple[str, ...]) -> str:
        """Execute a `RAFT` subcommand, and return the reply as JSON.

        The forms are `MEMBERS`, `SCRUB`, `REMOVE|PROMOTE|TRANSFER node id` and `UPGRADE id`. The caller keeps the same
        request id while it polls.
        """
        verb, *rest = words
        if verb == "scrub":
            self._scrub()
        if verb in {"members", "scrub"}:
            return json.dumps(msgspec.to_builtins(self._members()))
        if verb == "upgrade":
            ruling, reason = self._upgrade(rest[0])
        else:
            node, request_id = NodeId(rest[0].upper()), rest[1]
            ruling, reason = self._transfer(node) if verb == "transfer" else self._change(verb, node, request_id)
        leader = self._remote_leader()
        if ruling not in {"done", "refused"} and (missing := self.missing()):
            reason, leader = missing, ""
        return json.dumps({"ruling": ruling, "reason": reason, "leader": leader})

    def _change(self, verb: str, node: NodeId, request_id: str) -> tuple[str, str]:
        members = self._member_health() if verb == "remove" else ()
        if obstacle := removal_obstacle(node, members):
            return obstacle
        is_suspect = node in disputed_nodes(members) | outvoted_nodes(members)
        if is_suspect and node == self._identity().node == self._leads()[1]:
            # This leader sends no snapshot, which a remaining voter may need before it can store the removal.
            self._tell(TransferLeadership(at=now(), to=best_follower(members) or UNSET, cause=Cause.REMOVAL))
            return "waits", "a leadership transfer is in progress"
        kind = Remove if verb == "remove" else Promote
        return self._ask((verb, node, request_id), lambda number: kind(number=number, node=node, at=now()))

    def _upgrade(self, request_id: str) -> tuple[str, str]:
        """Request an upgrade of the cluster to the newest data format version.

        If the leader lacks that version, this node refuses by itself, since the leader would report success at its own.
        """
        _, leader = self._leads()
        met = None if leader is None else self._met().get(leader)
        if met is not None and met.knows < NEWEST:
            return "refused", lagging(met.node, met.address, met.knows)
        return self._ask(("upgrade", request_id), lambda number: Upgrade(number=number, at=now()))

    def _transfer(self, node: NodeId) -> tuple[str, str]:
        _, leader = self._leads()
        if leader == node:
            return "done", ""
        if all(each.node != node or each.standing != "voter" for each in self.configuration.members):
            return "refused", f"node {node} is not a voter"
        if leader != self._identity().node:
            return "elsewhere", ""
        if node in self._silent():
            return "refused", f"node {node} is unreachable"
        if node in outvoted_nodes(self._member_health()):
            return "refused", f"the data of node {node} differs from that of the majority"
        self._tell(TransferLeadership(at=now(), to=node, cause=Cause.OPERATOR))
        return "waits", f"node {node} is catching up"

    def _members(self) -> MemberList:
        _, leader = self._leads()
        silent = self._silent()
        if leader in silent:
            leader = None  # the leader is unreachable, and no successor is elected yet
        surveyed = self._surveyed if leader == self._identity().node else None
        seen = {} if surveyed is None else {each.node: each for each in surveyed.others}
        members: list[ListedMember] = []
        met = self._met()
        for each in self.configuration.members:
            known = seen.get(each.node)
            has_all = surveyed is not None and each.node == leader
            behind = 0 if has_all else None
            if surveyed is not None and known is not None:
                behind = lag_of(known.match_index, surveyed.last_index)
            members.append(
                {
                    "node": each.node,
                    "address": each.address,
                    "standing": each.standing,
                    "replaces": each.replaces or "",
                    "behind": behind,
                    "silent_ms": 0 if has_all else None if known is None else known.silent_ms,
                    "release": met[each.node].release if each.node in met else "",
                    "knows": met[each.node].knows if each.node in met else None,
                }
            )
        return {
            "cluster": self._identity().cluster,
            "leader": leader or "",
            "leader_address": self._address(leader),
            "data_version": version_of(self.configuration),
            "missing": self.missing(),
            "members": members,
            "health": self._health(),
        }

    # --- shared by both ----------------------------------------------------------------------------------------

    def _ask(self, key: tuple[str, ...], make: Callable[[int], ChangeMembers | Upgrade]) -> tuple[str, str]:
        """Submit a membership request to Consensus, and return the outcome and reason of its previous submission.

        A refusal is reported only once, because the caller may have fixed the cause before retrying.
        """
        number = self._asked.get(key)
        if number is None:
            number = self._asked[key] = next(self._numbers)
            if len(self._asked) > REQUESTS_MAX:
                _, oldest = self._asked.popitem(last=False)
                self._ruled.pop(oldest, None)
        at, ruled = self._ruled.get(number, (Instant(0.0), None))
        ruling, reason = "waits", PENDING
        if ruled is not None and now() - at <= FRESH_S:
            ruling, reason = ruled.ruling, ruled.reason
        if ruling == "refused":
            del self._asked[key], self._ruled[number]
        else:
            self._tell(make(number))
        return ruling, reason

    def _remote_leader(self) -> str:
        """Return the leader's address; empty if the leader is unknown or is this node."""
        _, leader = self._leads()
        return "" if leader == self._identity().node else self._address(leader)

    def _address(self, node: NodeId | None) -> str:
        if node is None:
            return ""
        return str(self._identity().members.get(node, ""))
