"""Clients that send their writes again and again to a cluster in trouble: each write is applied once (Raft §8)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import pytest

from messages.ids import ClientId
from messages.wire import Outbound
from tests.actors.consensus.retriers import Retrier
from tests.actors.consensus.test_cluster import CALM_S_MAX, Story
from tests.sizes import sized

REMEMBERED: Final = 15
"""So long writes are remembered here, in indexes: some are refused for it."""


@pytest.fixture(autouse=True, scope="module")
def _remembered_shortly() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("actors.key_values.REMEMBERED", REMEMBERED)
        patch.setattr("actors.consensus.requests.REMEMBERED", REMEMBERED)
        yield


class RetryStory(Story):
    """The same troubles, with clients of both kinds: those that ask once, and those that do not let go."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        names = [ClientId(f"{0x200 + number:04X}") for number in range(4)]
        self.retriers: Final = {name: Retrier(self.cluster, name) for name in names}
        self._to_crowd: Final = self.cluster.to_client
        self.cluster.to_client = self._answer

    def _answer(self, answer: Outbound) -> None:
        retrier = self.retriers.get(ClientId(answer.dst))
        if retrier is None:
            self._to_crowd(answer)
        else:
            retrier.answered(answer)

    def calm(self) -> None:
        """Nobody asks for anything new, and all get what they have asked for."""
        for retrier in self.retriers.values():
            retrier.has_gone_home = True
        super().calm()
        end = self.cluster.now + CALM_S_MAX
        while self.cluster.now < end and any(retrier.waiting for retrier in self.retriers.values()):
            self.cluster.run(0.1)
        super().calm()


COUNTS: Final[dict[int, tuple[int, int, int]]] = {}
"""Of each story that was told: how many writes were repeated, were answered, and were refused."""


def played(seed: int) -> RetryStory:
    story = RetryStory(seed)
    story.trouble()
    story.calm()
    retriers = story.retriers.values()
    COUNTS[seed] = (
        sum(retrier.repeated for retrier in retriers),
        sum(retrier.known for retrier in retriers),
        sum(retrier.refused for retrier in retriers),
    )
    return story


@pytest.mark.parametrize("seed", range(100, 100 + sized(10)))
def test_a_write_that_is_sent_again_and_again_is_applied_once(seed: int) -> None:
    """No read ever goes back, and all replicas come to the map that comes of each write's first entry alone."""
    story = played(seed)
    assert [retrier.waiting for retrier in story.retriers.values()] == [None] * 4
    story.cluster.run(1.0)
    assert story.referee.all_agree()
    living = [node for node in story.cluster.nodes.values() if not node.is_dead]
    assert all(story.referee.has_applied_all(node.state_machine) for node in living)


@pytest.mark.sweep
def test_the_stories_are_full_of_repetitions_and_some_are_refused() -> None:
    """A test in which nothing is repeated could not fail."""
    for seed in range(100, 105):
        if seed not in COUNTS:
            played(seed)
    repeated, known, refused = (sum(COUNTS[seed][what] for seed in range(100, 105)) for what in range(3))
    assert repeated >= 100
    assert known >= 100
    assert refused >= 5
