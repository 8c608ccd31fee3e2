"""Liveness: a cluster that fails to converge after the last fault, or does not stay quiet, is reported."""

import re
from dataclasses import replace

import pytest

from messages.entry import no_op
from messages.ids import Term
from messages.socket_reader import Datagrams
from messages.wire import LeaderCheck
from simulator.scenarios.events import CutLink
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.checks.convergence import HEARS_ALL, SAYS_LITTLE, STAYS_QUIET
from simulator.virtual.checks.elections import NO_ELECTION
from simulator.virtual.world.node import Node
from tests.actors.samples import put
from tests.simulator.virtual.checks.convergence_stage import SETTINGS, Cluster, lacking
from tests.simulator.virtual.stage import FIRST, SECOND, THIRD, actor

# --- what may be missing -----------------------------------------------------------------------------------------


def test_liveness_check_reports_a_missing_leader() -> None:
    assert lacking(Cluster(), lambda: None) == "no replica leads"


def test_liveness_check_reports_two_leaders() -> None:
    cluster = Cluster()

    def two() -> None:
        cluster.elects(FIRST, 1, SECOND, THIRD)
        cluster.elects(SECOND, 2, THIRD)

    assert lacking(cluster, two) == "0000 and 0001 leads"


def test_liveness_check_reports_a_leader_that_reaches_no_majority() -> None:
    cluster = Cluster()

    def cut_off() -> None:
        cluster.agrees()
        cluster.world.run.network.partition.split({RunId(SECOND), RunId(THIRD)})

    assert lacking(cluster, cut_off) == "0000 leads, but can reach only 0 others"


def test_liveness_check_reports_a_leader_that_gets_no_replies() -> None:
    cluster = Cluster()
    cluster.silent_towards = frozenset({FIRST})
    assert lacking(cluster, cluster.agrees) == "0000 leads, but has received messages from only 0 others"


def test_liveness_check_reports_unanswered_requests() -> None:
    missing = lacking(Cluster(answers=False))
    assert missing.endswith("requests to 0000 are not answered")


def test_liveness_check_reports_a_replica_in_an_older_term() -> None:
    cluster = Cluster()
    missing = lacking(cluster, lambda: cluster.elects(FIRST, 1, SECOND))
    assert missing == "the replicas are in different terms: {'0000': 1, '0001': 1, '0002': 0}"


@pytest.mark.parametrize(("margin", "bound_s"), [(0, 1.9), (1, 1.0)])
def test_liveness_deadline_allows_for_a_snapshot_transfer(margin: int, bound_s: float) -> None:
    """One entry is at most one record, so one chunk, after which the leader pauses."""
    settings = replace(SETTINGS, snapshot_margin=margin, snapshot_pause_ms=900)
    cluster = Cluster(settings=settings)

    def lag() -> None:
        cluster.elects(FIRST, 1, SECOND, THIRD)
        cluster.stores(FIRST, SECOND)

    missing = lacking(cluster, lag, bound_s=bound_s)
    assert missing == "0002 has a log of 0 entries, 0 of them applied; 1 are committed"


def test_liveness_check_reports_a_replica_that_keeps_lagging() -> None:
    cluster = Cluster()

    def lag() -> None:
        cluster.elects(FIRST, 1, SECOND, THIRD)
        cluster.stores(FIRST, SECOND)

    assert lacking(cluster, lag) == "0002 has a log of 0 entries, 0 of them applied; 1 are committed"


def test_liveness_check_reports_a_replica_that_does_not_apply_its_log() -> None:
    cluster = Cluster()

    def lag() -> None:
        cluster.elects(FIRST, 1, SECOND, THIRD)
        cluster.stores(FIRST, SECOND)
        cluster.monitor.appended(cluster.world.machines.nodes[THIRD], (no_op(Term(1)),))

    assert lacking(cluster, lag) == "0002 has a log of 1 entries, 0 of them applied; 1 are committed"


