"""Situations in which a replica must remember its vote or give up its leadership, or else a term has two leaders."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Literal

from simulator.grading.ballots import (
    collect_replies,
    learn_election,
    one_per_link,
    require_same_term,
    require_votes,
    vote_requests,
)
from simulator.grading.director import Director, listed
from simulator.grading.messages import Message
from simulator.grading.outcomes import IGNORES_OLD_TERMS, STEPS_DOWN_ALONE, NotReachedError, RuledOutError
from simulator.grading.proof import Proof
from simulator.grading.situations.elections import elected_among, expose_rivals, write_to_rivals
from simulator.scenarios.ids import NodeId


async def rivals_ask_each_other(director: Director, leader: NodeId) -> Proof:
    """Two candidates of one term get one vote each, and each other's vote request."""
    run = director.run
    leader, preferred = await _elect_without(director, await learn_election(director, leader))
    rivals = await director.await_candidates(leader, 2, preferred)
    voters = director.others(leader, *rivals)
    pairs = set(zip(rivals, voters, strict=True))
    requests = [each for each in await vote_requests(director, rivals, voters) if (each.src, each.dst) in pairs]
    await director.heartbeats(0.1)  # each request to the rival may have been the last of its round
    mutual = [run.latest[rivals[0], rivals[1]], run.latest[rivals[1], rivals[0]]]
    if any(each.kind != requests[0].kind for each in mutual):
        raise NotReachedError("a candidate did not ask its rival for a vote")
    require_same_term([*requests, *mutual])
    run.take(rivals, run.names)
    run.narrate(f"{listed(rivals)} campaign in the same term, and get each other's vote request")
    replies = await collect_replies(director, [*requests, *mutual])
    require_votes(replies, voters)
    run.narrate(" and ".join(f"{voter} replies to {rival}" for rival, voter in sorted(pairs)) + "; no other voter does")
    began = run.now
    run.release(replies)
    elected = await elected_among(director, rivals, began)
    if len(elected) == 1:
        director.forget_elections()  # with voters that only seemed sticky, the preferred rivals can be chosen again
        raise NotReachedError("one of two candidates got the other's vote, but no wrong reply followed")
    await expose_rivals(director, elected, voters)
    return Proof("neither candidate got the other's vote", replies)


async def _elect_without(director: Director, leader: NodeId) -> tuple[NodeId, list[NodeId]]:
    """Replace the leader; return the next one and two followers that did not vote, so that their votedFor is empty."""
    run, began, replicas = director.run, director.run.now, director.run.cluster.replicas
    before = leader, replicas[leader].term
    follower, *majority = director.others(leader)
    if director.avoids_deposed_leader:
        absent, voters = [follower, majority[0]], majority[1:]
        director.replay(await director.copy_heartbeats(leader, absent))
        director.connect()
        await run.until(lambda: director.last_sent(voters, voters) > began, director.campaign_s)
        majority = [leader, *voters]
        director.connect(majority)
    else:
        absent = [leader, follower]
        director.connect(absent, majority)
    successor = await director.commit(majority)
    elected = successor, replicas[successor].term
    director.stop_replay(absent)
    director.connect(run.names)
    director.override(lambda message: message.src in absent, "drop")
    await director.heartbeats(1.5)
    leader = await director.heal()
    await director.await_replication(leader, director.others(leader))
    if elected == before or elected != (leader, replicas[leader].term):
        director.avoids_deposed_leader = not director.avoids_deposed_leader
        raise NotReachedError("no election took place without two of the replicas")
    run.end_set_up()
    return leader, absent


async def accepted_append(director: Director, leader: NodeId) -> Proof:
    """Voters accept an AppendEntries of the leader that they elected, and are then asked by its rival."""
    return await late_rival(director, leader, do_voters_lag=False)


async def rejected_append(director: Director, leader: NodeId) -> Proof:
    """Voters reject the new leader's first AppendEntries, so that a no-op cannot make them refuse the rival."""
    return await late_rival(director, leader, do_voters_lag=True)


