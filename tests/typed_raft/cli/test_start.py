"""`typed-raft start` rejects invalid options with a one-line error, before it creates anything."""

import socket
from argparse import Namespace
from dataclasses import replace

import pytest

from messages.ids import NodeId
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import CREDENTIALS_DIR
from server.peers.identity import Identity
from server.peers.identity_file import IdentityFile
from server.security.provider import read_password
from storage import DamageError
from storage.files.lock import Lock
from storage.schema import DATABASE
from tests.permissions import unreadable
from tests.server.secured import credentials
from typed_raft.cli import recover
from typed_raft.cli.connecting import access_from
from typed_raft.cli.start import _options, check_stopped, ignored_options, main, option_warnings
from typed_raft.cli.start_options import parser, plan_of

INVITATION = f"db1:7001/{'0a' * 32}/{'A' * 43}"


@pytest.mark.parametrize("amount", ["0", "-5", "1.5", "much", "²", "9" * 30])
def test_memory_option_must_be_a_positive_integer(amount, tmp_path, capsys) -> None:
    with pytest.raises(SystemExit) as refused:
        main([str(tmp_path / "new"), f"--memory={amount}"])
    assert refused.value.code == 2
    assert "is not a positive whole number of megabytes, such as 500" in capsys.readouterr().err
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["--address", "nowhere"], "'nowhere' is not a valid address"),
        (["--cluster", "a:1,b:2"], "--address is required when --cluster lists several nodes"),
        (["--cluster", "a:1,b:2,a:1"], "a:1 is listed 2 times; each node needs its own address."),
        (["--address", "10.0.0.1:7001"], "traffic would be unencrypted"),
        (
            ["--listen", "0.0.0.0:7001"],
            "0.0.0.0:7001 is reachable from other machines, and traffic",
        ),
        (["--tls", "no such directory"], "Cannot read no such directory/authority.pem: no such file or directory"),
        (["--password-file", "no such file"], "Cannot read no such file:"),
        (["--secure", "--tls", "files"], "one-node cluster with its own certificates, and cannot be combined with"),
        (["--secure", "--join", "a:1"], "one-node cluster with its own certificates, and cannot be combined with"),
        (["--secure", "--cluster", "a:1,b:2"], "Add nodes with 'typed-raft invite'."),
        (
            ["--invitation", "db1:7001"],
            "Invalid invitation: pass the whole line that `typed-raft invite` has printed.",
        ),
        (
            ["--invitation", INVITATION, "--join", "a:1"],
            "An invitation cannot be combined with --join, --cluster, --secure or --tls.",
        ),
        (["--invitation-file", "no such file"], "Cannot read no such file: no such file or directory."),
        (["--join", "127.0.0.1:7001"], "Cannot join 127.0.0.1:7001: that is this node's own address"),
        (["--auto-replace"], "--auto-replace requires --cluster"),
        (["--learner"], "--learner and --replace require --join or an invitation."),
    ],
)
def test_invalid_start_options_are_refused_with_the_reason(arguments, sentence, tmp_path, capfd) -> None:
    assert main([str(tmp_path / "new"), *arguments]) == 2
    said = capfd.readouterr().err
    assert sentence in said
    assert said.count("\n") == 1
    assert not (tmp_path / "new").exists()


def test_start_command_refuses_a_subdirectory_of_a_data_directory(tmp_path) -> None:
    inner = IdentityFile(tmp_path / "data").directory / "0001"
    inner.mkdir()
    (inner / DATABASE).touch()
    with pytest.raises(ClusterError, match=r"inside a node's data directory; use .*/data to start that node"):
        plan_of(parser().parse_args([str(inner)]))


def test_cluster_created_without_the_secure_option_cannot_be_restarted_with_it(tmp_path, capfd) -> None:
    here = HostPort(host="127.0.0.1", port=7001)
    papers = IdentityFile(tmp_path / "data")
    papers.save(
        Identity(cluster="c", node="0001", members={"0001": here}, disks={"0001": papers.disk}), has_begun=False
    )
    for way in (["--secure"], ["--invitation", INVITATION]):
        main([str(papers.directory), *way])
    assert capfd.readouterr().err.count("belongs to a cluster that was created without --secure. To enable") == 2


