"""Releases without data versions must fail to decode an entry that has one, or they would ignore it."""

from dataclasses import replace

import msgspec
import pytest

from messages.attachments import LONG
from messages.codec import decode, framed, stamp_of
from messages.entry import Entry
from messages.ids import Term
from messages.members import Configuration, Member
from tests.messages.stream_messages import STREAM, append, batch

MEMBERS = Configuration(members=(Member(node="0001"),), next=2)


@pytest.mark.parametrize("others", [(), (batch("a" * LONG),)])
def test_entry_that_raises_the_data_version_decodes_whole_but_is_not_plain_json(others: tuple[Entry, ...]) -> None:
    raised = append(Entry(term=Term(1), configuration=replace(MEMBERS, version=10)), *others)
    frame = framed(raised, 7)
    assert (decode(frame, STREAM), stamp_of(frame)) == (raised, 7)
    with pytest.raises(msgspec.DecodeError):
        msgspec.json.decode(frame)
    assert frame.endswith(b"!"), "the suffix must keep older releases from finding the attachments"


def test_entry_without_a_data_version_is_still_plain_json() -> None:
    assert msgspec.json.decode(framed(append(Entry(term=Term(1), configuration=MEMBERS)), 7))["type"] == "append"
