"""Figure 8 of the Raft paper: an entry of an earlier term is stored on a majority, and then overwritten."""

from simulator.grading.director import Director, listed
from simulator.grading.outcomes import NotReachedError
from simulator.grading.proof import Proof
from simulator.scenarios.ids import NodeId


async def one_old_entry(director: Director, leader: NodeId) -> Proof:
    """The old entry reaches a majority without any entry of the new term, unless a no-op travels with it."""
    return await _play(director, leader, 1)


async def many_old_entries(director: Director, leader: NodeId) -> Proof:
    """The old entries fill a whole AppendEntries, which separates them from the new term's no-op."""
    return await _play(director, leader, director.long_log)


async def _play(director: Director, s1: NodeId, count: int) -> Proof:
    """Play the figure's steps (a) to (d). The replicas are named as in the paper."""
    run = director.run
    s2, s3, s4, s5 = director.others(s1)
    key = (await director.write(s1)).key
    await director.await_replication(s1, [s2, s3, s4, s5])

    director.connect([s1, s2])
    run.freeze([s3, s4, s5])
    run.narrate(f"(a) {s1}, the leader, reaches only {s2}")
    put = director.put(s1, key)
    for _ in range(count - 1):
        await director.heartbeats(1 / count)
        director.put(s1)
    await director.heartbeats(1.5)
    await director.require_leader(s1, put)

    await director.elect(s5, [s3, s4])
    director.connect()
    run.narrate(f"(b) {s5} is cut off, and gets another put")
    other = director.put(s5)
    await director.heartbeats(1)
    await director.require_leader(s5, other)

    await director.elect(s1, [s2, s3])
    run.narrate(f"(c) {s1} reaches {s2}, and {s3} until it has sent it the old entry")
    director.admit([s1, s2], [s1, s3])
    began = run.now

    def has_arrived() -> bool:
        sent = run.latest[s1, s3]
        return sent.at >= began and sent.carries(put.value)

    # A leader may step back by one entry per heartbeat. A message that is not recognized has arrived by then, too.
    deadline = began + (count + 4) * director.heartbeat_s
    await run.until(lambda: has_arrived() or director.skips(s1, s2), deadline - run.now)
    if director.skips(s1, s2):  # it will campaign, and a put to prevent that would end the situation
        director.override(lambda message: message.src == s2, "drop")
    if not await run.until(has_arrived, deadline - run.now) and run.traffic.shows_values:
        raise NotReachedError("the re-elected leader did not send its old entry")
    director.override(lambda message: (message.src, message.dst) == (s1, s3), "drop")
    await director.heartbeats(1.5)
    if not director.leads(s1, began):
        raise NotReachedError("the re-elected leader stepped down")
    run.request(s1, "get", key)
    await director.heartbeats(1)

    run.narrate(f"(d) {s1} is cut off; {s5} is left to campaign among {listed([s3, s4])}")
    if await director.campaign(s5, [s3, s4], tries=4):
        director.admit([s5, s3, s4])
        leader = await director.read([s5, s3, s4], [key])
        # A replica that has applied the overwritten entry shows that only when it leads again.
        helper = s3 if leader != s3 else s4
        await director.catch_up(leader, s1, helper)
        return await director.read_at(s1, [leader, helper], [key])
    # The old entry came with a no-op of the new term, which protects it.
    return await director.read_at(s3, [s4, s5], [key])
