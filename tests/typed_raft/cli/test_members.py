"""The procedures of docs/cluster.md on real nodes: add, replace, remove, transfer leadership, change address."""

import pytest

from storage.files.markers import REMOVED
from tests.harness.checked_clients import CheckedClients
from tests.harness.nodes import Node, Nodes, free_ports, until
from typed_raft.admin import membership
from typed_raft.cli import members, recover


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """Three nodes, two of which have joined. Each test continues from the state that the previous one left."""
    with Nodes(tmp_path_factory.mktemp("cluster"), size=1) as nodes:
        nodes.join()
        nodes.join()
        nodes.elections.end()  # the tests transfer leadership, and remove leaders
        yield nodes


def said(capfd, command, *arguments: str) -> tuple[int, str]:
    code = command(list(arguments))
    told = capfd.readouterr()
    return code, told.out + told.err


@pytest.mark.processes
def test_leadership_transfer_causes_no_client_errors(nodes, capfd) -> None:
    first, second, third = nodes.all
    with CheckedClients([first, third], each=2, seed=1) as clients:
        clients.wait_for_replies(50)
        assert said(capfd, members.transfer, second.name, "0003")[1].endswith("Node 0003 is the leader.\n")
        clients.wait_for_replies(50)
    assert (clients.errors, list(clients.violations())) == ({}, [])
    assert "leader 0003\nnode " in said(capfd, members.members, first.name)[1]


@pytest.mark.processes
def test_replaced_node_shuts_down_when_it_comes_back(nodes) -> None:
    first, second, _ = nodes.all
    second.kill()
    fourth = nodes.join("--replace", second.name)
    until(lambda: second.name not in nodes.standing(first), "the other one is still a member")
    assert list(nodes.standing(fourth).values()) == ["voter"] * 3
    second.start()
    assert second.wait() == 0
    assert "Node 0002 was removed from the cluster and is shutting down." in second.output
    (second.directory / "0002" / REMOVED).unlink()  # as if it had not heard of its removal yet
    second.run("--cluster", f"{first.name},{second.name}", "--auto-replace")
    assert (second.wait(), "ERROR   Node 0002 was removed from the cluster and" in second.output) == (3, True)
    second.run()
    assert (second.wait(), "lacks all later writes" in second.output) == (3, True)
    nodes.all[1] = Node(second.directory, second.endpoint)  # the exit code is no crash


@pytest.mark.processes
def test_remove_command_reports_the_result_and_the_removed_node_exits(nodes, capfd) -> None:
    first, _, third, _ = nodes.all
    assert said(capfd, members.transfer, first.name, third.name)[1].endswith("Node 0003 is the leader.\n")
    assert said(capfd, members.remove, third.name, "0003")[0] == 0, (
        "the leader received the request, and removed itself"
    )
    assert third.wait() == 0
    assert "Node 0003 was removed from the cluster and is shutting down." in third.output
    assert said(capfd, members.remove, first.name, "0003") == (0, "Node 0003 was removed from the cluster.\n")
    assert said(capfd, members.remove, first.name, "9") == (1, "Refused: there is no node 0009.\n")
    assert said(capfd, members.remove, first.name, "ü")[0] == 2


@pytest.mark.parametrize(
    ("standing", "text"),
    [
        ("voter", "Node 0002 is already a voter.\n"),
        ("learner", "Node 0002 was promoted; it votes as soon as it has caught up.\n"),
    ],
)
def test_promote_command_reports_whether_the_node_was_a_voter_before(standing, text, monkeypatch, capfd) -> None:
    listed = [
        {"node": "0001", "address": "127.0.0.1:7001", "standing": "voter"},
        {"node": "0002", "address": "127.0.0.1:7002", "standing": standing},
    ]

    def reply(_address, _access, verb, *_) -> dict:
        if verb == "MEMBERS":
            return {"leader_address": "127.0.0.1:7001", "members": listed}
        listed[1]["standing"] = "voter"
        return {"ruling": "done"}

    monkeypatch.setattr(membership, "raft_command", reply)
    assert said(capfd, members.promote, "127.0.0.1:7001", "0002") == (0, text)


def test_interrupted_remove_command_warns_that_the_membership_change_may_still_complete(monkeypatch, capfd) -> None:
    def interrupted(*_) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(membership, "raft_command", interrupted)
    assert members.remove(["127.0.0.1:7001", "0003"]) == 130
    assert "the change may still complete. Check the state with 'typed-raft members'" in capfd.readouterr().err


@pytest.mark.processes
def test_learner_with_a_mistyped_address_is_listed_and_can_be_removed(nodes, capfd, tmp_path) -> None:
    first = nodes.all[0]
    wrong, port = free_ports(2)
    learner = nodes.add("--learner", "--join", first.name, "--address", f"127.0.0.1:{wrong}")
    learner.start("--listen", f"127.0.0.1:{port}")
    until(lambda: "Node 0005 of a cluster of 3 serves" in learner.output, "it did not join")
    assert nodes.standing(first)[f"127.0.0.1:{wrong}"] == "learner"
    assert said(capfd, members.remove, first.name, "0005")[0] == 0
    assert learner.wait() == 0


@pytest.mark.processes
def test_cluster_survives_a_change_of_all_addresses_given_one_peer(nodes) -> None:
    first, fourth = nodes.all[0], nodes.all[3]
    with first.endpoint.connect() as client:
        client.set("kept", "here")
    for node in (first, fourth):
        assert node.stop() == 0
    for node, port in zip((first, fourth), free_ports(2), strict=True):
        node.move(port)
    first.start()
    fourth.start("--join", first.name)
    for node in (first, fourth):
        node.wait_until_serving()
    with fourth.endpoint.connect() as client:
        assert client.get("kept") == "here"
    until(lambda: set(nodes.standing(first)) == {first.name, fourth.name}, "the log has the old addresses")


@pytest.mark.processes
def test_recover_command_starts_a_new_cluster_from_one_directory_after_quorum_loss(nodes, capfd) -> None:
    lost, left = nodes.all[0], nodes.all[3]
    assert said(capfd, recover.main, str(left.directory))[1].endswith(": the node is already running.\n")
    left.wait_until_serving()
    term = left.info()["term"]
    for node in (lost, left):
        node.kill()
    code, text = said(capfd, recover.main, str(left.directory))
    assert code == 1, "it only reports what would be lost"
    assert f", of term {term}." in text
    assert said(capfd, recover.main, str(left.directory), "--yes")[0] == 0
    left.start()
    left.wait_until_serving()
    with left.endpoint.connect() as client:
        assert client.get("kept") == "here"
    assert list(nodes.standing(left)) == [left.name]
    lost.start()
    until(lambda: "restart one of them with a data directory of the other's cluster" in lost.output, "they mix")
