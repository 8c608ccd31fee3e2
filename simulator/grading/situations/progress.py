"""Situations in which a majority is connected and must keep serving."""

from contextlib import suppress
from typing import Final

from simulator.grading.director import Director, listed
from simulator.grading.history import Request
from simulator.grading.outcomes import FailureError, NotReachedError
from simulator.grading.proof import Proof
from simulator.grading.situations.random_history import without_faults
from simulator.scenarios.ids import NodeId

_LOSS_RATE: Final = 0.25
_MISSED_PUTS: Final = 12
_LONE_PUTS: Final = 4
_LONE_ATTEMPTS: Final = 5
_NO_FAULT: Final = "No message was lost, and no new leader appeared meanwhile."
_OFF_BY_ONE: Final = (
    "An entry is applied late or never. Look for an index that is off by one: in the entries that are sent, in "
    "matchIndex, in the search for a new commitIndex, or in the loop from lastApplied up to and including commitIndex."
)


async def no_faults(director: Director, _: NodeId) -> Proof:
    """Send random requests; then find the leader, write and overwrite keys, and read them back."""
    run = director.run
    await without_faults(director)
    await director.start()
    keys = [(await director.retry(run.names, "put")).key for _ in range(3)]
    for key in keys:
        await director.retry(run.names, "put", key)
    await director.heartbeats(2)
    leader = await director.read(run.names, keys)
    for _attempt in range(_LONE_ATTEMPTS - 1):
        with suppress(NotReachedError):
            return await _put_alone(director, leader)
        leader = await director.commit(run.names)
    return await _put_alone(director, leader)


async def _put_alone(director: Director, leader: NodeId) -> Proof:
    """Check that puts are answered without later requests, which retries would supply unnoticed."""
    run, terms = director.run, len(director.run.cluster.leader_terms)
    unanswered: list[Request] = []
    answered: list[Request] = []

    def has_new_leader() -> bool:
        return len(run.cluster.leader_terms) > terms

    for _ in range(_LONE_PUTS):
        put = director.put(leader)
        await run.until(
            lambda: put.reply or has_new_leader(),  # noqa: B023  # it is not called after this wait
            director.commit_s,
            f"{leader} to reply to a put that no other request follows",
        )
        if has_new_leader():
            raise NotReachedError("the leader kept changing while single puts waited for their replies")
        if late := [each for each in unanswered if each.is_ok and each.replied_at > put.sent_at]:
            text = f"{leader} acknowledged a put only when the next one arrived, {director.commit_s:.0f} s later"
            raise FailureError("no progress", text, late[0].key, facts=[_NO_FAULT], advice=_OFF_BY_ONE)
        if put.reply is None and unanswered:
            text = f"{leader} stayed the leader, but left two puts without a reply for {director.commit_s:.0f} s"
            raise FailureError("no progress", text, put.key, facts=[_NO_FAULT], advice=_OFF_BY_ONE)
        if put.reply is not None and not put.is_ok:
            raise NotReachedError("the leader kept refusing single puts")
        (answered if put.is_ok else unanswered).append(put)
    return Proof(f"{leader} acknowledged puts that no other request followed", answered)


async def killed_leaders(director: Director, leader: NodeId) -> Proof:
    """Kill leaders until a bare majority is left."""
    run = director.run
    keys, proof = [], None
    while len(run.cluster.living()) > len(run.names) // 2 + 1:
        keys.append((await director.write(leader)).key)
        await director.await_replication(leader, director.others(leader))
        run.kill(leader)
        run.narrate(f"killed {leader}, the leader")
        proof = await director.read_back(run.cluster.living(), keys)
        leader = await director.commit(run.cluster.living())
    if proof is None:
        raise NotReachedError("no replica was left to kill")
    return proof


async def lagging_followers(director: Director, leader: NodeId) -> Proof:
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
    return await director.read_back([successor, *lagging], [keys[0], keys[-1]])


async def far_behind(director: Director, leader: NodeId) -> Proof:
    """Let a follower miss more entries than fit in one AppendEntries, and read from it when it has caught up."""
    lagging, helper, *_ = director.others(leader)
    director.replay(await director.copy_heartbeats(leader, [lagging]))  # so that it does not campaign
    director.connect(director.others(lagging))
    director.run.narrate(f"{lagging} misses many puts")
    keys = await director.write_many(leader, director.long_log)
    director.stop_replay([lagging])
    await director.catch_up(leader, lagging, helper)
    return await director.read_at(lagging, [leader, helper], [keys[0], keys[-1]])


async def lost_messages(director: Director, leader: NodeId) -> Proof:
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
    put = director.put(leader)
    await director.heartbeats(0.5)
    await director.heal()
    if director.leaderships(put.sent_at):
        raise NotReachedError("a new leader was elected before the old one had to send a lost entry again")
    return await director.read_back(run.names, [each.key for each in puts if each.is_ok])
