"""The archiver's connection to one node: reads the cluster time and the committed log. Raises ClusterError."""

import math
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Final, NamedTuple

from messages.entry import Entry
from protocol.archiving import log_protocol
from protocol.archiving.archiver_table import LOCATION_BYTES_MAX, Stored
from protocol.archiving.coverage import Coverage
from protocol.archiving.log_protocol import ArchiveAge, LogEnd, LogRefusal, LogRequest, LogRows, Position
from protocol.health.integrity import outvoted_nodes
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from storage.database.rows import entry_from
from typed_raft.admin.backup_request import request_backup
from typed_raft.admin.node_client import Access, NodeClient, members_in, node_info
from typed_raft.admin.status import health_in
from util.latin1 import encodable

TIMEOUT_S: Final = 3.0
"""Maximum silence of a node in seconds. It is short, because the other nodes compact their logs meanwhile."""


class Fetched(NamedTuple):
    """One reply of a node. `end.latest` covers every write that was acknowledged by the cluster time `asked_ms`.

    All `entries` were executed by `received_ms`.
    """

    entries: list[Entry]
    end: LogEnd
    asked_ms: int
    received_ms: int


class Members(NamedTuple):
    """The addresses of the current members by ID, and the IDs of the quarantined nodes, including removed ones."""

    addresses: dict[str, str]
    quarantined: frozenset[str]
    health_error: str = ""
    """The reason why the node's health report, which names the quarantined nodes, could not be read."""


def cluster_time_ms(client: NodeClient, address: HostPort) -> int:
    """Read the leader's time. As a linearizable read, it also makes the node wait for all acknowledged writes."""
    reply = client.ask("TIME")
    if not isinstance(reply, list):
        raise ClusterError(f"{address} cannot confirm that its data is current: {reply}.")
    return int(reply[0]) * 1000 + int(reply[1]) // 1000


class LogSource:
    """A client connection and a log connection to the same node."""

    def __init__(self, address: HostPort, access: Access) -> None:
        self.address: Final = address
        self._access: Final = access
        with ExitStack() as stack, self._naming_errors():
            self._client: Final = stack.enter_context(closing(NodeClient(address, access, timeout_s=TIMEOUT_S / 2)))
            self._client.ask("PING")  # its errors explain a missing password or TLS option
            self._log_connection: Final = stack.enter_context(ExitStack())
            self.node: Final = self._open_log()
            facts = node_info(self._client)
            self.cluster: Final = facts["cluster"]
            self.ancestors: Final = facts.get("ancestors", "").split(",")
            """The clusters from which `restore` or `recover` has made the node's cluster."""
            if self.node != facts["node"]:
                raise ClusterError(f"{address} leads to several nodes; give the nodes' own addresses.")
            self.close: Final = stack.pop_all().close

    def _open_log(self) -> str:
        """Open the log connection with the current password, and return the node's ID.

        The node checks that password at every request, so a new password needs a new connection.
        """
        stack = self._log_connection
        stack.close()
        self._password = self._access.current_password()
        request = request_backup(self.address, self._access, log=True, timeout_s=TIMEOUT_S)
        self._stream, ready = stack.enter_context(request)
        self._replies = stack.enter_context(self._stream.makefile("rb"))
        return ready.node

    def members(self) -> Members:
        """Ask the node for the current members."""
        facts = node_info(self._client)
        addresses = {node: str(address) for node, address in members_in(facts).items()}
        try:
            health = health_in(facts)
        except ClusterError as error:
            return Members(addresses, frozenset(), str(error))
        return Members(addresses, outvoted_nodes(health.members if health else ()))

    def fetch(self, after: Position | None) -> Fetched:
        """Read the time, and then the committed entries after `after`."""
        began = time.monotonic()
        asked_ms = cluster_time_ms(self._client, self.address)
        entries: list[Entry] = []
        with self._naming_errors():
            if self._access.current_password() != self._password and self._open_log() != self.node:
                raise ClusterError(f"{self.address} leads to another node now.")
            log_protocol.send(self._stream, LogRequest(after=after))
            while isinstance(reply := log_protocol.read_reply(self._replies), LogRows):
                for row in reply.rows:
                    entry = entry_from(row)
                    if entry is None or after is None or row[0] != after.index + len(entries) + 1:
                        raise ClusterError(f"{self.address} sent a damaged entry {row[0]}.")
                    entries.append(entry)
        if not isinstance(reply, LogEnd):
            reason = reply.reason if isinstance(reply, LogRefusal) else "unexpected reply"
            raise ClusterError(f"{self.address} refused to send its log: {reason}.")
        return Fetched(entries, reply, asked_ms, asked_ms + 1 + math.ceil(1000 * (time.monotonic() - began)))

    def report_age(self, age_ms: int, stored: Stored | None = None, coverage: Coverage | None = None) -> None:
        """Tell the cluster how far the archive is behind, for its health, and after which entry to keep its log."""
        if stored is not None:
            location = encodable(stored.location).encode()[-LOCATION_BYTES_MAX:].decode(errors="ignore")
            stored = Stored(id=stored.id, location=location, index=stored.index)
        with self._naming_errors():
            log_protocol.send(self._stream, ArchiveAge(age_ms=max(0, age_ms), stored=stored, coverage=coverage))

    @contextmanager
    def _naming_errors(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise ClusterError(f"No reply from {self.address}: {error.strerror or error}.") from None
