"""The choice of a node, which all connections of one client or proxy share."""

import math
from collections.abc import Callable, Collection, Iterable
from itertools import count
from typing import Final, TypeAlias

from client_failover.identity import ClusterIdentity, KnownCluster, Sighting
from client_failover.rivals import Rivals
from client_failover.tracking import ClientIds
from client_failover.witnesses import Witnesses
from util.latin1 import to_text

SocketAddress: TypeAlias = tuple[str, int]

AVOID_S: Final = 10.0
"""Seconds after its failure for which a node is tried last."""
SKIP_S: Final = 2.0
"""Seconds for which a silent node is not tried. Waiting for it again would outlast the others' election."""
SURVEY_S: Final = 0.5
"""Maximum seconds for which a connection waits to learn the cluster of another address, before it adopts one."""
SURVEY_KEPT_S: Final = 30.0
"""Seconds after its latest answer for which the survey of a copy can be continued. Then it begins anew."""


def address_text(address: SocketAddress) -> str:
    """Return `host:port`, with an IPv6 host in brackets."""
    host, port = address
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _parse(reported: str) -> list[SocketAddress]:
    parts = (each.rpartition(":") for each in to_text(reported).split())
    return [(host.strip("[]"), int(port)) for host, _, port in parts if port.isdecimal()]


