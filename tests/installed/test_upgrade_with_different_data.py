"""Rolling upgrades from release 0.6.0, in which a quarantined node kept running, while the data differs."""

import sys
from pathlib import Path

import pytest

from tests.harness.damage import database_of, stored_records
from tests.harness.divergence import (
    RIGHT,
    WITH_SHORT_LOG,
    balance_at,
    begin_dispute,
    check_wait_fails,
    problems_at,
    restart_with_wrong_value,
    write_past_the_log,
)
from tests.harness.nodes import Node, Nodes, run_command, until
from tests.installed.releases import BEFORE_OUTVOTED_NODES_STOP, release_of

pytestmark = pytest.mark.processes

NEWER = (sys.executable, "-c", WITH_SHORT_LOG)


@pytest.fixture
def nodes(tmp_path: Path, tmp_path_factory: pytest.TempPathFactory):
    python = release_of(BEFORE_OUTVOTED_NODES_STOP, tmp_path_factory.getbasetemp()).folder / "bin" / "python"
    nodes = Nodes(tmp_path)
    for each in nodes.all:
        each.program = ("env", "-u", "PYTHONPATH", str(python), "-P", "-c", WITH_SHORT_LOG)
    with nodes:
        nodes.elections.end()
        yield nodes


def upgrade(node: Node) -> None:
    node.program = NEWER
    node.restart()


def test_quarantined_node_stays_reported_and_does_not_start_with_the_new_release(nodes: Nodes) -> None:
    first, second, odd = nodes.all
    name = odd.id()
    write_past_the_log(odd)
    restart_with_wrong_value(odd)
    until(database_of(odd).with_name("QUARANTINED").exists)
    for each in (first, second):
        upgrade(each)
        check_wait_fails(each, f"Node {name} is quarantined")
    assert (odd.is_running, balance_at(odd)) == (True, RIGHT), "it forwards the read"
    odd.stop()
    odd.program = NEWER
    odd.start()
    assert (odd.wait(), "is quarantined and does not run" in odd.output) == (2, True)
    assert problems_at(first)["quarantined"] == [name]
    new = nodes.join("--replace", name)
    run_command("status", new.name, "--wait", "--timeout", "30s")
    assert {balance_at(each) for each in (first, second, new)} == {RIGHT}


def test_dispute_outlasts_the_upgrade_and_ends_with_the_removal_of_the_wrong_node(nodes: Nodes) -> None:
    odd, right, late = nodes.all
    begin_dispute(nodes)
    check_wait_fails(right, "differs")
    for each in (right, odd):
        upgrade(each)
        check_wait_fails(each, "differs")
    nodes.transfer(odd)
    late.start()
    until(lambda: "catching_up" in problems_at(right))
    assert stored_records(late) < 50
    nodes.remove(odd, by=right)
    upgrade(late)
    run_command("status", right.name, "--wait", "--timeout", "30s")
    assert (balance_at(right), balance_at(late)) == (RIGHT, RIGHT)


def test_upgraded_node_in_a_dispute_refuses_the_snapshot_of_an_older_leader(nodes: Nodes) -> None:
    odd, right, late = nodes.all
    begin_dispute(nodes)
    right.stop()
    late.start()
    write_past_the_log(odd)
    odd.restart()  # or it would retain its log for the node that has just read its snapshot
    nodes.transfer(odd)
    write_past_the_log(odd)
    stored = stored_records(right)
    right.program = NEWER
    right.start()
    until(lambda: any(b"snapshot.refused" in each.read_bytes() for each in right.directory.glob("trail/*.jsonl")))
    check_wait_fails(odd, "differed")
    assert stored_records(right) < stored + 50
