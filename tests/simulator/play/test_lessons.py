"""Each lesson shows what its comments say."""

import re

from simulator.manual.profiles import PAPER
from simulator.play.lesson import LESSONS
from tests.simulator.play.sessions import new_session, output


def lines_of(name):
    return LESSONS[name].read_text(encoding="utf-8").splitlines()


def run(lines):
    session = new_session(profile=PAPER)
    printed = output(session, *lines)
    assert "No event contained" not in printed
    assert all(check.held for check in session.replay().finish())
    return session, printed


def logs(session):
    return [[cell.strip() for cell in node.cells().values()] for _, node in sorted(session.cluster.nodes.items())]


def test_election_lesson_elects_the_chosen_node_and_keeps_the_value():
    session, printed = run(lines_of("election"))
    assert session.cluster.leaders() == ["0002"]
    assert "pre-vote" not in printed
    assert "log 2/t1" in printed
    assert '`get fruit`: "quince"' in printed
    assert logs(session) == [["*t1 no-op", "*t1 fruit=quince", "*t2 no-op"]] * 5


def test_minority_lesson_loses_the_unacknowledged_write():
    session, printed = run(lines_of("minority"))
    assert "`put fruit fig` is PENDING at 0000: it reaches 2 of 5 nodes" in printed
    assert "DELETED uncommitted entry 3 (t1 fruit=fig)" in printed
    assert "`put fruit fig`: NOT EXECUTED" in printed
    assert logs(session) == [["*t1 no-op", "*t1 fruit=quince", "*t2 no-op"]] * 5


def test_repair_lesson_replaces_the_longest_log():
    session, printed = run(lines_of("repair"))
    assert "prev 3/t2 + index 4 (t3 no-op) commit 4" in printed
    assert "0001 stepped down as leader of term 2: a message (request_vote)" in printed
    assert re.findall(r"nextIndex +(\d)", printed) == list("43235")
    assert re.findall(r"matchIndex +(\d)", printed) == list("00024")
    assert re.findall(r"0000 → 0002 append_\w+ t3 (.*)", printed) == ["prev 3", "prev 2", "match 2"]
    assert printed.index("0000 rejected an append") < printed.index("0000 DELETED uncommitted entry 5 (t1 d=4)")
    assert logs(session)[:3] == [["*t1 no-op", "*t2 no-op", "*t2 a=9", "*t3 no-op"]] * 3


def test_figure_8_lesson_overwrites_an_entry_that_a_majority_had():
    lines = lines_of("figure-8")
    cut = lines.index("step until match 2") + 1
    session, printed = run(lines[:cut])
    assert [log[1:2] for log in logs(session)] == [["t1 x=old"]] * 3 + [[], ["t2 no-op"]]
    assert "0001 → 0000 append_accepted t3 match 3" in printed
    assert "0002 → 0000 append_accepted t3 match 2" in printed
    output(session, *lines[cut:])
    assert logs(session) == [["*t1 no-op", "*t2 no-op", "*t4 no-op"]] * 5


def test_figure_8_exercise_keeps_the_entry_once_a_later_one_is_on_a_majority():
    lines = lines_of("figure-8")
    lines.insert(lines.index("step until match 2") + 1, "wait")
    _, printed = run(lines)
    assert printed.count("0004 has not won") == 2
    assert '`get x`: "old"' in printed


def test_split_vote_lesson_has_a_term_without_a_leader_and_then_elects_one():
    lines = lines_of("split-vote")
    cut = lines.index("status")
    session, printed = run(lines[:cut])
    assert [row[2:5] for row in list(session.cluster.status())[2:]] == [
        ("candidate", "2", "0001"),
        ("follower", "2", "0001"),
        ("follower", "2", "0004"),
        ("candidate", "2", "0004"),
    ]
    assert "became LEADER" not in printed
    assert "became LEADER of term 3" in output(session, *lines[cut:])
    assert output(session, "kill leader", "timeout follower follower").count("has not won") == 2


def test_pre_vote_lesson_deposes_the_leader_only_by_the_rules_of_the_paper():
    session, printed = run(lines_of("pre-vote"))
    paper, extended = printed.split("A new cluster has started")
    assert paper.index("0000 stepped down") < paper.index("became LEADER")
    assert "0004 timed out" in extended
    assert [row[2:4] for row in session.cluster.status()][1:] == [("leader", "1")] + [("follower", "1")] * 4
    assert "stepped down" in output(session, "partition leader", "wait 5")
    assert "stepped down" not in output(session, "profile paper", "partition leader", "wait 5")
