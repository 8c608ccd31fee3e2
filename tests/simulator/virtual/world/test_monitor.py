"""Everything that a node reports reaches the monitor's rules, which flag violations and nothing else."""

import pytest

from audit.rules.invariants import Rule
from messages.entry import no_op
from messages.ids import NOBODY, ClientId, NodeId, RequestId, Term
from messages.wire import GetOk, PutOk, VoteReply
from simulator.virtual.world.reply_check import READS_SEE_COMMITS
from tests.simulator.virtual.stage import FIRST, SECOND, THIRD
from tests.simulator.virtual.world.monitor_stage import MonitoredNodes, accepted, append, ask, granted


def test_invariant_monitor_accepts_a_small_correct_history() -> None:
    scene = MonitoredNodes("synced")
    scene.saves(FIRST, 1, FIRST)
    scene.syncs(FIRST)
    scene.sends(FIRST, ask(FIRST, SECOND, 1))
    scene.saves(SECOND, 1, FIRST)
    scene.syncs(SECOND)
    scene.sends(SECOND, granted(SECOND, FIRST, 1))
    scene.says(FIRST, "term.advanced", term=1)
    scene.says(FIRST, "role.changed", role="leader", term=1)
    scene.sends(FIRST, append(FIRST, SECOND, 1))
    scene.appends(FIRST, no_op(Term(1)))
    scene.appends(SECOND, no_op(Term(1)))
    scene.syncs(FIRST, SECOND)
    scene.sends(SECOND, accepted(SECOND, FIRST, 1, 1))
    scene.applies(FIRST, 1, no_op(Term(1)))
    scene.sends(FIRST, append(FIRST, SECOND, 1, commit_index=1))
    scene.applies(SECOND, 1, no_op(Term(1)))
    scene.steps_down(FIRST, 1)
    scene.elects(SECOND, 2, THIRD)
    scene.monitor.conclude()
    assert scene.found == []


# --- elections ---------------------------------------------------------------------------------------------------


def test_invariant_monitor_reports_two_stored_votes_in_one_term() -> None:
    scene = MonitoredNodes()
    scene.saves(THIRD, 1, FIRST)
    scene.saves(THIRD, 1, SECOND)
    assert scene.found == [Rule.ONE_VOTE]


def test_invariant_monitor_reports_votes_sent_to_two_candidates_in_one_term() -> None:
    scene = MonitoredNodes()
    scene.saves(THIRD, 1, FIRST)
    scene.sends(THIRD, granted(THIRD, FIRST, 1))
    scene.sends(THIRD, granted(THIRD, SECOND, 1))
    assert set(scene.found) == {Rule.ONE_VOTE, Rule.DURABLE_BEFORE_REPLY}


def test_invariant_monitor_does_not_count_a_refused_vote() -> None:
    scene = MonitoredNodes()
    scene.saves(THIRD, 1, FIRST)
    scene.sends(THIRD, VoteReply(src=THIRD, dst=SECOND, leader=NOBODY, term=Term(1), granted=False))
    assert scene.found == []


def test_invariant_monitor_reports_an_announced_leader_without_a_majority() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1)
    assert scene.found == [Rule.ELECTED_BY_A_MAJORITY]


def test_invariant_monitor_reports_appends_from_a_leader_without_a_majority() -> None:
    scene = MonitoredNodes()
    scene.saves(FIRST, 1, FIRST)
    scene.sends(FIRST, append(FIRST, SECOND, 1))
    assert scene.found == [Rule.ELECTED_BY_A_MAJORITY]


def test_invariant_monitor_reports_two_leaders_in_one_term() -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, THIRD)
    scene.sends(SECOND, append(SECOND, THIRD, 1))
    assert scene.found == [Rule.ELECTION_SAFETY]


def test_invariant_monitor_reports_a_term_entered_twice() -> None:
    scene = MonitoredNodes()
    scene.says(FIRST, "term.advanced", term=2)
    scene.says(FIRST, "term.advanced", term=2)
    assert scene.found == [Rule.TERM_MONOTONIC]


def test_invariant_monitor_reports_a_vote_after_a_restart_that_lost_all_state() -> None:
    scene = MonitoredNodes()
    scene.saves(THIRD, 1, FIRST)
    scene.nodes[THIRD] = scene.enter(THIRD, 2)
    scene.saves(THIRD, 2, SECOND)
    assert scene.found == [Rule.NO_VOTE_AFTER_DATA_LOSS]


def test_invariant_monitor_allows_adopting_a_term_after_a_restart_that_lost_all_state() -> None:
    scene = MonitoredNodes()
    scene.saves(THIRD, 1, FIRST)
    scene.nodes[THIRD] = scene.enter(THIRD, 2)
    scene.saves(THIRD, 1, None)
    assert scene.found == []


# --- clients, and what is said of a finding ----------------------------------------------------------------------


def test_invariant_monitor_reports_a_false_reply_in_the_step_that_sends_it() -> None:
    scene = MonitoredNodes()
    ok = PutOk(src=FIRST, dst=ClientId("0015"), leader=FIRST, MID=RequestId("0015-000000"))
    scene.sends(FIRST, ok)
    (finding,) = scene.monitor.findings
    assert (finding.rule, finding.checker) == (Rule.OK_MEANS_COMMITTED, "answers")


@pytest.mark.parametrize(("name", "found"), [(FIRST, []), (SECOND, [READS_SEE_COMMITS])])
def test_invariant_monitor_compares_a_read_with_what_the_answering_node_has_applied(
    name: NodeId, found: list[str]
) -> None:
    scene = MonitoredNodes()
    scene.elects(FIRST, 1, SECOND)
    for each in (FIRST, SECOND):
        scene.appends(each, no_op(Term(1)))
    scene.applies(FIRST, 1, no_op(Term(1)))
    get = scene.asks(1.0)
    scene.reads(name, get)
    scene.sends(name, GetOk(src=name, dst=get.src, leader=name, MID=get.MID, value=""))
    assert scene.found == found


def test_invariant_monitor_reports_a_violation_once_and_names_its_steps() -> None:
    scene = MonitoredNodes()
    scene.monitor.now = 3.5
    scene.saves(THIRD, 1, FIRST)
    scene.saves(SECOND, 1, FIRST)
    scene.saves(THIRD, 1, SECOND)
    scene.monitor.check()
    (finding,) = scene.monitor.findings
    assert finding.sentence == "0002 voted for 0000 and for 0001 in term 1 (step 1, step 3)"
    assert (finding.step, finding.at, finding.checker) == (3, 1.5, "Raft's rules")
