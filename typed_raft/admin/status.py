"""The status of a cluster, collected from each of its members."""

import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, wait
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

import hiredis
import msgspec

from protocol.health.cluster import DISK_TROUBLE, ClusterHealth
from protocol.health.report import State
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import ELECTION_TIMEOUT_MS
from typed_raft.admin.failover import PROBE_WAIT_S, check_one_cluster, in_background
from typed_raft.admin.node_client import Access, AccessError, NodeClient, UnconfirmedError, members_in, node_info
from util.typed_json import decode_json

REPLY_WAIT_S: Final = 2.0
"""Maximum wait in seconds for a node's next reply.

For the read, it grows in proportion to the election timeout, as long as the node hears from a leader and a majority.
"""

READ_WAIT_S: Final = 1.5
"""Maximum wait in seconds for the read at a node that sees an outage. It is long enough for an election."""

UNREACHABLE_WAIT_S: Final = 1.0
"""Maximum wait in seconds for the reply of a member that the cluster itself cannot reach."""

LOGIN_WAIT_S: Final = 0.8
"""Seconds without a first reply after which a node is asked whether it is still confirming its users."""

POLL_S: Final = 0.1


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeStatus:
    """One node's status from its `INFO`."""

    node: str
    """The node's ID."""
    address: str
    """Its address."""
    leader: str = ""
    """The ID of the leader that it knows."""
    term: int = 0
    """Its Raft term; 0 if it did not reply."""
    applied_index: int = 0
    """The index of its last applied entry; 0 if it did not reply."""
    version: str = ""
    """Its release."""
    knows: int | None = None
    """The newest data version that the node can read; None if it does not report one."""
    trouble: str = ""
    """The error message if the node could not be queried; otherwise empty."""
    is_unconfirmed: bool = False
    """True if the node is running, but rejects logins until a leader has confirmed that its ACL users are current. The
    table shows `waiting`.
    """
    is_refused: bool = False
    """True if the node is running, but the login or the TLS handshake has failed. The table shows `refused`."""
    other_cluster: str = ""
    """The ID of another cluster, if one of its nodes replies at this node's address."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterStatus:
    """The status of all nodes."""

    cluster: str
    """The cluster's ID."""
    leader: str
    """The leader's ID."""
    serves: bool
    """True if the cluster is available: the queried node has just completed a read, which requires a quorum."""
    nodes: tuple[NodeStatus, ...]
    """The status of each node."""
    missing: str = ""
    """The reason why the cluster is unavailable through the queried node, such as a loss of quorum; otherwise empty."""
    clocks_ahead_ms: Mapping[str, int] = field(default_factory=dict)
    """Milliseconds by which other nodes' clocks are ahead of the queried node's; only offsets above one second."""
    health: ClusterHealth | None = None
    """The queried node's assessment of the cluster; None if its release gives none."""
    failed_addresses: Mapping[str, str] = field(default_factory=dict)
    """The error message for each given address that could not be queried, except for those in `nodes`."""


def status_of(address: HostPort, access: Access, others: Sequence[HostPort] = ()) -> ClusterStatus:
    """Return the status as the first node sees it at which the cluster is available, or else the first that replies.

    Raises ClusterError if no node can be queried, or if two clusters are available.
    """
    queries = _choose((address, *others), access)
    status = queries[0].status()
    # A member may be reachable only at a given address, as through a forwarded port.
    given = {reply.node: reply for each in queries if (reply := each.own_status(status.cluster)) is not None}
    nodes = tuple(given.get(each.node, each) if each.trouble else each for each in status.nodes)
    unlisted = (each for each in queries if all(node.address != str(each.address) for node in nodes))
    failed = {str(each.address): each.trouble for each in unlisted if each.trouble and not each.facts}
    return replace(status, nodes=nodes, failed_addresses=failed)


def responding_address(addresses: Sequence[HostPort], access: Access) -> HostPort:
    """Return the address of the node that `status_of` would choose. Raises ClusterError."""
    return _choose(addresses, access)[0].address


def health_in(facts: Mapping[str, str]) -> ClusterHealth | None:
    """Decode the assessment of the cluster in the result of `node_info`; None if there is none.

    Raises ClusterError if it cannot be read.
    """
    try:
        return decode_json(facts["report"], ClusterHealth) if "report" in facts else None
    except msgspec.DecodeError as error:
        raise ClusterError(f"Cannot read the node's health report: {error}.") from None


class _Members:
    """Concurrent queries of the members at `places`, so that a frozen one delays no other."""

    def __init__(self, cluster: str, places: Mapping[str, str], access: Access) -> None:
        self._places: Final = places
        self._began_at: Final = time.monotonic()
        self._queries: Final = {
            node: in_background(partial(_node, cluster, node, place, access)) for node, place in places.items()
        }

    def results(self, health: ClusterHealth | None, until: float, usual_s: float) -> list[NodeStatus]:
        """Wait for the replies until the time `until`, or longer if a query usually takes a long time, `usual_s`.

        The wait is brief for members that `health` calls unreachable.
        """
        lost = {each.node for each in (health.members if health else ()) if each.state == State.UNREACHABLE}
        brief = self._began_at + UNREACHABLE_WAIT_S
        for node, query in self._queries.items():
            end = brief if node in lost else max(until, brief + usual_s)
            wait([query], max(0.0, end - time.monotonic()))
        return [
            query.result()
            if query.done()
            else NodeStatus(node=node, address=self._places[node], trouble=f"No reply from {self._places[node]}.")
            for node, query in self._queries.items()
        ]


