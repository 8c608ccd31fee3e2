"""The archiver skips an address that now belongs to another cluster, and exits only if its own cluster is gone."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.node_client import AccessError
from typed_raft.archive import archiver
from typed_raft.archive.archiver import WrongArchiveError


def follow(rig, monkeypatch, given, **found):
    """Run one round with the members a, b and c. Return True if it has stored a new write."""

    def connect(address, _access):
        match found.get(address.host, "down"):
            case "ours":
                return rig.node
            case "down":
                raise ClusterError(f"{address} is down.")
            case "denies":
                raise AccessError(f"{address} has another password.")
            case kind:
                ancestors = [rig.node.cluster] if kind == "copy" else []
                return SimpleNamespace(address=address, cluster="other", ancestors=ancestors, close=lambda: None)

    monkeypatch.setattr(archiver, "LogSource", lambda *_: rig.node)
    monkeypatch.setattr(archiver, "RETRY_S", 0)
    rig.node.addresses = ("a:1", "b:1", "c:1")
    rig.node.run("SET", "key", "old")
    rig.archiver.stop()
    rig.archiver.follow()  # the archive learns the members
    rig.options = replace(rig.options, addresses=tuple(HostPort(host=each, port=1) for each in given))
    rig.restart()
    last = rig.node.run("SET", "key", "new")
    monkeypatch.setattr(archiver, "LogSource", connect)
    rig.archiver.stop()
    rig.archiver.follow()
    return rig.state() == rig.node.states[last]


@pytest.mark.parametrize("given", ["abc", "a", "xb"])
@pytest.mark.parametrize("kind", ["stranger", "copy", "denies"])
def test_archiver_skips_a_reused_address(rig, monkeypatch, given, kind):
    assert follow(rig, monkeypatch, given, **{given[0]: kind}, c="ours")
    assert any(f"{given[0]}:1 " in each for each in rig.log)


def test_archiver_keeps_trying_beside_a_stranger_while_its_cluster_is_down(rig, monkeypatch):
    assert not follow(rig, monkeypatch, "a", a="stranger")


@pytest.mark.parametrize(
    ("given", "found"),
    [("a", dict.fromkeys("abc", "stranger")), ("abc", {"b": "copy"}), ("x", {"x": "stranger", "a": "ours"})],
    ids=["rebuilt", "recovered", "archive of another cluster"],
)
def test_archiver_exits_if_the_archive_is_not_that_of_the_given_cluster(rig, monkeypatch, given, found):
    with pytest.raises(WrongArchiveError, match="belongs to cluster other, but the archive to cccccccc; use a new"):
        follow(rig, monkeypatch, given, **found)


def test_starting_archiver_exits_if_no_node_accepts_its_login(rig, monkeypatch):
    with pytest.raises(AccessError):
        follow(rig, monkeypatch, "a", a="denies", b="denies")
