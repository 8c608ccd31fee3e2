"""Messages to the socket reader, the actor that decodes incoming datagrams."""

from dataclasses import dataclass
from typing import TypeAlias

from messages.ids import Instant
from messages.members import ReplaceMembers
from messages.message import Message


@dataclass(frozen=True, slots=True, kw_only=True)
class Datagrams(Message):
    """A bounded batch of datagrams from the socket, in order of arrival; `at` is a time after the last one arrived.

    `stamps` are the senders' logical clocks, with 0 for a missing stamp or a wrong checksum; None if they have not been
    extracted yet.
    """

    payloads: tuple[bytes, ...]
    at: Instant
    stamps: tuple[int, ...] | None = None


SocketReaderMessage: TypeAlias = Datagrams | ReplaceMembers
