"""The keys that a request has read and changed, which the leader reports for clients that use client-side caching."""

from dataclasses import dataclass

from messages.ids import SequenceNumber, WireIndex
from messages.message import Message


@dataclass(frozen=True, slots=True, kw_only=True)
class Access(Message):
    """The keys that the forwarded request `number` has used, in any database. The request saw the log up to `index`."""

    number: SequenceNumber
    index: WireIndex
    reads: tuple[str, ...] = ()
    """The keys that it read, and that entry `index` does not change afterwards."""
    outdated_reads: tuple[str, ...] = ()
    """The keys that it read, and that entry `index` changes afterwards."""
    writes: tuple[str, ...] = ()
    """The keys that it changed in entry `index`."""
    shared_writes: tuple[str, ...] = ()
    """Those of `writes` that another request, or an expiry, also changes in that entry."""
    has_flushed: bool = False
    """True if it flushed a database."""