class _Query:
    """A read at one node, and that node's `INFO` on another connection, since a read waits during an outage.

    Both run in the background. `outcome` is True if the read has succeeded.
    """

    def __init__(self, address: HostPort, access: Access) -> None:
        self.address: Final = address
        self._access: Final = access
        self._began_at: Final = time.monotonic()
        self.replied_at = self._began_at
        self.facts: Mapping[str, str] = {}
        self._first_info_s = 0.0
        """The time that it took to connect, log in and get the first `INFO`, which is long from a distant machine."""
        self._is_proxy = self._is_running = False
        self._unconfirmed: UnconfirmedError | None = None
        self._early: _Members | None = None
        """The members' replies, requested while the read is waiting, for the case that it fails."""
        self._read: Final = in_background(self._complete_read)
        self.outcome: Final[Future[bool]] = in_background(self._run)

    @property
    def serves(self) -> bool:
        """True if the cluster is known to be available through this node."""
        return self.outcome.done() and self.outcome.exception() is None and self.outcome.result()

    @property
    def is_pending(self) -> bool:
        """True while there is no outcome, unless the node has stopped replying."""
        is_logging_in = self._is_running and not self.facts
        return not self.outcome.done() and (is_logging_in or time.monotonic() < self.replied_at + REPLY_WAIT_S)

    @property
    def trouble(self) -> str:
        """The reason why the node could not be queried; empty if it could."""
        if self.outcome.done():
            return str(self.outcome.exception() or "")
        if self._is_proxy:
            return f"The proxy at {self.address} gets no reply from the cluster: give the nodes' addresses instead."
        return f"No reply from {self.address}."

    def _complete_read(self) -> object:
        with closing(NodeClient(self.address, self._access)) as client:
            self._is_proxy = client.is_proxy()
            return client.ask("DBSIZE")

    def _run(self) -> bool:
        query = in_background(self._await_read_twice)
        try:
            if not wait([query], LOGIN_WAIT_S).done and not self.facts:
                _check_users_known(self.address, self._access, self._note_running)
            return query.result()
        except UnconfirmedError as error:
            self._unconfirmed = error
            return False

    def _note_running(self) -> None:
        self._is_running = True

    def _await_read_twice(self) -> bool:
        """Try again after a failure: a node that has just lost its majority closes its connections once."""
        try:
            return self._await_read()
        except UnconfirmedError:
            raise
        except ClusterError:
            return self._await_read()

    def _await_read(self) -> bool:
        with closing(NodeClient(self.address, self._access)) as client:
            self.replied_at = time.monotonic()
            while True:
                is_done = bool(wait([self._read], POLL_S).done)
                self.facts = node_info(client)  # after the read, so that a lost leader has been detected
                self.replied_at = time.monotonic()
                self._first_info_s = self._first_info_s or self.replied_at - self._began_at
                if is_done:
                    return self._has_read()
                if self.replied_at >= self._began_at + self._read_wait_s() and not self._read.done():
                    return False
                self._early = self._early or self._query_members()

    def _read_wait_s(self) -> float:
        health = health_in(self.facts)
        if self.facts.get("missing") or not (health.available if health else self.facts["leader"]):
            return READ_WAIT_S
        if health is not None and not _hears_majority(health):
            return REPLY_WAIT_S
        scale = int(self.facts.get("election_timeout_ms", ELECTION_TIMEOUT_MS)) / ELECTION_TIMEOUT_MS
        return self._first_info_s + REPLY_WAIT_S * max(1.0, scale)

    def _has_read(self) -> bool:
        """Return True if the finished read shows that the cluster is available."""
        health = health_in(self.facts)
        if health and not health.available and any(each.state in DISK_TROUBLE for each in health.members):
            return False  # the leader serves reads until the next write
        with suppress(ClusterError):
            size = self._read.result()
            # A user that may not read is refused only after its login was confirmed, which takes a majority, too.
            is_refused = str(size).startswith("NOPERM") and not self.facts.get("missing")
            return is_refused or not isinstance(size, hiredis.ReplyError)
        return False

    def _query_members(self) -> _Members:
        places = {node: str(member) for node, member in members_in(self.facts).items() if node != self.facts["node"]}
        return _Members(self.facts["cluster"], places, self._access)

    def own_status(self, cluster: str) -> NodeStatus | None:
        """Return the status of the node at this address; None unless a member of `cluster` has replied."""
        facts = self.facts
        if self._is_proxy or facts.get("cluster") != cluster:
            return None
        return _status_in(facts["node"], str(self.address), facts)

    def status(self) -> ClusterStatus:
        """Query the other members too, and return the status. Call it only without `trouble`."""
        if (error := self._unconfirmed) is not None:
            only = NodeStatus(node="", address=str(self.address), trouble=str(error), is_unconfirmed=True)
            return ClusterStatus(cluster="", leader="", serves=False, nodes=(only,), missing=error.missing)
        facts, health, until = self.facts, health_in(self.facts), self._began_at + REPLY_WAIT_S
        members = self._query_members() if self.serves or self._early is None else self._early
        others = members.results(health, until, self._first_info_s)
        place = members_in(facts).get(facts["node"], self.address) if self._is_proxy else self.address
        return ClusterStatus(
            cluster=facts["cluster"],
            leader=facts["leader"] if self.serves or health is None else health.leader,
            serves=self.serves,
            nodes=tuple(sorted((_status_in(facts["node"], str(place), facts), *others), key=lambda each: each.node)),
            missing="" if self.serves else facts.get("missing", "") or self._other_reason(health),
            clocks_ahead_ms=_clocks(facts.get("clocks_ahead_ms", "")),
            health=health,
        )

    def _other_reason(self, health: ClusterHealth | None) -> str:
        """Return the reason why the read has not succeeded, although the node reaches a majority."""
        if health is not None and health.reason:
            return health.reason
        return "" if self._read.done() else f"a read did not complete within {self.replied_at - self._began_at:.0f} s"


