"""The leader's replies: their messages to the gateways, and their copies in log entries."""

from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterator, Mapping
from operator import itemgetter
from typing import Final, TypeAlias

from msgspec import UNSET

from actors.ports import Datagrams
from kvstore.store.blocked_requests import BlockedRequests
from kvstore.store.deduplication import RequestDeduplicator
from kvstore.store.scheduler import Executed
from kvstore.store.state import AppliedState
from messages.address import Address
from messages.attachments import LONG
from messages.ids import Instant, NodeId, SequenceNumber, Term
from messages.kvstore.access import Access
from messages.kvstore.batch import StoredReply
from messages.kvstore.forwarding import WAITS
from messages.leadership import Confirm
from messages.wire import ForwardReplies

REPLY_CHUNK_BYTES: Final = 8_000_000
"""Size of a message of replies, in bytes, at which no further reply is added."""

REPLY_FRAME_BYTES: Final = 128
"""Upper bound on the encoding overhead of one reply in a message or a log entry, in bytes."""

LOGGED_REPLY_MAX: Final = 4096
"""Maximum length of a reply that is stored in the log. A longer one that is lost with the leader becomes `LOST`."""

Reply: TypeAlias = tuple[SequenceNumber, str]
"""The sequence number of a request, and its reply."""

_TEXT: Final = itemgetter(1)


class ReplySender:
    """The sender of one term's replies, to the leader's own gateway or over the network. It keeps those not yet due."""

    def __init__(
        self,
        me: NodeId,
        term: Term,
        datagrams: Datagrams,
        own_gateway: Address[ForwardReplies],
        consensus: Address[Confirm],
        records: AppliedState,
        blocked: BlockedRequests,
        wake_by: Callable[[Instant], None],
    ) -> None:
        self.me, self.term, self.datagrams, self.own_gateway = me, term, datagrams, own_gateway
        self._consensus, self._records, self._blocked, self._wake_by = consensus, records, blocked, wake_by
        self._settings = records.keyspace.settings.copy()
        self.confirmations = 0
        self.unconfirmed: Final[deque[tuple[int, list[Executed]]]] = deque()
        """The replies to reads, each batch with the number of the leadership confirmation that it waits for."""
        self._paced: Final[deque[Executed]] = deque()
        """The replies that wait for the `reply_at` of their requests."""

    def reply_when_confirmed(self, done: list[Executed], at: Instant) -> None:
        """Request confirmation that this node still led when these reads arrived, and keep their replies (Raft §8)."""
        self.confirmations += 1
        self.unconfirmed.append((self.confirmations, done))
        self._consensus.tell(Confirm(term=self.term, number=self.confirmations, at=at))

    def reply_to_confirmed(self, confirmation: int) -> None:
        """Reply to the reads that waited for this leadership confirmation or an earlier one."""
        while self.unconfirmed and self.unconfirmed[0][0] <= confirmation:
            self.reply(self.unconfirmed.popleft()[1])

    def reply_to_entry(self, done: list[Executed]) -> None:
        """Reply to the requests of the entry that was just applied."""
        if has_new_settings := self._settings != self._records.keyspace.settings:
            self._settings = self._records.keyspace.settings.copy()
        self.reply(done, only_locally=has_new_settings)

    def reply(self, done: list[Executed], *, only_locally: bool = False) -> None:
        """Send each gateway its replies, and cache them until they are acknowledged.

        With `only_locally`, other nodes find theirs when they apply the entry, so their `CONFIG GET` shows its effect.
        """
        if done and (reply_at := done[-1][0].reply_at) is not None:
            self._paced.append(done[-1])
            self._wake_by(Instant(reply_at))
            done = done[:-1]
        by_gateway: defaultdict[RequestDeduplicator, list[Reply]] = defaultdict(list)
        accesses: dict[RequestDeduplicator, dict[SequenceNumber, Access]] = {}
        blocked = self._blocked
        for request, reply in done:
            if request.access is not None:
                accesses.setdefault(request.gateway, {})[request.number] = request.access
            if not blocked.requests or reply == WAITS or not blocked.finish(request, reply):
                request.gateway.cache_reply(request.number, reply)
            by_gateway[request.gateway].append((request.number, reply))
        for gateway, replies in by_gateway.items():
            for chunk in () if only_locally and gateway.node != self.me else chunk_replies(replies):
                self.send(gateway, chunk, accesses.get(gateway))

    def send_paced(self, at: Instant) -> None:
        """Send the delayed replies that are due."""
        while self._paced:
            request = self._paced[0][0]
            if request.reply_at is not None and request.reply_at > at:
                self._wake_by(Instant(request.reply_at))
                return
            request.reply_at = None
            self.reply([self._paced.popleft()])

    def send(
        self,
        gateway: RequestDeduplicator,
        replies: tuple[Reply, ...],
        accesses: Mapping[SequenceNumber, Access] | None = None,
        flushes: tuple[SequenceNumber, str, tuple[str, ...]] | None = None,
    ) -> None:
        """Send one message of replies, which also acknowledges the requests accepted so far."""
        message = ForwardReplies(
            src=self.me,
            dst=gateway.node,
            leader=self.me,
            term=self.term,
            asker=gateway.name,
            taken=gateway.accepted,
            answers=replies,
            applied=self._records.last_applied,
            accesses=tuple(accesses[number] for number, _ in replies if number in accesses) if accesses else UNSET,
            flushes=flushes or UNSET,
        )
        if gateway.node == self.me:
            self.own_gateway.tell(message)
        else:
            self.datagrams.send(message)


def logged_replies(done: list[Executed]) -> tuple[StoredReply, ...]:
    """Return a log entry's list of the requests that it executed, with their replies if these are short."""
    replies = [
        StoredReply(
            asker=request.gateway.name,
            number=request.number,
            answer=reply if len(reply) <= LOGGED_REPLY_MAX else None,
        )
        for request, reply in done
    ]
    return tuple(replies)


def logged_bytes(reply: str) -> int:
    """Return an upper bound on the size of a reply in a log entry, in bytes."""
    return REPLY_FRAME_BYTES + (6 * len(reply) if len(reply) <= LOGGED_REPLY_MAX else 0)


def chunk_replies(replies: Collection[Reply]) -> Iterator[tuple[Reply, ...]]:
    """Split replies, in order, into chunks that each fit into a message; yield at least one, even if empty."""
    if REPLY_FRAME_BYTES * len(replies) + 6 * sum(map(len, map(_TEXT, replies))) < REPLY_CHUNK_BYTES:
        yield tuple(replies)
        return
    chunk: list[Reply] = []
    size = 0
    for reply in replies:
        if size >= REPLY_CHUNK_BYTES:
            yield tuple(chunk)
            chunk, size = [], 0
        chunk.append(reply)
        size += REPLY_FRAME_BYTES + bytes_at_most(reply[1])
    yield tuple(chunk)


def bytes_at_most(text: str) -> int:
    """Return an upper bound on a text's size in a message: long texts are raw; JSON needs 6 bytes per character."""
    return len(text) if len(text) >= LONG else 6 * len(text)
