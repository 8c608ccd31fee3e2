"""The leader's estimate of message loss, and the fan-out with which a majority replies at once."""

import random

import pytest

from actors.consensus.policies.loss_estimator import FanOut, LossEstimator
from messages.ids import Instant, NodeId

PEERS = [NodeId(name) for name in "BCDE"]
ROUND_TRIP_S = 0.002
PAUSE_S = 0.06


class Network:
    """Loses a share of all messages in both directions, after a number of puts without loss."""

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


def test_replication_fan_out_without_message_loss_is_just_a_majority():
    reach = Network(loss=0.0).carry(puts=100)
    assert not reach.is_lossy
    assert reach.fan_out(2, 4) == FanOut(followers=2, copies=1)


def test_loss_estimator_does_not_count_crashed_followers_as_message_loss():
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
def test_higher_message_loss_raises_the_replication_fan_out_and_then_the_number_of_copies(
    loss, followers, effort, copies
):
    """Each copy counts in the estimate, so that sending copies does not distort it."""
    assert Network(loss).carry(puts=300, copies=copies).fan_out(2, followers) == effort


def test_replication_fan_out_returns_to_a_majority_soon_after_the_last_message_loss():
    network = Network(loss=0.3)
    assert network.carry(puts=50).is_lossy
    network.loss = 0.0
    assert not network.carry(puts=100).is_lossy


def test_loss_estimator_does_not_count_a_late_reply_as_message_loss():
    reach, before = LossEstimator(), Instant(0.0)
    for number in range(1, 100):
        now = Instant(number * PAUSE_S)
        reach.sent(PEERS[0], now, 1)
        reach.answered(PEERS[0], before, Instant(now + 0.01))
        before = now
    assert not reach.is_lossy


def test_leader_with_too_few_followers_under_message_loss_sends_each_the_maximum_number_of_copies():
    assert Network(loss=0.3).carry(puts=100).fan_out(2, 1) == FanOut(2, 3)
