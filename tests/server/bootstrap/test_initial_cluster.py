"""Nodes become a cluster in whatever order they are started, and whatever ends them in between."""

import re
import socket
import stat
from collections.abc import Callable, Iterator, Sequence
from itertools import permutations
from pathlib import Path

import pytest

from messages.ids import LogIndex, NodeId, Term
from messages.members import version_of
from messages.versions import FIRST, NEWEST
from server.backup.image import LogPosition
from server.backup.restore import restore_into
from server.bootstrap.initial_cluster import InitialClusterBootstrap, bootstrap_node
from server.net.address import Address
from server.net.errors import ClusterError
from server.net.hello import BootstrapRequest, LinkRequest, PeerInfo
from server.peers.dialer import RefusedError, dial
from server.peers.identity import Identity, IdentityFile
from tests.server.bootstrap.founders import Crash, Founders
from tests.server.secured import credentials
from tests.server.stage import address_of, listening

LAST = LogPosition(index=LogIndex(1), term=Term(1))


@pytest.fixture
def three(tmp_path: Path) -> Iterator[Founders]:
    with Founders(tmp_path, 3) as founders:
        yield founders


def check_agreed(identities: Sequence[Identity], addresses: Sequence[Address]) -> None:
    """All name the same cluster and the same members; each is one of them, at its address."""
    assert len({each.cluster for each in identities}) == 1
    assert len({tuple(sorted(each.members.items())) for each in identities}) == 1
    assert len({tuple(sorted(each.disks.items())) for each in identities}) == 1
    assert sorted(identities[0].members) == [f"{number:04X}" for number in range(1, len(addresses) + 1)]
    assert [each.members[each.node] for each in identities] == list(addresses)


@pytest.mark.parametrize("order", tuple(permutations(range(3))))
def test_three_nodes_found_a_cluster_in_any_order(three: Founders, order: tuple[int, ...]) -> None:
    first, second, last = order
    started = {first: three.start(first)}
    three.until(lambda: three.said[first])
    started[second] = three.start(second)
    three.until(lambda: f"Waiting for {three.addresses[last]}." in three.said[first])
    assert not started[first].done()
    started[last] = three.start(last)
    check_agreed(three.results(*(started[number] for number in range(3))), three.addresses)
    said = three.said[first]
    assert len(said) == len(set(said)), "for whom it waits is said once, however often it is asked"


WRITING_STEPS = 7
"""The directory's entry; a file's content, its name, its directory; and once more the three."""


@pytest.mark.parametrize("steps", range(1, WRITING_STEPS + 1))
def test_a_crash_behind_any_step_of_writing_changes_nothing(
    three: Founders, monkeypatch: pytest.MonkeyPatch, steps: int
) -> None:
    three.patch(monkeypatch)
    crashed = three.start(0, crash_behind=steps)
    others = three.start(1), three.start(2)
    three.until(crashed.done)
    assert isinstance(crashed.exception(), Crash)
    check_agreed(three.results(three.start(0), *others), three.addresses)


def test_founding_writes_in_no_more_steps_than_are_tried(three: Founders, monkeypatch: pytest.MonkeyPatch) -> None:
    three.patch(monkeypatch)
    started = three.start(0, crash_behind=WRITING_STEPS + 1)
    check_agreed(three.results(started, three.start(1), three.start(2)), three.addresses)


def test_a_node_alone_is_a_cluster_at_once_and_stays_the_same(tmp_path: Path) -> None:
    with Founders(tmp_path, 1) as one:
        who = one.found(0, cluster=())
        assert (who.node, dict(who.members)) == ("0001", {"0001": one.addresses[0]})
        assert one.found(0) == who
        assert one.said == [[]]


def test_a_node_whose_disk_is_lost_founds_no_cluster_where_its_own_one_looks_for_it(tmp_path: Path) -> None:
    """Its clients would find an empty store."""
    sender = PeerInfo(cluster="c1", node=NodeId("0002"), disk="d2", process="p2", address="db2:7001")
    with Founders(tmp_path, 1) as one:
        (address,) = one.addresses
        one.bounds[0].listen()
        started = one.start(0, cluster=())
        with pytest.raises(RefusedError, match="belongs to no cluster yet"):
            dial(address, LinkRequest(sender=sender, to=NodeId("0001"), lane="urgent"), None)
        one.until(started.done)
        sentence = f"^db2:7001 expects node 0001 of its cluster at {address}, .* add --join db2:7001 --replace 0001;"
        assert re.match(sentence, str(started.exception()))
        assert one.found(0, cluster=()).node == "0001", "nobody looks for it any more"


@pytest.mark.parametrize(
    "maker", [IdentityFile, lambda new: credentials(new / "secure"), lambda new: restore_into(new, LAST, (), 9)]
)
def test_no_other_user_of_the_machine_can_read_what_clients_store(
    tmp_path: Path, maker: Callable[[Path], object]
) -> None:
    maker(tmp_path / "new")
    assert stat.S_IMODE((tmp_path / "new").stat().st_mode) == 0o700


