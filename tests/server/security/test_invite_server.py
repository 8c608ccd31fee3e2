"""An invited node becomes a member and gets the cluster's secrets; a refusal is explained on both sides."""

import errno
import json
import socket
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import (
    ClusterInfo,
    HelloReply,
    InvitedJoinRequest,
    JoinRequest,
    MemberInfo,
    Refusal,
    RetryLater,
    decode_hello,
)
from protocol.net.invitation import Invitation
from protocol.net.tls import tls_from
from server.bootstrap.join import JoiningNode
from server.peers.identity import Identity, member_infos
from server.security import credentials, invitation, invite_server
from server.security.ca import owner_of
from server.security.credentials import Credentials
from server.security.invite_client import JoinByInvitation
from server.security.invite_server import InviteServer
from server.security.invite_service import NoInviteService, invite_handler
from tests.server.secured import LASTS, Secured, meanwhile
from tests.server.stage import Stage, names

A, B, C = names(3)
NEW = HostPort(host="127.0.0.1", port=7009)


class RequestRecorder(InviteServer):
    """Records the requests of joining nodes."""

    heard: list[InvitedJoinRequest]

    def handle(self, stream: socket.socket, newcomer: InvitedJoinRequest) -> None:
        self.heard.append(newcomer)
        super().handle(stream, newcomer)


class Host:
    """Members that issue invitations; `answers` are the replies of the first one's Consensus to join requests."""

    def __init__(self, stage: Stage, path: Path) -> None:
        self.stage = stage
        self.path = path
        self.cluster = Secured(stage, path, 2)
        self.answers: list[Callable[[JoinRequest], HelloReply]] = [self.takes_in]
        self.asked: list[JoinRequest] = []
        self.heard: list[InvitedJoinRequest] = []
        self.hosting = {name: self._hosting(name) for name in self.cluster.nodes}

    def _hosting(self, name: str) -> InviteServer:
        node, tls = self.cluster.nodes[name], self.cluster.tls[name]
        address, made = self.cluster.members[name], self.cluster.credentials[name]
        found = RequestRecorder(address, made, tls, self.join, lambda: node.network.registry.identity)
        found.heard = self.heard
        node.on_request = invite_handler(found, node.network.refused)
        return found

    def join(self, joiner: JoinRequest) -> HelloReply:
        self.asked.append(joiner)
        return (self.answers.pop(0) if len(self.answers) > 1 else self.answers[0])(joiner)

    def takes_in(self, joiner: JoinRequest) -> ClusterInfo:
        new = MemberInfo(node=C, disk=joiner.disk, address=joiner.address)
        return ClusterInfo(cluster="c1", members=(*member_infos(self.cluster.identity(A)), new))

    def invites(self, name: str = A) -> Invitation:
        return self.hosting[name].invite()

    def newcomer(self, name: str = "new") -> Credentials:
        made = Credentials(self.path / name, LASTS)
        made.ensure_key()
        return made

    def enters(self, invitation: Invitation, made: Credentials | None = None) -> tuple[Identity, list[str]]:
        """Join, and return the new identity and the log lines."""
        made, said = made or self.newcomer(), []
        entrant = JoiningNode(disk=made.disk, address=NEW, listener=self.cluster.bounds[A], tls=None, log=said.append)
        return meanwhile(
            self.stage, lambda: JoinByInvitation(invitation=invitation, credentials=made).enter(entrant)
        ), said

    def refuses(self, invitation: Invitation, name: str = A) -> str:
        """Return the reason of the refusal, which both sides must agree on."""
        with pytest.raises(ClusterError) as refused:
            self.enters(invitation, self.newcomer("refused"))
        node = self.cluster.nodes[name]
        self.stage.until(lambda: node.said)
        reason = str(refused.value).partition(" refused the connection: ")[2]
        assert node.said[-1].startswith("Refused a connection from ")
        assert node.said[-1].endswith(f": {reason}")
        return reason


@pytest.fixture
def host(stage: Stage, tmp_path: Path) -> Host:
    return Host(stage, tmp_path)


def test_invited_node_becomes_a_member_and_gets_the_cluster_secrets(host: Host) -> None:
    host.answers.insert(0, lambda _: RetryLater(reason="the change is not committed yet"))
    made = host.newcomer()
    who, said = host.enters(host.invites(), made)
    assert (who.node, who.disks[C], len(who.members)) == (C, made.disk, 3)
    assert said == [f"Waiting for {host.cluster.members[A]}: the change is not committed yet."]
    assert made.cluster_secrets == host.cluster.credentials[A].cluster_secrets
    made.renew(NEW)
    tls_from(made.folder, owner_of)
    assert [each.disk for each in host.asked] == [made.disk] * 2


