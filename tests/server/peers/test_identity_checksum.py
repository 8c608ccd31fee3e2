"""The checksum of `node.json`."""

import errno
import io
import os
import sys
from contextlib import suppress

import pytest

from protocol.net.address import HostPort
from server.peers import identity_file
from server.peers.directory_state import encode_identity
from server.peers.identity import Identity
from server.peers.identity_file import FILE, IdentityDamagedError, IdentityFile
from tests.storage.places import flipped

IDENTITY = Identity(
    cluster="5f", node="0001", members={"0001": HostPort(host="db1", port=7001)}, disks={"0001": "c1"}
).at_version(14)


def test_flipped_bit_in_the_identity_is_damage_or_changes_nothing(tmp_path) -> None:
    IdentityFile(tmp_path, "c1").save(IDENTITY)
    for at in range((tmp_path / FILE).stat().st_size):
        for bit in range(8):
            flipped(tmp_path / FILE, at, 1 << bit)
            with suppress(IdentityDamagedError):
                assert IdentityFile(tmp_path).identity() == IDENTITY, (at, bit)
            flipped(tmp_path / FILE, at, 1 << bit)


def test_unchanged_identity_of_an_earlier_release_is_not_rewritten_since_the_disk_may_be_full(tmp_path) -> None:
    (tmp_path / FILE).write_bytes(content := encode_identity(IDENTITY, has_begun=True))
    IdentityFile(tmp_path).save(IDENTITY)
    assert (tmp_path / FILE).read_bytes() == content


def test_running_node_rewrites_an_identity_that_a_restart_would_refuse(tmp_path) -> None:
    (file := IdentityFile(tmp_path, "c1")).save(IDENTITY)
    for rewrite in (file.repair, lambda: file.save(IDENTITY)):
        (tmp_path / FILE).write_bytes((tmp_path / FILE).read_bytes().replace(b"db1", b"other"))
        rewrite()
        assert IdentityFile(tmp_path).identity() == IDENTITY


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux drops cached pages")
@pytest.mark.parametrize("is_readable", [True, False])
def test_running_node_rewrites_an_identity_whose_damage_the_page_cache_hides(tmp_path, monkeypatch, is_readable):
    class BadSector(io.FileIO):
        def read(self, *_):
            if self.fileno() in evicted:
                raise OSError(errno.EIO, os.strerror(errno.EIO))
            return super().read()

    def evict(descriptor: int, *_) -> None:
        flipped(tmp_path / FILE, 0) if is_readable else evicted.append(descriptor)

    (file := IdentityFile(tmp_path, "c1")).save(IDENTITY)
    evicted = []
    with monkeypatch.context() as patch:
        patch.setattr(os, "posix_fadvise", evict)
        patch.setattr(identity_file, "open", BadSector, raising=False)
        assert file.repair()
    assert IdentityFile(tmp_path).identity() == IDENTITY
