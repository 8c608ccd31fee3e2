"""Situations in which a majority is connected and must keep serving."""

from __future__ import annotations

from typing import Final

from simulator.grading.director import Director, listed
from simulator.grading.outcomes import NotReachedError
from simulator.scenarios.ids import NodeId

_LOSS_RATE: Final = 0.25
_MISSED_PUTS: Final = 12


async def no_faults(director: Director, _: NodeId) -> None:
    """Write and overwrite keys, and read them back. Any replica may lead, and requests are retried."""
    run = director.run
    run.narrate("no fault is injected")
    keys = [(await director.retry(run.names, "put")).key for _ in range(3)]
    for key in keys:
        await director.retry(run.names, "put", key)
    await director.heartbeats(2)
    await director.read(run.names, keys)


async def killed_leaders(director: Director, leader: NodeId) -> None:
    """Kill leaders until a bare majority is left."""
    run = director.run
    keys = []
    while len(run.cluster.living()) > len(run.names) // 2 + 1:
        keys.append((await director.write(leader)).key)
        await director.await_replication(leader, director.others(leader))
        run.kill(leader)
        run.narrate(f"killed {leader}, the leader")
        leader = await director.read(run.cluster.living(), keys)
    if not keys:
        raise NotReachedError("no replica was left to kill")


async def lagging_followers(director: Director, leader: NodeId) -> None:
    """Let two followers miss entries, and then make them the rest of a new leader's majority."""
    run = director.run
    successor, helper, *lagging = director.others(leader)
    director.connect([leader, successor, helper])
    run.freeze(lagging)
    run.narrate(f"{listed(lagging)} are cut off and miss {_MISSED_PUTS} puts")
    keys = [(await director.write(leader)).key for _ in range(_MISSED_PUTS)]
    await director.await_replication(leader, [successor, helper])
    await director.elect(successor, lagging)
    director.admit([successor, *lagging])
    await director.read([successor, *lagging], [keys[0], keys[-1]])


async def lost_messages(director: Director, leader: NodeId) -> None:
    """Lose random messages during some puts, then all messages during another, and then none."""
    run = director.run
    run.narrate(f"{_LOSS_RATE:.0%} of the messages between replicas are lost")
    director.override(lambda _: run.rng.random() < _LOSS_RATE, "drop")
    puts = []
    for _ in range(_MISSED_PUTS):
        puts.append(director.put(leader))
        await director.acknowledged(puts[-1], director.heartbeat_s)
    director.connect()
    run.narrate("all messages are lost for a moment")
    director.put(leader)
    await director.heartbeats(0.5)
    await director.heal()
    await director.read(run.names, [each.key for each in puts if each.is_ok])
