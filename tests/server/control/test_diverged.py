"""The cluster's knowledge of a member that has stopped with committed writes that the others have lost."""

from pathlib import Path

from msgspec.structs import replace

from protocol.health.stop_verdict import stop_obstacles
from server.comparison import Comparison
from simulator.network.actions import Exit
from simulator.scenarios.events import Restart
from storage.files.markers import Markers, read_markers, refusal_of
from tests.released.archives import unpack
from tests.server.control.whole_nodes import WholeNodes
from tests.server.member_health import member
from util.exit_codes import MUST_NOT_RUN

FIRST, SECOND, THIRD = "0000", "0001", "0002"


def diverge(nodes) -> None:
    nodes[THIRD].files.is_diverged = True
    nodes[THIRD].stop(Exit(code=MUST_NOT_RUN, last_words="it has diverged"))


def problems(run: WholeNodes, begin: float, end: float, node: str | None = None) -> set:
    return {tuple((each.kind, each.node) for each in health.problems) for health in run.between(begin, end, node)}


def test_node_that_missed_the_notice_learns_of_it_and_remembers_it_after_a_restart() -> None:
    events = (
        Restart(time=0.5, replica=SECOND, after_s=2.5),
        Restart(time=6, replica=FIRST, after_s=5),
        Restart(time=6, replica=SECOND, after_s=0.5),
    )
    run = WholeNodes(14, events, ((1, diverge),)).run()
    assert all(("diverged", THIRD) in each for each in problems(run, 6.5, 10, SECOND))
    assert problems(run, 13.5, 14) == {(("diverged", THIRD),)}
    health = run.between(13.5, 14)[-1]
    (obstacle,) = stop_obstacles(health)
    assert (health.available, health.has_lost_writes) == (True, True)
    assert f"Node {THIRD} at {THIRD}:1 has stopped as diverged. The cluster has lost committed writes" in obstacle


def test_one_report_that_arrives_is_enough() -> None:
    sent = []

    def lose_all_but_one(_node, report):
        if report.integrity.is_diverged:
            sent.append(report)
            return report if len(sent) == 2 else None
        return report

    run = WholeNodes(5, tasks=((1, diverge),), edit=lose_all_but_one).run()
    assert problems(run, 4, 5) == {(("diverged", THIRD),)}


def test_member_that_is_healthy_again_is_forgotten_for_good() -> None:
    def set_diverged(value):
        return lambda nodes: setattr(nodes[THIRD].files, "is_diverged", value)

    tasks = (1, set_diverged(True)), (2.1, set_diverged(False))
    events = Restart(time=2, replica=THIRD, after_s=2), Restart(time=7, replica=THIRD, after_s=30)
    run = WholeNodes(10, events, tasks).run()
    assert problems(run, 3.5, 4) == {(("diverged", THIRD),)}
    assert problems(run, 9.5, 10) == {(("unreachable", THIRD),)}


def test_record_outlasts_a_removal_that_may_not_be_committed() -> None:
    comparison, members = Comparison(Markers(), 0), [member("0001", None), member("0002", None)]
    comparison.judge("0001", [*members, replace(member("0003", None), is_diverged=True)])
    comparison.judge("0001", members)
    assert comparison.markers == Markers(diverged=frozenset({"0003"}))


def test_stored_record_of_a_peer_is_read_and_does_not_keep_the_node_from_starting(tmp_path) -> None:
    unpack(Path(__file__).parents[2] / "released" / "diverged_peer_1.tar.xz", tmp_path)
    assert (read_markers(tmp_path / "0001"), refusal_of(tmp_path)) == (Markers(diverged=frozenset({"0003"})), "")
