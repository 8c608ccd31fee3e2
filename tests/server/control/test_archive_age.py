"""The health actor's report of several archives, in a cluster in virtual time."""

from protocol.archiving.archiver_table import Stored
from protocol.archiving.coverage import Coverage
from server.control.messages import ArchiverReported, ForgetArchivers
from simulator.scenarios.events import Restart
from tests.server.control.whole_nodes import WholeNodes


def archiver_reports(name, id_, failed_bases=0):
    def report(nodes) -> None:
        at, stored = nodes[name].node.now(), Stored(id=id_, location="", index=1)
        coverage = Coverage(since_ms=1, keep_s=60, interval_s=1, age_ms=0, failed_bases=failed_bases)
        nodes[name].to.archivers.tell(ArchiverReported(stored=stored, coverage=coverage, archived_at=at, at=at))

    return report


TWO_ARCHIVERS = ((0, archiver_reports("0000", "a")), (0, archiver_reports("0001", "b")))


def test_restart_of_a_node_does_not_make_its_last_report_of_a_stopped_archiver_recent() -> None:
    played = WholeNodes(
        12,
        events=(Restart(time=1.5, replica="0001", after_s=0.1),),
        tasks=(*TWO_ARCHIVERS, (11.5, archiver_reports("0000", "a"))),
        edit=lambda host, report: report if host.node.incarnation == 1 else None,
    ).run()
    assert 11 <= played.between(11.7, 12, "0000")[-1].archive_age_s <= 13


def test_forgetting_one_stopped_archiver_does_not_hide_another() -> None:
    forget = (11, lambda nodes: nodes["0000"].to.archivers.tell(ForgetArchivers(ids=("a",))))
    played = WholeNodes(12, tasks=(*TWO_ARCHIVERS, forget)).run()
    assert 11 <= played.between(11.7, 12, "0000")[-1].archive_age_s <= 13


def test_every_node_reports_base_backups_that_keep_failing_until_one_succeeds() -> None:
    reports = [(at, archiver_reports("0001", "b", failed)) for at, failed in ((0, 2), (3, 3), (6, 0))]
    played = WholeNodes(9, tasks=(TWO_ARCHIVERS[0], *reports)).run()
    for name in ("0000", "0001", "0002"):
        kinds = [[each.kind for each in played.between(at - 1, at, name)[-1].problems] for at in (3, 6, 9)]
        assert kinds == [[], ["base_backups_failed"], []]
