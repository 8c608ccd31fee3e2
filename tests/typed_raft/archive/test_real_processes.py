"""`typed-raft archive` against real nodes."""

import json
import signal
import time
from contextlib import closing

import pytest

from protocol.archiving import log_protocol
from protocol.net.address import HostPort
from tests.campaigns import point_in_time
from tests.harness.archiver import ArchiverProcess
from tests.harness.nodes import until
from tests.sizes import sized
from typed_raft.admin.backup_request import request_backup
from typed_raft.admin.node_client import Access
from typed_raft.archive.archiver import Archiver
from typed_raft.command import main

pytestmark = pytest.mark.processes


def test_archive_restores_correctly_after_nodes_and_the_archiver_were_killed(tmp_path) -> None:
    assert point_in_time.check(tmp_path, node_kills=sized(10), archiver_kills=sized(5), restores=sized(20)) == []


def test_archiver_works_with_tls_an_acl_user_and_a_configuration_file(node, tmp_path, capfd) -> None:
    tls = node.directory.parent / "tls"
    (tmp_path / "password").write_text("other\n")
    settings = f'tls = "{tls}"\nuser = "ann"\npassword-file = "password"\nlog-format = "json"\nkeep = "30 D"\n'
    (tmp_path / "archive.toml").write_text(settings)
    archiver = ArchiverProcess(tmp_path / "archive", node.name, ("--config", str(tmp_path / "archive.toml")))
    with node.endpoint.connect() as client, closing(archiver):
        client.execute_command("ACL SETUSER ann on >other ~* &* +@all")
        assert "archive_age_seconds" not in client.info("metrics")
        archiver.start()
        archiver.wait_until_complete(0)
        client.set("large", bytes(range(256)) * 20_000)
        archiver.wait_until_complete(int(time.time() * 1000))
        assert client.info("metrics")["archive_age_seconds"] >= 0
        until(lambda: client.info("metrics").get("archive_restorable_since_timestamp_seconds"), "nothing is restorable")
        assert main(["status", node.name, "--tls", str(tls)]) == 0
        assert "is restorable since 20" in capfd.readouterr().out
        assert main(["archive", node.name, str(archiver.directory)]) == 2
        assert f"is in use by process {archiver.pid}, archiver" in capfd.readouterr().err
        client.execute_command("ACL SETUSER ann resetkeys")
        until(lambda: "user ann does not have access to all data" in archiver.output, "the archiver still reads")
    events = [json.loads(line)["event"] for line in archiver.output.splitlines()]
    assert events[:2] == ["archive.retention", "archive.following"]
    assert archiver.directory.stat().st_mode & 0o777 == 0o700
    assert main(["export", str(archiver.directory), str(tmp_path / "keys.rdb")]) == 0
    assert "1 string" in capfd.readouterr().out


def test_metrics_report_a_stopped_archiver_beside_a_running_one_until_it_is_forgotten(node, tmp_path, capfd) -> None:
    options = ("--tls", str(node.directory.parent / "tls"))

    def known() -> list[str]:
        capfd.readouterr()
        assert main(["archivers", node.name, *options]) == 0
        return [line for line in capfd.readouterr().out.splitlines() if str(tmp_path) in line]

    with (
        node.endpoint.connect() as client,
        closing(ArchiverProcess(tmp_path / "running", node.name, options)) as running,
        closing(ArchiverProcess(tmp_path / "stopped", node.name, options)) as stopped,
    ):
        for archiver in (running, stopped):
            archiver.start()
            archiver.wait_until_complete(0)
        assert main(["archivers", node.name, "--forget", "all", *options]) == 0  # these two report again
        until(lambda: len(known()) == 2, "an archiver is not known")
        stopped.signal(signal.SIGKILL)
        until(lambda: client.info("metrics")["archive_age_seconds"] >= 6, "the stopped archiver is hidden")
        assert len(client.info("metrics")["archiver_keep_seconds"]) == 2
        node.restart()
        client.connection_pool.disconnect()
        assert client.info("metrics")["archive_age_seconds"] >= 6
        assert main(["archivers", node.name, "--forget", str(stopped.directory), *options]) == 0
        until(lambda: client.info("metrics").get("archive_age_seconds", 6) < 6, "the forgotten archiver counts")


def test_archiver_stores_the_last_writes_on_sigterm(node, tmp_path, capfd) -> None:
    options = ("--tls", str(node.directory.parent / "tls"))
    with (
        node.endpoint.connect() as client,
        closing(ArchiverProcess(tmp_path / "archive", node.name, options)) as archiver,
    ):
        archiver.start()
        archiver.wait_until_complete(0)
        client.set("last", "write")
        archiver.signal(signal.SIGTERM)
        assert archiver.wait() == -signal.SIGTERM
        client.delete("last")
    assert "Stopped. The archive has every write" in archiver.output
    assert main(["export", str(archiver.directory), "-", "--format", "jsonl", "--match", "last"]) == 0
    assert json.loads(capfd.readouterr().out)["value"] == "write"


def test_archiver_exits_with_2_for_wrong_options_or_a_wrong_archive(node, rig, tmp_path, capfd, monkeypatch) -> None:
    tls = str(node.directory.parent / "tls")
    (tmp_path / "password").write_text("secret")
    with node.endpoint.connect() as client:
        client.execute_command("ACL SETUSER bob on >secret ~some:* +@all")
    monkeypatch.setenv("TYPED_RAFT_ADDRESS", node.name)
    monkeypatch.setattr(Archiver, "_say", lambda _self, _level, _event, text: pytest.fail(f"would retry: {text}"))
    files = rig.files()
    for options, error in (
        ((), "requires TLS"),
        (("--tls", f"{tls}/authority.pem"), "requires a password"),
        (("--tls", tls, "--user", "bob"), "user bob does not have access to all data"),
        (("--tls", tls), "but the archive to cccccccc; use a new directory"),
    ):
        assert main(["archive", *options, str(rig.archive)]) == 2
        assert error in capfd.readouterr().err
    assert [path for path in rig.files() if path.name != "LOCK"] == files


@pytest.mark.parametrize("data", [b"\xff\xff\xff\xff", b"\0\0\0\1\xc1", b"\0\0\0\1\x80"])
def test_node_refuses_a_malformed_request_for_its_log(node, data) -> None:
    access = Access(password="secret", authority=node.directory.parent / "tls" / "authority.pem")
    with request_backup(HostPort.parse(node.name), access, log=True) as (stream, _), stream.makefile("rb") as replies:
        stream.sendall(data)
        assert isinstance(log_protocol.read_reply(replies), log_protocol.LogRefusal)
    node.wait_until_serving()