@pytest.mark.parametrize(
    ("way", "sentence"),
    [
        ([], "data belongs to no cluster yet; use an invitation to join one, or --secure to create one."),
        (["--tls", "x"], "do not use --tls."),
    ],
)
def test_credentials_without_a_cluster_do_not_bootstrap_a_new_one(way, sentence, tmp_path, capfd) -> None:
    """An invited node that stopped before it became a member must not bootstrap another cluster."""
    credentials(tmp_path / "data" / CREDENTIALS_DIR)
    assert main([str(tmp_path / "data"), *way]) == 2
    assert capfd.readouterr().err.endswith(f"{sentence}\n")


@pytest.mark.parametrize(
    ("size", "options", "advice"),
    [
        (2, "", "--join and --replace 0001"),
        (2, "--secure", "--invitation and --replace 0001, and without --secure"),
        (2, "--cluster 127.0.0.1:7001", "--join and --replace 0001, and without --cluster"),
        (2, "--cluster 127.0.0.1:7001,127.0.0.1:7002 --auto-replace", "an empty directory, and it replaces itself"),
        (1, "", "restore a backup"),
    ],
)
def test_node_with_a_lost_log_gets_advice_that_suits_its_options(size, options, advice, tmp_path, capfd) -> None:
    papers = IdentityFile(tmp_path / "data")
    members = {f"{each + 1:04}": HostPort(host="127.0.0.1", port=7001 + each) for each in range(size)}
    disks = dict.fromkeys(members, "other") | {"0001": papers.disk}
    papers.save(Identity(cluster="c", node="0001", members=members, disks=disks))
    if options == "--secure":
        credentials(papers.directory / CREDENTIALS_DIR)
    assert main([str(papers.directory), *options.split()]) == 2
    assert capfd.readouterr().err.endswith(f" {advice}.\n")


def test_recover_advises_keeping_a_damaged_directory(tmp_path, capfd) -> None:
    papers, members = IdentityFile(tmp_path), {"0001": HostPort(host="127.0.0.1", port=7001)}
    papers.save(Identity(cluster="c", node="0001", members=members, disks={"0001": papers.disk}))
    (tmp_path / "0001").mkdir()
    (tmp_path / "0001" / DATABASE).touch()
    assert recover.main([str(tmp_path)]) == 2
    assert "raft.sqlite is empty. Keep it, and recover another node" in capfd.readouterr().err


def test_the_advice_for_a_damaged_directory_is_to_replace_the_node(tmp_path, monkeypatch, capfd) -> None:
    def start(*_) -> None:
        raise DamageError.of(tmp_path, "raft.sqlite is missing")

    monkeypatch.setattr("typed_raft.cli.start._start", start)
    assert main([str(tmp_path)]) == 2
    said = capfd.readouterr().err
    assert "is damaged: raft.sqlite is missing; restore the directory" in said
    assert said.endswith("and --replace with this node's ID.\n")
    assert main([str(tmp_path), "--auto-replace", "--cluster", "127.0.0.1:1"]) == 2
    assert capfd.readouterr().err.endswith("and without --cluster and --auto-replace.\n")


@pytest.mark.parametrize("time", ["5s", "826d", "1y", "-1d", "soon"])
def test_certificate_lifetime_out_of_range_is_rejected(time, tmp_path, capsys) -> None:
    with pytest.raises(SystemExit):
        main([str(tmp_path / "new"), f"--certificate-lifetime={time}"])
    assert f"'{time}' must be a duration from 10s to 825d, such as 12h or 30d" in capsys.readouterr().err


def test_password_file_may_have_a_byte_order_mark_and_crlf_but_must_not_be_utf_16(tmp_path) -> None:
    file = tmp_path / "password"
    for encoding in ("utf-8", "utf-8-sig"):
        file.write_bytes("schlüssel\r\n".encode(encoding))
        access = access_from(Namespace(user="default", password_file=file, tls=None))
        assert (read_password(file), access.password) == ("schlüssel".encode(), "schlüssel")
    file.write_text("secret", "utf-16")
    with pytest.raises(ClusterError, match="UTF-16 or UTF-32 text; save it as UTF-8"):
        read_password(file)
    with pytest.raises(ClusterError, match="not valid UTF-8"):
        access_from(Namespace(user="default", password_file=file, tls=None))


@pytest.mark.parametrize(("arguments", "lease_reads"), [((), 0), (("--reads=majority",), 0), (("--reads=lease",), 1)])
def test_node_uses_lease_reads_only_if_the_option_requests_them(arguments, lease_reads, tmp_path) -> None:
    parsed = parser().parse_args([str(tmp_path), *arguments])
    assert _options(parsed, plan_of(parsed), None).settings.lease_reads == lease_reads


