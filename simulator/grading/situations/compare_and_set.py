"""Situations for Maelstrom's `cas` request, which the simulator protocol lacks."""

from simulator.grading.director import Director
from simulator.grading.history import Request
from simulator.grading.outcomes import NotReachedError
from simulator.grading.proof import Proof
from simulator.scenarios.ids import NodeId


async def concurrent_swaps(director: Director, leader: NodeId) -> Proof:
    """Two concurrent requests expect the same value, and a third expects it of a key that does not exist."""
    run = director.run
    put = await director.write(leader)
    run.narrate(f"{leader}, the leader, gets three cas requests at once")
    swaps = [run.request(leader, "put", key, put.value) for key in (put.key, put.key, run.history.new_key())]
    if not await run.until(lambda: all(map(_is_decided, swaps)), director.commit_s):
        raise NotReachedError("a leader answered a cas with neither 'cas_ok' nor the error 20 or 22")
    absent = swaps[-1]
    await director.read(run.names, [put.key, absent.key])
    successor, *voters, _ = director.others(leader)
    await director.await_replication(leader, director.others(leader))
    return await director.read_at(successor, voters, [put.key, absent.key])


def _is_decided(swap: Request) -> bool:
    return swap.is_ok or swap.is_rejected
