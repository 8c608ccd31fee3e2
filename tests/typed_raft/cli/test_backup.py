"""Backup of a running cluster, and new clusters restored from it."""

import subprocess
import sys
import threading
import time
from dataclasses import replace

import pytest
import redis

from protocol.net.hello import BootstrapRequest
from server.bootstrap.initial_cluster import _objection
from tests.harness.nodes import ROOT, Endpoint, Node, Nodes, free_ports
from tests.server.backup.reading import ask, records_in


def run(*words: object) -> tuple[int, str]:
    command = (sys.executable, "-m", "typed_raft", *map(str, words))
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.processes
def test_backup_contains_every_acknowledged_write_and_only_whole_transactions(node: Node, tmp_path) -> None:
    files = ("--tls", node.directory.parent / "tls" / "authority.pem", "--password-file")
    is_over, written = threading.Event(), []

    def write() -> None:
        with node.endpoint.connect() as client:
            while not is_over.is_set():
                number = len(written)
                client.pipeline().set("one", number).set("two", number).hset("hash", str(number), "ü").execute()
                written.append(number)

    with node.endpoint.connect() as client:
        client.set("binary", bytes(range(256)) * 8)
    writer = threading.Thread(target=write)
    writer.start()
    try:
        while len(written) < 50 and writer.is_alive():
            is_over.wait(0.01)
        before = len(written)
        code, said = run("backup", node.name, tmp_path / "backup", *files, node.directory.parent / "tls/password")
    finally:
        is_over.set()
        writer.join()
    assert (code, f"{tmp_path / 'backup'}: 4 keys, " in said) == (0, True), said
    records = records_in(tmp_path / "backup")
    assert ask(records, "GET", "one") == ask(records, "GET", "two")
    number = int(ask(records, "GET", "one").split("\r\n")[1])
    assert before - 1 <= number < len(written)
    assert ask(records, "HLEN", "hash") == f":{number + 1}\r\n"
    assert ask(records, "GET", "binary") == f"$2048\r\n{bytes(range(256)).decode('latin-1') * 8}\r\n"
    assert (tmp_path / "backup").stat().st_mode & 0o777 == 0o600

    (wrong := node.directory.parent / "wrong").write_text("guess\n")
    code, said = run("backup", node.name, tmp_path / "other", *files, wrong)
    assert (code, "rejected the login of user default: check --user and --password-file." in said) == (2, True)
    code, said = run("backup", node.name, tmp_path / "other", "--user", "ann", *files[:2])
    assert (code, "requires the password of user ann: use --password-file." in said) == (2, True)
    code, said = run("backup", node.name, tmp_path / "no" / "backup", *files, node.directory.parent / "tls/password")
    assert (code, said.startswith("Cannot write ") and ": no such file or directory." in said) == (2, True)
    assert run("backup", node.name, tmp_path / "backup", *files, node.directory.parent / "tls/password") == (
        2,
        f"{tmp_path / 'backup'} already exists; choose a new file name.\n",
    )
    assert [path.name for path in tmp_path.iterdir()] == ["backup"]


@pytest.mark.processes
def test_three_node_cluster_starts_from_a_restored_backup(node: Node, tmp_path) -> None:
    with node.endpoint.connect() as client:
        client.set("greeting", "hello")
        old, count = client.info("raft")["cluster"], client.dbsize()
    root = node.directory.parent
    files = ("--tls", root / "tls" / "authority.pem", "--password-file", root / "tls/password")
    assert run("backup", node.name, tmp_path / "backup", *files)[0] == 0
    places = [Endpoint(port=port, access={"password": node.endpoint.access["password"]}) for port in free_ports(3)]
    for number in (1, 2, 3):
        code, said = run("restore", tmp_path / "backup", tmp_path / f"node{number}")
        assert (code, f"Restored {count} key" in said) == (0, True), said
    with Nodes(tmp_path, places, ("--password-file", str(files[-1]))) as nodes:
        for each in nodes.all:
            with each.endpoint.connect() as client:
                assert client.get("greeting") == "hello"
                assert client.info("raft")["cluster"] != old
        with nodes.all[0].endpoint.connect() as client:
            assert client.set("greeting", "and more")
        nodes.all[0].kill()
        nodes.all[0].start()
        nodes.all[0].wait_until_serving()


@pytest.mark.processes
def test_backup_of_a_node_without_tls_is_complete(tmp_path) -> None:
    with Nodes(tmp_path, size=1) as nodes:
        (node,) = nodes.all
        with node.endpoint.connect() as client:
            for number in range(40):
                client.set(f"{number}", "x" * 100_000)
        code, said = run("backup", node.name, tmp_path / "backup")
        assert (code, ": 40 keys, " in said) == (0, True), said
        records = records_in(tmp_path / "backup")
        assert ask(records, "GET", "39") == f"$100000\r\n{'x' * 100_000}\r\n"
        assert run("backup", node.name, tmp_path / "another")[0] == 0, "a second backup succeeds"


def test_nodes_with_different_initial_data_refuse_to_bootstrap() -> None:
    """Otherwise the empty nodes could elect one of themselves, and the restored data would be lost."""
    me = BootstrapRequest(disk="1", address="a:1", cluster=("a:1", "b:1"), restored="5.1")
    other = BootstrapRequest(disk="2", address="b:1", cluster=("a:1", "b:1"))
    assert "have different initial data; restore the same backup" in str(_objection(me, "b:1", other, {}))


@pytest.mark.processes
def test_cli_commands_enforce_acl_passwords_and_permissions(node: Node, tmp_path) -> None:
    with node.endpoint.connect() as client:
        client.set("greeting", "hello")
        client.acl_setuser(
            "ann", enabled=True, passwords=["+schlüssel"], keys=["*"], categories=["+@read", "+@connection"]
        )
    ann = replace(node.endpoint, access={**node.endpoint.access, "username": "ann", "password": "schlüssel"})
    with ann.connect() as client:
        assert client.get("greeting") == "hello"
        with pytest.raises(redis.exceptions.NoPermissionError, match="no permissions to run the 'set' command"):
            client.set("greeting", "bye")
    begun = time.monotonic()
    with pytest.raises(redis.AuthenticationError, match="invalid username-password pair"):
        replace(ann, access={**ann.access, "password": "guess"}).connect()
    assert time.monotonic() - begun >= 0.5, "a wrong password is delayed"
    (tmp_path / "password").write_text("schlüssel", encoding="utf-8")
    files = ("--tls", node.directory.parent / "tls" / "authority.pem", "--password-file", tmp_path / "password")
    code, said = run("backup", node.name, tmp_path / "backup", "--user", "ann", *files)
    assert (code, "user ann does not have access to all data" in said) == (2, True), said
    with node.endpoint.connect() as client:
        assert client.acl_deluser("ann") == 1
