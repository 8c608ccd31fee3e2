"""An invitation is valid once, for an hour, and only at the process that issued it."""

from dataclasses import replace

import pytest

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.invitation import Invitation
from server.security.invitation import REMEMBERED_MAX, VALID_S, IssuedInvitations
from typed_raft.cli.invite import main

INVITATION = Invitation(address=HostPort(host="db1", port=7001), authority="0a" * 32, host="1b" * 16, secret="2c" * 16)


class Clock:
    at = 100.0

    def __call__(self) -> float:
        return self.at


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def made(clock: Clock) -> IssuedInvitations:
    return IssuedInvitations(clock)


@pytest.mark.parametrize("text", ["{}", "typed-raft start data --invitation {}\n", "Run this:\n... {} \r\n"])
def test_join_invitation_is_parsed_from_the_whole_printed_text(text: str) -> None:
    assert Invitation.parse(text.format(INVITATION)) == INVITATION


def test_join_invitation_shows_the_ca_fingerprint() -> None:
    assert f"db1:7001/{'0a' * 32}/" in str(INVITATION)


@pytest.mark.parametrize(
    "text", ["", " ", "db1:7001", str(INVITATION)[:-1], f"{INVITATION}x", str(INVITATION).replace("0a", "0A", 1)]
)
def test_incomplete_join_invitation_is_rejected(text: str) -> None:
    with pytest.raises(ClusterError, match=r"^Invalid invitation: pass the whole line that `typed-raft invite`"):
        Invitation.parse(text)


def test_join_invitation_is_valid_for_one_directory_which_may_retry(made: IssuedInvitations, clock: Clock) -> None:
    secret = made.make()
    made.use(secret, "one")
    made.use(secret, "one")
    with pytest.raises(ClusterError, match="was already used by another node"):
        made.use(secret, "two")
    clock.at += 2 * VALID_S
    made.use(secret, "one")


def test_join_invitation_expires_after_an_hour(made: IssuedInvitations, clock: Clock) -> None:
    early, late = made.make(), made.make()
    clock.at += 3599
    made.use(early, "one")
    clock.at += 2
    with pytest.raises(ClusterError, match="has expired; each is valid for 60 minutes"):
        made.use(late, "two")


def test_join_invitation_is_invalid_after_the_issuer_restarts(made: IssuedInvitations) -> None:
    with pytest.raises(ClusterError, match="unknown invitation: this node has restarted since, or did not issue it"):
        IssuedInvitations().use(made.make(), "one")


@pytest.mark.parametrize(("host", "lines"), [("db1", 1), ("127.0.0.1", 2)])
def test_invite_command_warns_about_a_loopback_address(host, lines, monkeypatch, capsys) -> None:
    invitation = str(replace(INVITATION, address=HostPort(host=host, port=7001)))
    monkeypatch.setattr("typed_raft.cli.invite.raft_command", lambda *_: {"invitation": invitation})
    assert main([f"{host}:7001"]) == 0
    said = capsys.readouterr()
    assert said.out == f"typed-raft start data --invitation {invitation}\n"
    assert said.err.count("\n") == lines
    assert ("127.0.0.1:7001 is reachable only from this machine. To let others join" in said.err) == (lines == 2)


def test_oldest_join_invitation_is_dropped_at_the_limit(made: IssuedInvitations) -> None:
    oldest, *others = (made.make() for _ in range(REMEMBERED_MAX + 1))
    with pytest.raises(ClusterError, match="unknown invitation"):
        made.use(oldest, "one")
    made.use(others[0], "one")