async def late_rival(
    director: Director,
    leader: NodeId,
    *,
    do_voters_lag: bool,
    meanwhile: Callable[[Sequence[NodeId]], Awaitable[None]] | None = None,
) -> Proof:
    """Let two voters elect a leader and hear it; after `meanwhile`, a rival asks them for a vote in the same term."""
    run = director.run
    leader = await learn_election(director, leader)
    has_pre_vote = len(director.election_kinds) > 1
    if director.is_sticky and not has_pre_vote:
        if not director.has_seen_sticky_voters:
            director.forget_elections()
            raise NotReachedError("the first follower to campaign was not elected")
        # Such a voter hears the leader and ignores the rival, or else it leaves the term by its own campaign.
        raise RuledOutError("voters elect no candidate while they hear a leader, and there is no pre-vote")
    first, rival, *voters = director.others(leader)
    if not has_pre_vote:
        director.replay(await director.copy_heartbeats(leader, [rival, *voters]))
    if do_voters_lag:
        director.connect([leader, first, rival])
        run.narrate(f"{listed(voters)} miss an entry")
        await director.write(leader)
        await director.await_replication(leader, [first, rival])
    repeats = "" if has_pre_vote else f"; the network repeats its last heartbeat to all followers but {first}"
    run.narrate(f"{leader}, the leader, is cut off{repeats}")
    director.connect(*([each, voter] for each in (first, rival) for voter in voters), route="hold")
    pre_votes = await _hold_pre_votes(director, first, rival, voters) if has_pre_vote else []
    await _await_campaign(director, first, voters)
    won, put_key = await _elect_first(director, first, voters)
    if meanwhile is not None:
        await meanwhile(voters)
    if has_pre_vote:
        director.stop_replay(voters)
        await run.sleep(1.2 * director.timeout_s)  # a voter may ignore requests while it remembers its leader
    director.stop_replay([rival])
    director.connect(*([rival, voter] for voter in voters), route="hold")
    await _await_campaign(director, rival, voters)
    if has_pre_vote:
        run.held.clear()
        run.release(pre_votes)
        director.override(lambda message: message.src == rival and message.kind != won.kind, "drop")
        if not await director.await_held([rival], voters, director.reply_s):
            raise RuledOutError("a candidate counts only the replies to its latest pre-vote")
    requests = one_per_link(run.take([rival], voters))
    require_same_term([won, *requests])
    director.stop_replay(voters)
    await director.heartbeats(0.1)  # lets the replies to the last replay pass
    run.held.clear()
    run.narrate(f"{rival} campaigns in the same term, and asks {listed(voters)}")
    began = run.now
    run.release(await collect_replies(director, requests))
    if await run.until(lambda: director.leads(rival, began), director.reply_s):
        await _expose_second_leader(director, first, rival, voters, put_key)
    return Proof(f"{listed(voters)} did not elect a second leader of the term", requests)


async def _await_campaign(director: Director, candidate: NodeId, voters: Sequence[NodeId]) -> None:
    director.run.take([candidate], voters)
    if not await director.await_held([candidate], voters, director.campaign_s):
        raise NotReachedError("a replica without a leader did not campaign")


async def _hold_pre_votes(director: Director, first: NodeId, rival: NodeId, voters: Sequence[NodeId]) -> list[Message]:
    """Return the voters' replies to the rival's pre-vote, undelivered."""
    if not await director.await_held(voters, [first], director.campaign_s):  # they have forgotten the leader by then
        raise NotReachedError("a replica without a leader did not campaign")
    await _await_campaign(director, rival, voters)
    replies = await collect_replies(director, one_per_link(director.run.take([rival], voters)))
    require_votes(replies, voters)
    return replies


async def _elect_first(director: Director, first: NodeId, voters: Sequence[NodeId]) -> tuple[Message, str]:
    """Elect a candidate and replay its first AppendEntries; return its vote request and the key of its only put."""
    run = director.run
    requests, began = await vote_requests(director, [first], voters), run.now
    replies = await collect_replies(director, requests)
    run.held.clear()
    run.release(replies)
    if not await run.until(lambda: director.leads(first, began), director.reply_s):
        raise NotReachedError("the first follower to campaign was not elected")
    director.override(lambda message: message.src == first and not director.is_from_leader(message), "drop")
    await director.await_held([first], voters, director.reply_s)
    appends = one_per_link(filter(director.is_from_leader, run.take([first], voters)))
    if len(appends) < len(voters):
        raise NotReachedError("a new leader sent nothing to its voters")
    run.narrate(f"{first} acts as leader; {listed(voters)} get only its first AppendEntries, repeatedly")
    director.replay(appends)
    return requests[0], director.put(first).key