def test_follower_forwards_an_invited_join_to_the_leader(host: Host, stage: Stage) -> None:
    """The leader accepts such a request only from a member."""
    leader = host.cluster.members[B]
    host.answers = [lambda _: RetryLater(reason="elsewhere", leader=str(leader))]
    host.cluster.nodes[B].network.admission._join = lambda joiner, is_invited: is_invited and host.takes_in(joiner)
    who, _ = host.enters(host.invites())
    assert who.node == C
    host.cluster.nodes[B].network.admission._join = lambda *_: Refusal(reason="0009 is no member")
    assert host.refuses(host.invites()) == f"{leader} refused the connection: 0009 is no member."


def test_join_invitation_can_be_reused_after_a_crash_only_by_the_same_node(host: Host) -> None:
    invitation, made = host.invites(), host.newcomer()
    host.enters(invitation, made)
    host.enters(invitation, made)
    assert host.refuses(invitation) == "the invitation was already used by another node; each is valid once."


def test_join_invitation_that_has_expired_is_refused(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(invitation, "VALID_S", -1.0)
    assert host.refuses(host.invites()).startswith("the invitation has expired; each is valid for")


def test_join_invitation_used_at_another_member_names_its_issuer(host: Host) -> None:
    elsewhere = replace(host.invites(B), address=host.cluster.members[A])
    expected = f"the invitation was issued by node 0002: only {host.cluster.members[B]} accepts it."
    assert host.refuses(elsewhere) == expected


def test_join_invitation_of_another_cluster_is_refused_without_sending_its_secret(host: Host) -> None:
    foreign = replace(host.invites(), host="0" * 32)
    assert host.refuses(foreign).startswith("the invitation was not issued by a member of the cluster of ")
    assert [each.secret for each in host.heard] == [""]


@pytest.mark.parametrize(
    ("ahead_s", "differs"), [(-7200, "2 hours behind"), (32_000_000, "370 days ahead of"), (601, "10 minutes ahead of")]
)
def test_invited_node_with_clock_skew_is_refused(
    host: Host, monkeypatch: pytest.MonkeyPatch, ahead_s: float, differs: str
) -> None:
    monkeypatch.setattr(invite_server, "time", SimpleNamespace(time=lambda: time.time() - ahead_s))
    there = host.cluster.members[A]
    assert host.refuses(host.invites()) == f"the clock of {NEW} is {differs} that of {there}; synchronize both clocks."


def test_control_characters_from_a_joining_node_are_escaped_in_the_log(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(invite_server, "time", SimpleNamespace(time=lambda: 0))
    made, node = host.newcomer(), host.cluster.nodes[A]
    invited = JoinByInvitation(invitation=host.invites(), credentials=made)
    entrant = JoiningNode(
        disk=made.disk, address=replace(NEW, host="\x1b[2J"), listener=host.cluster.bounds[A], tls=None, log=print
    )
    with pytest.raises(ClusterError):
        meanwhile(host.stage, lambda: invited.enter(entrant))
    host.stage.until(lambda: node.said)
    assert "the clock of \\x1b[2J:7009 is " in node.said[0]


@pytest.mark.parametrize("change", [{"unix_s": 10**400}, {"unix_s": -1}, {"address": "a" * 301}, {"proof": 1}])
def test_malformed_invited_join_request_is_rejected(host: Host, change: dict[str, object]) -> None:
    right = InvitedJoinRequest(host="", secret="", proof="", unix_s=0, address=str(NEW))
    wrong = json.dumps({"type": "newcomer", **msgspec.to_builtins(right), **change}).encode()
    with pytest.raises(ClusterError, match="malformed handshake"):
        decode_hello(wrong)


def test_removed_node_deletes_the_ca_key_even_on_a_full_disk(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    def is_full(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(credentials, "write_atomically", is_full)
    host.hosting[A].leave()
    assert not (host.cluster.credentials[A].folder / "authority.key").exists()


def test_ca_that_does_not_match_the_invitation_is_rejected(host: Host) -> None:
    with pytest.raises(ClusterError, match="sent a CA certificate that does not match the invitation"):
        host.enters(replace(host.invites(), authority="0" * 64))


def test_cluster_with_an_external_ca_issues_no_invitations(host: Host) -> None:
    node = host.cluster.nodes[A]
    node.on_request = invite_handler(NoInviteService(), node.network.refused)
    assert host.refuses(host.invites()) == f"{NEW} has an invitation from another cluster; this one issues none."
    with pytest.raises(ClusterError, match="only a cluster that was created with --secure issues certificates"):
        NoInviteService().invite()
