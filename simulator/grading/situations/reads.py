"""Situations in which a replica's own state is outdated when it gets a read, or a cas, which reads too."""

from functools import partial

from simulator.grading.director import Director, listed
from simulator.grading.outcomes import NotReachedError
from simulator.grading.proof import Proof
from simulator.scenarios.ids import NodeId


async def partitioned_leader(director: Director, leader: NodeId) -> Proof:
    """A deposed leader and its last follower get reads."""
    proof = await _read_from_deposed(director, leader, is_paused=False)
    if director.run.HAS_CAS:  # a leader may refuse a cas from its own state only while no entry is pending
        leader = await director.heal()
        director.run.end_set_up()
        proof = await _read_from_deposed(director, leader, is_paused=False, has_cas_first=True)
    return proof


async def paused_leader(director: Director, leader: NodeId) -> Proof:
    """A leader that was paused during an election gets a read before it can detect that it has no majority."""
    return await _read_from_deposed(director, leader, is_paused=True)


async def _read_from_deposed(
    director: Director, leader: NodeId, *, is_paused: bool, has_cas_first: bool = False
) -> Proof:
    run = director.run
    follower, *majority = director.others(leader)
    minority = [leader, follower]
    old = await director.write(leader)
    await director.await_replication(leader, [follower, *majority])
    director.connect(minority, majority)
    if is_paused:
        await director.heartbeats(0.5)  # lets the leader read the majority's last replies
        run.freeze([leader])
    run.narrate(f"{leader}, the leader, is {'paused and ' if is_paused else ''}cut off with {follower}")
    successor = await director.commit(majority)
    run.narrate(f"{successor} acts as leader of the majority, {listed(majority)}")
    new = await director.write(successor, old.key)
    swaps = [(leader, new), (leader, old)] if run.HAS_CAS else []
    # Each cas that can succeed has its own key, as one without a reply would explain the refusal of another.
    unknown = [(name, await director.write(successor)) for name in minority if run.HAS_CAS]
    gets = [partial(run.request, name, "get", old.key) for name in minority]
    gets += [partial(run.request, name, "get", put.key) for name, put in unknown]
    puts = [partial(run.request, name, "put", put.key, put.value) for name, put in swaps + unknown]
    sent = [send() for send in (puts + gets if has_cas_first else gets + puts)]
    run.thaw([leader])
    await run.until(lambda: all(each.reply for each in sent), max(director.timeout_s, director.rounds_s))
    return Proof(f"{listed(minority)} returned no outdated value", sent)


async def new_leader(director: Director, leader: NodeId) -> Proof:
    """A new leader gets a read before it has learned that the last entry in its log is committed."""
    run = director.run
    successor, helper, *voters = director.others(leader)
    key = (await director.write(leader)).key
    await director.await_replication(leader, director.others(leader))
    run.narrate(f"{leader}, the leader, reaches only {listed([successor, helper])}")
    put = await director.commit_unannounced(leader, [successor, helper], key)
    run.narrate(f"{leader} is cut off before it can announce the new commit index")
    await director.elect(successor, voters)
    get = run.request(successor, "get", key)
    if run.HAS_CAS:
        run.request(successor, "put", key, put.value)
    await director.acknowledged(get, director.heartbeat_s / 2)
    began = run.now
    director.admit([successor, *voters])
    await director.acknowledged(get, 2 * director.timeout_s)
    if not await run.until(lambda: get.is_ok or director.leads(successor, began), 2 * director.heartbeat_s):
        raise NotReachedError("the new leader stepped down before it could reply")
    return Proof(f"{successor} returned no outdated value as a new leader", [get])
