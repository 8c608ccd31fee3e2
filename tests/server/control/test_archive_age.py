"""The health actor's report of several archives, in a cluster in virtual time."""

from msgspec.structs import replace

from server.backup.archiver_table import ArchiverTable, KnownArchiver
from server.backup.coverage import Coverage
from server.control.messages import ArchiversChanged
from tests.server.monitoring.virtual_cluster import MonitoredCluster

TABLE = ArchiverTable(archivers=tuple(KnownArchiver(id=each, location="", index=1) for each in "ab"))


def archiver_reports(monitoring, id_, table=TABLE) -> None:
    at, coverage = monitoring.node.now(), Coverage(since_ms=1, keep_s=60, interval_s=1, age_ms=0)
    monitoring.actor.on_receive(ArchiversChanged(table=table, archived_at=at, coverages=((id_, coverage, at),)))


def with_two_archivers():
    cluster = MonitoredCluster(3, 1)
    first, second, third = cluster.monitoring.values()
    cluster.run(2)
    archiver_reports(first, "a")
    archiver_reports(second, "b")
    third.actor.on_receive(ArchiversChanged(table=TABLE))
    cluster.run(1)
    return cluster, first, second


def test_restart_of_a_node_does_not_make_its_last_report_of_a_stopped_archiver_recent() -> None:
    cluster, first, second = with_two_archivers()
    reports = []
    second.send_report = lambda report, _at: reports.append(report)
    cluster.run(0.5)
    first.receive(replace(reports[-1], process="before the restart"))
    cluster.run(10)
    archiver_reports(first, "a")
    cluster.run(0.5)
    assert 11 <= first.health.archive_age_s <= 13


def test_forgetting_one_stopped_archiver_does_not_hide_another() -> None:
    cluster, first, second = with_two_archivers()
    cluster.run(10)
    table = ArchiverTable(archivers=(replace(TABLE.archivers[0], is_forgotten=True), TABLE.archivers[1]), age_resets=1)
    for each in cluster.monitoring.values():
        kept = each.actor._archive.coverages if each is second else ()
        each.actor.on_receive(ArchiversChanged(table=table, coverages=kept))
    cluster.run(1)
    assert first.health.archive_age_s in {11, 12, 13}