def test_what_the_directory_knows_counts_and_a_new_address_is_taken(three: Founders) -> None:
    before = three.results(*map(three.start, range(3)))[1]
    three.addresses = (three.addresses[0], Address(host="127.0.0.1", port=1), three.addresses[2])
    again = three.found(1, cluster=[Address(host="127.0.0.1", port=2)])
    assert again.members == {**before.members, before.node: three.addresses[1]}
    assert (again.cluster, again.node) == (before.cluster, before.node)


def test_who_comes_with_other_addresses_is_refused_and_who_waits_goes_on_waiting(three: Founders) -> None:
    waiting = three.start(0)
    three.until(lambda: three.said[0])
    wrong = [three.addresses[0], three.addresses[1]]
    with pytest.raises(ClusterError, match=f"^{three.addresses[0]} was started with --cluster .* start all nodes with"):
        three.found(1, cluster=wrong)
    check_agreed(three.results(waiting, three.start(1), three.start(2)), three.addresses)


def test_a_new_directory_cannot_take_the_place_of_a_founder(three: Founders, tmp_path: Path) -> None:
    three.results(*map(three.start, range(3)))
    three.directories[2] = tmp_path / "wiped"
    refused = three.start(2)
    three.until(refused.done)
    assert " already belongs to cluster " in str(refused.exception())
    assert "is not a member's; start this node with its original data directory" in str(refused.exception())


def test_copies_of_a_directory_are_told_apart_from_nodes(three: Founders) -> None:
    with pytest.raises(ClusterError, match="not in --cluster"):
        three.found(0, cluster=three.addresses[1:])
    three.directories[1].mkdir()
    (three.directories[1] / "node.json").write_bytes((three.directories[0] / "node.json").read_bytes())
    waiting = three.start(0)
    three.until(lambda: three.said[0])
    with pytest.raises(
        ClusterError, match="are the same node, or have copies of one data directory; give each node a new one"
    ):
        three.found(1)
    (three.directories[1] / "node.json").unlink()
    check_agreed(three.results(waiting, three.start(1), three.start(2)), three.addresses)


def test_a_client_that_comes_before_the_cluster_is_there_is_told_to_try_again(three: Founders) -> None:
    waiting = three.start(0)
    three.until(lambda: three.said[0])
    with socket.create_connection(three.bounds[0].getsockname()) as client:
        client.sendall(b"*1\r\n$4\r\nPING\r\n")
        assert client.recv(100).startswith(b"-LOADING ")
        assert client.recv(100) == b""
    check_agreed(three.results(waiting, three.start(1), three.start(2)), three.addresses)


@pytest.mark.parametrize(
    ("content", "sentence"),
    [
        (b'{"format":1,"di', "node.json is damaged"),
        (b'{"format":3,"disk":"d"}', "node.json was written by a newer release; start the node with that release."),
    ],
)
def test_a_file_that_cannot_be_understood_is_left_alone(three: Founders, content: bytes, sentence: str) -> None:
    three.directories[0].mkdir()
    path = three.directories[0] / "node.json"
    path.write_bytes(content)
    with pytest.raises(ClusterError, match=sentence):
        three.found(0)
    assert path.read_bytes() == content


def test_a_cluster_begins_at_the_version_of_its_backup(tmp_path: Path) -> None:
    """Or a release could join that knows less than is in it."""
    restore_into(tmp_path, LogPosition(index=LogIndex(7), term=Term(1)), (), version=NEWEST)
    with listening() as bound:
        for _ in range(2):
            who = bootstrap_node(tmp_path, address=address_of(bound), cluster=(), listener=bound, log=print)
            assert version_of(who.last_configuration) == NEWEST


@pytest.mark.parametrize("known", [FIRST, NEWEST])
def test_an_empty_cluster_begins_at_the_newest_version_that_all_its_nodes_support(monkeypatch, known) -> None:
    cluster = ("127.0.0.1:1", "127.0.0.1:2")
    me = BootstrapRequest(disk="a", address=cluster[0], cluster=cluster, knows=NEWEST)
    other = BootstrapRequest(disk="b", address=cluster[1], cluster=cluster, knows=known)
    monkeypatch.setattr(InitialClusterBootstrap, "_ask", lambda *_: other)
    assert version_of(InitialClusterBootstrap(me, None, print).run().last_configuration) == known


class Interrupted:
    """A way to join a cluster that ends before anybody has answered."""

    places = ()

    def enter(self, entrant):
        raise KeyboardInterrupt


def test_a_directory_that_was_to_join_a_cluster_founds_none(tmp_path):
    """Its clients would find an empty store, and who has started it believes that it is a member."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        here = Address(host="127.0.0.1", port=listener.getsockname()[1])

        def start(joining=None):
            bootstrap_node(tmp_path, address=here, cluster=(), listener=listener, joining=joining, log=lambda _: None)

        for _ in range(2):
            with pytest.raises(KeyboardInterrupt):
                start(Interrupted())
            with pytest.raises(ClusterError, match="has not finished joining a cluster"):
                start()
