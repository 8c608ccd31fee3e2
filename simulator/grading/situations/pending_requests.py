"""Situations in which a leader is deposed, or cannot commit, while requests wait for their replies."""

from typing import Final

from simulator.grading.director import Director
from simulator.grading.history import Request
from simulator.grading.outcomes import NotReachedError
from simulator.grading.proof import Proof
from simulator.scenarios.ids import NodeId

_PENDING: Final = 4
"""Requests of each kind; more than the entries by which a no-op and retries shift the new leader's indexes."""
_DELAY_S: Final = 6.0
"""Seconds for which a commit is delayed; longer than the usual timeouts of a request."""


async def surviving_entries(director: Director, leader: NodeId) -> Proof:
    """The next leader commits the entries of pending requests, one of which a follower may have forwarded."""
    run = director.run
    successor, *voters, follower = director.others(leader)
    first = await director.write(leader)
    await director.await_replication(leader, director.others(leader))
    director.connect([leader, follower], [leader, successor])
    director.override(lambda message: message.src == successor, "drop")
    director.override(lambda message: message.dst == successor, "copy")
    run.held.clear()
    run.narrate(f"{leader}, the leader, reaches {follower} and {successor}, but the replies of {successor} are lost")
    forwarded = director.put(follower)
    await director.heartbeats(0.25)
    pending = [forwarded, run.request(leader, "put", first.key, first.value), director.put(leader)]
    try:
        await director.await_sent(pending[-1], [successor], 4 * director.heartbeat_s)
    except NotReachedError:
        # A leader with one AppendEntries in flight per follower sends only the first of the entries.
        if not any(message.carries(each.value) for message in run.held for each in pending):
            raise
    await director.elect(successor, voters)
    director.admit([successor, leader], [successor, follower])
    run.narrate(f"{leader} and {follower} are connected to {successor}, but not to each other")
    await run.until(lambda: all(each.reply for each in pending), 2 * director.heartbeat_s)
    director.connect(run.names)
    proof = await director.read_back(run.names, [each.key for each in pending])
    await run.until(lambda: all(each.reply for each in pending), director.timeout_s)
    return proof


async def overwritten_entry_returns(director: Director, leader: NodeId) -> Proof:
    """A pending put's entry is overwritten on the deposed leader, and then committed from a follower's copy."""
    run = director.run
    follower, successor, *voters = director.others(leader)
    director.connect([leader, follower])
    run.narrate(f"{leader}, the leader, reaches only {follower}")
    put = director.put(leader)
    await director.await_sent(put, [follower], 2 * director.heartbeat_s)
    await director.heartbeats(0.25)
    await director.elect(successor, voters)
    director.admit([successor, leader])
    run.narrate(f"{successor} reaches only {leader}, and gets a put that it cannot commit")
    await director.await_sent(director.put(successor), [leader], 4 * director.heartbeat_s)
    await director.acknowledged(put, director.rounds_s)
    run.narrate(f"{follower} has been cut off since it was sent the first entry")
    return await director.read_at(follower, voters, [put.key])


async def delayed_commit(director: Director, leader: NodeId) -> Proof:
    """A leader commits the entries of pending requests only after it, or a forwarding follower, may have timed out."""
    run = director.run
    first = await director.write(leader)
    follower = director.others(leader)[0]
    director.override(lambda message: message.dst == leader and message.src != follower, "drop")
    run.narrate(f"{leader}, the leader, reaches all followers, but hears only {follower}")
    forwarded = director.put(follower)
    pending = [forwarded, run.request(leader, "put", first.key, first.value), director.put(leader)]
    await director.require_leader(leader, pending[-1])
    await run.until(lambda: all(each.reply for each in pending), _DELAY_S)
    director.connect(run.names)
    run.narrate(f"{leader} hears all followers again")
    return await director.read_back(run.names, [each.key for each in pending])


async def replaced_reads(director: Director, leader: NodeId) -> Proof:
    """A deposed leader applies gets and cas requests of another key at the indexes of its pending ones."""
    run = director.run
    successor, helper, other, _ = director.others(leader)
    mine, theirs = await director.write(leader), await director.write(leader)
    await director.await_replication(leader, director.others(leader))
    director.connect()
    run.narrate(f"{leader}, the leader, is cut off and gets requests that it cannot commit")
    pending = _read_and_swap(director, leader, mine)
    await director.heartbeats(1.5)
    await director.require_leader(leader, pending[-1])
    await director.elect(successor, [helper, other])
    director.admit([successor, helper, other])
    await director.write(successor)
    run.narrate(f"{successor} gets requests for another key")
    others = _read_and_swap(director, successor, theirs)
    if not await run.until(lambda: all(each.reply for each in others), director.commit_s):
        raise NotReachedError("a new leader did not reply in time")
    await director.catch_up(successor, leader, helper)
    return await director.read_back([successor, helper, leader], [mine.key])


def _read_and_swap(director: Director, replica: NodeId, put: Request) -> list[Request]:
    """Send gets of a put's key, and then cas requests that each expect the value of the one before."""
    run = director.run
    sent = [run.request(replica, "get", put.key) for _ in range(_PENDING)]
    for _ in range(_PENDING * run.HAS_CAS):
        put = run.request(replica, "put", put.key, put.value)
        sent.append(put)
    return sent
