"""The send window of a snapshot transfer: the unacknowledged chunks, and how many of them may be in flight.

The window follows the link's bandwidth-delay product, as in TCP BBR. A near or narrow link thus has few chunks in
flight or only one, and a distant, wide link has many. Lost chunks are resent in order (go-back-N).
"""

import math
from dataclasses import dataclass, replace
from typing import Final

from messages.ids import NEVER, Instant
from messages.replicator import ChunkAcknowledged
from messages.snapshot import is_long_name, size_of
from messages.wire import InstallSnapshot

_GAIN: Final = 3
"""The window as a multiple of the measured bandwidth-delay product. The excess lets it grow until the link is full."""


def timed_characters(chunk: InstallSnapshot) -> int:
    """Return the length of a chunk's contents and long names, which extends its timeout."""
    return sum(len(content) + (len(name) if is_long_name(name) else 0) for name, content in chunk.records)


@dataclass(slots=True)
class _Unacknowledged:
    message: InstallSnapshot
    size: int
    characters: int
    sent_at: Instant = NEVER
    bytes_in_flight: int = 0
    """The bytes in flight at `sent_at`, including this chunk. All of them have arrived when it is acknowledged."""


class SendWindow:
    """Decides which chunks to send. The first and the last chunk of a snapshot are always in flight alone.

    A follower starts over after a copy of an earlier chunk, unless its `at` is earlier too. So `at` rises with each
    chunk, and copies keep it. No new chunk follows one that may be lost, as the follower would drop it.
    """

    def __init__(self) -> None:
        self.round_trip_s = math.inf
        """The shortest round trip on the current route, which excludes the time in queues."""
        self.reset(0)

    def reset(self, bytes_max: int) -> None:
        """Forget all chunks, and close the window. It may then grow to `bytes_max`."""
        self._bytes_max = bytes_max
        self._bytes = 0.0
        self._chunks: list[_Unacknowledged] = []
        self._in_flight = 0
        """The number of chunks at the start of `_chunks` that were sent and have not timed out."""
        self._may_have_gap = False

    @property
    def is_empty(self) -> bool:
        """True if every chunk is acknowledged."""
        return not self._chunks

    @property
    def wants_chunk(self) -> bool:
        """True if another chunk could be sent at once."""
        return self._in_flight == len(self._chunks) and self._has_room

    @property
    def oldest(self) -> InstallSnapshot:
        """The first unacknowledged chunk."""
        return self._chunks[0].message

    @property
    def characters(self) -> int:
        """The `timed_characters` of all unacknowledged chunks."""
        return sum(chunk.characters for chunk in self._chunks)

    @property
    def _bytes_in_flight(self) -> int:
        return sum(chunk.size for chunk in self._chunks[: self._in_flight])

    @property
    def _has_room(self) -> bool:
        return not self._in_flight or (self._bytes_in_flight < self._bytes and not self._may_have_gap)

    def add(self, message: InstallSnapshot) -> None:
        """Queue the next chunk."""
        if not self._chunks:
            self._may_have_gap = False
        elif message.at <= (latest := self._chunks[-1].message.at):
            message = replace(message, at=Instant(math.nextafter(latest, math.inf)))
        self._chunks.append(_Unacknowledged(message, size_of(message.records), timed_characters(message)))

    def take_sendable(self, now: Instant) -> list[InstallSnapshot]:
        """Return the queued chunks for which there is room, and count them as in flight."""
        messages: list[InstallSnapshot] = []
        for chunk in self._chunks[self._in_flight :]:
            if not self._has_room or (chunk.message.done and self._in_flight):
                break
            messages.append(replace(chunk.message, pipelined=True) if self._in_flight else chunk.message)
            self._in_flight += 1
            chunk.sent_at, chunk.bytes_in_flight = now, self._bytes_in_flight
        return messages

    def acknowledge(self, reply: ChunkAcknowledged, now: Instant) -> bool:
        """Forget the chunks up to the one that `reply` acknowledges, and resize. Return False if there is none."""
        for count, chunk in enumerate(self._chunks, 1):
            sent = chunk.message
            end = sent.last_included_index, sent.offset + len(sent.records)
            if end == (reply.last_included_index, reply.offset) and not sent.done:
                elapsed_s = now - chunk.sent_at
                share = self.round_trip_s / elapsed_s if elapsed_s > self.round_trip_s else 1
                self._bytes = min(_GAIN * share * chunk.bytes_in_flight, self._bytes_max)
                self._in_flight = max(self._in_flight - count, 0)
                del self._chunks[:count]
                return True
        return False

    def note_possible_loss(self) -> None:
        """Record that messages may be lost, and that the route may have changed."""
        self._may_have_gap, self.round_trip_s = True, math.inf

    def rewind(self, now: Instant, *, resends_all: bool) -> None:
        """Queue the unacknowledged chunks again after a timeout. Only the first gets room, as they may just be late.

        All get room with `resends_all`, or after a possible loss. Then the replies may be lost, and a follower
        acknowledges only the copy of its latest chunk.
        """
        self._bytes = sum(chunk.size for chunk in self._chunks) if resends_all or self._may_have_gap else 0
        self._in_flight, self._may_have_gap = 0, False
        if len(self._chunks) == 1:
            self._chunks[0].message = replace(self.oldest, at=max(now, self.oldest.at))
