"""The headers of a long archive take little memory, and still tell which base backups it needs."""

import tracemalloc

import pytest

from protocol.archiving.log_protocol import Position
from tests.typed_raft.archive.memory_store import MemoryStore
from typed_raft.archive import headers, maintenance
from typed_raft.archive.catalog import Catalog
from typed_raft.archive.files import SegmentHead, segment_name, write_segment
from typed_raft.archive.headers import Headers


def archive(segments: int) -> MemoryStore:
    """Each segment requires one more base backup."""
    store = MemoryStore(lambda: 0)
    for number in range(1, segments + 1):
        span = {"after": Position(index=1, term=1), "end": Position(index=1, term=1), "first": number, "last": number}
        bases = tuple(range(1, number + 1))
        write_segment(store, SegmentHead(release="0.8.0", cluster="c", until_ms=number, bases=bases, **span), ())
    return store


@pytest.mark.parametrize("is_remote", [False, True])
def test_memory_of_a_header_does_not_depend_on_the_number_of_base_backups(monkeypatch, is_remote) -> None:
    store = archive(1000)
    store.is_remote = is_remote
    monkeypatch.setattr(headers, "_QUEUED_MAX", 7)
    tracemalloc.start()
    try:
        found = Headers(store)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < 2000 * len(found.segments)
    store.requests.clear()
    assert (len(Catalog(Headers(store, 0, found)).latest.bases), store.requests["open"]) == (1000, 0)


def test_required_base_backups_are_known_after_a_lost_segment_and_after_a_merge() -> None:
    store = archive(3)
    earlier = Headers(store)
    store.delete(segment_name(3, 3))
    catalog = Catalog(Headers(store, 0, earlier))
    assert catalog.latest.bases == (1, 2)
    maintenance.merge(catalog.segments)
    merged = Catalog(Headers(store, 0, catalog.headers)).latest
    assert (merged.first, merged.bases) == (1, (1, 2))
