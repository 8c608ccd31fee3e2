"""While the system refuses new threads, a node's work waits, and continues afterwards."""

import socket
import threading

import pytest

from messages.members import Configuration, Member
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import PeerInfo
from server.net.worker_threads import WorkerThreads
from server.peers import outbound
from server.peers.admission import MembershipVerifier
from server.peers.copies import CopyDetector
from server.peers.member_registry import MemberRegistry
from tests.server.stage import CURRENT, GENEROUS_S, Node, Stage, address_of, identity, listening, names
from tests.thread_limit import no_new_threads
from util.threads import NO_THREAD

A, B = names(2)


def test_new_member_is_dialed_and_saved_once_threads_can_start_again(monkeypatch):
    monkeypatch.setattr(outbound, "OUTAGE_LOG_DELAY_S", 0)
    with Stage() as stage:
        first, bound = stage.alone(), listening()
        first.network.start()
        addresses = {A: address_of(first.bound), B: address_of(bound)}
        stage.add(Node(identity(B, addresses), bound))
        members = (Member(node=each, disk=f"disk of {each}", address=str(at)) for each, at in addresses.items())
        with no_new_threads():
            first.network.configure(Configuration(members=tuple(members), next=3))
            assert (first.said, first.kept) == ([f"Cannot reach node {B}: {NO_THREAD}."], [])
        stage.until(lambda: first.kept and len(first.audit.events("link.up")) == 2)
        assert first.kept[-1].members == addresses


@pytest.mark.parametrize("check", ["membership", "copy"])
def test_check_of_a_peer_runs_at_its_next_connection(check):
    registry = MemberRegistry(identity(A, dict.fromkeys((A, B), HostPort.parse("db:1"))), lambda _: None)
    first, second = (PeerInfo(cluster="c1", node=B, disk="d", process=each, address="db:1", **CURRENT) for each in "pq")
    asked = threading.Event()

    def ask(_address):
        asked.set()
        raise ClusterError("timed out")

    verifier, copies = MembershipVerifier(registry, ask), CopyDetector(registry, ask)
    connect = {"membership": lambda: verifier.membership_of("new"), "copy": lambda: copies.suspect(second, first)}
    with no_new_threads():
        connect[check]()
    connect[check]()
    assert asked.wait(GENEROUS_S)


def test_backup_request_is_refused_and_the_cause_is_logged(caplog):
    ours, theirs = socket.socketpair()
    with theirs, no_new_threads():
        WorkerThreads("backup", lambda *_: None).take(ours, None)
        assert theirs.recv(1) == b""
    assert caplog.messages == [f"Cannot serve a backup request: {NO_THREAD}."]
