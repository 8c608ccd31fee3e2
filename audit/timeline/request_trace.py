"""Tracing of one client request or log entry through all replicas, for `timeline --mid` and `--index`."""

from collections.abc import Iterable
from typing import Final, TypeAlias

from audit.decoding.contents import Arrivals, InstalledSnapshot, SavedSnapshot, Sent, Stored, Truncated
from audit.reading.network.carried import Carried, PrintedText
from audit.reading.records import Did, Event, Located, Record, Took
from audit.timeline.third_party_trace import ThirdPartyTrace
from messages.consensus import Appended, Inbound, Restored, RestoredChunk
from messages.entry import Entry
from messages.ids import request_id
from messages.log_store import Append, Truncate
from messages.replicator import EntriesRead, Replicate
from messages.state_machine import AnswerWrites, Apply, LoadChunk, Read
from messages.wire import (
    AppendAccepted,
    AppendEntries,
    AppendRejected,
    ClientReply,
    ClientRequest,
    InstallSnapshot,
)

Delivery: TypeAlias = tuple[str, str, int]
"""Identifier of a delivery: replica id, actor name and delivery number."""

_OfClient: Final = ClientRequest | ClientReply


class RequestTrace:
    """Stateful filter that selects the records about given requests and log entries. It needs records in causal order.

    It selects the client's request and reply, every message that carries the entry, rejections of those messages, and
    truncations that remove the entry. It also selects the first record of each step of progress: an acknowledgement,
    durable storage, notice of the commit, a snapshot that includes the entry, and its removal by log compaction. It
    skips heartbeats, timers and internal messages that only repeat a datagram. Of a snapshot transfer it selects only
    the last chunk.
    """

    def __init__(self, mids: Iterable[str] = (), indexes: Iterable[int] = ()) -> None:
        self.mids: Final = set(mids)
        self.indexes: Final = set(indexes)
        self._requested: Final = frozenset(indexes)
        """The log indexes given by the user; the requests stored at them are traced too.

        Unlike `indexes`, this set does not grow when the index of a traced request is discovered.
        """
        self.arrived: set[tuple[str, int]] = set()
        """The traced datagrams that arrived, as (sender, logical clock)."""
        self._firsts: set[tuple[str, str]] = set()
        self._carried: set[tuple[str, float]] = set()
        """The AppendEntries that carried a traced entry, as (leader, send time that the reply echoes)."""
        self._holders: set[str] = set()
        self._applied: set[str] = set()
        self._seen: Final = ThirdPartyTrace()
        self._delivery: Delivery | None = None
        """The latest delivery that carried a traced entry; its storage writes are selected too."""

    def again(self) -> RequestTrace:
        """Return a fresh trace for a second pass, keeping the MIDs, indexes and arrivals that this pass has learned."""
        story = RequestTrace(self.mids, self._requested)
        story.indexes.update(self.indexes)
        story.arrived = self.arrived
        return story

    def has(self, located: Located, content: object) -> bool:  # noqa: PLR0911  # a case for each content
        """Return True if the record belongs to the trace. Call it once for each record, in causal order."""
        record = located.record
        match content:
            case Event():
                return self._has_event(content)
            case Arrivals():
                return self._has_arrivals(record, content)
            case Inbound():
                return any(request_id(request.MID) in self.mids for request in content.requests)
            case Sent():
                return self._sends(content.message) or (record.node, content.clock) in self.arrived
            case Read() | AnswerWrites():
                return any(request_id(request.MID) in self.mids for request in content.requests)
            case Carried() | PrintedText():
                return self._seen.has(record, content, self.mids)
            case _:
                return self._has_inner(record, content)

    def is_relevant(self, message: object) -> bool:
        """Return True if this message of a batch concerns a traced request or entry. Call it after `has`."""
        if isinstance(message, _OfClient):
            return request_id(message.MID) in self.mids
        if isinstance(message, AppendEntries):
            return self._carries(message.prev_log_index + 1, message.entries) or self._covers(message.commit_index)
        if isinstance(message, AppendAccepted):
            return self._covers(message.match_index)
        if isinstance(message, InstallSnapshot):
            return message.done and self._covers(message.last_included_index)
        return isinstance(message, AppendRejected) and (message.dst, message.at) in self._carried

    # --- datagrams -------------------------------------------------------------------------------------------------

    def _has_arrivals(self, record: Record, arrivals: Arrivals) -> bool:
        relevant = [each for each in arrivals.datagrams if self._receives(record.node, each.message)]
        for each in relevant:
            if isinstance(each.message, AppendEntries | AppendAccepted | AppendRejected | InstallSnapshot):
                self.arrived.add((each.message.src, each.clock))
        return bool(relevant)

    def _receives(self, node: str, message: object) -> bool:
        """Return True if a message that `node` received belongs to the trace.

        One that carries or rejects a traced entry always does. An acknowledgement, commit notice or snapshot does only
        the first time for each replica.
        """
        match message:
            case AppendEntries() if not self._carries(message.prev_log_index + 1, message.entries):
                return self._brings_commit(message, node) and self._is_first("hears of the commit", node)
            case AppendAccepted():
                return self._covers(message.match_index) and self._is_first("is heard to accept", message.src)
            case InstallSnapshot():
                return self._brings(message, node) and self._is_first("gets the last part", node)
            case _:
                return self._learns(message) and self.is_relevant(message)

    def _sends(self, message: object) -> bool:
        match message:
            case AppendEntries() if not self._carries(message.prev_log_index + 1, message.entries):
                return self._brings_commit(message, message.dst) and self._is_first(
                    "is told of the commit", message.dst
                )
            case AppendAccepted():
                return self._covers(message.match_index) and self._accepts(message.src)
            case InstallSnapshot():
                return self._brings(message, message.dst) and self._is_first("is sent the last part", message.dst)
            case _:
                return self._learns(message) and self.is_relevant(message)

    def _accepts(self, node: str) -> bool:
        """Return True if an acknowledgement of the traced entry that `node` sends is shown: only its first one is.

        If `node` has already applied the entry, the leader's receipt is not shown; nor is the send, if the leader has
        already received an acknowledgement from it.
        """
        if not self._is_first("accepts", node):
            return False
        return node not in self._applied or not self._is_first("is heard to accept", node)

    def _brings_commit(self, message: AppendEntries, node: str) -> bool:
        """Return True if `message` announces the commit of a traced entry to a replica that has not yet applied it."""
        return node not in self._applied and self._covers(message.commit_index)

    def _brings(self, part: InstallSnapshot, node: str) -> bool:
        """Return True if this chunk completes a snapshot with a traced entry that `node` has not applied (Raft §7)."""
        return node not in self._applied and part.done and self._covers(part.last_included_index)

    def _learns(self, message: object) -> bool:
        """Remember an AppendEntries that carries a traced entry, to recognize its reply later. Always returns True."""
        if isinstance(message, AppendEntries) and self._carries(message.prev_log_index + 1, message.entries):
            self._carried.add((message.src, message.at))
        return True

    # --- inside a replica ------------------------------------------------------------------------------------------

    def _has_inner(self, record: Record, content: object) -> bool:  # noqa: PLR0911  # a case for each content
        match content:
            case Append() | Apply() | EntriesRead() | Replicate() | Restored():
                return self._takes_entries(record, content)
            case LoadChunk() | RestoredChunk() | SavedSnapshot() | InstalledSnapshot():
                return self._has_snapshot(record.node, content)
            case Stored():
                return isinstance(record, Did) and (record.node, record.actor, record.n) == self._delivery
            case Appended():
                is_known = record.node in self._applied or not self._covers(content.last_log_index)
                return not is_known and self._is_first("is durable", record.node)
            case Truncate():
                return record.node in self._holders and self._covers_after(content.after)
            case Truncated():
                return self._loses(record.node, content.after)
            case _:
                return False

    def _has_snapshot(self, node: str, content: LoadChunk | RestoredChunk | SavedSnapshot | InstalledSnapshot) -> bool:
        """Select a snapshot record that includes a traced entry: saved, installed, applied or restored at start-up."""
        match content:
            case SavedSnapshot():
                return self._is_saved(node, content.last_included, content.first)
            case InstalledSnapshot():
                return self._is_saved(node, content.last_included, content.last_included + 1)
            case LoadChunk():
                return self._is_taken(node, content.chunk.last_included_index, done=content.chunk.done)
            case RestoredChunk():
                return content.chunk.done and self._covers(content.chunk.last_included_index)

    def _is_saved(self, node: str, last_included: int, first: int) -> bool:
        """Return True the first time a replica's snapshot includes a traced entry or its compacted log drops it."""
        includes = self._covers(last_included) and self._is_first("has a snapshot with it", node)
        drops = self._covers(first - 1) and self._is_first("keeps it no more", node)
        return includes or drops

    def _is_taken(self, node: str, last_included: int, *, done: bool) -> bool:
        if not done or not self._covers(last_included) or node in self._applied:
            return False
        self._applied.add(node)
        return True

    def _takes_entries(self, record: Record, content: Append | Apply | EntriesRead | Replicate | Restored) -> bool:
        first = content.after + 1 if isinstance(content, Append) else content.first
        if not self._carries(first, content.entries):
            return False
        if isinstance(record, Took):
            self._delivery = record.node, record.actor, record.n
        if isinstance(content, Append | Restored):
            self._holders.add(record.node)
        if isinstance(content, Apply):
            self._applied.add(record.node)
        return not (isinstance(content, Replicate) and content.sent)

    def _loses(self, node: str, after: int) -> bool:
        if node not in self._holders or not self._covers_after(after):
            return False
        self._holders.remove(node)
        return True

    def _has_event(self, event: Event) -> bool:  # noqa: PLR0911  # a case for each event
        """Select an event that names a traced request or covers a traced entry. Commits already shown are skipped."""
        if request_id(event.fields.get("mid")) in self.mids:
            self._note_index(event)
            return True
        match event.event, event.fields:
            case "entry.committed", {"first": int() as first, "last": int() as last}:
                return event.node not in self._applied and any(first <= index <= last for index in self.indexes)
            case "log.conflicted" | "log.truncated", {"after": int() as after, "last": int() as last}:
                return any(after < index <= last for index in self.indexes)
            case "snapshot.saved", {"last_included": int() as last, "first": int() as first}:
                return self._is_saved(event.node, last, first)
            case "snapshot.installed", {"last_included": int() as last}:
                return self._is_saved(event.node, last, last + 1)
            case "state.replaced", {"last": int() as last}:
                return self._is_taken(event.node, last, done=True)
            case _:
                return False

    def _note_index(self, event: Event) -> None:
        """Learn a write's log index from its `request.answered` event, the only source in an events-only trail."""
        index = event.fields.get("index")
        is_write = event.actor == "consensus" or "result" in event.fields
        if event.event == "request.answered" and is_write and isinstance(index, int):
            self.indexes.add(index)

    # --- entries ---------------------------------------------------------------------------------------------------

    def _carries(self, first: int, entries: tuple[Entry, ...]) -> bool:
        """Return True if `entries`, starting at log index `first`, include a traced entry.

        Also adds the index of each traced request to `indexes`, and the message id at each index given by the user to
        `mids`.
        """
        carries = False
        for index, entry in enumerate(entries, first):
            mid = None if entry.write is None else entry.write.MID
            if mid in self.mids:
                self.indexes.add(index)
                carries = True
            elif index in self.indexes:
                carries = True
            if mid is not None and index in self._requested:
                self.mids.add(mid)
        return carries

    def _covers(self, last: int) -> bool:
        return any(index <= last for index in self.indexes)

    def _covers_after(self, after: int) -> bool:
        return any(index > after for index in self.indexes)

    def _is_first(self, what: str, node: str) -> bool:
        """Return True the first time that this is called for the step `what` and the replica `node`."""
        if (what, node) in self._firsts:
            return False
        self._firsts.add((what, node))
        return True
