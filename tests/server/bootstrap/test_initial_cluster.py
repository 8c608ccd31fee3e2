"""Nodes bootstrap a cluster in any start order, and despite crashes."""

import re
import socket
import stat
from collections.abc import Callable, Iterator, Sequence
from itertools import permutations
from pathlib import Path

import pytest

from messages.ids import LogIndex, NodeId, Term
from messages.members import version_of
from messages.versions import FLOOR, NEWEST
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import BootstrapRequest, ClusterInfo, LinkRequest, MemberInfo, PeerInfo
from server.backup.image import LogPosition
from server.bootstrap.initial_cluster import InitialClusterBootstrap, bootstrap_node
from server.bootstrap.responder import BootstrapResponder
from server.peers.dialer import RefusedError, ask, dial
from server.peers.identity import Identity
from server.peers.identity_file import IdentityFile
from tests.server.backup.restoring import restore_into
from tests.server.bootstrap.initial_members import Crash, InitialMembers
from tests.server.secured import credentials
from tests.server.stage import address_of, listening

LAST = LogPosition(index=LogIndex(1), term=Term(1))


@pytest.fixture
def three(tmp_path: Path) -> Iterator[InitialMembers]:
    with InitialMembers(tmp_path, 3) as members:
        yield members


def check_agreed(identities: Sequence[Identity], addresses: Sequence[HostPort]) -> None:
    """Assert that all nodes agree on the cluster and its members, and that each is a member at its address."""
    assert len({each.cluster for each in identities}) == 1
    assert len({tuple(sorted(each.members.items())) for each in identities}) == 1
    assert len({tuple(sorted(each.disks.items())) for each in identities}) == 1
    assert sorted(identities[0].members) == [f"{number:04X}" for number in range(1, len(addresses) + 1)]
    assert [each.members[each.node] for each in identities] == list(addresses)


@pytest.mark.parametrize("order", tuple(permutations(range(3))))
@pytest.mark.sweep
def test_three_nodes_bootstrap_in_any_start_order(three: InitialMembers, order: tuple[int, ...]) -> None:
    first, second, last = order
    started = {first: three.start(first)}
    three.until(lambda: three.said[first])
    started[second] = three.start(second)
    three.until(lambda: f"Waiting for {three.addresses[last]}." in three.said[first])
    assert not started[first].done()
    started[last] = three.start(last)
    check_agreed(three.results(*(started[number] for number in range(3))), three.addresses)
    said = three.said[first]
    assert len(said) == len(set(said)), "each waiting message is logged once"


WRITING_STEPS = 7
"""Write steps: the directory entry; a file's content, name and directory; and those three again."""


@pytest.mark.parametrize("steps", range(1, WRITING_STEPS + 1))
def test_bootstrap_survives_a_crash_after_any_write_step(
    three: InitialMembers, monkeypatch: pytest.MonkeyPatch, steps: int
) -> None:
    three.patch(monkeypatch)
    crashed = three.start(0, crash_after=steps)
    others = three.start(1), three.start(2)
    three.until(crashed.done)
    assert isinstance(crashed.exception(), Crash)
    check_agreed(three.results(three.start(0), *others), three.addresses)


def test_crash_test_covers_every_write_step_of_bootstrap(
    three: InitialMembers, monkeypatch: pytest.MonkeyPatch
) -> None:
    three.patch(monkeypatch)
    started = three.start(0, crash_after=WRITING_STEPS + 1)
    check_agreed(three.results(started, three.start(1), three.start(2)), three.addresses)


def test_single_node_bootstraps_at_once_and_keeps_its_identity(tmp_path: Path) -> None:
    with InitialMembers(tmp_path, 1) as one:
        who = one.found(0, cluster=())
        assert (who.node, dict(who.members)) == ("0001", {"0001": one.addresses[0]})
        assert one.found(0) == who
        assert one.said == [[]]


def test_wiped_node_refuses_to_bootstrap_while_its_old_cluster_dials_it(tmp_path: Path) -> None:
    """Its clients would find an empty store."""
    sender = PeerInfo(cluster="c1", node=NodeId("0002"), disk="d2", process="p2", address="db2:7001")
    with InitialMembers(tmp_path, 1) as one:
        (address,) = one.addresses
        one.bounds[0].listen()
        started = one.start(0, cluster=())
        with pytest.raises(RefusedError, match="belongs to no cluster yet"):
            dial(address, LinkRequest(sender=sender, to=NodeId("0001"), lane="urgent"), None)
        one.until(started.done)
        sentence = f"^db2:7001 expects node 0001 of its cluster at {address}, .* add --join db2:7001 --replace 0001;"
        assert re.match(sentence, str(started.exception()))
        with pytest.raises(ClusterError, match="An earlier start has found an existing cluster"):
            one.found(0, cluster=())
        (one.directories[0] / "node.json").unlink()
        assert one.found(0, cluster=()).node == "0001", "its old cluster no longer dials it"


