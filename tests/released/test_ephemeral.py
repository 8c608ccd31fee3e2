"""The mark of an ephemeral key, as the first release with that mark stored it, is recognized in every later release."""

import tarfile
from pathlib import Path

from kvstore.keyspace.records import has_grace
from server.backup.export import open_export
from server.backup.format import BackupReader
from typed_raft.import_export.stored_input import StoredInput


def test_stored_ephemeral_key_is_recognized_and_has_its_expiry_time():
    with (
        tarfile.open(Path(__file__).with_name("ephemeral_1.tar.xz")) as archive,
        open_export(BackupReader(archive.extractfile("backup"), "backup").rows()) as export,
    ):
        source = StoredInput(export, "backup", 0, "", "")
        found = {key.name: (key.expires_at_ms, source.is_ephemeral(0, key.name)) for key in source.contents()}
    assert found == {"service": (1_798_761_610_100, True), "session": (1_798_761_610_200, False)}


def test_stored_request_for_an_extension_after_an_outage_is_recognized():
    with (
        tarfile.open(Path(__file__).with_name("ephemeral_2.tar.xz")) as archive,
        open_export(BackupReader(archive.extractfile("backup"), "backup").rows()) as export,
    ):
        source = StoredInput(export, "backup", 0, "", "")
        found = {key.name: (key.expires_at_ms, has_grace(export.record(0, key.name))) for key in source.contents()}
        assert source.is_ephemeral(0, "service")
    assert found == {"service": (1_799_163_563_554, True), "session": (1_799_163_563_563, False)}
