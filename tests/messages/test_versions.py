"""Frames with an entry that has a data version."""

from dataclasses import replace

import pytest

from messages.attachments import LONG
from messages.codec import decode, framed, stamp_of, stamped
from messages.entry import Entry
from messages.ids import Term
from messages.members import Configuration, Member
from tests.messages.stream_messages import STREAM, append, batch

MEMBERS = Configuration(members=(Member(node="0001"),), next=2)


@pytest.mark.parametrize("others", [(), (batch("a" * LONG),)])
def test_entry_that_raises_the_data_version_decodes_whole(others: tuple[Entry, ...]) -> None:
    raised = append(Entry(term=Term(1), configuration=replace(MEMBERS, version=10)), *others)
    frame = stamped(b"{" + framed(raised, 7).split(b",", 2)[2], 7)
    assert (decode(frame, STREAM), stamp_of(frame)) == (raised, 7)
