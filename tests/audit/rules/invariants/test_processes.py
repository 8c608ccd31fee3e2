"""The processes that the rule checkers know of, from trails or by direct observation."""

import pytest

from audit.rules.invariants.replica import Replica
from audit.rules.model.processes import ObservedProcesses

CLUSTER = ("0000", "0001", "0002")


def witnesses(count: int = 3) -> ObservedProcesses[Replica]:
    """Return an empty registry for a cluster of this size."""
    return ObservedProcesses(Replica, [f"{number:04X}" for number in range(count)])


def test_audit_lists_a_registered_replica_process_with_its_name() -> None:
    known = witnesses()
    replica = known.enter("0001", 1)
    assert list(known) == [replica]
    assert (replica.node, replica.incarnation, replica.name) == ("0001", 1, "0001")


def test_audit_treats_a_restarted_replica_as_another_process_of_the_same_member() -> None:
    known = witnesses()
    first, second = known.enter("0001", 1), known.enter("0001", 2)
    assert list(known) == [first, second]
    assert second.name == "0001.2"
    assert known.silent == ["0000", "0002"]


def test_audit_assumes_that_a_new_replica_process_is_fully_recorded_and_has_no_disk() -> None:
    replica = witnesses().enter("0001", 1)
    assert replica.is_fully_observed
    assert replica.is_volatile


def test_audit_treats_a_cluster_as_fully_recorded_once_all_members_have_a_trail() -> None:
    known = witnesses()
    shown = []
    for name in CLUSTER:
        known.enter(name, 1)
        shown.append(known.are_fully_observed)
    assert shown == [False, False, True]


def test_audit_raises_if_the_same_replica_process_is_registered_twice() -> None:
    known = witnesses()
    known.enter("0001", 2)
    with pytest.raises(AssertionError, match="already registered"):
        known.enter("0001", 2)
