"""A volume that is mounted late keeps its identity, and no cluster is formed beside an existing one."""

import pytest

from messages.versions import NEWEST
from protocol.net.errors import ClusterError
from protocol.net.hello import BootstrapRequest, LinkRequest, PeerInfo
from server.bootstrap.initial_cluster import ClusterExistsError, bootstrap_node
from server.bootstrap.join import JoinByAddress
from server.bootstrap.responder import BootstrapResponder
from server.peers import identity_file
from server.peers.dialer import RefusedError, dial
from server.peers.directory_state import Joining
from server.peers.identity_file import FILE, DirectoryChangedError, IdentityFile
from storage.schema import DATABASE
from tests.server.bootstrap.initial_members import InitialMembers


@pytest.fixture
def two(tmp_path):
    with InitialMembers(tmp_path, 2) as members:
        yield members


@pytest.fixture
def mount(two, tmp_path):
    """A function that puts a member's volume in the place of the first directory. Its identity must survive."""
    directory = two.directories[0]
    two.found(0, two.addresses[:1])
    original = (directory / FILE).read_bytes()
    volume = directory.rename(tmp_path / "volume")
    yield lambda *_: volume.exists() and (directory.rename(tmp_path / "hidden"), volume.rename(directory))
    assert (directory / FILE).read_bytes() == original


@pytest.mark.parametrize("way", ["form", "join", "replace"])
def test_waiting_node_stops_when_its_volume_arrives(two, mount, way) -> None:
    if way == "replace":
        IdentityFile(two.directories[0]).enter(Joining())
    with pytest.raises(DirectoryChangedError):
        bootstrap_node(
            two.directories[0],
            address=two.addresses[0],
            cluster=two.addresses,
            listener=two.bounds[0],
            joining=JoinByAddress(places=two.addresses[1:]) if way == "join" else None,
            auto_replace=way == "replace",
            log=mount,
        )


def test_running_node_does_not_save_its_identity_on_another_volume(two, mount) -> None:
    who, file = two.found(0, two.addresses[:1]), IdentityFile(two.directories[0])
    mount()
    with pytest.raises(DirectoryChangedError):
        file.save(who)


def test_volume_that_arrives_between_the_check_and_the_write_is_untouched(two, mount, monkeypatch) -> None:
    write = identity_file.write_atomically_in
    monkeypatch.setattr(identity_file, "write_atomically_in", lambda *given: (mount(), write(*given)))
    with pytest.raises(DirectoryChangedError):
        IdentityFile(two.directories[0]).check_unchanged()


def test_data_without_an_identity_forms_no_cluster(two) -> None:
    (two.directories[0] / "0002").mkdir(parents=True)
    (two.directories[0] / "0002" / DATABASE).touch()
    with pytest.raises(ClusterExistsError, match="has a node's data"):
        two.found(0, two.addresses[:1])


def test_identity_with_a_damaged_disk_id_is_not_replaced(two) -> None:
    two.found(0, two.addresses[:1])
    file = two.directories[0] / FILE
    file.write_bytes(file.read_bytes().replace(b'"disk":"', b'"disk":"0', 1))
    with pytest.raises(ClusterError, match="is damaged"):
        two.found(0, two.addresses[:1])


def test_call_of_an_unlisted_member_prevents_a_new_cluster_even_after_a_restart(two) -> None:
    first = two.start(0)
    two.until(lambda: two.said[0])
    sender = PeerInfo(cluster="old", node="0003", disk="d", process="p", address="127.0.0.1:1")
    with pytest.raises(RefusedError):
        dial(two.addresses[0], LinkRequest(sender=sender, to="0001", lane="urgent"), None)
    second = BootstrapRequest(
        disk="e", address=str(two.addresses[1]), cluster=tuple(sorted(map(str, two.addresses))), knows=NEWEST, seed="e"
    )
    two.bounds[1].listen()
    with (
        BootstrapResponder(two.bounds[1], second, None, print),
        pytest.raises(ClusterExistsError, match="expects node"),
    ):
        two.results(first)
    with pytest.raises(ClusterExistsError, match="An earlier start"):
        two.found(0)


def test_damaged_identity_is_rewritten_but_not_that_of_another_volume(two) -> None:
    identity = two.found(0, two.addresses[:1])
    file, path = IdentityFile(two.directories[0]), two.directories[0] / FILE
    intact = path.read_bytes()
    flips = [intact[:at] + bytes([intact[at] ^ 1 << at % 8]) + intact[at + 1 :] for at in range(0, len(intact), 7)]
    for damaged in (b"", *flips):
        path.write_bytes(damaged)
        assert (file.repair(), file.repair(), path.read_bytes()) == (True, False, intact)
    path.write_bytes(b"")
    file.save(identity)
    path.write_bytes(b'{"format":1,"disk":"another"}')
    assert not file.repair()
    path.parent.rename(path.parent.with_name("hidden"))
    path.parent.mkdir()
    path.write_bytes(b"damaged too")
    assert not file.repair()
