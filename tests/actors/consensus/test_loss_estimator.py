"""How much of what a leader sends comes back, and what it takes for a majority to answer at once."""

import random

import pytest

from actors.consensus.loss_estimator import FanOut, LossEstimator
from messages.ids import Instant, NodeId

PEERS = [NodeId(name) for name in "BCDE"]
ROUND_TRIP_S = 0.002
PAUSE_S = 0.06


class Network:
    """Loses a share of all messages, both ways, after so many puts that nobody would notice."""

    def __init__(self, loss, gone=()):
        self.reach = LossEstimator()
        self.loss = loss
        self.gone = gone
        self.now = 0.0
        self.rng = random.Random(1)

    def carry(self, puts, copies=1):
        for _ in range(puts):
            self.now += PAUSE_S
            for peer in PEERS:
                self.reach.sent(peer, Instant(self.now), copies)
                for _ in range(copies):
                    if peer not in self.gone and self.rng.random() < (1 - self.loss) ** 2:
                        self.reach.answered(peer, Instant(self.now), Instant(self.now + ROUND_TRIP_S))
        return self.reach


def test_while_nothing_is_lost_as_many_are_asked_as_a_majority_needs():
    reach = Network(loss=0.0).carry(puts=100)
    assert not reach.is_lossy
    assert reach.effort(2, 4) == FanOut(followers=2, copies=1)


def test_who_is_gone_says_nothing_of_the_network():
    assert not Network(loss=0.0, gone=PEERS[:2]).carry(puts=100).is_lossy


@pytest.mark.parametrize(
    ("loss", "followers", "effort"),
    [
        (0.02, 4, FanOut(2, 1)),
        (0.15, 4, FanOut(3, 1)),
        (0.22, 4, FanOut(4, 1)),
        (0.15, 2, FanOut(2, 2)),
        (0.3, 3, FanOut(3, 2)),
        (0.6, 3, FanOut(3, 3)),
    ],
)
@pytest.mark.parametrize("copies", [1, 2])
def test_the_more_is_lost_the_more_are_asked_and_then_in_copies(loss, followers, effort, copies):
    """What several copies bring counts for each of them, so that the estimate stays what it is."""
    assert Network(loss).carry(puts=300, copies=copies).effort(2, followers) == effort


def test_it_is_thrifty_again_soon_after_the_last_loss():
    network = Network(loss=0.3)
    assert network.carry(puts=50).is_lossy
    network.loss = 0.0
    assert not network.carry(puts=100).is_lossy


def test_an_answer_that_is_only_late_was_not_lost():
    reach, before = LossEstimator(), Instant(0.0)
    for number in range(1, 100):
        now = Instant(number * PAUSE_S)
        reach.sent(PEERS[0], now, 1)
        reach.answered(PEERS[0], before, Instant(now + 0.01))
        before = now
    assert not reach.is_lossy


def test_where_followers_are_too_few_those_that_are_there_get_all_that_is_allowed():
    assert Network(loss=0.3).carry(puts=100).effort(2, 1) == FanOut(2, 3)
