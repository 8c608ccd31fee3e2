"""The store's side of the change feed: checks positions, builds replies, and holds the requests that wait."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from msgspec import UNSET

from kvstore.connections.subscriptions import Subscriptions
from kvstore.execution.prefix_index import PrefixIndex
from kvstore.keyspace import records
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.records import GENERATION, KEY
from kvstore.store.change_buffer import ChangeBuffer, Expanded, Found, published
from kvstore.store.renamed_members import with_members
from kvstore.store.state_pages import Page, with_pending
from kvstore.store.written_fields import Written
from messages.address import Address
from messages.entry import Entry
from messages.ids import LogIndex, Term
from messages.kvstore.gateway import ChangesRead, CommitIndexNeeded
from messages.kvstore.store import Cursor, ReadChanges
from protocol.feed_cursor import CLUSTER_DIGITS, format_cursor
from protocol.resp import notices, replies

NO_LEADER: Final = "UNAVAILABLE this node cannot reach a leader, so it may be missing changes: try another node"
LAGGING: Final = "UNAVAILABLE this node lags behind the leader: try another node"


class ChangeFeed:
    """The server of `CHANGES` requests. It replies from local state, and asks for the leader's commit index if needed.

    The commit index distinguishes a position beyond the end of the log from one that this node has yet to reach. With a
    cursor, it also makes "now" and "nothing has changed" linearizable.

    A request that has seen all entries and waits is idle: it costs nothing until an entry changes one of its keys.
    """

    def __init__(self, gateway: Address[ChangesRead | CommitIndexNeeded]) -> None:
        self._gateway: Final = gateway
        self._buffer: Final = ChangeBuffer()
        self._cluster = "0" * CLUSTER_DIGITS
        self._configured = LogIndex(0)
        """The index of the last membership change."""
        self._held: Final[dict[int, ReadChanges]] = {}
        """By connection, the waiting request that is retried after every state change, unlike those in `_idle`."""
        self._idle: Final[dict[int, ReadChanges]] = {}
        """By connection, the request that has seen all entries and sleeps until one changes its keys.

        Its position is implicitly the last buffered entry; its `since` is not kept up to date.
        """
        self._idle_by_prefix: Final = PrefixIndex[int]()
        """The connections with an idle request, under `database/prefix`."""
        self._found: Final[dict[tuple[object, ...], Found]] = {}
        """The results of reading the buffer during one `wake`, shared by equal requests."""
        self._asking: Final[set[int]] = set()
        """The connections with a held request for which the commit index was requested."""
        self._ahead: Final[set[int]] = set()
        """The connections whose position is beyond this node's log, and not yet known to be within the leader's."""

    def identify(self, cluster: str) -> None:
        """Set the ID of the cluster, which cursors carry."""
        self._cluster = cluster[:CLUSTER_DIGITS]

    def add(self, entry: Entry, expanded: Expanded, characters: int) -> None:
        """Buffer the next applied entry; `characters` is the size of its changes before expansion."""
        if self._idle and entry.configuration is not UNSET:
            self._activate(tuple(self._idle))
        elif self._idle:
            self._activate_affected(expanded)
        self._buffer.add(expanded.changes, characters, entry.term, expanded.unlisted, expanded.edited, expanded.renamed)
        if entry.configuration is not UNSET:
            self._configured = self._buffer.last

    def skip(self, last: LogIndex, term: Term) -> None:
        """Record that a snapshot has replaced all entries up to `last`."""
        self._activate(tuple(self._idle))
        self._buffer.skip(last, term)

    def _activate_affected(self, entry: Expanded) -> None:
        found: dict[int, None] = {}
        for name, _ in entry.changes:
            if name.startswith(KEY):
                if waiting := self._idle_by_prefix.find(f"{records.database_of(name)}/{name.split('/', 2)[2]}"):
                    found.update(dict.fromkeys(waiting))
            elif name.startswith(GENERATION):
                found.update({c: None for c, each in self._idle.items() if name == records.generation_name(each.db)})
        written: dict[int, Written] = {}
        for connection in found:
            follow = self._idle[connection]
            if follow.reads is not UNSET and follow.db not in written:
                written[follow.db] = Written(with_members(entry.changes, entry.renamed), entry.unlisted, follow.db)
            if follow.reads is UNSET or written[follow.db].affects(follow.reads):
                self._activate((connection,))

    def _activate(self, connections: Iterable[int]) -> None:
        """Wake these connections' idle requests: move them to `_held`, positioned at the last buffered entry."""
        last = self._buffer.last
        for connection in connections:
            follow = self._idle.pop(connection)
            self._idle_by_prefix.remove(f"{follow.db}/{follow.prefix}", connection)
            cursor = follow.cursor and replace(follow.cursor, term=self._buffer.term_of(last))
            self._held[connection] = replace(follow, since=last, cursor=cursor)

    def request(self, message: ReadChanges, keyspace: Keyspace) -> None:
        """Serve a new `CHANGES` request, or an update of a held one."""
        if message.connection in self._idle:
            self._activate((message.connection,))
        held = self._held.get(message.connection)
        if held is not None and held.number == message.number:
            self._serve(replace(message, since=held.since, cursor=held.cursor), keyspace)
        elif not message.is_update:
            self._release(message.connection)
            self._serve(message, keyspace)
        self._found.clear()

    def wake(self, keyspace: Keyspace) -> None:
        """Serve the held requests again, after the state has changed."""
        for follow in tuple(self._held.values()):
            self._serve(follow, keyspace)
        self._found.clear()

    def _serve(self, follow: ReadChanges, keyspace: Keyspace) -> None:
        outcome = self._refusal(follow) or self._reply(follow, keyspace)
        if isinstance(outcome, ReadChanges):
            self._hold(outcome)
        else:
            self._release(follow.connection)
            self._gateway.tell(ChangesRead(connection=follow.connection, number=follow.number, answer=outcome))

    def _hold(self, follow: ReadChanges) -> None:
        is_caught_up = follow.since == self._buffer.last and follow.connection not in self._ahead
        if follow.waits and is_caught_up and not (follow.cursor and follow.cursor.pending):
            self._held.pop(follow.connection, None)
            self._idle[follow.connection] = follow
            self._idle_by_prefix.add(f"{follow.db}/{follow.prefix}", follow.connection)
        else:
            self._held[follow.connection] = follow

    def _read(self, since: LogIndex, follow: ReadChanges) -> Found:
        key = since, follow.db, follow.prefix, follow.protocol, follow.cursor is None, follow.reads
        if key not in self._found:
            self._found[key] = self._buffer.read(since, follow)
        return self._found[key]

    def _release(self, connection: int) -> None:
        self._held.pop(connection, None)
        self._asking.discard(connection)
        self._ahead.discard(connection)

    def _refusal(self, follow: ReadChanges) -> str | None:
        """Return the error reply if this node cannot continue from the request's position; otherwise None."""
        buffer, since, cursor = self._buffer, follow.since, follow.cursor or Cursor()
        if since is None:
            return None
        if cursor.cluster and cursor.cluster != self._cluster:
            cause = (
                f"the cursor belongs to cluster {cursor.cluster}, and this is cluster {self._cluster}: "
                "it was restored, recovered or replaced"
            )
        elif follow.committed is not None and since > follow.committed and follow.connection in self._ahead:
            cause = (
                f"index {since} is beyond the end of this cluster's log, {follow.committed}: "
                "it is from another cluster, or from before a restore"
            )
        elif since < buffer.first - 1:
            cause = f"changes up to {buffer.first - 1} are not kept: the first is {buffer.first}"
        elif cursor.term and since <= buffer.last and buffer.term_of(since) != cursor.term:
            cause = (
                f"entry {since} has term {buffer.term_of(since)}, and the cursor has term {cursor.term}: "
                "the cluster's data were rolled back"
            )
        else:
            return None
        return replies.error(f"{'ERR' if follow.cursor is None else 'RESYNC'} {cause}")

    def _reply(self, follow: ReadChanges, keyspace: Keyspace) -> str | ReadChanges:
        """Return the reply, or the updated request if it must be held."""
        since, cursor = follow.since, follow.cursor
        is_ahead = since is not None and since > self._buffer.last
        if follow.committed is not None:
            self._ahead.discard(follow.connection)
        elif is_ahead or follow.connection in self._ahead:
            self._ahead.add(follow.connection)
            return self._hold_until_current(follow)
        if follow.subscriptions is not UNSET and not is_ahead:
            return self._reply_with_messages(follow, follow.subscriptions)
        if cursor is not None and (since is None or is_ahead) and not self._is_current(follow):
            return self._hold_until_current(follow)
        since = self._buffer.last if since is None else since
        if cursor is not None:
            return self._reply_with_cursor(follow, since, cursor, keyspace)
        last, items, _ = self._read(since, follow)
        if not items and follow.waits:
            return replace(follow, since=last)
        return replies.array([replies.integer(last), replies.array(items)])

    def _reply_with_messages(self, follow: ReadChanges, subscribed: tuple[str, ...]) -> str:
        """Return the reply to `SESSION MESSAGES`: the messages after its position, if any, and the new position."""
        last, parts = self._buffer.last, []
        if follow.since is not None:
            subscriptions = Subscriptions()
            for each in subscribed:
                subscriptions.add(follow.connection, each[0], each[1:])
            parts.append(notices.REPLAY)
            for run in published(self._buffer.messages(follow.since)):
                deliveries = subscriptions.shard_deliveries if run.is_sharded else subscriptions.deliveries
                parts += (messages.encoded(follow.protocol) for messages, _ in deliveries(run.messages))
        position = format_cursor(last, Cursor(cluster=self._cluster, term=self._buffer.term_of(last)))
        return "".join((*parts, replies.simple(position)))

    def _reply_with_cursor(
        self, follow: ReadChanges, since: LogIndex, cursor: Cursor, keyspace: Keyspace
    ) -> str | ReadChanges:
        last, items, unlisted = self._read(since, follow)
        cursor = replace(with_pending(cursor, unlisted), cluster=self._cluster, term=self._buffer.term_of(last))
        if last == self._buffer.last and cursor.pending:
            page = Page(keyspace.database(follow.db), last, follow)
            cursor = page.fill(cursor)
            items = items + page.items
        elif last == self._buffer.last and not items and not since < self._configured <= last:
            # A membership change ends the wait, so that the client can learn the new addresses in time.
            advanced = replace(follow, since=last, cursor=cursor)
            if follow.waits:
                return advanced
            if not self._is_current(follow):
                return self._hold_until_current(advanced)
        is_complete = replies.integer(int(not cursor.pending))
        return replies.array([replies.bulk(format_cursor(last, cursor)), replies.array(items), is_complete])

    def _is_current(self, follow: ReadChanges) -> bool:
        """Return True if this node has applied all entries that were committed when the request arrived."""
        return follow.committed is not None and self._buffer.last >= follow.committed

    def _hold_until_current(self, follow: ReadChanges) -> str | ReadChanges:
        if follow.is_overdue:
            return replies.error(NO_LEADER if follow.committed is None else LAGGING)
        if follow.connection not in self._asking:
            self._asking.add(follow.connection)
            self._gateway.tell(CommitIndexNeeded(connection=follow.connection, number=follow.number))
        return follow
