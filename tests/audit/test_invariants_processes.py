"""The processes that the rule checkers know of, from trails or by direct observation."""

from __future__ import annotations

import pytest

from audit.rules.invariants.replica import Replica
from audit.rules.model.processes import ObservedProcesses

CLUSTER = ("0000", "0001", "0002")


def witnesses(count: int = 3) -> ObservedProcesses[Replica]:
    """Return an empty registry for a cluster of this size."""
    return ObservedProcesses(Replica, [f"{number:04X}" for number in range(count)])


@pytest.mark.parametrize(("members", "majority"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (21, 11)])
def test_majority_is_more_than_half_of_all_members_seen_or_not(members: int, majority: int) -> None:
    known = witnesses(members)
    known.enter("0000", 1)
    assert known.majority == majority


def test_registered_process_is_listed_with_its_name() -> None:
    known = witnesses()
    replica = known.enter("0001", 1)
    assert list(known) == [replica]
    assert (replica.node, replica.incarnation, replica.name) == ("0001", 1, "0001")


def test_second_incarnation_is_another_process_of_the_same_member() -> None:
    known = witnesses()
    first, second = known.enter("0001", 1), known.enter("0001", 2)
    assert list(known) == [first, second]
    assert second.name == "0001.2"
    assert known.silent == ["0000", "0002"]


def test_new_process_is_fully_observed_and_volatile() -> None:
    replica = witnesses().enter("0001", 1)
    assert replica.is_fully_observed
    assert replica.is_volatile


def test_cluster_is_fully_observed_once_all_members_are_registered() -> None:
    known = witnesses()
    shown = []
    for name in CLUSTER:
        known.enter(name, 1)
        shown.append(known.are_fully_observed)
    assert shown == [False, False, True]


def test_registering_an_incarnation_twice_is_an_error() -> None:
    known = witnesses()
    known.enter("0001", 2)
    with pytest.raises(AssertionError, match="already registered"):
        known.enter("0001", 2)
