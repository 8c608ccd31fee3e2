"""A cluster of the previous release checks joins as soon as its nodes are upgraded, and links after `upgrade`."""

import sys

import pytest

from messages.versions import NEWEST
from server.net.address import HostPort
from server.net.hello import BootstrapRequest, Challenge, LinkRequest, PeerInfo, Welcome
from server.peers.dialer import ask
from tests.harness.nodes import Endpoint, Nodes, free_ports, run_command
from tests.installed.releases import PREVIOUS, extract_source
from util.version import VERSION

pytestmark = pytest.mark.processes

NEWER = (sys.executable, "-m", "typed_raft")


def reply_to_stranger(node):
    address = HostPort.parse(node.name)
    cluster = ask(address, BootstrapRequest(disk="d", address="a:1", cluster=()), None).cluster
    sender = PeerInfo(
        cluster=cluster, node="0009", disk="d", process="p", address=node.name, release=VERSION, knows=NEWEST
    )
    return ask(address, LinkRequest(sender=sender, to=node.id(), lane="urgent"), None)


def test_upgrade_closes_the_links_after_a_downgrade_and_locks_out_no_member(tmp_path) -> None:
    if not extract_source(PREVIOUS, source := tmp_path / "source"):
        pytest.skip(f"needs git, and the commit {PREVIOUS[:7]}")
    (tmp_path / "password").write_text("quince")
    login, access = ("--password-file", str(tmp_path / "password")), {"password": "quince"}
    endpoints = [Endpoint(port=port, access=access) for port in free_ports(3)]
    with Nodes(tmp_path / "nodes", endpoints, login, checkout=source) as nodes:
        first, second, third = nodes.all
        older = first.program
        for node, program in ((first, NEWER), (second, NEWER), (first, older), (third, NEWER)):
            node.program = program
            node.restart()
        with pytest.raises(RuntimeError, match="knows only version 19"):
            run_command("upgrade", second.name, *login)
        first.program = NEWER
        first.restart()
        stranger = nodes.add()
        stranger.program = NEWER
        stranger.run("--address", stranger.name, "--join", first.name)
        assert (stranger.wait(), "a join needs a password" in stranger.output) == (2, True)
        assert isinstance(reply_to_stranger(first), Welcome)

        run_command("upgrade", second.name, *login)
        for node in (first, second, third):
            node.kill()
        for node in (first, second, third):
            node.start()
        for node in (first, second, third):
            node.wait_until_serving()
            assert isinstance(reply_to_stranger(node), Challenge)