class NodeList:
    """The addresses that the user gave, and those that nodes reported. All connections use `current` until it fails.

    Given addresses are preferred, because a reported one may be unreachable from here. Threads may share the list.
    `on_replaced` gets the log line if the cluster is replaced. Until a cluster has been reached, the addresses may be
    wrong, so no request waits for longer than `first_timeout_s`.
    """

    def __init__(
        self,
        given: Iterable[SocketAddress],
        on_replaced: Callable[[str], None] = lambda _: None,
        first_timeout_s: float = math.inf,
    ) -> None:
        self._first_timeout_s: Final = first_timeout_s
        self.given: Final = tuple(dict.fromkeys(given))
        self.addresses = self.given
        self.current = self.given[0]
        self.leader: SocketAddress | None = None
        """The given address at which the leader was last found, unless it has failed since."""
        self._failed_at: Final[dict[SocketAddress, float]] = {}
        self._failure_numbers: Final[dict[SocketAddress, int]] = {}
        """The order of the failures. Their times can be equal, and a dead node could then stay `current`."""
        self._failure_count: Final = count(1)
        self._failed_since_contact: Final[set[SocketAddress]] = set()
        self.cluster: Final = KnownCluster(on_replaced)
        self._rivals: Final = Rivals()
        self.client_ids: ClientIds | None = {}
        """The targets for `CLIENT TRACKING ... REDIRECT`; None if the connections are used by several threads."""
        self.witnesses: Final = Witnesses()
        self._surveyed: Final[dict[SocketAddress, str]] = {}
        """The cluster ID at an address; empty if it did not tell, or does not count."""
        self._cleared: Final[dict[str, set[SocketAddress]]] = {}
        """By the ID of a copy, the addresses that have shown no conflict with it. They are kept from one request to the
        next, because a request's time limit may be too short to ask them all.
        """
        self._cleared_at = -math.inf
        self._silent_at: Final[dict[SocketAddress, float]] = {}
        self.may_need_login = True
        """False if the latest connection without a login was served."""

    def limit_timeout(self, timeout_s: float) -> float:
        """Return the seconds for which a request with this timeout may wait for a node at present."""
        return timeout_s if self.cluster.id else min(timeout_s, self._first_timeout_s)

    def learn(self, reported: str) -> None:
        """Adopt the members' addresses, given as `host:port` and separated by spaces."""
        self.addresses = tuple(dict.fromkeys((*self.given, *_parse(reported))))

    def note_advertised(self, address: SocketAddress, members: str) -> None:
        """Note the advertised address of the node at `address`, which is the last in its own list of `members`."""
        for advertised in _parse(members)[-1:]:
            self.witnesses.note_advertised(address, advertised)

    def note_leader(self, address: SocketAddress, *, makes_current: bool = False) -> None:
        """Note the given address at which the leader is."""
        self.leader, self.current = address, address if makes_current else self.current

    def note_anonymous(self, *, is_served: bool) -> None:
        """Note whether a node has served a connection without a login."""
        self.may_need_login = not is_served

    def to_survey(
        self, address: SocketAddress, identity: ClusterIdentity, members: str, now: float
    ) -> list[SocketAddress]:
        """Return the addresses to ask for their cluster, before that of the node at `address` is adopted.

        For the first cluster there are usually none, because the node lists all given ones among its `members`. Before
        a switch to a copy, all are asked: another client may have switched to a copy that has started meanwhile.
        """
        if now >= self._cleared_at + SURVEY_KEPT_S:
            self._cleared.clear()
        if self.cluster.id:
            may_switch = identity.id != self.cluster.id and not self._objection(identity)
            is_due = may_switch and self._are_all_others(address, self._failed_since_contact)
            known = {address, *self._cleared.get(identity.id, ())}
            return [each for each in self.addresses if each not in known] if is_due else []
        known = {address, *_parse(members)}
        return [each for each in self.given if each not in known and self._surveyed.get(each) not in {"", identity.id}]

    def note_survey(self, other: SocketAddress, found: Sighting | None, expected: ClusterIdentity, now: float) -> str:
        """Note the cluster at an address, if any. Return the conflict with `expected`, if any.

        A cluster that is related to `expected` counts only if it serves. Otherwise a restore or a recovery has left the
        node behind. An unrelated one counts only at the start, and then even without a majority, because the real
        cluster may be restarting beside an empty one.
        """
        counts = found and (found.serves if found.cluster.is_related_to(expected) else not self.cluster.id)
        seen = self._surveyed[other] = found.cluster.id if found and counts else ""
        if seen in {"", expected.id}:
            self._cleared_at = now
            self._cleared.setdefault(expected.id, set()).add(other)
            return ""
        self._cleared.clear()
        self.note_sightings((found, Sighting(expected, serves=True)))
        return f"it belongs to cluster {expected.id[:8]}, but {address_text(other)} to cluster {seen[:8]}"

    def note_sightings(self, sightings: Iterable[Sighting | None]) -> None:
        """Note what several nodes have said at the same time."""
        serving = {each.cluster.id for each in sightings if each is not None and each.serves}
        for each in serving:
            self._rivals.note_serving(each)
        if (own := self.cluster.id) in serving:
            self._rivals.note_own_serving(own)

    def _objection(self, identity: ClusterIdentity) -> str:
        return self.cluster.objection(identity) or self._rivals.objection(identity.id, self.cluster.id)

    def _are_all_others(self, address: SocketAddress, others: Collection[SocketAddress]) -> bool:
        return {address, *others}.issuperset(self.addresses)

    def admit(self, address: SocketAddress, identity: ClusterIdentity) -> str:
        """Adopt the cluster of the node at `address`, or return the reason why that node must not be used.

        A restored copy may run beside the original, or beside another copy. So it is adopted only after all other
        addresses have failed, and have been surveyed without a conflict since the node was seen to serve.
        """
        cluster = self.cluster
        if objection := self._objection(identity):
            return objection
        if cluster.id not in {"", identity.id}:
            self._rivals.note_serving(identity.id)
            cleared = self._cleared.get(identity.id, ())
            if not all(self._are_all_others(address, each) for each in (self._failed_since_contact, cleared)):
                return f"it belongs to cluster {identity.id[:8]}, a restored or recovered copy of {cluster.id[:8]}"
            self.current, self.leader = address, None
        self._failed_since_contact.clear()
        self._cleared.clear()
        cluster.adopt(identity)
        self._rivals.note_own_serving(identity.id)
        return ""

    def leave(self, address: SocketAddress, now: float) -> None:
        """Note the failure of a node, and move on if it is the current one."""
        self._failed_at[address], self._failure_numbers[address] = now, next(self._failure_count)
        self._failed_since_contact.add(address)
        if address == self.leader:
            self.leader = None
        if address == self.current:
            self.current = self._ranked(now)[0]

    def replace(self, stalled: SocketAddress, serving: SocketAddress) -> None:
        """Make a node that serves the current one, in place of a stalled one. Call `leave` next."""
        if stalled == self.current:
            self.current = serving

    def note_silence(self, address: SocketAddress, now: float) -> None:
        """Note that a node seems to be frozen. Call `leave` next."""
        self._silent_at[address] = now

    def candidates(self, now: float, *, prefers_leader: bool = False) -> list[SocketAddress]:
        """Return the addresses in the order in which to try them."""
        first = (prefers_leader and self.leader) or self.current
        return list(dict.fromkeys((first, self.current, *self._ranked(now))))

    def successor(self, now: float) -> SocketAddress | None:
        """Return the address that shared connections would try if their node failed."""
        return next(iter(self.candidates(now, prefers_leader=True)[1:]), None)

    def has_failed_recently(self, address: SocketAddress, now: float) -> bool:
        """Return True while a node is tried last."""
        return now < self._failed_at.get(address, -math.inf) + AVOID_S

    def has_recent_failure(self, now: float) -> bool:
        """Return True if any node has failed, or has refused a connection, within `AVOID_S`."""
        return any(self.has_failed_recently(each, now) for each in self.addresses)

    def _ranked(self, now: float) -> list[SocketAddress]:
        def rank(address: SocketAddress) -> tuple[int, int]:
            group = 2 if self.has_failed_recently(address, now) else int(address not in self.given)
            return group, self._failure_numbers.get(address, 0)

        others = [each for each in self.addresses if now >= self._silent_at.get(each, -math.inf) + SKIP_S]
        return sorted(others or self.addresses, key=rank)
