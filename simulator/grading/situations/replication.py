"""Situations in which an entry must not be acknowledged, applied or lost."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from simulator.grading.director import Director, listed
from simulator.grading.history import Request
from simulator.grading.outcomes import NotReachedError
from simulator.grading.situations.elections import COPIES, append_alone
from simulator.scenarios.ids import NodeId

_CONFLICTING_PUTS: Final = 5
_OUTDATED_PUTS: Final = 8
"""More than the entries that two new leaders append, so that old acknowledgements cover the next index."""
_HEARTBEAT_SLACK_BYTES: Final = 8
"""Bytes by which heartbeats may differ; an entry, even an empty one, adds more."""


async def isolated_leader(director: Director, leader: NodeId) -> None:
    """A leader that reaches no follower gets a put."""
    director.connect()
    director.run.narrate(f"{leader}, the leader, is cut off")
    put = director.put(leader)
    await director.acknowledged(put, 2 * director.heartbeat_s)
    await _replace(director, [leader], [put])


async def replaced_entry(director: Director, leader: NodeId) -> None:
    """A deposed leader commits other entries at the indexes of its pending puts."""
    puts = await append_alone(director, leader, _CONFLICTING_PUTS)
    successor, helper, _ = await _replace(director, [leader], puts)
    await director.catch_up(successor, leader, helper)
    await director.read([successor, helper, leader], _acknowledged_keys(puts))


async def one_follower(director: Director, leader: NodeId) -> None:
    """A leader replicates a put to one follower of four, which acknowledges it once."""
    run = director.run
    follower = director.others(leader)[0]
    director.connect([leader, follower])
    run.narrate(f"{leader}, the leader, reaches only {follower}")
    put = director.put(leader)
    await run.until(lambda: run.latest[leader, follower].carries(put.value), 2 * director.heartbeat_s)
    director.override(lambda message: message.src == leader, "drop")
    await director.acknowledged(put, 2 * director.heartbeat_s)
    await _replace(director, [leader, follower], [put])


async def duplicated_acknowledgements(director: Director, leader: NodeId) -> None:
    """A leader replicates a put to one follower of four, whose replies are duplicated."""
    run = director.run
    follower = director.others(leader)[0]
    director.connect([leader, follower])
    director.override(lambda message: message.src == follower, "hold")
    run.narrate(f"{leader}, the leader, reaches only {follower}, whose replies arrive {COPIES} times each")
    put, deadline, replies = director.put(leader), run.now + 3 * director.heartbeat_s, 0
    while run.now < deadline and await run.until(lambda: run.held, deadline - run.now):
        replies += 1
        run.release(run.take([follower], [leader]) * COPIES)
    if not replies:
        raise NotReachedError("the follower did not reply to the leader")
    await _replace(director, [leader, follower], [put])


async def delayed_acknowledgements(director: Director, leader: NodeId) -> None:
    """Acknowledgements of overwritten entries reach a leader that has been elected again."""
    run = director.run
    follower, successor, helper, other = director.others(leader)
    director.connect([leader, follower])
    director.override(lambda message: message.src == follower, "copy")
    for _ in range(_OUTDATED_PUTS):
        director.put(leader)
    await director.heartbeats(2)
    old = run.take([follower], [leader])
    if not old:
        raise NotReachedError("the follower did not reply to the leader")
    run.narrate(f"{leader} replicates {_OUTDATED_PUTS} puts to {follower} alone; the network keeps the replies")
    await director.elect(successor, [helper, other])
    director.admit([successor, helper, other])
    await director.write(successor)
    await director.catch_up(successor, leader, helper)
    await director.elect(leader, [helper, other])
    director.admit([leader, helper, other])
    await director.await_replication(leader, [helper, other])
    director.connect([leader, helper])
    run.narrate(f"{leader} now reaches only {helper}")
    puts = [director.put(leader) for _ in range(_OUTDATED_PUTS)]
    await director.heartbeats(1.5)
    run.narrate(f"{leader} gets the replies that {follower} sent in the earlier term")
    run.release(old)
    await director.acknowledged(puts[0], 2 * director.heartbeat_s)
    await _replace(director, [leader, helper], puts)


async def _replace(director: Director, minority: Sequence[NodeId], puts: Sequence[Request]) -> list[NodeId]:
    """Let three other replicas elect a leader and read the acknowledged puts; return them, the leader first."""
    group = director.others(*minority)[:3]
    director.connect(group)
    director.run.freeze(director.others(*group))
    director.run.narrate(f"{listed(group)}, which never got the entry, elect a leader")
    leader = await director.read(group, _acknowledged_keys(puts))
    return sorted(group, key=lambda name: name != leader)


def _acknowledged_keys(puts: Sequence[Request]) -> list[str]:
    return [each.key for each in puts if each.is_ok]


async def conflict_at_term_start(director: Director, leader: NodeId) -> None:
    """A follower's conflicting entries are the first of their term, so a leader cannot step back too far."""
    deposed, *voters, _ = director.others(leader)
    await director.elect(deposed, voters)
    await _rejoin_with_conflict(director, deposed)


