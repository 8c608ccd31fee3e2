"""A disk transaction takes virtual time, during which it is not durable and its actor is blocked."""

from typing import Final

import pytest
from msgspec.structs import replace

from messages.ids import Term
from messages.log_store import Flush
from simulator.virtual.world.disk_storage import DiskStorage
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World
from tests.simulator.virtual.stage import FIRST, actor, config, play
from tests.sizes import sized

LONGEST_S: Final = 0.02


class WritingActor:
    """An actor that records its messages and their times; it writes each number, and syncs on a message to itself."""

    def __init__(self, name: str) -> None:
        self._name: Final = name
        self.took: Final[list[tuple[object, float]]] = []
        self.durable: Final[list[Term]] = []

    def build(self, node: Node) -> None:
        """Build the actor on the first node and send it three messages; the other nodes are idle."""
        disk = node.disk
        assert disk is not None
        storage = node.storage = DiskStorage(disk)
        if node.name != FIRST:
            return

        def take(message: object) -> None:
            self.durable.append(disk.term)
            self.took.append((message, node.world.now))
            if isinstance(message, int):
                storage.save_hard_state(Term(message), None)
                me.tell(Flush(moves_on=False))
            elif storage.needs_sync():
                storage.sync()

        me = actor(node, self._name, take)
        for number in (1, 2, 3):
            me.tell(number)

    def play(self, seed: int) -> World:
        """Run it on durable nodes."""
        return play(self.build, replace(config(), durable=True), seed=seed)


@pytest.mark.parametrize("seed", range(sized(5)))
def test_simulated_log_store_handles_no_message_while_its_sync_is_in_progress(seed: int) -> None:
    writer = WritingActor("log_store")
    writer.play(seed)
    messages, times = zip(*writer.took, strict=True)
    assert messages == (1, 2, 3, *[Flush(moves_on=False)] * 3)
    assert times[0] == times[2], "to write takes no time"
    assert 0 < times[3] - times[2] <= LONGEST_S
    assert times[3] == times[5], "once it is durable, there is nothing to wait for"
    assert writer.durable == [0, 0, 0, 0, 3, 3]


def test_simulated_disk_latency_varies_with_the_seed() -> None:
    spans = []
    for seed in range(20):
        writer = WritingActor("log_store")
        writer.play(seed)
        spans.append(writer.took[3][1] - writer.took[2][1])
    assert min(spans) < LONGEST_S / 10
    assert max(spans) > LONGEST_S / 3


def test_only_the_log_store_waits_for_the_simulated_disk() -> None:
    writer = WritingActor("state_machine")
    writer.play(1)
    assert len({at for _, at in writer.took}) == 1
