"""The change feed returns each change once and in log order, or an error if it is no longer buffered."""

import pytest

from kvstore.keyspace.collection import CommittedCollection
from kvstore.store import change_buffer
from kvstore.store.actor import Store
from kvstore.store.renamed_members import RenamedMembers, with_members
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.gateway import ChangesRead
from messages.snapshot import Chunk
from messages.state_machine import Apply, LoadChunk
from tests.actors.probes import Probe
from tests.kvstore.single_leader import store_of
from tests.kvstore.store.feed_requests import feed_request, read


def store_with(*entries: dict[str, str | None]) -> tuple[Store, Probe]:
    store, gateway = store_of()
    batches = (Batch(changes=tuple(changes.items()), answers=()) for changes in entries)
    store.on_receive(Apply(first=1, entries=tuple(Entry(term=1, batch=batch) for batch in batches)))
    return store, gateway


def told(made: tuple[Store, Probe], **more) -> object:
    store, gateway = made
    store.on_receive(feed_request(**more))
    return read(gateway.take()[-1].answer)


def test_change_feed_reports_the_changes_of_each_value_type() -> None:
    made = store_with(
        {"k/0.0/text": "s1::hello", "k/3.0/other": "s1::no"},
        {"k/0.0/hash": "h2:5000:2.0", "m/0.0/2.0/a": "1", "m/0.0/2.0/b/c": None},
        {},
        {"k/0.0/scores": "z4::z4.0", "m/0.0/z4.0/m": "1.5", "k/0.0/text": None},
        {"g/0": "1", "k/0.1/new": "s5::x"},
    )
    assert told(made) == [
        5,
        [
            [1, "text", "string", -1, "hello"],
            [2, "hash", "hash", 5000, ["a", "1", "b/c", None]],
            [4, "scores", "zset", -1, ["m", "1.5"]],
            [4, "text", "none", -1, None],
            [5, None, "none", -1, None],
            [5, "new", "string", -1, "x"],
        ],
    ]
    assert told(made, since=3, prefix="te") == [
        5,
        [[4, "text", "none", -1, None], [5, None, "none", -1, None]],
    ]


def test_change_feed_error_for_evicted_changes_names_the_first_buffered_index(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(change_buffer, "CHANGED_ENTRIES_MAX", 3)
    made = store_with(*({"k/0.0/a": f"s{number}::x"} for number in range(1, 6)))
    assert str(told(made, since=1)) == "ERR changes up to 2 are not kept: the first is 3"
    assert [each[0] for each in told(made, since=2)[1]] == [3, 4, 5]
    chunk = Chunk(last_included_index=9, last_included_term=1, offset=0, records=(), done=True)
    made[0].on_receive(LoadChunk(chunk=chunk))
    assert str(told(made, since=8)) == "ERR changes up to 9 are not kept: the first is 10"
    assert told(made, since=9) == [9, []]


def test_long_change_feed_reply_ends_at_an_entry_boundary_and_can_be_continued(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(change_buffer, "REPLY_CHARACTERS", 60)
    made = store_with(*({f"k/0.0/{key}{number}": "s1::x" for key in "ab"} for number in range(1, 6)))
    since, heard = 0, []
    while since < 5:
        since, found = told(made, since=since)
        heard += [(index, key) for index, key, *_ in found]
    assert heard == [(number, f"{key}{number}") for number in range(1, 6) for key in "ab"]


def test_blocked_change_feed_request_gets_the_next_matching_change_or_the_current_index() -> None:
    store, gateway = store_of(("k/0.0/a", "s1::x"))

    def apply(index: int, key: str) -> None:
        batch = Batch(changes=((f"k/0.0/{key}", "s1::x"),), answers=())
        store.on_receive(Apply(first=index, entries=(Entry(term=1, batch=batch),)))

    def told() -> list[object]:
        return [read(each.answer) for each in gateway.take() if isinstance(each, ChangesRead)]

    gateway.take()
    store.on_receive(feed_request(since=None, prefix="b", waits=True))
    apply(2, "c")
    assert told() == []
    apply(3, "b")
    assert told() == [[3, [[3, "b", "string", -1, "x"]]]]
    store.on_receive(feed_request(since=3, prefix="b", waits=True))
    apply(4, "c")
    store.on_receive(feed_request(since=3, prefix="b", waits=False))
    assert told() == [[4, []]]


def test_readers_share_the_records_of_a_renamed_collection() -> None:
    (members := CommittedCollection()).put_all({"b": "2", "a": "1"})
    renamed = (RenamedMembers("m/0.0/1.0/", members, ()),)
    first, second = with_members((), renamed), with_members((), renamed)
    assert first == second == (("m/0.0/1.0/a", "1"), ("m/0.0/1.0/b", "2"))
    assert first[0] is second[0]


def test_change_feed_reports_a_renamed_collection_with_its_members() -> None:
    made = store_with(
        {"k/0.0/old": "h1::1.0", "m/0.0/1.0/a": "1", "m/0.0/1.0/b": "2"},
        {"k/0.0/old": None, "k/0.0/new": "h2::1.0", "m/0.0/1.0/b": "3"},
    )
    assert told(made, since=1, prefix="new") == [2, [[2, "new", "hash", -1, ["a", "1", "b", "3"]]]]
