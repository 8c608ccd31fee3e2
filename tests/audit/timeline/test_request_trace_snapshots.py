"""The trace of an entry that a snapshot includes (Raft §7)."""

from pathlib import Path
from typing import Final

from audit.decoding.contents import content_of
from audit.reading.directory import read
from audit.reading.merge import merged
from audit.timeline.request_trace import RequestTrace
from tests.audit.facts import Json, chunk
from tests.audit.small_run import ENTRY
from tests.audit.timeline.trace_places import last_place, places_in
from tests.audit.trails import Replica

TERM: Final = ("t/0000000000000001", "1")
VALUE: Final = ("v/colour", "green")
PART: Final = chunk(4, TERM, done=False)
LAST: Final = chunk(4, VALUE, offset=1)
INSTALL: Final = {"term": 1, "checksum": 0, "at": 1.0}


def saves(replica: Replica, at: float, last_included: int, first: int) -> str:
    replica.does(
        at, "log_store", 1, "storage", "save_snapshot", last_included=last_included, changes=[VALUE], first=first
    )
    return last_place(replica)


def takes(replica: Replica, at: float, actor: str, kind: str, part: Json) -> str:
    replica.takes(at, actor, kind, chunk=part)
    return last_place(replica)


def told(directory: Path, *cluster: Replica, index: int = 1) -> list[str]:
    """Return the places of the records in an entry's trace."""
    return places_in(RequestTrace(indexes=[index]), directory, cluster)


def test_log_entry_trace_has_the_snapshots_that_include_and_compact_it(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    first = cluster[0]
    saves(first, 1.0, 2, 1)
    included = saves(first, 2.0, 4, 2)
    saves(first, 3.0, 6, 3)
    dropped = saves(first, 4.0, 8, 5)
    saves(first, 5.0, 10, 9)
    assert told(tmp_path, *cluster, index=3) == [included, dropped]


def test_log_entry_trace_lists_once_a_snapshot_that_includes_and_compacts_it(tmp_path, cluster) -> None:
    only = saves(cluster[0], 1.0, 4, 5)
    saves(cluster[0], 2.0, 6, 7)
    assert told(tmp_path, *cluster) == [only]


def test_log_entry_trace_has_the_last_chunk_of_a_snapshot_that_carries_the_entry(tmp_path, cluster) -> None:
    """Other records about the chunk inside the replica are left out."""
    first, second, _ = cluster
    begun = first.sends(1.0, "replicator/0002", 1, "install_snapshot", "0002", **INSTALL, **PART)
    second.hears(1.1, begun)
    takes(second, 1.2, "state_machine", "TakeChunk", PART)
    whole = first.sends(1.3, "replicator/0002", 1, "install_snapshot", "0002", **INSTALL, **LAST)
    sent = last_place(first)
    second.receives(1.4, whole)
    came = last_place(second)
    takes(second, 1.5, "log_store", "StoreChunk", LAST)
    second.does(1.5, "log_store", 1, "storage", "install_snapshot", last_included=4, term=1, records=[TERM, VALUE])
    installed = last_place(second)
    taken = takes(second, 1.6, "state_machine", "TakeChunk", LAST)
    assert told(tmp_path, *cluster) == [sent, came, installed, taken]


def test_log_entry_trace_has_the_first_resent_chunk_and_the_one_that_arrives(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    first, second, _ = cluster
    sent = [
        (first.sends(at, "replicator/0002", 1, "install_snapshot", "0002", **INSTALL, **LAST), last_place(first))
        for at in (1.0, 2.0, 3.0)
    ]
    second.receives(3.1, sent[-1][0])
    assert told(tmp_path, *cluster) == [sent[0][1], sent[-1][1], last_place(second)]


def test_log_entry_trace_omits_a_snapshot_sent_to_a_replica_that_applied_it(tmp_path, cluster) -> None:
    first, second, _ = cluster
    second.takes(0.5, "state_machine", "Apply", first=1, entries=[ENTRY])
    applied = last_place(second)
    first.clock = 5
    second.receives(1.1, first.sends(1.0, "replicator/0002", 1, "install_snapshot", "0002", **INSTALL, **LAST))
    takes(second, 1.2, "state_machine", "TakeChunk", LAST)
    assert told(tmp_path, *cluster) == [applied]


def test_log_entry_trace_omits_a_snapshot_of_earlier_entries(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first, second, _ = cluster
    saves(first, 1.0, 4, 5)
    second.receives(1.2, first.sends(1.1, "replicator/0002", 1, "install_snapshot", "0002", **INSTALL, **LAST))
    takes(second, 1.3, "state_machine", "TakeChunk", LAST)
    takes(second, 1.3, "consensus", "RestoredChunk", LAST)
    assert told(tmp_path, *cluster, index=5) == []


def test_log_entry_trace_has_its_restore_from_snapshot_or_log(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first = cluster[0]
    takes(first, 1.0, "consensus", "RestoredChunk", PART)
    in_snapshot = takes(first, 1.0, "consensus", "RestoredChunk", LAST)
    first.takes(1.1, "consensus", "Restored", term=1, voted_for=None, first=4, entries=[ENTRY, ENTRY])
    in_log = last_place(first)
    assert told(tmp_path, *cluster, index=4) == [in_snapshot, in_log]
    assert told(tmp_path, *cluster, index=5) == [in_log]


def test_log_entry_trace_uses_snapshot_events_if_the_audit_trail_has_no_messages(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    first, second, _ = cluster
    first.says(1.0, "snapshot.saved", "log_store", last_included=4, changes=1, first=2)
    saved = last_place(first)
    second.says(2.0, "snapshot.installed", "log_store", last_included=4, records=2)
    installed = last_place(second)
    second.says(2.0, "state.replaced", "state_machine", last=4, keys=1)
    replaced = last_place(second)
    first.says(3.0, "snapshot.saved", "log_store", last_included=8, changes=1, first=3)
    second.says(3.0, "snapshot.saved", "log_store", last_included=8, changes=1, first=5)
    assert told(tmp_path, *cluster, index=3) == [saved, installed, replaced]


def test_log_entry_trace_omits_an_event_that_duplicates_a_record(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first = cluster[0]
    only = saves(first, 1.0, 4, 5)
    first.says(1.0, "snapshot.saved", "log_store", last_included=4, changes=1, first=5)
    assert told(tmp_path, *cluster) == [only]


def test_request_trace_has_the_event_of_its_deduplicated_apply(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first = cluster[0]
    first.takes(1.0, "state_machine", "Apply", first=1, entries=[ENTRY])
    first.says(2.0, "write.repeated", "state_machine", mid="M1", client="0011", index=9)
    first.write(tmp_path)
    story = RequestTrace(["M1"])
    order = [(located, content_of(located.record)) for located in merged(read(tmp_path))]
    assert [located.place for located, content in order if story.has(located, content)] == [
        "0001.jsonl:2",
        "0001.jsonl:3",
    ]
