"""What a node says of itself: to INFO, CONFIG GET and CLIENT LIST, and so to `typed-raft status`."""

import json
import os
import resource
import sys
from collections.abc import Iterable, Mapping
from typing import Final

from actors.clock import now
from kvstore.execution.notifications import EVENTS
from kvstore.keyspace.records import DATABASES
from kvstore.wiring import ServingActors
from messages.ids import Instant, NodeId
from messages.members import version_of
from messages.versions import NEWEST
from server.admin import MembershipAdmin
from server.monitoring.monitor import Monitor
from server.net.address import Address
from server.net.errors import ClusterError
from server.peers.identity import Identity
from server.peers.transport import Network
from server.security.invite_service import InviteService
from util.version import VERSION

RAFT: Final = "raft"
"""The section of INFO that `typed-raft status` reads."""

QUORUM_CACHE_S: Final = 0.1
"""It shows no sooner that a node has fallen silent."""


class NodeInfo:
    """The port `sessions.Node`; used on the core's thread, where store and gateway run, too."""

    serving: ServingActors
    monitor: Monitor
    administration: MembershipAdmin
    network: Network
    guests: InviteService
    """Given once they are built."""

    def __init__(self, identity: Identity, address: Address, memory_max: int | None) -> None:
        self.identity = identity
        """Others may move while this node runs."""
        self._address: Final = address
        self._memory_max: Final = memory_max
        self._began_at: Final[Instant] = now()
        self._missing = Instant(float("-inf")), ""
        """What was said last of that, and when."""

    def info(self) -> Mapping[str, Mapping[str, object]]:
        """By section, as Redis names them, and one of our own."""
        store = self.serving.store
        keyspace = store.records.keyspace
        counts = self.serving.gateway.stats.counts()
        peak_kb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        return {
            "server": {
                "typed_raft_version": VERSION,
                "process_id": os.getpid(),
                "tcp_port": self._address.port,
                "uptime_in_seconds": int(now() - self._began_at),
                "python_version": sys.version.partition(" ")[0],
            },
            "clients": {"connected_clients": counts.clients},
            "memory": {
                "used_memory": keyspace.bytes,
                "used_memory_peak_rss": peak_kb * 1024,
                "maxmemory": self._memory_max or 0,
                "maxmemory_policy": "noeviction",
            },
            "persistence": {"loading": 0, "aof_enabled": 1},
            "stats": {"total_commands_processed": counts.answered},
            "replication": {"role": "master", "connected_slaves": 0},
            RAFT: self._raft(),
            "keyspace": {
                f"db{database.db}": f"keys={database.count},expires={database.expiry_index.count},avg_ttl=0"
                for database in map(keyspace.database, range(DATABASES))
                if database.count
            },
            "metrics": self.monitor.info(),
        }

    def _raft(self) -> dict[str, object]:
        term, leader = self.serving.store.leads
        members = self.identity.members
        return {
            "cluster": self.identity.cluster,
            "node": self.identity.node,
            "address": self._address,
            "term": term,
            "leader": leader or "",
            "leader_address": members.get(leader, "") if leader is not None else "",
            "applied_index": self.serving.store.last_applied,
            "data_version": version_of(self.identity.last_configuration),
            "knows": NEWEST,
            "members": ",".join(f"{node}={self._of(node)}" for node in members),
            "missing": self.missing(),
            "clocks_ahead_ms": ",".join(
                f"{node}={ahead_ms}" for node, ahead_ms in self.network.clocks.ahead_ms.items() if node in members
            ),
        }

    def _of(self, node: NodeId) -> Address:
        return self.identity.members[node]

    def config(self) -> Mapping[str, str]:
        """In Redis' names and units."""
        return {
            "maxmemory": str(self._memory_max or 0),
            "maxmemory-policy": "noeviction",
            "databases": str(DATABASES),
            "port": str(self._address.port),
            "notify-keyspace-events": self.serving.store.records.keyspace.settings.get(EVENTS, ""),
            "save": "",
            "appendonly": "yes",
            "appendfsync": "always",
            "timeout": "0",
        }

    def clients(self) -> Iterable[str]:
        """A line for each connection."""
        return self.serving.gateway.stats.clients()

    def missing(self) -> str:
        """Why nobody can lead, if that is because too few nodes are heard here; thousands may ask at once."""
        if now() >= self._missing[0] + QUORUM_CACHE_S:
            self._missing = now(), self.administration.missing()
        return self._missing[1]

    def manage(self, words: tuple[str, ...]) -> str:
        """What has come of a wish that concerns members."""
        if words[0] != "invite":
            return self.administration.command(words)
        try:
            return json.dumps({"invitation": str(self.guests.invite()), "reason": ""})
        except ClusterError as error:
            return json.dumps({"invitation": "", "reason": str(error)})
