"""Situations in which a replica is killed and restarted, and must still have its term, its vote and its log."""

from collections.abc import Sequence
from typing import Final

from simulator.grading.director import Director, listed
from simulator.grading.outcomes import STEPS_DOWN_ALONE, NotReachedError, RuledOutError
from simulator.grading.proof import Proof
from simulator.grading.situations.elections import append_alone
from simulator.grading.situations.votes import late_rival
from simulator.scenarios.ids import NodeId

_CONFLICTING_PUTS: Final = 5


async def all_replicas(director: Director, leader: NodeId) -> Proof:
    """All replicas are killed as soon as a put is acknowledged."""
    keys = [(await director.write(leader)).key for _ in range(3)]
    await director.restart(director.run.names)
    return await director.read_back(director.run.names, keys)


async def follower_with_entry(director: Director, leader: NodeId) -> Proof:
    """A follower is restarted with an entry that it does not know to be committed."""
    *followers, third, fourth = director.others(leader)
    return await _restart_only_holder(director, leader, followers, followers[0], [third, fourth])


async def leader_with_entry(director: Director, leader: NodeId) -> Proof:
    """A leader is restarted after it has counted itself for a majority."""
    *followers, third, fourth = director.others(leader)
    return await _restart_only_holder(director, leader, followers, leader, [third, fourth])


async def replaced_entries(director: Director, deposed: NodeId) -> Proof:
    """A follower is restarted after it has replaced conflicting entries."""
    successor, helper, *lacking = director.others(deposed)
    await append_alone(director, deposed, _CONFLICTING_PUTS)
    await director.elect(successor, [helper, lacking[0]])
    director.admit([successor, helper])
    await director.catch_up(successor, deposed, helper)
    return await _restart_only_holder(director, successor, [deposed, helper], deposed, lacking)


async def _restart_only_holder(
    director: Director, leader: NodeId, followers: Sequence[NodeId], holder: NodeId, lacking: Sequence[NodeId]
) -> Proof:
    """Commit a put, and read it from a majority in which only the restarted `holder` has stored it."""
    run, group = director.run, [holder, *lacking]
    run.freeze(lacking)
    run.narrate(f"{leader}, the leader, reaches only {listed(followers)}")
    put = await director.commit_unannounced(leader, followers)
    await director.restart([holder])
    director.connect(group)
    run.freeze(director.others(*group))
    run.narrate(f"{listed(group)} are connected; of these, only {holder} got the entry")
    return await director.read_back(group, [put.key])


async def voters_before_rival(director: Director, leader: NodeId) -> Proof:
    """Voters are restarted between the vote requests of two candidates of one term."""
    return await late_rival(director, leader, do_voters_lag=True, meanwhile=director.restart)


async def voters_before_old_leader(director: Director, leader: NodeId) -> Proof:
    """Voters are restarted before they get an entry of the new term, and then hear the old leader."""
    run = director.run
    successor, *voters, _ = director.others(leader)
    await director.elect(successor, voters)
    director.connect()
    await director.restart(voters)
    director.connect([leader, *voters])
    director.override(lambda message: message.src == leader and not director.is_from_leader(message), "drop")
    run.narrate(f"{listed(voters)} are connected to {leader}, the leader of the earlier term")
    put = director.put(leader)
    if await director.acknowledged(put, 3 * director.heartbeat_s):
        director.connect([successor, *voters])
        run.narrate(f"{listed(voters)} are connected to {successor} again")
        await director.read([successor, *voters], [put.key])
        raise NotReachedError("the leader of an earlier term acknowledged a put, but no wrong reply followed")
    sent = [each for each in run.latest_of_kind.values() if each.src == leader and each.at >= put.sent_at]
    if not (led := list(filter(director.is_from_leader, sent))):
        raise RuledOutError(STEPS_DOWN_ALONE)
    return Proof(f"{listed(voters)} did not let {leader} commit a put in its earlier term", led)


async def follower_before_old_leader(director: Director, leader: NodeId) -> Proof:
    """A follower that learned the term from AppendEntries is restarted, and gets messages of the earlier term."""
    run = director.run
    successor, helper, other, follower = director.others(leader)
    director.replay(await director.copy_heartbeats(leader, [follower]))  # so that it does not campaign
    await append_alone(director, leader, _CONFLICTING_PUTS)
    if not (old := run.take([leader], [follower])):
        raise NotReachedError("the leader sent nothing to its followers")
    await director.elect(successor, [helper, other], awake=[follower])
    put = await director.commit_unannounced(successor, [helper, follower])
    director.stop_replay([follower])
    await director.restart([follower])
    run.narrate(f"{follower} gets the messages that {leader} sent in the earlier term")
    run.release(old)
    await director.heartbeats(1)
    group = [follower, other, leader]
    director.connect(group)
    run.narrate(f"{listed(group)} are connected; of these, only {follower} got the entry")
    return await director.read_back(group, [put.key])
