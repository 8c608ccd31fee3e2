"""The procedures of docs/cluster.md with real nodes: growing, replacing, removing, handing over, moving."""

import signal

import pytest

from benchmarks.support.checked_clients import CheckedClients
from benchmarks.support.growing_cluster import GrowingCluster
from benchmarks.support.nodes import free_ports, until
from typed_raft.cli import members, recover


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """Three, of which two have joined; what one test leaves behind, the next one goes on with."""
    with GrowingCluster(tmp_path_factory.mktemp("cluster")) as nodes:
        for number in (2, 3):
            node = nodes.start("--join", nodes.all[0].name)
            until(lambda: len(nodes.members(nodes.all[0])) == number, "it has not joined")  # noqa: B023  # at once
        until(lambda: list(nodes.standing(node).values()) == ["voter"] * 3, "they have no votes")
        nodes.elections.end()  # the tests transfer leadership, and remove leaders
        yield nodes


def said(capfd, command, *arguments: str) -> tuple[int, str]:
    code = command(list(arguments))
    told = capfd.readouterr()
    return code, told.out + told.err


@pytest.mark.processes
def test_another_node_leads_when_it_is_told_to_and_clients_hear_no_error(nodes, capfd) -> None:
    first, second, third = nodes.all
    with CheckedClients([first, third], each=2, seed=1) as clients:
        clients.wait_for_replies(50)
        assert said(capfd, members.transfer, second.name, "0003")[1].endswith("Node 0003 is the leader.\n")
        clients.wait_for_replies(50)
    assert (clients.errors, list(clients.violations())) == ({}, [])
    assert "leader 0003\nnode " in said(capfd, members.members, first.name)[1]


@pytest.mark.processes
def test_a_node_that_is_lost_is_replaced_and_ends_when_it_comes_back(nodes) -> None:
    first, second, _ = nodes.all
    second.kill()
    fourth = nodes.joined("--replace", "0002")
    until(lambda: second.name not in nodes.standing(first), "the other one is still a member")
    assert list(nodes.standing(fourth).values()) == ["voter"] * 3
    second.start()
    assert second.wait() == 0
    assert "Node 0002 was removed from the cluster and is shutting down." in second.output


@pytest.mark.processes
def test_one_is_removed_with_a_sentence_and_its_process_ends(nodes, capfd) -> None:
    first, _, third, _ = nodes.all
    assert said(capfd, members.transfer, first.name, "0003")[0] == 0
    assert said(capfd, members.remove, third.name, "0003")[0] == 0, "the one that leads was asked, and has gone"
    assert third.wait() == 0
    assert "Node 0003 was removed from the cluster and is shutting down." in third.output
    assert said(capfd, members.remove, first.name, "0003") == (0, "Node 0003 was removed from the cluster.\n")
    assert said(capfd, members.remove, first.name, "0009") == (1, "Refused: there is no node 0009.\n")
    assert said(capfd, members.remove, first.name, "ü")[0] == 2


@pytest.mark.parametrize(
    ("standing", "text"),
    [
        ("voter", "Node 0002 is already a voter.\n"),
        ("learner", "Node 0002 was promoted; it votes as soon as it has caught up.\n"),
    ],
)
def test_promote_reports_whether_the_node_was_a_voter_before(standing, text, monkeypatch, capfd) -> None:
    listed = [
        {"node": "0001", "address": "127.0.0.1:7001", "standing": "voter"},
        {"node": "0002", "address": "127.0.0.1:7002", "standing": standing},
    ]

    def reply(_address, _access, verb, *_) -> dict:
        if verb == "MEMBERS":
            return {"leader_address": "127.0.0.1:7001", "members": listed}
        listed[1]["standing"] = "voter"
        return {"ruling": "done"}

    monkeypatch.setattr(members, "raft_command", reply)
    assert said(capfd, members.promote, "127.0.0.1:7001", "0002") == (0, text)


def test_who_stops_waiting_hears_that_it_may_still_be_done(monkeypatch, capfd) -> None:
    def interrupted(*_) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(members, "raft_command", interrupted)
    assert members.remove(["127.0.0.1:7001", "0003"]) == 130
    assert "the change may still complete. Check the state with 'typed-raft members'" in capfd.readouterr().err


@pytest.mark.processes
def test_a_learner_with_a_mistyped_address_is_seen_and_taken_back(nodes, capfd, tmp_path) -> None:
    first = nodes.all[0]
    (wrong,) = free_ports(1)
    listens = nodes._places[len(nodes.all)].advertised
    learner = nodes.start("--learner", "--join", first.name, "--address", f"127.0.0.1:{wrong}", "--listen", listens)
    until(lambda: "Node 0005 of a cluster of 3 serves" in learner.output, "it did not join")
    assert nodes.standing(first)[f"127.0.0.1:{wrong}"] == "learner"
    assert said(capfd, members.remove, first.name, "0005")[0] == 0
    assert learner.wait() == 0


@pytest.mark.processes
def test_all_move_at_once_and_find_one_another_by_way_of_one(nodes) -> None:
    first, fourth = nodes.all[0], nodes.all[3]
    with first.endpoint.connect() as client:
        client.set("kept", "here")
    for node in (first, fourth):
        node.signal(signal.SIGTERM)
        assert node.wait() == 0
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
def test_when_a_majority_is_lost_one_directory_begins_a_new_cluster(nodes, capfd) -> None:
    lost, left = nodes.all[0], nodes.all[3]
    assert said(capfd, recover.main, str(left.directory))[1].endswith(": the node is already running.\n")
    for node in (lost, left):
        node.kill()
    assert said(capfd, recover.main, str(left.directory))[0] == 1, "it only says what would be lost"
    assert said(capfd, recover.main, str(left.directory), "--yes")[0] == 0
    left.start()
    left.wait_until_serving()
    with left.endpoint.connect() as client:
        assert client.get("kept") == "here"
    assert list(nodes.standing(left)) == [left.name]
    lost.start()
    until(lambda: "restart one of them with a data directory of the other's cluster" in lost.output, "they mix")
