"""Liveness: the time to converge grows only by the terms in which a candidate had a reason to ask again."""

from dataclasses import replace
from functools import partial

import pytest

from messages.wire import RequestVote, VoteReply
from simulator.scenarios.events import CutLink
from simulator.virtual.checks.convergence import longest_s
from tests.simulator.virtual.checks.convergence_stage import SETTINGS, Cluster, lacking
from tests.simulator.virtual.stage import FIRST, NAMES, SECOND, THIRD

RETRYING = replace(SETTINGS, campaign_tries=5, campaign_retry_ms=100)
"""Each term with retries adds half a second to the one second that is allowed."""
BEFORE_CALM, IN_CALM = 1.5, 3.5


def campaign(cluster, term, candidates=(FIRST,), silent=()):
    """Let the candidates ask all others for their votes. Those that are not silent refuse."""
    nodes, monitor = cluster.world.machines.nodes, cluster.monitor
    for name in NAMES:
        monitor.saved(nodes[name], term, name if name in candidates else None)
    for candidate in candidates:
        for voter in (name for name in NAMES if name != candidate):
            common = {"leader": "FFFF", "term": term}
            request = RequestVote(src=candidate, dst=voter, last_log_index=0, last_log_term=0, **common)
            monitor.sent(nodes[candidate], request)
            if voter not in silent:
                monitor.sent(nodes[voter], VoteReply(src=voter, dst=candidate, granted=False, **common))


def without_leader(terms, *events, at=IN_CALM, settings=RETRYING, **options):
    cluster = Cluster(*events, settings=settings)
    for term in terms:
        cluster.at(at, partial(campaign, cluster, term, **options))
    return cluster


@pytest.mark.parametrize(
    ("terms", "options", "bound_s"),
    [
        pytest.param((1, 2), {}, 1.0, id="all reply to one candidate"),
        pytest.param((1, 2), {"silent": (THIRD,)}, 2.0, id="a voter is silent"),
        pytest.param((1, 2), {"candidates": (FIRST, SECOND)}, 2.0, id="the vote is split"),
        pytest.param((1,), {"candidates": (FIRST, SECOND), "silent": (THIRD,)}, 1.5, id="both in one term"),
        pytest.param((5000,), {"silent": (THIRD,)}, 1.5, id="the term jumps"),
        pytest.param((1, 2), {"silent": (THIRD,), "at": BEFORE_CALM}, 1.0, id="before the last request"),
    ],
)
def test_only_terms_with_a_silent_voter_or_a_split_vote_extend_the_deadline(terms, options, bound_s) -> None:
    assert lacking(without_leader(terms, **options), lambda: None, bound_s=bound_s) == "no replica leads"


def test_voter_whose_reply_cannot_arrive_counts_as_silent() -> None:
    cluster = without_leader((1,), CutLink(time=0.1, a=THIRD, b=FIRST, both=False))
    assert lacking(cluster, lambda: None, bound_s=1.5) == "no replica leads"


def test_at_most_eight_terms_extend_the_deadline_and_the_longest_time_includes_them() -> None:
    settings = replace(RETRYING, campaign_tries=3)
    cluster = without_leader(range(1, 21), settings=settings, silent=(THIRD,))
    assert lacking(cluster, lambda: None, bound_s=1 + 8 * 0.3) == "no replica leads"
    assert longest_s(cluster.world.run.config, settings) > 1 + 8 * 0.3 + 0.7
