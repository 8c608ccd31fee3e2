"""Which records belong to the trace of a request."""

from pathlib import Path
from typing import Final

from audit.timeline.request_trace import RequestTrace
from tests.audit.small_run import ENTRY
from tests.audit.timeline.trace_places import last_place, places_in
from tests.audit.trails import Replica

OTHER: Final = {"term": 2, "write": {"client": "0011", "MID": "M7", "key": "colour", "value": "red"}}
APPEND: Final = {"term": 1, "prev_log_index": 0, "prev_log_term": 0, "commit_index": 0, "at": 1.0, "quiet": False}
HEARTBEAT: Final = {"term": 1, "prev_log_index": 1, "prev_log_term": 1, "entries": [], "at": 2.0, "quiet": False}


def told(directory: Path, *cluster: Replica, mid: str = "M1") -> list[str]:
    """Return the places of the records in a request's trace."""
    return places_in(RequestTrace([mid]), directory, cluster)


def appends(replica: Replica, at: float, *entries: object) -> str:
    replica.takes(at, "log_store", "Append", None, term=1, after=0, entries=list(entries), report=False)
    return last_place(replica)


def applies(replica: Replica, at: float) -> str:
    replica.takes(at, "state_machine", "Apply", None, first=1, entries=[ENTRY])
    return last_place(replica)


def test_request_trace_shows_the_first_acknowledgement_sent_and_the_one_that_arrives(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    first, second, _ = cluster
    accepted = {"term": 1, "match_index": 1, "commit_index": 0, "at": 1.0}
    stored = appends(second, 1.0, ENTRY)
    second.sends(1.1, "log_store", 1, "append_accepted", "0001", **accepted)
    lost = last_place(second)
    second.sends(1.2, "log_store", 1, "append_accepted", "0001", **accepted)
    payload = second.sends(1.3, "log_store", 1, "append_accepted", "0001", **accepted)
    arrives = last_place(second)
    first.receives(1.4, payload)
    heard = last_place(first)
    first.receives(1.5, second.sends(1.5, "log_store", 1, "append_accepted", "0001", **accepted))
    assert told(tmp_path, *cluster) == [stored, lost, arrives, heard]


def test_request_trace_shows_commit_notifications_until_the_entry_is_applied(tmp_path, cluster) -> None:
    first, second, _ = cluster
    stored = appends(second, 1.0, ENTRY)
    first.clock = 5
    payload = first.sends(2.0, "consensus", 1, "append", "0002", commit_index=1, **HEARTBEAT)
    sent = last_place(first)
    second.receives(2.1, payload)
    heard = last_place(second)
    applied = applies(second, 2.2)
    second.receives(2.3, first.sends(2.3, "consensus", 1, "append", "0002", commit_index=1, **HEARTBEAT))
    assert told(tmp_path, *cluster) == [stored, sent, heard, applied]


def test_request_trace_omits_heartbeats_before_the_commit(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first, second, _ = cluster
    stored = appends(second, 1.0, ENTRY)
    first.clock = 5
    second.receives(2.1, first.sends(2.0, "consensus", 1, "append", "0002", commit_index=0, **HEARTBEAT))
    assert told(tmp_path, *cluster) == [stored]


def test_request_trace_omits_a_replicate_message_that_sends_nothing(tmp_path, cluster) -> None:
    replica = cluster[0]
    grown = {"first": 1, "entries": [ENTRY], "commit_index": 0, "at": 1.0}
    replica.takes(1.0, "replicator/0002", "Replicate", None, sent=True, **grown)
    replica.takes(1.0, "replicator/0003", "Replicate", None, sent=False, **grown)
    assert told(tmp_path, *cluster) == [last_place(replica)]


def test_request_trace_has_only_rejections_of_appends_that_carried_it(tmp_path, cluster) -> None:
    first, second, _ = cluster
    payload = first.sends(1.0, "consensus", 1, "append", "0002", entries=[ENTRY], **APPEND)
    sent = last_place(first)
    second.receives(1.1, payload)
    came = last_place(second)
    refusal = {"term": 1, "prev_log_index": 3, "conflict_index": 1, "conflict_term": 0}
    refused = second.sends(1.2, "consensus", 1, "append_rejected", "0001", at=1.0, **refusal)
    refuses = last_place(second)
    other = second.sends(1.3, "consensus", 1, "append_rejected", "0001", at=0.5, **refusal)
    first.receives(1.4, refused)
    heard = last_place(first)
    first.receives(1.5, other)
    assert told(tmp_path, *cluster) == [sent, came, refuses, heard]


def test_request_trace_has_the_truncation_that_removes_its_entry(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first, second, _ = cluster
    stored = appends(first, 1.0, ENTRY)
    first.takes(2.0, "log_store", "Truncate", None, after=0)
    truncates = last_place(first)
    first.does(2.0, "log_store", 2, "storage", "truncate", after=0)
    truncated = last_place(first)
    instead = appends(first, 2.1, OTHER)
    second.takes(2.0, "log_store", "Truncate", None, after=0)
    assert told(tmp_path, *cluster) == [stored, truncates, truncated, instead]


def test_request_trace_omits_records_of_its_index_before_the_request(tmp_path, cluster) -> None:
    """A request is known by its name; its index only once an entry of it has been seen."""
    first = cluster[0]
    first.takes(1.0, "state_machine", "Read", None, requests=[], leader="0001")
    stored = appends(first, 2.0, ENTRY)
    assert told(tmp_path, *cluster, mid="M9") == []
    assert told(tmp_path, *cluster) == [stored]


def test_request_trace_omits_commit_notifications_after_the_apply(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first, second, _ = cluster
    applied = applies(second, 1.0)
    first.clock = 5
    second.receives(2.1, first.sends(2.0, "consensus", 1, "append", "0002", commit_index=1, **HEARTBEAT))
    assert told(tmp_path, *cluster) == [applied]