@pytest.mark.parametrize(
    "maker", [IdentityFile, lambda new: credentials(new / "secure"), lambda new: restore_into(new, LAST, (), 9)]
)
def test_new_data_directory_is_accessible_only_to_its_owner(tmp_path: Path, maker: Callable[[Path], object]) -> None:
    maker(tmp_path / "new")
    assert stat.S_IMODE((tmp_path / "new").stat().st_mode) == 0o700


def test_restart_keeps_the_stored_identity_and_takes_a_new_address(three: InitialMembers) -> None:
    before = three.results(*map(three.start, range(3)))[1]
    three.addresses = (three.addresses[0], HostPort(host="127.0.0.1", port=1), three.addresses[2])
    again = three.found(1, cluster=[HostPort(host="127.0.0.1", port=2)])
    assert again.members == {**before.members, before.node: three.addresses[1]}
    assert (again.cluster, again.node) == (before.cluster, before.node)


def test_bootstrap_refuses_a_node_with_another_member_list_and_keeps_waiting(three: InitialMembers) -> None:
    waiting = three.start(0)
    three.until(lambda: three.said[0])
    wrong = [three.addresses[0], three.addresses[1]]
    with pytest.raises(ClusterError, match=f"^{three.addresses[0]} was started with --cluster .* start all nodes with"):
        three.found(1, cluster=wrong)
    check_agreed(three.results(waiting, three.start(1), three.start(2)), three.addresses)


def test_empty_directory_cannot_replace_an_initial_member(three: InitialMembers, tmp_path: Path) -> None:
    three.results(*map(three.start, range(3)))
    three.directories[2] = tmp_path / "wiped"
    refused = three.start(2)
    three.until(refused.done)
    assert " already belongs to cluster " in str(refused.exception())
    assert "is not a member's; start this node with its original data directory" in str(refused.exception())


def test_bootstrap_refuses_a_copied_data_directory(three: InitialMembers) -> None:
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


def test_client_gets_loading_before_bootstrap_completes(three: InitialMembers) -> None:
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
def test_invalid_identity_file_is_reported_and_left_unchanged(
    three: InitialMembers, content: bytes, sentence: str
) -> None:
    three.directories[0].mkdir()
    path = three.directories[0] / "node.json"
    path.write_bytes(content)
    with pytest.raises(ClusterError, match=sentence):
        three.found(0)
    assert path.read_bytes() == content


def test_restored_cluster_starts_at_the_data_version_of_its_backup(tmp_path: Path) -> None:
    """Otherwise a release that cannot read the data could join."""
    restore_into(tmp_path, LogPosition(index=LogIndex(7), term=Term(1)), (), version=NEWEST)
    with listening() as bound:
        for _ in range(2):
            who = bootstrap_node(tmp_path, address=address_of(bound), cluster=(), listener=bound, log=print)
            assert version_of(who.last_configuration) == NEWEST


@pytest.mark.parametrize("known", [NEWEST, NEWEST + 2])
def test_an_empty_cluster_begins_at_the_newest_version_that_all_its_nodes_support(monkeypatch, known) -> None:
    cluster = ("127.0.0.1:1", "127.0.0.1:2")
    me = BootstrapRequest(disk="a", address=cluster[0], cluster=cluster, knows=NEWEST + 2)
    other = BootstrapRequest(disk="b", address=cluster[1], cluster=cluster, knows=known, seed="b")
    monkeypatch.setattr(InitialClusterBootstrap, "_ask", lambda *_: other)
    assert version_of(InitialClusterBootstrap(me, None, print).run().last_configuration) == known


def test_node_forms_no_cluster_with_too_old_a_release(monkeypatch) -> None:
    cluster = ("127.0.0.1:1", "127.0.0.1:2")
    me = BootstrapRequest(disk="a", address=cluster[0], cluster=cluster, knows=NEWEST)
    other = BootstrapRequest(disk="b", address=cluster[1], cluster=cluster, knows=FLOOR)
    monkeypatch.setattr(InitialClusterBootstrap, "_ask", lambda *_: other)
    with pytest.raises(ClusterError, match=r"127.0.0.1:2 runs a release before 2\.1\.0"):
        InitialClusterBootstrap(me, None, print).run()