def _hears_majority(health: ClusterHealth) -> bool:
    """Return True if the leader and a majority have just reported.

    With a long election timeout, a node calls the cluster available for much longer after they have stopped.
    """
    contacts_ms = {each.node: each.last_contact_ms for each in health.members if each.role in {"leader", "follower"}}
    heard = {node for node, age_ms in contacts_ms.items() if age_ms is not None and age_ms < 1000 * READ_WAIT_S}
    return health.leader in heard and 2 * len(heard) > health.voters


def _choose(addresses: Sequence[HostPort], access: Access) -> list[_Query]:
    """Query all addresses at once, and return the best query first. Once one succeeds, wait only briefly for others."""
    brief_until = time.monotonic() + PROBE_WAIT_S
    queries = [_Query(address, access) for address in addresses]
    while pending := [each.outcome for each in queries if each.is_pending]:
        if time.monotonic() >= brief_until and any(each.serves for each in queries):
            break
        wait(pending, POLL_S / 2)
    check_one_cluster({each.address: each.facts["cluster"] for each in queries if each.serves})
    troubles = {each: each.trouble for each in queries}
    if all(troubles.values()):
        errors = (each.outcome.exception() for each in queries if each.outcome.done())
        kind = AccessError if any(isinstance(each, AccessError) for each in errors) else ClusterError
        raise kind("\n".join(troubles.values()))
    return sorted(queries, key=lambda each: (bool(troubles[each]), not each.serves, not each.facts))


def _check_users_known(address: HostPort, access: Access, on_running: Callable[[], None] = lambda: None) -> None:
    """Raise UnconfirmedError if a node has not confirmed its users since it started. Other commands wait much longer.

    `on_running` is called if the process replies at all, so that a slow login is not taken for a frozen node.
    """
    try:
        with closing(NodeClient(address, Access(authority=access.authority), timeout_s=REPLY_WAIT_S)) as client:
            client.ask("ECHO")  # the missing argument is reported before any login is checked
            on_running()
            client.ask("ACL", "CAT")
    except UnconfirmedError:
        raise
    except ClusterError:
        pass  # the query that is waiting reports the failure


def _clocks(reply: str) -> Mapping[str, int]:
    return {node: int(ahead_ms) for node, ahead_ms in (each.split("=") for each in reply.split(",") if each)}


def _node(cluster: str, node: str, place: str, access: Access) -> NodeStatus:
    def ask() -> Mapping[str, str]:
        with closing(NodeClient(HostPort.parse(place), access)) as client:
            return node_info(client)

    query = in_background(ask)
    try:
        if not wait([query], LOGIN_WAIT_S).done:
            _check_users_known(HostPort.parse(place), access)
        facts = query.result()
    except ClusterError as error:
        return NodeStatus(
            node=node,
            address=place,
            trouble=str(error),
            is_unconfirmed=isinstance(error, UnconfirmedError),
            is_refused=isinstance(error, AccessError),
        )
    if (other := facts["cluster"]) != cluster:
        trouble = f"{place} belongs to cluster {other[:8]}, not to cluster {cluster[:8]}."
        return NodeStatus(node=node, address=place, trouble=trouble, other_cluster=other)
    if facts["node"] != node:  # a replacement may have the address of a member that is not removed yet
        return NodeStatus(node=node, address=place, trouble=f"Node {facts['node']} is running at {place}.")
    return _status_in(node, place, facts)


def _status_in(node: str, place: str, facts: Mapping[str, str]) -> NodeStatus:
    return NodeStatus(
        node=node,
        address=place,
        leader=facts["leader"],
        term=int(facts["term"]),
        applied_index=int(facts["applied_index"]),
        version=facts["typed_raft_version"],
        knows=int(facts["knows"]) if "knows" in facts else None,
    )
