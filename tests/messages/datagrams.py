"""Builders of datagrams and of entries of a given size, and the rejection of a datagram."""

import msgspec

from messages.codec import Rejection, decode, encode, entry_bytes
from messages.entry import Entry, Write
from messages.ids import LARGEST_INTEGER, ClientId, Instant, LogIndex, NodeId, RequestId, Term
from messages.wire import AppendEntries, Get, Outbound, Put
from messages.wire import Inbound as Decoded

REPLICA, CLIENT, MID = NodeId("0001"), ClientId("0015"), RequestId("m1")

Fields = dict[str, object]


def written(message: Decoded | Outbound) -> bytes:
    """Return the datagram of `message`, also for requests, which only clients encode."""
    return msgspec.json.encode(message) if isinstance(message, Get | Put) else encode(message)


def large_entry(size_bytes: int) -> Entry:
    """Return an entry that takes that many bytes of a datagram."""
    write = Write(client=CLIENT, MID=MID, key="k", value="")
    term = Term(LARGEST_INTEGER)
    padding = size_bytes - entry_bytes(Entry(term=term, write=write))
    return Entry(term=term, write=Write(client=CLIENT, MID=MID, key="k", value="v" * padding))


def append_of(log: tuple[Entry, ...]) -> AppendEntries:
    """An AppendEntries with the longest numbers that there can be."""
    return AppendEntries(
        src=REPLICA,
        dst=REPLICA,
        leader=REPLICA,
        term=Term(LARGEST_INTEGER),
        prev_log_index=LogIndex(LARGEST_INTEGER),
        prev_log_term=Term(LARGEST_INTEGER),
        entries=log,
        commit_index=LogIndex(LARGEST_INTEGER),
        at=Instant(123456789.12345678),
        quiet=False,
    )


def without(fields: Fields, name: str) -> Fields:
    return {other: value for other, value in fields.items() if other != name}


def rejected(datagram: bytes) -> Rejection:
    """The rejection of `datagram`, which must be one."""
    outcome = decode(datagram)
    assert isinstance(outcome, Rejection)
    assert outcome.detail, "a rejection must have an explanation"
    return outcome