def test_liveness_check_reports_a_state_that_differs_from_the_log() -> None:
    cluster = Cluster()

    def another() -> None:
        cluster.elects(FIRST, 1, SECOND, THIRD)
        cluster.stores(FIRST, SECOND)
        cluster.monitor.appended(cluster.world.machines.nodes[THIRD], (no_op(Term(1)),))
        cluster.applies(THIRD, put(1, "a"))

    assert lacking(cluster, another) == "0002 has applied all entries, but its state differs from the committed log"


def test_liveness_check_does_not_require_a_partitioned_replica_to_catch_up() -> None:
    cluster = Cluster()

    def cut_off() -> None:
        cluster.elects(FIRST, 1, SECOND)
        cluster.stores(FIRST, SECOND)
        cluster.world.run.network.partition.split({RunId(FIRST), RunId(SECOND)})

    cluster.play(cut_off)
    assert cluster.found() == []


# --- and then it is quiet ----------------------------------------------------------------------------------------


def test_liveness_check_reports_new_term_after_convergence() -> None:
    cluster = Cluster()
    cluster.at(3.3, lambda: cluster.monitor.saved(cluster.world.machines.nodes[THIRD], Term(2), None))
    cluster.play()
    assert cluster.found() == [
        (NO_ELECTION, "0000 led term 1 and lost its leadership, although no fault was injected"),
        (STAYS_QUIET, "term 2 began after the cluster had converged in term 1"),
    ]


def chatter(cluster: Cluster, count: int) -> None:
    """A replica sends many messages in the quiet."""
    node = cluster.world.machines.nodes[THIRD]
    check = LeaderCheck(src=THIRD, dst=FIRST, leader=FIRST, term=Term(1))
    talker = actor(node, "talker", lambda _: node.send(check))
    for _ in range(count):
        talker.tell("begin")


@pytest.mark.parametrize(("count", "found"), [(200, []), (1000, [SAYS_LITTLE])])
def test_liveness_check_reports_excess_messages_after_convergence(count: int, found: list[str]) -> None:
    cluster = Cluster()
    cluster.at(3.3, lambda: chatter(cluster, count))
    cluster.play()
    assert [rule for rule, _ in cluster.found()] == found


def test_liveness_check_reports_follower_that_never_replies_to_its_leader() -> None:
    cluster = Cluster()
    cluster.silent = frozenset({(THIRD, FIRST)})
    cluster.play()
    assert cluster.found() == [(HEARS_ALL, "0000 got no reply from 0002 for 0.8 s; 0.4 s are allowed")]


def test_liveness_check_does_not_require_followers_to_exchange_messages() -> None:
    cluster = Cluster()
    cluster.silent = frozenset({(THIRD, SECOND), (SECOND, THIRD)})
    cluster.play()
    assert cluster.found() == []


def test_liveness_check_does_not_require_a_follower_cut_off_from_the_leader_to_reply_to_it() -> None:
    cluster = Cluster(CutLink(time=0.0, a=FIRST, b=THIRD))
    cluster.silent = frozenset({(THIRD, FIRST)})
    cluster.play()
    assert cluster.found() == []


def test_liveness_check_does_not_limit_messages_during_a_partition() -> None:
    cluster = Cluster()

    def cut_off() -> None:
        cluster.agrees()
        cluster.world.run.network.partition.split({RunId(FIRST), RunId(SECOND)})

    cluster.at(3.3, lambda: chatter(cluster, 1000))
    cluster.play(cut_off)
    assert cluster.found() == []


class Muted(Cluster):
    """A cluster with a replica that reaches all but the leader, and answers no client."""

    def __init__(self) -> None:
        super().__init__(CutLink(time=0.0, a=FIRST, b=THIRD))

    def _answer(self, node: Node, batch: Datagrams) -> None:
        if node.name != THIRD:
            super()._answer(node, batch)


def test_liveness_check_requires_a_replica_cut_off_only_from_the_leader_to_answer_clients() -> None:
    assert re.fullmatch(rf"\d+ requests to {THIRD} are not answered", lacking(Muted()))


def test_liveness_check_allows_logged_write_to_stay_unanswered_while_its_outcome_is_unknown() -> None:
    cluster = Muted()
    cluster.at(3.2, lambda: cluster.monitor.logged.update(each.mid for each in cluster.world.run.clients.attempts()))
    cluster.play()
    assert cluster.found() == []
