"""What the socket reader is told."""

from dataclasses import dataclass
from typing import TypeAlias

from messages.ids import Instant
from messages.members import ReplaceMembers
from messages.message import Message


@dataclass(frozen=True, slots=True, kw_only=True)
class Datagrams(Message):
    """All that the socket held, in order of arrival, up to a bound; `at` is after the last of them came.

    `stamps` are the senders' logical clocks, 0 where there is none, or its checksum does not fit. Where it is None,
    they were not looked for yet.
    """

    payloads: tuple[bytes, ...]
    at: Instant
    stamps: tuple[int, ...] | None = None


SocketReaderMessage: TypeAlias = Datagrams | ReplaceMembers
