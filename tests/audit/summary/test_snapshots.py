"""Snapshots and repeated writes in the summary."""

from pathlib import Path

from audit.reading.directory import read
from audit.summary.anomalies import anomalies_of
from audit.summary.collector import Summary, summary_of
from audit.summary.snapshots import SnapshotCounts
from audit.summary.text import text_of
from audit.timeline.text import Painter
from tests.audit.small_run import small_run
from tests.audit.summary.summaries import NOW_S, sentences, written
from tests.audit.trails import Replica


def section(summary: Summary) -> list[str]:
    """The lines about snapshots, without their title."""
    text = text_of(summary, width=100, painter=Painter(coloured=False))
    return [line.strip() for line in text.partition("\nSnapshots\n")[2].partition("\n\n")[0].splitlines()]


def lagging(first: Replica, second: Replica) -> None:
    """0001 takes two snapshots; 0002 lags, and is sent the latter."""
    first.says(1, "snapshot.saved", "log_store", last_included=10, changes=9, first=6)
    first.says(2, "snapshot.saved", "log_store", last_included=20, changes=9, first=16)
    first.says(2.5, "snapshot.sent", "replicator/0002", peer="0002", last_included=20)
    first.says(2.6, "snapshot.resent", "replicator/0002", peer="0002", offset=0)
    second.says(2.7, "snapshot.refused", src="0001", last_included=20, reason="out_of_order")
    first.says(3, "snapshot.held_back", "log_store", last_included=30)
    second.says(4, "snapshot.installed", "log_store", last_included=20, records=12)
    second.says(4, "state.replaced", "state_machine", last=20, keys=10)


def test_audit_summary_of_a_run_without_snapshots_says_none(tmp_path: Path) -> None:
    small_run(tmp_path)
    summary = summary_of(read(tmp_path), now_s=NOW_S)
    assert summary.snapshots == {}
    assert section(summary) == ["none"]


def test_audit_summary_gives_each_replicas_snapshot_and_first_log_index(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    lagging(*cluster[:2])
    assert section(written(tmp_path, *cluster)) == [
        "replica  taken  up to  log from  held back  sent  chunks resent  installed  chunks refused",
        "0001         2     20        16          1     1              1          0               0",
        "0002         0     20        21          0     0              0          1               1",
    ]


def test_audit_summary_lists_a_snapshot_transfer_as_an_anomaly(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first, second, third = cluster
    lagging(first, second)
    first.says(5, "snapshot.sent", "replicator/0003", peer="0003", last_included=30)
    first.says(6, "snapshot.sent", "replicator/0003", peer="0003", last_included=40)
    summary = written(tmp_path, first, second, third)
    assert "3 snapshots sent to lagging followers: 1 to 0002, 2 to 0003." in sentences(summary)
    assert not any(anomaly.is_wrong for anomaly in anomalies_of(summary))


def test_snapshot_index_in_the_audit_summary_never_goes_back(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    """The state machine has taken a leader's snapshot, while the log store still says what it did before."""
    first = cluster[0]
    first.says(1, "state.replaced", "state_machine", last=40, keys=1)
    first.says(2, "snapshot.saved", "log_store", last_included=20, changes=9, first=16)
    assert written(tmp_path, *cluster).snapshots["0001"].last_included == 40


def test_audit_summary_takes_the_initial_snapshot_from_restored_state(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    first = cluster[0]
    for part in (36, 42):
        first.takes(0.5, "consensus", "Restored", term=1, voted_for=None, first=part, entries=[])
    first.says(1, "state.replaced", "state_machine", last=40, keys=1)
    assert written(tmp_path, *cluster).snapshots == {"0001": SnapshotCounts(last_included=40, first=36)}


def test_audit_summary_of_a_trail_without_messages_has_no_first_log_index(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    cluster[0].says(1, "state.replaced", "state_machine", last=40, keys=1)
    assert section(written(tmp_path, *cluster))[1].split()[:4] == ["0001", "0", "40", "?"]


def test_audit_summary_counts_an_installed_snapshot_as_applied(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    first, second, third = cluster
    first.says(0, "entry.committed", "state_machine", first=1, last=10)
    second.says(5, "state.replaced", "state_machine", last=20, keys=10)
    third.says(10, "node.stopped", "node", signal="SIGTERM")
    summary = written(tmp_path, first, second, third)
    assert summary.progress.applied["0002"] == (0, 0, 0, 0, 20, 20, 20, 20, 20, 20)
    assert summary.commit_rate == 2.0


def test_audit_summary_counts_repeated_writes_once_for_all_replicas(
    tmp_path: Path, cluster: tuple[Replica, ...]
) -> None:
    for replica in cluster:
        for index in (7, 9):
            replica.says(1, "write.repeated", "state_machine", mid="M1", client="0011", index=index)
    summary = written(tmp_path, *cluster)
    assert summary.dropped == {"write.repeated": 2}
    assert "2 x write.repeated." in sentences(summary)


def test_audit_summary_reports_corrupt_chunks_but_not_late_ones(tmp_path: Path, cluster: tuple[Replica, ...]) -> None:
    for reason in ("stale", "out_of_order", "checksum", "stale"):
        cluster[0].says(1, "snapshot.refused", src="0002", last_included=20, reason=reason)
    summary = written(tmp_path, *cluster)
    assert summary.dropped == {
        "snapshot.refused: stale": 2,
        "snapshot.refused: out_of_order": 1,
        "snapshot.refused: checksum": 1,
    }
    assert [each for each in sentences(summary) if "refused" in each] == ["1 x snapshot.refused: checksum."]
