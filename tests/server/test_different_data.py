"""Real nodes with different data: the outvoted one stops, nothing is copied meanwhile, and both ways out work."""

import sys
from contextlib import closing
from pathlib import Path

import pytest

from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from protocol.net.address import HostPort
from tests.harness.damage import database_of, scrub, stored_records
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
from tests.harness.load import retrying
from tests.harness.nodes import Node, Nodes, run_command, until
from typed_raft.archive.source import LogSource

pytestmark = [pytest.mark.processes, pytest.mark.real_starts]


def with_short_logs(directory: Path, size: int = 3, options: tuple[str, ...] = ()) -> Nodes:
    nodes = Nodes(directory, options=("--stale-reads", *options), size=size)
    for each in nodes.all:
        each.program = (sys.executable, "-c", WITH_SHORT_LOG)
    return nodes


def outvote(nodes: Nodes, odd: Node) -> str:
    """Give a node a wrong value, wait for its exit, and return its ID."""
    name = odd.id()
    nodes.elections.end()
    write_past_the_log(odd)
    restart_with_wrong_value(odd)
    expect_quarantine(odd)
    return name


def expect_quarantine(node: Node) -> None:
    until(lambda: not node.is_running, "the outvoted node still runs")
    assert (node.wait(), "is quarantined and does not run" in node.output) == (3, True)


def test_outvoted_node_stops_and_stays_reported_until_it_is_replaced(tmp_path: Path) -> None:
    with with_short_logs(tmp_path) as nodes:
        first, second, odd = nodes.all
        name = outvote(nodes, odd)
        stored = database_of(odd).read_bytes()
        odd.start()
        expect_quarantine(odd)
        with pytest.raises(RuntimeError, match="quarantined"):
            run_command("recover", odd.directory, "--yes")
        for each in (first, second):
            each.restart()
        check_wait_fails(first, f"Node {name} is quarantined")
        assert scrub(first)[1][odd.name] == "not checked differs from the majority"
        assert first.info("metrics")["cluster_member_quarantined"][name] == 1
        new = nodes.join("--replace", name)
        run_command("status", new.name, "--wait", "--timeout", "30s")
        with closing(LogSource(HostPort.parse(first.name), first.endpoint.admin_access)) as source:
            assert source.members().quarantined == {name}
        assert (balance_at(new), database_of(odd).read_bytes() == stored) == (RIGHT, True)


@pytest.mark.parametrize("is_behind", [False, True])
def test_outvoted_node_restores_a_lost_majority_once_its_file_is_deleted(tmp_path: Path, is_behind) -> None:
    with with_short_logs(tmp_path) as nodes:
        right, lost, odd = nodes.all
        name, lost_name = outvote(nodes, odd), lost.id()
        if is_behind:
            write_past_the_log(right)
        lost.kill()
        database_of(odd).with_name("QUARANTINED").unlink()
        odd.start()
        with right.endpoint.connect() as client:
            retrying(lambda: client.set("late", "write"))
        for each in (lost_name, name):
            run_command("remove", right.name, each)
        run_command("status", right.name, "--wait", "--timeout", "30s")
        with right.endpoint.connect() as client:
            assert client.mget("balance", "late") == [RIGHT, "write"]


@pytest.mark.parametrize("size", [2, 3])
def test_dispute_copies_nothing_and_ends_with_the_removal_of_the_wrong_leader(tmp_path: Path, size: int) -> None:
    with with_short_logs(tmp_path, size, ("--trail", "full")) as nodes:
        odd, right, *late = nodes.all
        begin_dispute(nodes)
        for each in late:
            each.start()
            until(lambda: "catching_up" in problems_at(right))
        check_wait_fails(right, f"node {odd.id()} differs from that of node {right.id()}, and agrees with no other")
        joiner = nodes.add("--join", right.name)
        joiner.start()
        assert (joiner.wait(), "data differs" in joiner.output) == (2, True)
        assert [each for each in late if stored_records(each) > 50] == []
        assert nodes.leader() is odd
        nodes.remove(odd, by=right)
        run_command("status", right.name, "--wait", "--timeout", "30s")
        assert {balance_at(each) for each in (right, *late)} == {RIGHT}
        right.stop()
        (trail,) = read(right.directory / "trail").nodes
        replayed = check_replay(trail)
        assert (replayed.divergence, replayed.stopped) == (None, None)


def test_two_copies_of_a_wrong_snapshot_stop_the_correct_node_with_its_data_intact(tmp_path: Path) -> None:
    with with_short_logs(tmp_path) as nodes:
        odd, right, late = nodes.all
        nodes.transfer(odd)
        late.stop()
        write_past_the_log(odd)
        until(lambda: stored_records(right) > 50)
        name = right.id()
        right.stop()
        restart_with_wrong_value(odd)
        late.start()
        until(lambda: stored_records(late) > 50)
        right.start()
        expect_quarantine(right)
        check_wait_fails(odd, f"Node {name} is quarantined")
        database_of(right).with_name("QUARANTINED").unlink()
        run_command("restore", "--incomplete", "--from", right.directory, tmp_path / "node4")
        restored = nodes.add()
        restored.restart()
        assert balance_at(restored) == RIGHT
