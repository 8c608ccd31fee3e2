"""Messages from the store to its hosting process, which compares the replicas' data and repairs the node's files."""

from dataclasses import dataclass
from typing import TypeAlias

from messages.ids import LogIndex
from messages.message import Message
from messages.snapshot import Record


@dataclass(frozen=True, slots=True, kw_only=True)
class DigestComputed(Message):
    """This replica's result of the comparison that began with the log entry `first`, and ended with `last`."""

    first: LogIndex
    last: LogIndex
    digest: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordsRead(Message):
    """The reply to `ReadRecords`: some records as they are after the entry `index`."""

    records: tuple[Record, ...]
    index: LogIndex
    done: bool


IntegrityMessage: TypeAlias = DigestComputed | RecordsRead
