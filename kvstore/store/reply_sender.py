"""The leader's replies: their messages to the gateways, and their copies in log entries."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final, TypeAlias

from actors.ports import Datagrams
from kvstore.store.deduplication import RequestDeduplicator
from kvstore.store.scheduler import Executed
from messages.address import Address
from messages.attachments import LONG
from messages.batch import Answered
from messages.ids import LogIndex, NodeId, Term
from messages.wire import Answers

REPLY_CHUNK_BYTES: Final = 8_000_000
"""Size of a message of replies, in bytes, at which no further reply is added."""

REPLY_FRAME_BYTES: Final = 128
"""Upper bound on the encoding overhead of one reply in a message or a log entry, in bytes."""

LOGGED_REPLY_MAX: Final = 4096
"""Maximum length of a reply that is stored in the log. If a longer one is lost with the leader, the client gets
`LOST`.
"""

Reply: TypeAlias = tuple[int, str]
"""The sequence number of a request, and its reply."""


@dataclass(frozen=True, slots=True)
class ReplySender:
    """The sender of one term's replies, to the leader's own gateway or over the network."""

    me: NodeId
    term: Term
    datagrams: Datagrams
    own_gateway: Address[Answers]

    def send(self, gateway: RequestDeduplicator, replies: tuple[Reply, ...], applied: LogIndex) -> None:
        """Send one message of replies, which also acknowledges the requests accepted so far."""
        message = Answers(
            src=self.me,
            dst=gateway.node,
            leader=self.me,
            term=self.term,
            asker=gateway.name,
            taken=LogIndex(gateway.taken),
            answers=replies,
            applied=applied,
        )
        if gateway.node == self.me:
            self.own_gateway.tell(message)
        else:
            self.datagrams.send(message)


def logged_replies(done: list[Executed]) -> tuple[Answered, ...]:
    """Return the records by which a log entry lists the requests that it executed, with their replies if these are
    short.
    """
    return tuple(
        Answered(
            asker=request.gateway.name,
            number=request.number,
            answer=answer if len(answer) <= LOGGED_REPLY_MAX else None,
        )
        for request, answer in done
    )


def logged_bytes(answer: str) -> int:
    """Return an upper bound on the size of a reply in a log entry, in bytes."""
    return REPLY_FRAME_BYTES + (6 * len(answer) if len(answer) <= LOGGED_REPLY_MAX else 0)


def chunk_replies(answers: Iterable[Reply]) -> Iterator[tuple[Reply, ...]]:
    """Split replies into chunks that each fit into a message, in order; yield at least one chunk, even if it is
    empty.
    """
    chunk: list[Reply] = []
    size = 0
    for answer in answers:
        if size >= REPLY_CHUNK_BYTES:
            yield tuple(chunk)
            chunk, size = [], 0
        chunk.append(answer)
        size += REPLY_FRAME_BYTES + bytes_at_most(answer[1])
    yield tuple(chunk)


def bytes_at_most(text: str) -> int:
    """Return an upper bound on a text's size in a message: long texts are attached raw, and JSON needs up to 6 bytes
    each.
    """
    return len(text) if len(text) >= LONG else 6 * len(text)
