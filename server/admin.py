"""What people and newcomers ask of a cluster's members: each asks the leader, again and again, until it is decided."""

import json
from collections import OrderedDict
from collections.abc import Callable, Collection, Mapping
from itertools import count
from typing import Final, TypeAlias

from actors.clock import now
from actors.consensus.quorum import majority
from messages.consensus import HandOver
from messages.ids import Instant, NodeId, Term
from messages.members import (
    ChangeMembers,
    Configuration,
    Join,
    Move,
    Promote,
    Remove,
    Ruled,
    Surveyed,
    Upgrade,
    lagging,
    version_of,
)
from messages.versions import NEWEST
from server.net.hello import ClusterInfo, HelloReply, JoinRequest, PeerInfo, Refusal, RetryLater
from server.peers.identity import Identity

REQUESTS_MAX: Final = 100
"""So many different questions are remembered."""

PENDING: Final = "the leader is being asked"
"""Nothing is known yet."""

FRESH_S: Final = 3.0
"""What was decided before then was decided for somebody else."""

SendToConsensus: TypeAlias = Callable[[ChangeMembers | Upgrade | HandOver], None]
GetLeader: TypeAlias = Callable[[], tuple[Term, NodeId | None]]
GetUnreachable: TypeAlias = Callable[[], Collection[NodeId]]


class MembershipAdmin:
    """Answers at once, from what Consensus has said of the question when it was asked last; on the core's thread.

    So nothing has to wait here, and who asks sees how it goes on: it is only the answer `done` that ends it, or
    `refused`. `tell` is the way to Consensus, `leads` says who leads, `identity` who is known to belong, `silent` of
    whom nothing is heard, and `met` what those have said of themselves that can be reached.
    """

    def __init__(
        self,
        tell: SendToConsensus,
        leads: GetLeader,
        identity: Callable[[], Identity],
        silent: GetUnreachable,
        met: Callable[[], Mapping[NodeId, PeerInfo]] = dict,
    ) -> None:
        self._tell: Final = tell
        self._leads: Final = leads
        self._identity: Final = identity
        self._silent: Final = silent
        self._met: Final = met
        self._numbers: Final = count(1)
        self._asked: Final[OrderedDict[tuple[str, ...], int]] = OrderedDict()
        self._ruled: Final[dict[int, tuple[Instant, Ruled]]] = {}
        self.configuration: Configuration = identity().last_configuration
        """The one that counts, committed or not."""
        self.surveyed: Surveyed | None = None
        """How far the others are, while this node leads."""

    def on_ruling(self, message: Ruled) -> None:
        """Consensus says what has come of a change so far."""
        if message.number in self._asked.values():
            self._ruled[message.number] = now(), message

    def missing(self) -> str:
        """Why nobody can lead, if that is because too few nodes are heard here; in the middle of a sentence.

        It has no comma: redis-py makes a list of what has one in INFO.
        """
        voters = [each.node for each in self.configuration.members if each.standing == "voter"]
        silent = sorted(set(voters).intersection(self._silent()))
        if len(voters) - len(silent) >= majority(len(voters)):
            return ""
        needed = f"{majority(len(voters))} of {len(voters)} voting nodes"
        return f"a majority is missing ({needed} are needed): nothing is heard of {' and '.join(silent)}"

    # --- newcomers ---------------------------------------------------------------------------------------------

    def join(self, joiner: JoinRequest, founded: Callable[[], ClusterInfo]) -> HelloReply:
        """Who wants to be a member is told to come again until he is one, as `founded` says then."""
        if joiner.disk in self._identity().disks.values():
            return founded()
        key = ("join", joiner.disk, joiner.address, str(joiner.votes), joiner.replaces or "", str(joiner.knows))

        def make(number: int) -> ChangeMembers:
            """The question, as Consensus takes it."""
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

    def record_moves(self, told: Mapping[NodeId, str]) -> None:
        """Have the log say where members are, while this node leads; `told` is where they say it themselves."""
        _, leader = self._leads()
        if leader != self._identity().node:
            return
        for each in self.configuration.members:
            address = told.get(each.node, each.address)
            if address != each.address:
                self._tell(Move(number=0, node=each.node, address=address, at=now()))

    # --- people ------------------------------------------------------------------------------------------------

    def command(self, words: tuple[str, ...]) -> str:
        """The answer to RAFT MEMBERS, or to RAFT REMOVE, PROMOTE or TRANSFER, a node, and a word that is new for each
        wish, or to RAFT UPGRADE and such a word: JSON."""
        verb, *rest = words
        if verb == "members":
            return json.dumps(self._members())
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
        kind = Remove if verb == "remove" else Promote
        return self._ask((verb, node, request_id), lambda number: kind(number=number, node=node, at=now()))

    def _upgrade(self, request_id: str) -> tuple[str, str]:
        """A leader of an older release could not be asked."""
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
            return "refused", f"{node} is no node that votes"
        if leader != self._identity().node:
            return "elsewhere", ""
        if node in self._silent():
            return "refused", f"nothing is heard of node {node}"
        self._tell(HandOver(at=now(), to=node))
        return "waits", f"node {node} is to have all that was written"

    def _members(self) -> dict[str, object]:
        _, leader = self._leads()
        silent = self._silent()
        if leader in silent:
            leader = None  # it was lost, and the next one is not elected yet
        surveyed = self.surveyed if leader == self._identity().node else None
        seen = {} if surveyed is None else {each.node: each for each in surveyed.others}
        members, met = [], self._met()
        for each in self.configuration.members:
            known = seen.get(each.node)
            has_all = surveyed is not None and each.node == leader
            behind = 0 if has_all else None
            if surveyed is not None and known is not None and (known.match_index or each.node not in silent):
                behind = surveyed.last_index - known.match_index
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
        }

    # --- what both have in common ------------------------------------------------------------------------------

    def _ask(self, key: tuple[str, ...], make: Callable[[int], ChangeMembers | Upgrade]) -> tuple[str, str]:
        """Ask Consensus, and say what came of it the last time.

        What was refused is told once: whoever comes again may have done something about it.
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
        """Where the leader is, if that is not this node."""
        _, leader = self._leads()
        return "" if leader == self._identity().node else self._address(leader)

    def _address(self, node: NodeId | None) -> str:
        if node is None:
            return ""
        return str(self._identity().members.get(node, ""))
