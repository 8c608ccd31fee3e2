"""The health actor's report of several archives, in a cluster in virtual time."""

from server.backup.archiver_table import Stored
from server.backup.coverage import Coverage
from server.control.messages import ArchiverReported, ForgetArchivers
from simulator.scenarios.events import Restart
from tests.server.control.whole_nodes import WholeNodes


def archiver_reports(name, id_):
    def report(nodes) -> None:
        at, stored = nodes[name].node.now(), Stored(id=id_, location="", index=1)
        coverage = Coverage(since_ms=1, keep_s=60, interval_s=1, age_ms=0)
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
