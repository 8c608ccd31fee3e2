"""Frames that overflow the stack of a JSON decoder, which a node must reject. A datagram is too short for that."""

from random import Random
from typing import Final

from messages.ids import NodeId
from simulator.virtual.world.world import World

_DEPTH: Final = 2_000_000
"""Levels of nesting. Each takes at least 16 bytes of a stack, which has at most 16 MB by default."""


def send_nested_frames(world: World, count: int, rng: Random) -> None:
    """Schedule `count` such frames, each for a random node at a random time."""

    def send(name: NodeId) -> None:
        if (node := world.machines.living.get(name)) is not None:
            node.arrive(b'{"entries":' + b"[" * _DEPTH)
            world.disturbances.counts["nested frames"] += 1

    config, names = world.run.config, tuple(world.run.cluster.replicas)
    for _ in range(count):
        world.at(config.start_wait + rng.uniform(0, config.lifetime), send, NodeId(rng.choice(names)))