def test_node_that_finds_its_cluster_in_the_second_round_forms_no_other(monkeypatch) -> None:
    cluster = ("127.0.0.1:1", "127.0.0.1:2")
    me = BootstrapRequest(disk="a", address=cluster[0], cluster=cluster)
    empty = BootstrapRequest(disk="c", address=cluster[1], cluster=cluster, knows=NEWEST, seed="c")
    members = (
        MemberInfo(node=NodeId("0001"), disk="a", address=cluster[0]),
        MemberInfo(node=NodeId("0002"), disk="b", address=cluster[1]),
    )
    replies = iter((empty, ClusterInfo(cluster="old", members=members)))
    monkeypatch.setattr(InitialClusterBootstrap, "_ask", lambda *_: next(replies, empty))
    assert InitialClusterBootstrap(me, None, print).run().cluster == "old"


class Interrupted:
    """A join strategy that is interrupted before any reply."""

    places = ()

    def enter(self, entrant):
        raise KeyboardInterrupt


def test_directory_with_an_unfinished_join_does_not_bootstrap_a_cluster(tmp_path):
    """Its clients would find an empty store, while the operator believes that it is a member."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        here = HostPort(host="127.0.0.1", port=listener.getsockname()[1])

        def start(joining=None):
            bootstrap_node(tmp_path, address=here, cluster=(), listener=listener, joining=joining, log=lambda _: None)

        for _ in range(2):
            with pytest.raises(KeyboardInterrupt):
                start(Interrupted())
            with pytest.raises(ClusterError, match="has not finished joining a cluster"):
                start()


def test_initial_members_derive_one_secret_that_the_public_replies_do_not_reveal(three: InitialMembers) -> None:
    three.passwords[:] = [b"\xff pass"] * 3
    started = [three.start(0), three.start(1)]
    three.until(lambda: three.said[0])
    reply = ask(three.addresses[0], BootstrapRequest(disk="d", address="a:1", cluster=()), None)
    assert (reply.seed, reply.password) == ("", "")
    (secret,) = {each.secret for each in three.results(*started, three.start(2))}
    assert len(secret) == 64


@pytest.mark.parametrize(("cluster", "seed"), [(("a:1",), ""), (("a:1", "b:1"), "seed")])
def test_node_reveals_its_seed_only_if_it_forms_the_cluster_with_others(cluster, seed) -> None:
    me = BootstrapRequest(disk="d", address="a:1", cluster=cluster, seed="seed")
    with listening() as listener, BootstrapResponder(listener, me, None, lambda _: None) as responder:
        assert responder.reply(BootstrapRequest(disk="e", address="b:1", cluster=cluster)).seed == seed


@pytest.mark.parametrize("record", [(b"o/password-file", b"password#" + b"0" * 64), (b"a/default", b"off")])
def test_restored_node_without_a_password_forms_no_cluster_of_closed_data(three: InitialMembers, record) -> None:
    restore_into(three.directories[0], LAST, [record], NEWEST)
    with pytest.raises(ClusterError, match="restored data has a password"):
        three.results(three.start(0))


@pytest.mark.parametrize(("first", "second"), [(b"one", None), (None, b"one"), (b"one", b"two")])
def test_node_with_another_password_forms_no_cluster(three: InitialMembers, first, second) -> None:
    three.passwords[:] = first, second, first
    started = [three.start(0), three.start(2)]
    three.until(lambda: three.said[0] and three.said[2])
    with pytest.raises(ClusterError, match="have not shown the same password"):
        three.results(three.start(1))
    assert not any(each.done() for each in started)
    three.passwords[1] = first
    assert len({each.secret for each in three.results(*started, three.start(1))}) == 1


def test_unused_directory_of_an_earlier_release_forms_a_cluster_with_a_password(three: InitialMembers) -> None:
    three.passwords[:] = [b"one"] * 3
    IdentityFile(three.directories[0], "d" * 32)  # it has no seed
    started = [three.start(0), three.start(1)]
    three.until(lambda: three.said[0])
    found = three.results(*started, three.start(2))
    assert {(each.cluster, each.last_configuration.version) for each in found} == {(found[0].cluster, FLOOR)}
