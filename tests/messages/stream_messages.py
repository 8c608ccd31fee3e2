"""Builders of appends for stream connections, whose entries hold batches."""

from dataclasses import replace

from messages.entry import Entry
from messages.framing import Framing
from messages.ids import NodeId, Term
from messages.kvstore.batch import Batch, StoredReply
from messages.wire import AppendEntries
from tests.actors.consensus import builders

A, B = NodeId("0001"), NodeId("0002")
STREAM = Framing(frame_bytes_max=64_000_000)


def append(*entries: Entry) -> AppendEntries:
    return replace(builders.append(A, term=1, entries=entries, at=0), dst=B)


def batch(*contents: str | None) -> Entry:
    changes = tuple((f"k{number}", content) for number, content in enumerate(contents))
    return Entry(term=Term(1), batch=Batch(changes=changes, answers=(StoredReply(asker="a", number=1, answer="+OK"),)))
