"""The leader's replies: their messages to the gateways, and their copies in log entries."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from operator import itemgetter
from typing import Final, TypeAlias

from msgspec import UNSET

from actors.ports import Datagrams
from kvstore.store.deduplication import RequestDeduplicator
from kvstore.store.scheduler import Executed
from messages.address import Address
from messages.attachments import LONG
from messages.ids import LogIndex, NodeId, Term
from messages.kvstore.access import Access
from messages.kvstore.batch import StoredReply
from messages.wire import ForwardReplies

REPLY_CHUNK_BYTES: Final = 8_000_000
"""Size of a message of replies, in bytes, at which no further reply is added."""

REPLY_FRAME_BYTES: Final = 128
"""Upper bound on the encoding overhead of one reply in a message or a log entry, in bytes."""

LOGGED_REPLY_MAX: Final = 4096
"""Maximum length of a reply that is stored in the log. A longer one that is lost with the leader becomes `LOST`."""

Reply: TypeAlias = tuple[int, str]
"""The sequence number of a request, and its reply."""

_TEXT: Final = itemgetter(1)


@dataclass(frozen=True, slots=True)
class ReplySender:
    """The sender of one term's replies, to the leader's own gateway or over the network."""

    me: NodeId
    term: Term
    datagrams: Datagrams
    own_gateway: Address[ForwardReplies]

    def send(
        self,
        gateway: RequestDeduplicator,
        replies: tuple[Reply, ...],
        applied: LogIndex,
        accesses: Mapping[int, Access] | None = None,
        flushes: tuple[int, str, tuple[str, ...]] | None = None,
    ) -> None:
        """Send one message of replies, which also acknowledges the requests accepted so far."""
        message = ForwardReplies(
            src=self.me,
            dst=gateway.node,
            leader=self.me,
            term=self.term,
            asker=gateway.name,
            taken=LogIndex(gateway.taken),
            answers=replies,
            applied=applied,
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
