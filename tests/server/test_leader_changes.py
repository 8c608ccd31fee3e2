"""Real nodes name the cause of each change of leader, stop a copy of a member, and send a joining node less data."""

import shutil
import signal

import pytest

from tests.harness.nodes import Nodes, until
from typed_raft.cli import status

pytestmark = pytest.mark.processes


def logs(nodes: Nodes, text: str, count: int = 1) -> None:
    until(lambda: sum(text in node.output for node in nodes.all) >= count, f"{count} nodes have not logged '{text}'")


def test_transfer_pause_and_shutdown_are_named_in_the_log_and_in_status(tmp_path, capsys) -> None:
    with Nodes(tmp_path, options=("--election-timeout", "1s")) as nodes:
        nodes.elections.end()
        leader = nodes.other_than(nodes.leader())
        name = leader.id()
        nodes.transfer(leader)
        logs(nodes, "handed over at an operator's request.", 3)
        leader.signal(signal.SIGSTOP)
        logs(nodes, "Cause: election timeout", 2)
        leader.signal(signal.SIGCONT)
        logs(nodes, f"Node {name} lost its leadership of term", 3)
        stopped = nodes.leader()
        stopped.stop()
        logs(nodes, "handed over before shutting down.", 2)
        status.main([nodes.other_than(stopped).name])
    assert "handed over before shutting down." in capsys.readouterr().out.partition("Latest elections")[2]


def test_crashed_leader_is_replaced_after_a_timeout_without_fast_failover(tmp_path) -> None:
    with Nodes(tmp_path, options=("--fast-failover", "off")) as nodes:
        nodes.elections.end()
        leader = nodes.leader()
        name = leader.id()
        leader.kill()
        logs(nodes, f"without a message from leader {name}.")
        assert not any("connections from" in node.output for node in nodes.all)


def test_copy_of_a_member_exits_and_does_not_start_again_while_the_original_is_down(tmp_path) -> None:
    with Nodes(tmp_path) as nodes:
        original, copy = nodes.other_than(nodes.leader()), nodes.add()
        original.stop()
        shutil.copytree(original.directory, copy.directory)
        original.restart()
        peers = [node for node in nodes.all if node not in {original, copy}]
        until(lambda: all(original.name in nodes.standing(node) for node in peers))
        for _ in range(2):
            copy.start()
            assert copy.wait() == 3
            assert f"was already running at {original.name}." in copy.output
            copy.kill()
            original.stop()
        logs(nodes, f"and {copy.name} is the copy")


def test_joining_node_gets_the_snapshot_instead_of_a_much_longer_log(tmp_path) -> None:
    with Nodes(tmp_path, size=1) as nodes, nodes.all[0].endpoint.connect() as client:
        for number in range(200):
            client.set(f"key{number % 5}", f"{number:03}{number * 7919}".ljust(10, "x") * 10_000)
        joined = nodes.join()
        joined.stop()
    assert any("snapshot.installed" in path.read_text() for path in (joined.directory / "trail").rglob("*.jsonl"))