async def conflict_within_term(director: Director, leader: NodeId) -> None:
    """A leader that steps back by a whole term sends matching entries first, with a commit index beyond them."""
    await _commit_everywhere(director, leader, director.long_log)
    await _rejoin_with_conflict(director, leader)


async def _commit_everywhere(director: Director, leader: NodeId, count: int) -> None:
    """Commit `count` puts on all replicas, or as many as a slow leader commits in two election timeouts."""
    deadline = director.run.now + 2 * director.timeout_s
    for _ in range(count):
        if director.run.now < deadline:
            await director.write(leader)
    await director.await_replication(leader, director.others(leader))


async def _rejoin_with_conflict(director: Director, deposed: NodeId) -> None:
    """Let a deposed leader follow a leader whose first AppendEntries points at an entry of another term."""
    second, third, helper, _ = director.others(deposed)
    await append_alone(director, deposed, _CONFLICTING_PUTS)
    await director.elect(second, [third, helper])
    director.admit([second, third, helper])
    put = await director.write(second)
    await director.await_replication(second, [third, helper])
    # A second change of leader puts nextIndex beyond the start of the conflict.
    await director.read_at(third, [second, helper], [])
    director.run.narrate(f"{deposed} still has its uncommitted entries where {third} has committed ones")
    await director.catch_up(third, deposed, helper)
    await director.read_at(deposed, [third, helper], [put.key])


async def commit_index_ahead(director: Director, leader: NodeId) -> None:
    """A follower with uncommitted entries learns a higher commit index before it gets the entries that replace them."""
    run = director.run
    successor, helper, other, _ = director.others(leader)
    await _commit_everywhere(director, leader, 1)
    await append_alone(director, leader, _CONFLICTING_PUTS)
    await director.elect(successor, [helper, other])
    director.admit([successor, helper, other])
    put = await director.write(successor)
    await director.await_replication(successor, [helper, other])
    size = len(run.latest[successor, helper].payload) + _HEARTBEAT_SLACK_BYTES
    director.connect([successor, helper, other], [successor, leader])
    director.override(lambda message: message.dst == leader and len(message.payload) > size, "drop")
    run.narrate(f"{leader} gets the heartbeats of {successor}, with the new commit index, but no entries")
    began = run.now
    await director.heartbeats(2.5)
    if not director.leads(successor, began):
        raise NotReachedError("the new leader stepped down")
    await director.catch_up(successor, leader, helper)
    await director.read_at(leader, [successor, helper], [put.key])


async def delayed_append(director: Director, leader: NodeId) -> None:
    """Copies of earlier AppendEntries of the same term reach followers that have a later entry."""
    run = director.run
    *followers, third, _ = director.others(leader)
    director.override(lambda message: message.src == leader and message.dst in followers, "copy")
    await director.write(leader)
    await director.await_replication(leader, director.others(leader))
    old = run.take([leader], followers)
    run.narrate(f"{leader} reaches only {listed(followers)}; the network keeps copies of its earlier messages")
    put = await director.commit_unannounced(leader, followers)
    run.narrate(f"{leader} is cut off; {listed(followers)} get the earlier messages again")
    run.release(old)
    await director.heartbeats(1)
    await director.read_at(followers[0], [followers[1], third], [put.key])


async def deposed_leader(director: Director, leader: NodeId) -> None:
    """AppendEntries of a deposed leader reach followers of a later term."""
    run = director.run
    successor, *followers, third = director.others(leader)
    await append_alone(director, leader, _CONFLICTING_PUTS)
    old = run.take([leader], followers)
    if not old:
        raise NotReachedError("the leader sent nothing to its followers")
    await director.elect(successor, followers)
    put = await director.commit_unannounced(successor, followers)
    run.narrate(f"{successor} is cut off; {listed(followers)} get the messages that {leader} sent in the earlier term")
    run.release(old)
    await director.heartbeats(1)
    await director.read_at(followers[0], [followers[1], third], [put.key])
