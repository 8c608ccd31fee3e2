"""The Sentinel and Cluster protocols, with which Redis clients find another node when theirs is lost.

All nodes name the same master (`server.failover_master`), as these clients require. The other nodes serve every command
too, and so reply `master` to ROLE and INFO, which load balancers check.
"""

import hashlib
from binascii import crc_hqx
from collections.abc import Iterator, Mapping
from typing import Final

from kvstore.execution.errors import CommandError
from messages.ids import NodeId
from messages.kvstore.topology import NodeAddress, Topology, TopologyChanged
from protocol.resp import replies
from protocol.resp.replies import Protocol
from protocol.resp.text import ascii_split
from util.latin1 import Latin1, from_text

SERVICE: Final = "typed-raft"
LISTED_SERVICES: Final = (SERVICE, "mymaster")
"""The service names that SENTINEL MASTERS lists. The SENTINEL commands that take a service name accept any name."""

ASKED_SERVICES_MAX: Final = 16
"""Maximum number of Sentinel service names, besides `LISTED_SERVICES`, that a node remembers from clients' queries in
order to announce failovers under them. The oldest is dropped first.
"""
SERVICE_NAME_MAX: Final = 128

SLOTS: Final = 16_384
_STARTING: Final = "this node is starting"


class Discovery:
    """A node's view of the cluster, and the Sentinel and Cluster replies that follow from it.

    A node that has no master to name replies with an error, because only that makes all clients ask the next node.
    """

    def __init__(self) -> None:
        self._topology: Topology | None = None
        self._last_master: NodeAddress | None = None
        """The master that was named last, also while none is named."""
        self.is_leader = False
        """True if this node leads the latest term that it knows."""
        self._asked: Final[dict[str, None]] = {}
        self._unfit_since_s = 0.0
        """The Unix time at which `is_master` became False."""

    def update(self, message: TopologyChanged, unix_s: float) -> Iterator[tuple[str, str]]:
        """Adopt the new topology, and return the Sentinel events to announce, as (channel, text) pairs."""
        if self.is_master:
            self._unfit_since_s = unix_s
        before, self._topology = self._last_master, message.topology
        self._last_master = message.topology.master or before
        return iter(()) if before is None else self._events(message, before)

    def _events(self, message: TopologyChanged, before: NodeAddress) -> Iterator[tuple[str, str]]:
        """Yield the events in Sentinel's format. Clients reconnect at `+switch-master`, so the loss of another node is
        announced only as that of a sentinel.
        """
        master = message.topology.master or before
        old, new = _host_and_port(before), _host_and_port(master)
        for name in (*LISTED_SERVICES, *self._asked):
            if old != new:
                yield "+sdown", f"master {name} {old}"
                yield "+switch-master", f"{name} {old} {new}"
            for event, nodes in (("+sdown", message.lost), ("-sdown", message.returned)):
                for node in nodes:
                    address = _host_and_port(node)
                    if address == new:
                        yield event, f"master {name} {address}"
                    else:
                        yield event, f"sentinel {self._id(node)} {address} @ {name} {new}"

    def _known(self, code: str = "UNAVAILABLE") -> Topology:
        if self._topology is None:
            raise CommandError(f"{code} {_STARTING}")
        return self._topology

    def _master(self, code: str = "UNAVAILABLE") -> NodeAddress:
        topology = self._known(code)
        if topology.master is None:
            raise CommandError(from_text(f"{code} {topology.trouble}; ask another node"))
        return topology.master

    def _id(self, node: NodeAddress) -> str:
        """Return a node's id in Redis' form, 40 hexadecimal digits. It is the same on every node."""
        return hashlib.sha256(f"{self._known().cluster} {node.node}".encode()).hexdigest()[:40]

    @property
    def cluster(self) -> str:
        """The cluster's ID; empty until the first topology."""
        return "" if self._topology is None else self._topology.cluster

    @property
    def has_master(self) -> bool:
        """True if this node has a master to name."""
        return self._topology is not None and self._topology.master is not None

    @property
    def is_named_master(self) -> bool:
        """True if Sentinel and Cluster clients are sent to this node."""
        return self._topology is not None and self._topology.master == self._topology.me

    def addresses(self) -> tuple[str, ...]:
        """Return the members' addresses. This node's is last: a client that fails over has usually used it."""
        nodes = () if self._topology is None else (*self._topology.others, self._topology.me)
        return tuple(f"[{each.host}]:{each.port}" if ":" in each.host else f"{each.host}:{each.port}" for each in nodes)

    def peer_at(self, host: str, port: str) -> NodeId | None:
        """Return the ID of the other member that advertises this address; None if there is none."""
        others = () if self._topology is None else self._topology.others
        return next((each.node for each in others if _host_and_port(each) == f"{host} {port}"), None)

    def check_healthy(self) -> None:
        """Raise `UNAVAILABLE` if this node has no majority, or is stopping."""
        if not self.is_master:
            raise CommandError(from_text(f"UNAVAILABLE {self._known().trouble or 'this node is stopping'}"))

    # --- ROLE and INFO -----------------------------------------------------------------------------------------

    @property
    def is_master(self) -> bool:
        """True unless this node is known to be unfit for clients: it has no majority, or is stopping."""
        return self._topology is None or self._topology.me.is_up

    def replication(self, unix_s: float) -> Mapping[str, object]:
        """Return the fields of INFO replication: a master's without replicas, or a replica's whose link is down.

        Load balancers check `role`, and monitoring agents expect the fields that Redis sends with it.
        """
        replica: dict[str, object] = {}
        if not self.is_master:
            host, port = self._master_of_replica()
            replica = {
                "master_host": host,
                "master_port": port,
                "master_link_status": "down",
                "master_last_io_seconds_ago": -1,
                "master_sync_in_progress": 0,
                "slave_read_repl_offset": 0,
                "slave_repl_offset": 0,
                "master_link_down_since_seconds": max(int(unix_s - self._unfit_since_s), 0),
                "slave_priority": 100,
                "slave_read_only": 1,
                "replica_announced": 1,
            }
        return {
            "role": "slave" if replica else "master",
            **replica,
            "connected_slaves": 0,
            "master_failover_state": "no-failover",
            "master_replid": hashlib.sha256(self.cluster.encode()).hexdigest()[:40],
            "master_replid2": "0" * 40,
            "master_repl_offset": 0,
            "second_repl_offset": -1,
            **{f"repl_backlog_{name}": 0 for name in ("active", "size", "first_byte_offset", "histlen")},
        }

    def _master_of_replica(self) -> tuple[str, int]:
        master = self._known().master
        return ("?", 0) if master is None else (master.host, master.port)

    def role(self) -> str:
        """ROLE: a master without replicas, or a replica that is not connected."""
        if self.is_master:
            return replies.array([replies.bulk("master"), replies.integer(0), replies.array([])])
        host, port = self._master_of_replica()
        state = (replies.bulk("connect"), replies.integer(-1))
        return replies.array([replies.bulk("slave"), _text(host), replies.integer(port), *state])

    # --- SENTINEL ----------------------------------------------------------------------------------------------

    def myid(self) -> str:
        """SENTINEL MYID and CLUSTER MYID."""
        return replies.bulk(self._id(self._known().me))

    def masters(self, protocol: Protocol) -> str:
        """SENTINEL MASTERS."""
        return replies.array([self.master(name, protocol) for name in LISTED_SERVICES])

    def master(self, name: str, protocol: Protocol) -> str:
        """SENTINEL MASTER name."""
        self._remember(name)
        topology = self._known()
        fields = {
            **self._instance(name, self._master(), "master"),
            "role-reported": "master",
            "config-epoch": 0,
            "num-slaves": 0,
            "num-other-sentinels": len(topology.others),
            "quorum": topology.quorum,
        }
        return _string_map(fields, protocol)

    def master_address(self, name: str) -> str:
        """SENTINEL GET-MASTER-ADDR-BY-NAME name."""
        self._remember(name)
        master = self._master()
        return replies.array([_text(master.host), replies.bulk(str(master.port))])

    def sentinels(self, protocol: Protocol) -> str:
        """SENTINEL SENTINELS name: the other nodes."""
        flags = {True: "sentinel", False: "s_down,sentinel,disconnected"}
        others = (self._instance(self._id(node), node, flags[node.is_up]) for node in self._known().others)
        return replies.array([_string_map(fields, protocol) for fields in others])

    def check_quorum(self) -> str:
        """SENTINEL CKQUORUM name."""
        self._master("NOQUORUM")
        usable = 1 + sum(node.is_up for node in self._known().others)
        return replies.simple(f"OK {usable} usable Sentinels. Quorum and failover authorization can be reached")

    def _instance(self, name: str, node: NodeAddress, flags: str) -> dict[str, object]:
        return {"name": name, "ip": from_text(node.host), "port": node.port, "runid": self._id(node), "flags": flags}

    def _remember(self, name: str) -> None:
        if name not in LISTED_SERVICES and len(name) <= SERVICE_NAME_MAX and ascii_split(name) == [name]:
            self._asked.pop(name, None)
            self._asked[name] = None
            if len(self._asked) > ASKED_SERVICES_MAX:
                del self._asked[next(iter(self._asked))]

    # --- CLUSTER -----------------------------------------------------------------------------------------------

    def _shard(self) -> tuple[NodeAddress, ...]:
        """Return the nodes of the only shard, the master first, in the same order on every node."""
        master, topology = self._master("CLUSTERDOWN"), self._known()
        replicas = (node for node in (topology.me, *topology.others) if node != master)
        return master, *sorted(replicas, key=lambda node: node.node)

    def slots(self, protocol: Protocol) -> str:
        """CLUSTER SLOTS: one range, without the nodes that are down."""
        no_metadata = replies.mapping([], protocol)
        nodes = [
            replies.array([_text(node.host), replies.integer(node.port), replies.bulk(self._id(node)), no_metadata])
            for node in self._shard()
            if node.is_up
        ]
        return replies.array([replies.array([replies.integer(0), replies.integer(SLOTS - 1), *nodes])])

    def shards(self, protocol: Protocol) -> str:
        """CLUSTER SHARDS."""
        nodes = [
            {
                "id": replies.bulk(self._id(node)),
                "port": replies.integer(node.port),
                "ip": _text(node.host),
                "endpoint": _text(node.host),
                "role": replies.bulk("replica" if position else "master"),
                "replication-offset": replies.integer(0),
                "health": replies.bulk("online" if node.is_up else "fail"),
            }
            for position, node in enumerate(self._shard())
        ]
        shard = {
            "slots": replies.array([replies.integer(0), replies.integer(SLOTS - 1)]),
            "nodes": replies.array([replies.named(node, protocol) for node in nodes]),
        }
        return replies.array([replies.named(shard, protocol)])

    def nodes(self, protocol: Protocol) -> str:
        """CLUSTER NODES."""
        shard, lines = self._shard(), []
        for node in shard:
            role, of = ("master", "-") if node == shard[0] else ("slave", self._id(shard[0]))
            slots = f" 0-{SLOTS - 1}" if node == shard[0] else ""
            flags = f"{'myself,' if node == self._known().me else ''}{role}{'' if node.is_up else ',fail'}"
            link = "connected" if node.is_up else "disconnected"
            lines.append(f"{self._id(node)} {node.host}:{node.port}@{node.port} {flags} {of} 0 0 0 {link}{slots}\n")
        return replies.verbatim(from_text("".join(lines)), protocol)

    def cluster_info(self, protocol: Protocol) -> str:
        """CLUSTER INFO."""
        topology, is_ok = self._topology, self.has_master
        fields = {
            "state": "ok" if is_ok else "fail",
            "slots_assigned": SLOTS,
            "slots_ok": SLOTS if is_ok else 0,
            "slots_pfail": 0,
            "slots_fail": 0 if is_ok else SLOTS,
            "known_nodes": 1 if topology is None else 1 + len(topology.others),
            "size": 1,
            "current_epoch": 0,
            "my_epoch": 0,
        }
        return replies.verbatim("".join(f"cluster_{name}:{value}\r\n" for name, value in fields.items()), protocol)


def key_slot(key: str) -> int:
    """Return the Redis Cluster slot of a key: the CRC16 of its hash tag, or of all of it if it has none."""
    tag, closed, _ = key.partition("{")[2].partition("}")
    return crc_hqx((tag if closed and tag else key).encode("latin-1"), 0) % SLOTS


def _host_and_port(node: NodeAddress) -> Latin1:
    return from_text(f"{node.host} {node.port}")


def _text(text: str) -> str:
    return replies.bulk(from_text(text))


def _string_map(fields: Mapping[str, object], protocol: Protocol) -> str:
    return replies.named({name: replies.bulk(str(value)) for name, value in fields.items()}, protocol)