async def _expose_second_leader(
    director: Director, first: NodeId, rival: NodeId, voters: Sequence[NodeId], put_key: str
) -> None:
    """The rival commits an entry where the first leader has another of the same term, which it therefore keeps."""
    run = director.run
    run.narrate(f"{rival} acts as leader too")
    director.admit([rival, *voters])
    put = await director.write(rival)
    run.story_keys.extend([put_key, put.key])
    if director.leads(first, run.now - 2 * director.heartbeat_s):
        director.connect([first, *voters])
        run.narrate(f"{listed(voters)} are connected to {first} again")
        await director.acknowledged(run.request(first, "get", put.key), director.commit_s)
    await director.catch_up(rival, first, voters[0])
    await director.read_at(first, [rival, voters[0]], [put.key])
    raise NotReachedError("two replicas were elected in one term, but no wrong reply followed")


async def leader_gets_vote_request(director: Director, leader: NodeId) -> Proof:
    """A leader learns of the next term from the vote request of its successor."""
    return await _outvote(director, leader, "vote request")


async def leader_refuses_vote(director: Director, leader: NodeId) -> Proof:
    """A leader learns of the next term from a vote request that it must refuse, because its own log is longer."""
    return await _outvote(director, leader, "vote request", is_ahead=True)


async def leader_gets_append(director: Director, leader: NodeId) -> Proof:
    """A leader learns of the next term from an AppendEntries of its successor."""
    return await _outvote(director, leader, "AppendEntries")


async def leader_gets_rejection(director: Director, leader: NodeId) -> Proof:
    """A leader learns of the next term from a follower's reply."""
    return await _outvote(director, leader, "rejection")


async def _outvote(
    director: Director,
    leader: NodeId,
    news: Literal["vote request", "AppendEntries", "rejection"],
    *,
    is_ahead: bool = False,
) -> Proof:
    run = director.run
    leader = await learn_election(director, leader)
    run.is_delayed = lambda message: message.dst == leader
    (successor,) = await director.await_candidates(leader, 1)
    if is_ahead:
        run.narrate(f"{leader} gets a put that it cannot commit")
        director.put(leader)
    voters = director.others(leader, successor)
    requests, began = await vote_requests(director, [successor], voters), run.now
    replies = await collect_replies(director, requests)
    message = run.latest[successor, leader]
    run.release(replies)
    if not await run.until(lambda: director.leads(successor, began), director.reply_s):
        raise NotReachedError("the first follower to campaign was not elected")
    run.narrate(f"{successor} asks {listed(voters)} for votes, and acts as leader")
    director.admit([successor, *voters])
    admitted_at = run.now
    if not director.leads(leader, admitted_at - 2 * director.heartbeat_s):
        raise RuledOutError(STEPS_DOWN_ALONE)
    if news == "rejection":
        director.connect([successor, *voters], [leader, voters[0]])
        if not await run.until(lambda: run.latest[voters[0], leader].at > admitted_at, 2 * director.heartbeat_s):
            raise RuledOutError(IGNORES_OLD_TERMS if director.leads(leader, admitted_at) else STEPS_DOWN_ALONE)
        director.connect([successor, *voters])
        message = run.latest[voters[0], leader]
        run.narrate(f"{leader} was connected to {voters[0]} for a moment, to get a reply to its heartbeat")
    else:
        if news == "AppendEntries":
            await run.until(lambda: director.is_from_leader(run.latest[successor, leader]), director.reply_s)
            message = run.latest[successor, leader]
        if message.is_delivered or director.is_from_leader(message) != (news == "AppendEntries"):
            raise NotReachedError(f"the successor sent no {news} to the old leader")
        run.narrate(f"{leader} gets the {news} of {successor}")
        run.release([message])
    # The first heartbeat counts: a leader with check-quorum may step down by itself before the second.
    informed_at = run.now
    if not await run.until(lambda: director.leads(leader, informed_at), 1.75 * director.heartbeat_s):
        return Proof(f"{leader} stopped leading after the {news}", [message])
    # A correct leader may have ignored the message (thesis §4.2.3), so only a wrong reply counts.
    leaders = await elected_among(director, [leader, successor], began)
    if is_ahead:
        return await _overwrite_successor(director, leader, successor, voters)
    return await write_to_rivals(director, leaders, voters)


async def _overwrite_successor(
    director: Director, leader: NodeId, successor: NodeId, voters: Sequence[NodeId]
) -> Proof:
    """Let the successor commit a put, and then connect its voters to the old leader, whose log conflicts with it."""
    put = await director.write(successor)
    director.connect([leader, *voters])
    director.run.narrate(f"{successor} is cut off; {listed(voters)} are connected to {leader} again")
    return await director.read_back([leader, *voters], [put.key])
