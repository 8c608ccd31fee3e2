"""A second process of a connected member is a copy if the first one still replies, and is then refused for good."""

import threading

import pytest
from msgspec.structs import replace as changed

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import LinkRequest, PeerInfo, Refusal, Welcome
from server.peers.admission import Admission
from server.peers.copies import CopyDetector
from server.peers.identity_file import IdentityFile
from server.peers.member_registry import MemberRegistry
from tests.server.stage import CURRENT, identity, names

A, B = names(2)
ME = identity(A, {A: HostPort.parse("db1:7001"), B: HostPort.parse("db2:7001")})
ORIGINAL = PeerInfo(cluster="c1", node=B, disk="disk of 0002", process="p", address="db2:7001", **CURRENT)
ELSEWHERE = changed(ORIGINAL, process="q", address="db9:7001")
SAME_ADDRESS = changed(ORIGINAL, process="q")


def admission_after(second: PeerInfo, first: PeerInfo, replying: PeerInfo | None) -> Admission:
    """Return the admission of A after `second` was refused beside `first`, at whose address `replying` runs."""

    def identify(address: HostPort) -> PeerInfo:
        assert str(address) == first.address
        if replying is None:
            raise ClusterError("timed out")
        return replying

    registry = MemberRegistry(ME, lambda _: None)
    copies = CopyDetector(registry, identify)
    copies.suspect(second, first)
    for thread in threading.enumerate():
        if thread.name == "copy check":
            thread.join()
    return Admission(registry, changed(ORIGINAL, node=A, disk=ME.disks[A], process="a"), copies=copies)


@pytest.mark.parametrize(
    ("copy", "name"), [(ELSEWHERE, "db9:7001"), (SAME_ADDRESS, "the process that connected later")]
)
def test_copy_is_named_and_refused_in_both_directions_while_the_original_restarts(copy, name) -> None:
    admission = admission_after(copy, ORIGINAL, ORIGINAL)
    reply = admission.reply(LinkRequest(sender=copy, to=A, lane="urgent"))
    assert isinstance(reply, Refusal)
    assert reply.original == "db2:7001"
    assert f"and {name} is the copy" in reply.reason
    assert admission.objection(copy) == reply.reason
    assert isinstance(admission.reply(LinkRequest(sender=changed(ORIGINAL, process="r"), to=A, lane="urgent")), Welcome)


@pytest.mark.parametrize(
    ("second", "first", "replying"),
    [(ELSEWHERE, ORIGINAL, None), (SAME_ADDRESS, ORIGINAL, SAME_ADDRESS), (ORIGINAL, ELSEWHERE, ELSEWHERE)],
    ids=["moved after a power loss", "restarted after a power loss", "the copy connected first"],
)
def test_member_is_not_taken_for_a_copy(second, first, replying) -> None:
    assert admission_after(second, first, replying).objection(second) is None


def test_mark_of_a_copy_is_saved_and_outlasts_later_changes(tmp_path) -> None:
    file = IdentityFile(tmp_path, ME.disks[A])
    registry = MemberRegistry(ME, file.save)
    registry.mark_copy("db1:7001")
    registry.update_address(B, HostPort.parse("db3:7001"))
    assert file.identity().copy_of == "db1:7001"
