"""Nodes that cannot reach each other relay through a third node that reaches both."""

from itertools import permutations

import pytest

from messages.ids import Instant
from server.peers.relay import REPORT_TIMEOUT_S, RelayRouter, unwrap_relayed, wrap_relayed
from tests.server.stage import names

A, B, C, D = names(4)


class Routers:
    """Relay routers that exchange reachability reports over links, some of which are cut."""

    def __init__(self, *cut) -> None:
        self.cut = set(cut)
        self.at = Instant(100.0)
        self.nodes = {
            name: RelayRouter(name, [other for other in (A, B, C, D) if other != name]) for name in (A, B, C, D)
        }

    def advance(self, seconds: float) -> Routers:
        for _ in range(round(seconds * 10)):
            self.at = Instant(self.at + 0.1)
            for name, node in self.nodes.items():
                sight = node.update(self.at)
                for other in self.nodes:
                    if other != name and (name, other) not in self.cut:
                        self.nodes[other].receive(sight, self.at)
        return self

    def by(self) -> dict:
        return {(name, other): by for name, node in self.nodes.items() for other, by in node.via.items()}


def test_fully_connected_cluster_uses_no_relay() -> None:
    assert Routers().advance(1).by() == {}


@pytest.mark.parametrize(("sends_s", "is_heard"), [(1, False), (5, True)])
def test_reports_that_were_queued_during_a_pause_count_only_if_the_last_is_recent(sends_s, is_heard) -> None:
    routers = Routers().advance(1)
    paused, peer, resumed_at = routers.nodes[A], routers.nodes[B], routers.at + 5
    for step in range(1, 10 * sends_s + 1):
        paused.receive(peer.update(routers.at + step / 10), resumed_at + step / 10_000)
    paused.update(resumed_at + 0.01)
    assert (B in paused.heard) == is_heard


@pytest.mark.parametrize("clock_s", [1.0, 101.0, 10.0**6])
@pytest.mark.parametrize("interval_s", [0.03, 0.1])
def test_peer_whose_clock_has_stopped_or_restarted_is_heard_from_its_second_report(clock_s, interval_s) -> None:
    nodes = Routers().advance(1).nodes
    for after_s in (0, interval_s):
        nodes[A].receive(nodes[B].update(clock_s + after_s), 200 + after_s)
    nodes[A].update(200 + interval_s)
    assert B in nodes[A].heard


def test_two_disconnected_nodes_relay_through_a_third() -> None:
    routers = Routers((A, B), (B, A)).advance(1)
    assert routers.by() == {(A, B): C, (B, A): C}
    routers.cut.clear()
    assert routers.advance(1).by() == {}


def test_link_cut_in_one_direction_is_relayed_through_a_third_node_in_both_directions() -> None:
    """TCP needs both directions, at least for its acknowledgements."""
    assert Routers((A, B)).advance(1).by() == {(A, B): C, (B, A): C}


def test_nodes_in_a_ring_of_one_way_links_relay_messages_around_the_ring() -> None:
    routers = Routers((A, B), (B, C), (C, A), (D, A), (D, B), (D, C), (A, D), (B, D), (C, D)).advance(1)
    assert routers.by() == {(A, B): C, (B, C): A, (C, A): B}


def test_relay_is_found_before_the_election_timeout() -> None:
    routers = Routers().advance(1)
    routers.cut |= {(A, B), (B, A)}
    assert routers.advance(REPORT_TIMEOUT_S + 0.3).by() == {(A, B): C, (B, A): C}


def test_lasting_relay_through_a_third_node_is_logged_once() -> None:
    routers = Routers().advance(1)
    routers.cut |= {(A, B), (B, A)}
    assert [node for _ in range(20) for node in routers.advance(0.1).nodes[A].newly_relayed] == [B]


