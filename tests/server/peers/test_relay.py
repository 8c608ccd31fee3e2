"""Nodes that do not reach each other find a third one that reaches both."""

from itertools import permutations

from messages.ids import Instant
from server.peers.relay import REPORT_TIMEOUT_S, RelayRouter, unwrap_relayed, wrap_relayed
from tests.server.stage import names

A, B, C, D = names(4)


class Told:
    """Nodes that tell one another whom they hear, over ways of which some are cut."""

    def __init__(self, *cut) -> None:
        self.cut = set(cut)
        self.at = Instant(100.0)
        self.nodes = {
            name: RelayRouter(name, [other for other in (A, B, C, D) if other != name]) for name in (A, B, C, D)
        }

    def go_on(self, seconds: float) -> "Told":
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


def test_where_all_reach_each_other_there_are_no_detours() -> None:
    assert Told().go_on(1).by() == {}


def test_two_nodes_that_do_not_reach_each_other_use_a_third_one() -> None:
    told = Told((A, B), (B, A)).go_on(1)
    assert told.by() == {(A, B): C, (B, A): C}
    told.cut.clear()
    assert told.go_on(1).by() == {}


def test_a_way_that_is_cut_is_gone_around_both_ways() -> None:
    """TCP needs both, be it only for its acknowledgements."""
    assert Told((A, B)).go_on(1).by() == {(A, B): C, (B, A): C}


def test_where_no_two_nodes_hear_each_other_messages_go_in_a_circle() -> None:
    told = Told((A, B), (B, C), (C, A), (D, A), (D, B), (D, C), (A, D), (B, D), (C, D)).go_on(1)
    assert told.by() == {(A, B): C, (B, C): A, (C, A): B}


def test_a_detour_is_found_before_anybody_would_campaign() -> None:
    told = Told().go_on(1)
    told.cut |= {(A, B), (B, A)}
    assert told.go_on(REPORT_TIMEOUT_S + 0.3).by() == {(A, B): C, (B, A): C}


def test_a_lasting_relay_is_reported_once() -> None:
    told = Told().go_on(1)
    told.cut |= {(A, B), (B, A)}
    assert [node for _ in range(20) for node in told.go_on(0.1).nodes[A].newly_relayed] == [B]


def test_a_peer_that_pauses_is_not_reported_as_relayed() -> None:
    told = Told().go_on(1)
    told.cut |= {(B, A), (B, C), (B, D)}
    seen = [(dict(told.go_on(0.1).nodes[A].via), told.nodes[A].newly_relayed) for _ in range(20)]
    assert any(via for via, _ in seen), "the other nodes' reports are briefly out of date"
    assert not any(reported for _, reported in seen)


def test_whoever_is_not_reached_or_does_not_reach_himself_helps_nobody() -> None:
    told = Told((A, B), (B, A), (A, C), (C, B)).go_on(1)
    assert told.by() == dict.fromkeys(permutations((A, B, C), 2), D)


def test_to_who_is_gone_there_is_no_detour() -> None:
    told = Told().go_on(1)
    del told.nodes[B]
    assert told.go_on(1).by() == {}


def test_only_of_who_is_heard_by_nobody_nothing_is_heard() -> None:
    told = Told((A, B), (B, A)).go_on(1)
    assert {name: node.unreachable for name, node in told.nodes.items()} == dict.fromkeys((A, B, C, D), frozenset())
    del told.nodes[B]
    assert {node.unreachable for node in told.go_on(3 * REPORT_TIMEOUT_S).nodes.values()} == {frozenset({B})}


def test_what_nobody_could_have_told_changes_nothing() -> None:
    told = Told().go_on(1)
    for payload in (
        b"\x01",
        b"\x01{",
        b"\x01\xff",
        b'\x01{"node":"0001","hears":7}',
        b'\x01{"node":"00FF","hears":{}}',
    ):
        told.nodes[A].receive(payload, told.at)
    assert told.go_on(0.1).by() == {}


def test_a_message_for_another_one_says_for_whom_it_is() -> None:
    assert unwrap_relayed(wrap_relayed(B, b"{}")) == (B, b"{}")
