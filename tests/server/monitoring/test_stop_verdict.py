"""`status --wait` ends only if any one node may stop."""

from itertools import combinations

import pytest
from msgspec.structs import replace

from messages.members import Member
from protocol.health.cluster import Problem
from protocol.health.problem_kinds import KINDS
from protocol.health.report import Link, NodeReport, State
from protocol.health.stop_verdict import stop_obstacles
from server.monitoring.cluster_health import ObservedLink
from server.monitoring.observer import Observer
from server.other_cluster import _describe
from simulator.scenarios.events import CutLink, Pause
from storage.directory.transactions import CHECKPOINT_BYTES
from tests.server.control.whole_nodes import WholeNodes
from tests.server.monitoring.views import health_of, member

BROKEN = ObservedLink(ends=("0001", "0002"), state="relayed", is_confirmed=True)
SLOW = ObservedLink(ends=("0001", "0003"), state="direct", round_trip_ms=900)
FULL = {"disk_free_bytes": 0, "disk_total_bytes": 32_000_000}


@pytest.mark.parametrize("size", [3, 4, 5])
def test_wait_ends_exactly_if_the_printed_tolerance_is_full_whichever_links_are_broken(size) -> None:
    pairs = list(combinations((f"{each + 1:04}" for each in range(size)), 2))
    for broken in (each for count in range(4) for each in combinations(pairs, count)):
        health = health_of(size=size, links=[replace(BROKEN, ends=ends) for ends in broken])
        assert (not stop_obstacles(health)) == (health.failure_tolerance == (size - 1) // 2)


@pytest.mark.parametrize(("size", "may_stop"), [(3, False), (4, True)])
def test_verdict_on_a_broken_link_predicts_whether_the_cluster_survives_the_loss_of_a_relay(size, may_stop) -> None:
    played = WholeNodes(9, (CutLink(time=0, a="0000", b="0002"), Pause(time=5, replica="0001")), size=size).run()
    assert {not stop_obstacles(each) for each in played.between(4, 4.9)} == {may_stop}
    assert {each.available for each in played.between(8, 9)} == {may_stop}


def test_slowness_does_not_block_and_hides_no_broken_link() -> None:
    slow_disk = member(2, reports={"slow_sync_ms": 900})
    for health in (health_of(slow_disk), health_of(links=[SLOW])):
        assert (health.failure_tolerance, stop_obstacles(health)) == (0, ())
    assert "0001 and 0002 is broken" in stop_obstacles(health_of(slow_disk, links=[SLOW, BROKEN]))[-1]


@pytest.mark.parametrize(("size", "full", "tolerance"), [(3, [1], 0), (4, [2], 0), (5, [2], 1), (5, [1, 2, 3], 0)])
@pytest.mark.parametrize("free", [0, 2 * CHECKPOINT_BYTES - 1])
def test_voter_without_space_for_a_checkpoint_lowers_the_tolerance_and_blocks(size, full, tolerance, free) -> None:
    health = health_of(*(member(each, usage=FULL | {"disk_free_bytes": free}) for each in full), size=size)
    summary, *causes = stop_obstacles(health)
    assert (health.available, health.failure_tolerance) == (True, tolerance)
    assert "a disk is nearly full" in summary
    assert [int(each.split()[1]) for each in causes if "free some space" in each] == full


@pytest.mark.parametrize(
    "harmless",
    [
        pytest.param(member(2, usage=FULL | {"disk_free_bytes": 2 * CHECKPOINT_BYTES}), id="small volume"),
        pytest.param(member(2, usage=FULL | {"disk_reserved_bytes": 2 * CHECKPOINT_BYTES}), id="root"),
        pytest.param(member(2, usage=FULL | {"disk_total_bytes": 0}), id="file system without a size"),
        pytest.param(member(2, usage=FULL | {"disk_usage_error": "timed out"}), id="outdated measurement"),
        pytest.param(member(4, usage=FULL, standing="learner"), id="learner"),
    ],
)
def test_other_shortages_of_disk_space_do_not_block(harmless) -> None:
    health = health_of(harmless)
    assert (len(health.problems), health.failure_tolerance, stop_obstacles(health)) == (1, 1, ())


def test_kinds_that_block_at_a_learner_and_at_a_voter() -> None:
    health = health_of(member(4, standing="learner"))

    def blocking(node):
        problems = (Problem(kind=kind, node=node, text=kind) for kind in (*KINDS, "of_a_later_release"))
        return {text for each in problems for text in stop_obstacles(replace(health, problems=(each,)))}

    assert blocking("0004") == {"quarantined", "diverged", "data_differs", "other_cluster"}
    assert blocking("0002") == {*blocking("0004"), *State, "certificate_expired"} - {State.HEALTHY}


@pytest.mark.parametrize(("process", "state"), [("first", "direct"), ("second", "relayed")])
def test_link_that_worked_before_a_restart_does_not_count_as_working_after_it(process, state) -> None:
    observer, members = Observer(), [Member(node=each, disk=each, address="db:1") for each in BROKEN.ends]
    for at, by, link in ((1.0, "first", "direct"), (1.5, process, "relayed")):
        for node, peer in (BROKEN.ends, BROKEN.ends[::-1]):
            observer.store(NodeReport(node=node, process=by, state="healthy", links={peer: Link(state=link)}), at)
        (found,) = observer.links(observer.members(members, {}, (), at), {}, at)
    assert found.state == state


@pytest.mark.parametrize(("ancestors", "may_join"), [([], True), (["old"], False), (None, False)])
def test_node_is_advised_to_join_only_a_cluster_that_is_known_not_to_be_its_origin(ancestors, may_join) -> None:
    health = health_of(member(2, reports={"other_clusters": {"db9:6379": _describe("old", ancestors)}}))
    assert ("new directory" in stop_obstacles(health)[-1]) == may_join
