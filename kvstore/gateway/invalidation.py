"""Client-side caching: decides when a node's tracking clients must drop keys from their caches.

Reads execute on the leader, while changes are known from this node's own log. So a reply and a change to its key can
arrive in either order, and log indexes decide which is newer. A change that arrives after the reply finds the reader in
the table. A reply that arrives after the change finds it in `RecentChanges`, and is followed by an invalidation.

Some clients, such as Lettuce, ignore the invalidation of all keys, which Redis sends only for a flush. So only a flush
clears the table. Otherwise its keys are also invalidated by name: as they change, or all if the changes are unknown.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from kvstore.commands.table import find
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.connection import Connection
from kvstore.connections.tracking import delivery
from kvstore.connections.tracking.table import TrackingTable
from kvstore.execution.accesses import SCRIPT_COMMANDS, keys_read
from kvstore.execution.errors import CommandError
from kvstore.execution.withdrawal import has_command
from kvstore.gateway.deadlines import Deadlines
from kvstore.gateway.freshness import Freshness
from kvstore.gateway.pending import PendingRequest
from messages.address import Address
from messages.ids import LogIndex
from messages.kvstore.access import Access
from messages.kvstore.call import Call
from messages.kvstore.gateway import KeysChanged
from messages.kvstore.store import ReportKeys
from protocol.resp.text import ascii_lower

RECENT_BYTES: Final = 4_000_000
"""Estimated memory of the recent changes at which the older half of them is forgotten, in bytes."""
_CHANGE_BYTES: Final = 120

REPEAT_INTERVAL_S: Final = 0.5
"""Seconds after which a node that may still miss changes tells its BCAST clients again to drop their caches."""


class RecentChanges:
    """The log index of the latest change of each key, for a bounded number of keys."""

    def __init__(self) -> None:
        self._newer: dict[str, int] = {}
        self._older: dict[str, int] = {}
        self._newer_bytes = 0
        self._forgotten = 0
        """The index up to which any key may have changed."""

    def add(self, keys: Iterable[str], index: int) -> None:
        """Record that log entry `index` changes these keys. Entries may be added in any order."""
        for key in keys:
            before = self._newer.get(key)
            self._newer[key] = max(index, before or 0)
            self._newer_bytes += len(key) + _CHANGE_BYTES if before is None else 0
        if 2 * self._newer_bytes > RECENT_BYTES:
            self.add_all(max(self._older.values(), default=0))
            self._older, self._newer, self._newer_bytes = self._newer, {}, 0

    def add_all(self, index: int) -> None:
        """Record that the entries up to `index` may have changed any key."""
        self._forgotten = max(self._forgotten, index)

    def has_changed(self, key: str, since: int) -> bool:
        """Return True if a known entry after the index `since` may have changed the key."""
        return max(self._forgotten, self._newer.get(key, 0), self._older.get(key, 0)) > since


class Invalidator:
    """The sender of a gateway's invalidations. The store reports changed keys only while a client is tracking."""

    def __init__(
        self,
        table: TrackingTable,
        clients: Mapping[int, ClientConnection],
        store: Address[ReportKeys],
        time: Deadlines,
        wait_scale: float,
    ) -> None:
        self._table: Final = table
        self._clients: Final = clients
        self._store: Final = store
        self._time: Final = time
        self._wait_scale: Final = wait_scale
        self.applied = LogIndex(0)
        """The latest index that the store has reported as applied."""
        self.freshness = Freshness(time.now, wait_scale)
        self._recent = RecentChanges()
        self._announced: Final[dict[int, set[str | None]]] = {}
        """By the index of an unapplied entry, the keys that the reply to a write has invalidated; None for all."""
        self._has_leader = False
        self._is_suspended = True
        """True while this node may miss changes. Every reply is then followed by the invalidation of its keys."""
        self._repeat_at = 0.0
        self._table.on_activity = self._on_activity

    def _on_activity(self) -> None:
        """Start or stop the store's reports. The store gets this message before any tracked read can execute."""
        self._store.tell(ReportKeys(is_on=bool(self._table.clients)))
        self.freshness, self._recent = Freshness(self._time.now, self._wait_scale), RecentChanges()
        self._announced.clear()
        self._is_suspended = not self._has_leader

    # --- the state of the node ---------------------------------------------------------------------------------

    def on_start(self, requests: Iterable[PendingRequest]) -> None:
        """Give requests the index that this node has applied, which their replies cannot be older than."""
        for request in requests:
            request.applied = self.applied

    def on_leader(self, *, is_reachable: bool) -> None:
        """Handle a new leader, or the loss or the return of the leader. The first two drop all caches."""
        self._has_leader = is_reachable
        self._suspend()
        self._check_freshness()

    def tick(self) -> Iterable[PendingRequest]:
        """Enforce the bounds on staleness and on the table. Return the query to send to the leader, if one is due."""
        if not self._table.clients:
            return ()
        self._check_freshness()
        if self._is_suspended and self._time.now >= self._repeat_at:
            self._invalidate_broadcast_caches()
        for key in self._table.next_outdated():
            self._notify_readers(key, math.inf)
        self._evict()
        return self.freshness.probes(self._time.now, self._time.due) if self._has_leader else ()

    def _check_freshness(self) -> None:
        if self._has_leader and self.freshness.is_fresh(self._time.now, self.applied):
            self._is_suspended = False
        else:
            self._suspend()

    def _suspend(self) -> None:
        if not self._is_suspended:
            self._is_suspended, self._repeat_at = True, self._time.now + REPEAT_INTERVAL_S
            self._announced.clear()
            self._invalidate_all()

    def _invalidate_broadcast_caches(self) -> None:
        """Drop the caches of BCAST clients, which may have filled them through connections that are not tracking."""
        self._repeat_at = self._time.now + REPEAT_INTERVAL_S
        for client, tracking in self._table.clients.items():
            if tracking.mode == "bcast":
                delivery.invalidate(self._connection(client), None)

    # --- changes -----------------------------------------------------------------------------------------------

    def on_changes(self, message: KeysChanged) -> None:
        """Invalidate the keys of an applied entry, unless the reply to a write has done so."""
        self.applied = message.index
        announced = self._announced.pop(message.index, ())
        if message.keys is not None:
            self._invalidate([key for key in message.keys if key not in announced], message.index)
        elif None not in announced:
            self._recent.add_all(message.index)
            self._announced.clear()  # a snapshot may have skipped their entries
            if message.is_flush:
                self._table.clear()
            else:
                self._table.note_all_outdated()
            self._invalidate_all()

    def _invalidate_all(self) -> None:
        for client in self._table.clients:
            delivery.invalidate(self._connection(client), None)

    def _invalidate(
        self, keys: Collection[str], index: int, writer: int | None = None, shared: Collection[str] = ()
    ) -> None:
        """Invalidate keys that entry `index` changes. The NOLOOP client `writer` gets only the `shared` ones."""
        self._recent.add(keys, index)
        self._notify(keys, index, writer, shared)

    def _notify(
        self, keys: Iterable[str], index: float, writer: int | None = None, shared: Collection[str] = ()
    ) -> None:
        by_prefix = defaultdict[str, list[str]](list)
        for key in keys:
            self._notify_readers(key, index, None if key in shared else writer)
            for prefix in self._table.prefixes_of(key) if self._table.listeners else ():
                by_prefix[prefix].append(key)
        for prefix, changed in sorted(by_prefix.items()):
            changed.sort()
            clients = self._table.listeners_of(prefix, index)
            delivery.broadcast((self._connection(each) for each in clients if each != writer), changed)
            if writer is not None and writer in clients and (by_others := [key for key in changed if key in shared]):
                delivery.broadcast((self._connection(writer),), by_others)

    def _notify_readers(self, key: str, index: float, skipped: int | None = None) -> None:
        for client in self._table.take_readers(key, index, skipped):
            if (tracking := self._table.clients.get(client)) is not None and tracking.mode != "bcast":
                delivery.invalidate(self._connection(client), (key,))

    def _evict(self) -> None:
        while keys := self._table.excess():
            for key in keys:
                self._notify_readers(key, math.inf)

    def _connection(self, client: int) -> Connection:
        return self._clients[client].connection

    # --- replies -----------------------------------------------------------------------------------------------

    def on_reply(self, request: PendingRequest, reply: str, access: Access | None) -> None:
        """Track the keys of a request whose reply the connection has just accepted.

        The leader's report `access` is missing if the reply was resent, was found in the log or was read locally.
        """
        call, connection = request.call, self._connection(request.connection)
        if connection.tracking is None:
            return
        if ascii_lower(call.arguments[0]) == "watch" and (access is None or access.index > self.applied):
            # The transaction must not build on a cached value from before a change that this node has yet to apply.
            self._notify(call.arguments[1:], math.inf if access is None else access.index)
        if access is not None:
            # As in Redis, a BCAST client is told what its scripts write, even with NOLOOP.
            is_told = connection.tracking.mode == "bcast" and has_command(call, SCRIPT_COMMANDS)
            self._announce_writes(access, connection.id if connection.tracking.is_noloop and not is_told else None)
            self._track(connection, access.reads, access.index)
            self._track(connection, access.outdated_reads, -1)
        elif call.tracks_reads is True and not reply.startswith(("-UNAVAILABLE", "-UNKNOWN")):
            keys = list(_keys_in(call))
            if None in keys:
                delivery.invalidate(connection, None)
            else:
                self._track(connection, dict.fromkeys(key for key in keys if key is not None), request.applied)

    def _announce_writes(self, access: Access, writer: int | None) -> None:
        """Invalidate the keys of a write before this node applies it, so that its client reads its own writes."""
        if access.index <= self.applied or not (access.writes or access.has_flushed):
            return
        announced = set[str | None]() if self._is_suspended else self._announced.setdefault(access.index, set())
        if access.has_flushed and None not in announced:
            announced.add(None)
            self._recent.add_all(access.index)
            self._table.clear()
            self._invalidate_all()
        elif not access.has_flushed:
            keys = [key for key in access.writes if key not in announced]
            announced.update(keys)
            self._invalidate(keys, access.index, writer, set(access.shared_writes))

    def _track(self, connection: Connection, keys: Iterable[str], index: int) -> None:
        """Track keys that a client has read in the state after entry `index`, or invalidate them if that is old."""
        assert connection.tracking is not None
        is_bcast, prefixes = connection.tracking.mode == "bcast", tuple(connection.tracking.prefixes)
        if is_bcast:
            delivery.note_login(connection)
        for key in keys:
            if is_bcast and not key.startswith(prefixes):
                continue
            if (
                self._is_suspended
                or self._recent.has_changed(key, index)
                or (is_bcast and not connection.may_read(key))
            ):
                delivery.invalidate(connection, (key,))
            elif not is_bcast:
                self._table.add(key, connection.id, index)
        self._evict()


def _keys_in(call: Call) -> Iterator[str | None]:
    """Yield the keys that a call reads according to its arguments, and None for a script, which may read any key."""
    if call.transaction is not None:
        for each in call.transaction.calls:
            yield from _keys_in(each) if isinstance(each, Call) else ()
        return
    try:
        command = find(call.arguments)
    except CommandError:
        return
    yield from (None,) if command.name in SCRIPT_COMMANDS else keys_read(command, call.arguments)