def test_a_peer_that_pauses_is_not_reported_as_relayed() -> None:
    routers = Routers().advance(1)
    routers.cut |= {(B, A), (B, C), (B, D)}
    seen = [(dict(routers.advance(0.1).nodes[A].via), routers.nodes[A].newly_relayed) for _ in range(20)]
    assert any(via for via, _ in seen), "the other nodes' reports are briefly out of date"
    assert not any(reported for _, reported in seen)


def test_node_with_a_cut_link_to_either_end_is_not_used_as_relay() -> None:
    routers = Routers((A, B), (B, A), (A, C), (C, B)).advance(1)
    assert routers.by() == dict.fromkeys(permutations((A, B, C), 2), D)


def test_no_relay_is_chosen_to_a_dead_node() -> None:
    routers = Routers().advance(1)
    del routers.nodes[B]
    assert routers.advance(1).by() == {}


def test_peer_is_unreachable_only_if_no_node_reaches_it() -> None:
    routers = Routers((A, B), (B, A)).advance(1)
    assert {name: node.unreachable for name, node in routers.nodes.items()} == dict.fromkeys((A, B, C, D), frozenset())
    del routers.nodes[B]
    assert {node.unreachable for node in routers.advance(3 * REPORT_TIMEOUT_S).nodes.values()} == {frozenset({B})}


def test_node_that_can_receive_but_not_send_finds_its_peers_unreachable() -> None:
    """Otherwise it would not tell its clients that it has no majority."""
    routers = Routers().advance(1)
    routers.cut = {(A, B), (A, C), (A, D)}
    assert routers.advance(2 * REPORT_TIMEOUT_S).nodes[A].unreachable == {B, C, D}
    routers.cut.remove((A, B))
    assert routers.advance(REPORT_TIMEOUT_S).nodes[A].unreachable == set()


def test_peer_that_is_too_busy_to_read_any_report_stays_reachable() -> None:
    assert Routers((A, B), (C, B), (D, B)).advance(1).nodes[A].unreachable == set()


def test_malformed_reachability_report_is_ignored() -> None:
    routers = Routers().advance(1)
    for payload in (
        b"\x01",
        b"\x01{",
        b"\x01\xff",
        b'\x01{"node":"0001","hears":7}',
        b'\x01{"node":"00FF","hears":{}}',
    ):
        routers.nodes[A].receive(payload, routers.at)
    assert routers.advance(0.1).by() == {}


def test_relayed_message_carries_its_destination() -> None:
    assert unwrap_relayed(wrap_relayed(B, b"{}")) == (B, b"{}")


def test_brief_relay_that_did_not_reach_the_peer_is_reported_once() -> None:
    routers = Routers((A, D), (D, A)).advance(1)
    routers.cut.add((B, A))
    routers.advance(0.1).cut.add((C, B))
    router = routers.nodes[A]
    seen = [(routers.advance(0.1).by().get((A, B)), router.misrouted) for _ in range(20)]
    assert (C, []) in seen
    assert [each for each in seen if each[1]] == [(None, [B])]


def test_a_peer_that_pauses_and_resumes_is_not_reported_as_misrouted() -> None:
    routers = Routers().advance(1)
    for cut in ({(B, A), (B, C), (B, D)}, set()):
        routers.cut = cut
        assert not any(routers.advance(0.1).nodes[A].misrouted for _ in range(20))


def test_report_with_a_deeply_nested_unknown_field_is_ignored() -> None:
    report = b'\x01{"node":"0002","hears":{},"other":%b}' % (b"[" * 500_000)
    assert RelayRouter(A, [B]).receive(report, Instant(1.0)) is None


def test_echo_of_the_largest_clock_can_be_read_by_the_peers() -> None:
    router = RelayRouter(A, [B])
    assert router.receive(b'\x01{"node":"0002","hears":{},"sent_ms":%d}' % 2**53, Instant(1.0)) is not None
    assert RelayRouter(C, [A]).receive(router.update(Instant(1.1)), Instant(1.2)) is not None
