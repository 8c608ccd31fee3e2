"""Stored, committed and acknowledged entries reach the rules; on a syncing storage only synced data counts."""

from typing import Literal

import pytest

from audit.rules.invariants import Rule
from messages.entry import no_op
from messages.ids import NodeId, Term
from messages.wire import Outbound, VoteReply
from tests.actors.samples import put
from tests.simulator.virtual.stage import FIRST, SECOND
from tests.simulator.virtual.world.monitor_stage import MonitoredNodes, accepted, append, ask, granted

# --- logs and commits --------------------------------------------------------------------------------------------


def test_invariant_monitor_reports_different_entries_at_one_index_and_term() -> None:
    scene = MonitoredNodes()
    scene.appends(FIRST, put(1, "this"))
    scene.appends(SECOND, put(1, "that"))
    assert scene.found == [Rule.LOG_MATCHING]


def test_invariant_monitor_reports_a_commit_without_a_majority() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    scene.appends(FIRST, no_op(Term(1)))
    scene.applies(FIRST, 1, no_op(Term(1)))
    assert scene.found == [Rule.COMMIT_BY_MAJORITY]


@pytest.mark.parametrize(("synced", "found"), [((FIRST,), [Rule.COMMIT_BY_MAJORITY]), ((FIRST, SECOND), [])])
def test_invariant_monitor_requires_a_synced_majority_for_a_commit_on_durable_storage(
    synced: tuple[NodeId, ...], found: list[str]
) -> None:
    scene = MonitoredNodes("synced")
    scene.elects(FIRST, 1, SECOND)
    scene.appends(FIRST, no_op(Term(1)))
    scene.appends(SECOND, no_op(Term(1)))
    scene.syncs(*synced)
    scene.applies(FIRST, 1, no_op(Term(1)))
    assert scene.found == found


def test_invariant_monitor_does_not_count_the_log_of_a_dead_process_towards_a_majority() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    scene.appends(FIRST, no_op(Term(1)))
    scene.appends(SECOND, no_op(Term(1)))
    scene.nodes[SECOND] = scene.enter(SECOND, 2)
    scene.applies(FIRST, 1, no_op(Term(1)))
    assert scene.found == [Rule.COMMIT_BY_MAJORITY]


@pytest.mark.parametrize(("leads", "found"), [(True, [Rule.COMMIT_OWN_TERM]), (False, [])])
def test_invariant_monitor_reports_a_leader_that_commits_by_an_entry_of_an_older_term(
    leads: bool, found: list[str]
) -> None:
    """A follower may apply it: it was told that it is committed (Raft §5.4.2)."""
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    for name in (FIRST, SECOND):
        scene.appends(name, no_op(Term(1)))
    scene.elects(FIRST, 2, SECOND)
    if not leads:
        scene.steps_down(FIRST, 2)
    scene.applies(FIRST, 1, no_op(Term(1)))
    assert scene.found == found


def test_invariant_monitor_infers_leadership_from_sent_appends() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    for name in (FIRST, SECOND):
        scene.appends(name, no_op(Term(1)))
        scene.saves(name, 2, FIRST)
    scene.steps_down(FIRST, 1)
    scene.sends(FIRST, append(FIRST, SECOND, 2))
    scene.applies(FIRST, 1, no_op(Term(1)))
    assert scene.found == [Rule.COMMIT_OWN_TERM]


def test_invariant_monitor_reports_truncation_of_applied_entries() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    for name in (FIRST, SECOND):
        scene.appends(name, no_op(Term(1)))
    scene.applies(FIRST, 1, no_op(Term(1)))
    scene.steps_down(FIRST, 1)
    scene.truncates(FIRST, 0)
    assert Rule.COMMITTED_NOT_TRUNCATED in scene.found


def test_invariant_monitor_keeps_the_entry_first_committed_at_each_index() -> None:
    scene = MonitoredNodes()
    entries = no_op(Term(1)), no_op(Term(1))
    scene.applies(FIRST, 1, entries[0])
    scene.applies(SECOND, 1, *entries)
    scene.applies(FIRST, 2, entries[1])
    assert scene.monitor.entries == list(entries)
    assert scene.monitor.committed_index == 2


# --- promises ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("storage", "found"), [("synced", [Rule.DURABLE_BEFORE_REPLY]), ("memory", [])])
def test_invariant_monitor_reports_an_acknowledgement_before_the_sync(
    storage: Literal["memory", "synced"], found: list[str]
) -> None:
    scene = MonitoredNodes(storage)
    scene.saves(SECOND, 1, None)
    if storage == "synced":
        scene.syncs(SECOND)
    scene.appends(SECOND, no_op(Term(1)))
    scene.sends(SECOND, accepted(SECOND, FIRST, 1, match_index=1))
    assert scene.found == found


@pytest.mark.parametrize("message", [granted(SECOND, FIRST, 1), ask(SECOND, FIRST, 1)])
def test_invariant_monitor_reports_a_vote_sent_before_it_is_durable(message: Outbound) -> None:
    scene = MonitoredNodes("synced")
    scene.saves(SECOND, 1, message.dst if isinstance(message, VoteReply) else SECOND)
    scene.sends(SECOND, message)
    assert scene.found == [Rule.DURABLE_BEFORE_REPLY]


def test_invariant_monitor_reports_a_decreasing_commit_index_in_appends() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    scene.sends(FIRST, append(FIRST, SECOND, 1, commit_index=3))
    scene.sends(FIRST, append(FIRST, SECOND, 1, commit_index=2))
    assert scene.found == [Rule.COMMIT_INDEX_MONOTONIC]