def test_start_command_refuses_a_file_as_data_directory(tmp_path, capfd) -> None:
    file = tmp_path / "app.py"
    file.touch()
    assert main([str(file)]) == 2
    assert capfd.readouterr().err.endswith(f"Z ERROR   {file} is a file, not a directory.\n")


def test_start_command_warns_about_ignored_options_and_variables(tmp_path, monkeypatch) -> None:
    def told(*arguments) -> list[str]:
        return list(option_warnings(plan_of(parser().parse_args([str(tmp_path), *arguments]))))

    here, there = HostPort(host="127.0.0.1", port=7001), HostPort(host="127.0.0.1", port=7002)
    assert told("--cluster", f"{here},{there}", "--address", str(here)) == []
    papers = IdentityFile(tmp_path)
    alone = Identity(cluster="c", node="0001", members={"0001": here}, disks={"0001": papers.disk})
    papers.save(alone, has_begun=False)
    assert told("--cluster", str(here)) == []
    grows, moves = told("--cluster", f"{here},{there}", "--address", str(there))
    assert "already belongs to a cluster of one" in grows
    assert moves == "Node 0001 has moved from 127.0.0.1:7001 to 127.0.0.1:7002."
    assert told("--join", str(there)) == [
        f"{tmp_path} is already a one-node cluster and will not join another; to join, use a new directory."
    ]
    two = replace(alone, members={"0001": here, "0002": there}, disks={**alone.disks, "0002": "e"})
    papers.save(two, has_begun=False)
    assert told("--join", str(there)) == []
    assert told("--join", "127.0.0.1:7009") == [
        f"{tmp_path} already belongs to a cluster of 2 and stays in it; --join is only used to locate its members."
    ]
    assert told("--join", str(there), "--replace", "0003") == [], "it was replaced when this one joined"
    (still_there,) = told("--join", str(there), "--replace", "0002")
    assert still_there.endswith("To remove the other node, run: typed-raft remove 127.0.0.1:7001 0002")
    monkeypatch.setenv("RAFT_HARTBEAT_MS", "1")
    assert told()[0].startswith("Ignoring RAFT_HARTBEAT_MS:")


def test_unreadable_data_directory_is_reported_as_permission_denied(tmp_path, capfd) -> None:
    """For example, root started the node first and a service user starts it next."""
    with unreadable(tmp_path):
        assert main([str(tmp_path)]) == 2
    assert capfd.readouterr().err.split(maxsplit=2)[2] == (
        f"Cannot access {tmp_path}: permission denied; check the owner and the mode of it and its folders.\n"
    )


def test_metrics_port_in_use_is_reported_with_its_option(tmp_path, capfd) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert main([str(tmp_path / "new"), "--metrics", f"127.0.0.1:{port}"]) == 2
    assert capfd.readouterr().err.split(maxsplit=2)[2] == (
        f"Cannot listen on 127.0.0.1:{port}: address in use. "
        "Stop the other program, or choose another port with --metrics.\n"
    )


def test_locked_data_directory_is_reported_as_already_running(tmp_path) -> None:
    check_stopped(tmp_path / "0001", NodeId("0001"))
    held = Lock(tmp_path, "replica 0001")
    with pytest.raises(ClusterError, match=r"is in use by process \d+, replica 0001: the node is already running\.$"):
        check_stopped(tmp_path, NodeId("0001"))
    held.release()
    check_stopped(tmp_path, NodeId("0001"))


@pytest.mark.parametrize(
    ("arguments", "ignored"),
    [
        ("--reads lease --leader-priority 1 --metrics 127.0.0.1:1 --metrics-hosts a", []),
        ("--secure --names a --certificate-lifetime 30d --fast-failover on", []),
        ("--names a --certificate-lifetime 30d --metrics-hosts a", ["names", "certificate-lifetime", "metrics-hosts"]),
        ("--reads lease --fast-failover on --join a:1 --learner", ["fast-failover", "learner"]),
        ("--cluster 127.0.0.1:1 --auto-replace", ["auto-replace"]),
    ],
)
def test_options_without_an_effect_are_named(tmp_path, arguments, ignored) -> None:
    parsed = parser().parse_args([str(tmp_path), *arguments.split()])
    voter = Identity(cluster="c", node="0001", members={"0001": HostPort.parse("a:1")}, disks={"0001": "d"})
    assert list(ignored_options(parsed, plan_of(parsed), voter)) == ignored
