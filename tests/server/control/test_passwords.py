"""Password files that are being replaced, and the requests of `reset-password`."""

import os
from types import SimpleNamespace

from kvstore.connections.auth import Users, hash_of
from kvstore.keyspace.file_password import FilePassword
from server.control.messages import ControlOptions
from server.control.passwords import Passwords
from server.password_files import PasswordFiles
from server.sampler import password_files_read
from server.security import password_reset
from server.security.provider import FileProvider
from tests.actors.probes import Probe
from typed_raft.admin.node_client import PasswordFile
from typed_raft.cli.reset_password import main


def test_an_empty_or_half_written_file_is_not_reported(tmp_path) -> None:
    file, users, gateway, lines = tmp_path / "password", Users(b"old"), Probe(), []
    file.write_text("old")
    users.file_password, read = FilePassword(hash_of(b"old")), FileProvider(None, file).current_password
    host = SimpleNamespace(log=lines.append)
    actor = Passwords(me="0001", options=ControlOptions(started_at=0.0), host=host, gateway=gateway)

    def check_passwords(password, **more) -> None:
        actor.on_receive(password_files_read(password, users, 0.0, **more))

    files = PasswordFiles(tmp_path, read, SimpleNamespace(check_passwords=check_passwords))
    for content in ("old", "old", "", "", "", "ne", "new\n", "\ufeffnew\r\n"):
        file.write_text(content, "utf-8")
        files.check()
    assert [each.marked_hash[-64:] for each in gateway.take()] == [hash_of(b"old"), hash_of(b"new")]
    assert [each.event for each in lines] == ["password.reload_failed", "password.reloaded"]


def test_whitespace_around_a_password_stays_and_causes_one_warning_for_each_password(tmp_path) -> None:
    file, gateway, lines = tmp_path / "password", Probe(), []
    host = SimpleNamespace(log=lines.append)
    actor = Passwords(me="0001", options=ControlOptions(started_at=0.0), host=host, gateway=gateway)
    for password, warnings in {"qq ": 1, "q q": 0, "qq\t": 1, " qq": 1, "qq\xa0": 1, "qq\xe0": 0}.items():
        file.write_text(f"{password}\r\n", "utf-8")
        lines.clear()
        for _ in range(3):
            actor.on_receive(password_files_read(FileProvider(None, file).password, Users(b"old"), 0.0))
        assert gateway.take()[-1].marked_hash.endswith(hash_of(password.encode()))
        assert [each.event for each in lines].count("password.whitespace") == warnings
        assert "qq" not in "".join(lines)


def test_a_client_keeps_its_latest_password_while_the_file_is_missing(tmp_path) -> None:
    file = PasswordFile(tmp_path / "password", "old")
    file.path.write_text("\ufeffnew\r\n", "utf-8")
    assert file.read() == "new"
    file.path.unlink()
    assert file.read() == "new"


def test_a_reset_does_not_outlive_its_command(tmp_path) -> None:
    (tmp_path / password_reset.FILE).write_text(hash_of(b"left behind"))
    assert password_reset.requested(tmp_path) is None
    assert not password_reset.request(tmp_path, hash_of(b"new"), os.geteuid(), timeout_s=0)
    assert not list(tmp_path.iterdir())


def test_reset_password_refuses_a_directory_without_a_node(tmp_path, capsys) -> None:
    (tmp_path / "password").write_text("new")
    assert main([str(tmp_path), str(tmp_path / "password")]) == 2
    assert "not the data directory" in capsys.readouterr().err
