"""A cluster at data version 19 comes to prove its members during a rolling upgrade, without the operator."""

import json

import pytest

from messages.versions import FLOOR, NEWEST, PROVEN_LINKS
from protocol.net.address import HostPort
from protocol.net.hello import BootstrapRequest, Challenge, LinkRequest, PeerInfo, Welcome
from server.peers.dialer import ask
from tests.harness.checked_clients import CheckedClients
from tests.harness.nodes import ROOT, Endpoint, Nodes, free_ports, run_command, until
from tests.installed.releases import PREVIOUS, WITHOUT_SECRET, extract_source
from util.version import VERSION

pytestmark = pytest.mark.processes


def reply_to_stranger(node):
    address = HostPort.parse(node.name)
    cluster = ask(address, BootstrapRequest(disk="d", address="a:1", cluster=()), None).cluster
    sender = PeerInfo(
        cluster=cluster, node="0009", disk="d", process="p", address=node.name, release=VERSION, knows=NEWEST
    )
    return ask(address, LinkRequest(sender=sender, to=node.id(), lane="urgent"), None)


@pytest.fixture(autouse=True)
def _sources(tmp_path) -> None:
    for commit in WITHOUT_SECRET, PREVIOUS:
        if not extract_source(commit, tmp_path / commit):
            pytest.skip(f"needs git, and the commit {commit[:7]}")


def test_cluster_rises_under_writes_and_the_older_release_still_runs_its_directories(tmp_path) -> None:
    (tmp_path / "password").write_text("quince")
    login, access = ("--password-file", str(tmp_path / "password")), {"password": "quince"}
    endpoints = [Endpoint(port=port, access=access) for port in free_ports(3)]

    def members(node) -> dict:
        return json.loads(run_command("members", "--json", node.name, *login))

    def is_waiting_for(text) -> bool:
        problems = json.loads(run_command("status", "--json", first.name, *login))["health"]["problems"]
        return any(each["kind"] == "unproven_links" and f"waits for {text}" in each["text"] for each in problems)

    def install(node, checkout=ROOT) -> None:
        node.run_from(checkout)
        node.restart()
        clients.wait_for_replies(50)

    with Nodes(tmp_path / "nodes", endpoints, login, checkout=tmp_path / WITHOUT_SECRET) as nodes:
        first, second, third = nodes.all
        third_id = third.id()
        for node in nodes.all:
            node.stop()
            node.run_from(tmp_path / PREVIOUS)
        running = first, second  # with all members up, the previous release would raise the version itself
        for node in running:
            node.start()
        for node in running:
            node.wait_until_serving()

        with CheckedClients(running, each=0, failover=2) as clients:
            install(first)
            install(second)
            install(second, tmp_path / PREVIOUS)
            until(lambda: is_waiting_for(f"node {third_id} to be reachable"), "status does not name the member")
            assert members(first)["data_version"] == FLOOR
            assert isinstance(reply_to_stranger(first), Welcome)
            install(third)
            for node in nodes.all:
                until(lambda node=node: isinstance(reply_to_stranger(node), Challenge), "a link needs no proof")
            assert (members(first)["data_version"], is_waiting_for("")) == (PROVEN_LINKS, False)
            for node in first, third:
                run_command("status", node.name, "--wait", "--timeout", "2m", *login)
                install(node, tmp_path / PREVIOUS)
        assert [*clients.failures, *clients.violations()] == []
        run_command("scrub", first.name, *login)
        assert all(isinstance(reply_to_stranger(node), Challenge) for node in nodes.all)
