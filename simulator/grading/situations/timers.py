"""Situations in which a mistake with timers, terms or votes costs time or an election, although no reply is wrong."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from simulator.grading.ballots import collect_replies, one_per_link
from simulator.grading.director import Director, listed
from simulator.grading.messages import Message
from simulator.grading.outcomes import (
    IGNORES_OLD_TERMS,
    STEPS_DOWN_ALONE,
    NotReachedError,
    RuledOutError,
    SuspectedError,
)
from simulator.grading.proof import Proof
from simulator.grading.situations.elections import two_rivals
from simulator.scenarios.ids import NodeId

_WATCHED_TIMEOUTS: Final = 5
"""Number of the shortest election timeouts after which a timer that was not restarted must have expired."""
_GAP_MAX: Final = 0.75
"""The longest pause between a leader's messages, in election timeouts, that cannot explain a campaign."""
_STEP_DOWN_MIN_S: Final = 1.0


async def refused_requests(director: Director, leader: NodeId) -> Proof:
    """Followers without a leader keep getting the vote request of a candidate whose log is outdated."""
    run = director.run
    lagging, *voters = director.others(leader)
    director.connect([leader, *voters], [lagging, *voters])
    director.override(lambda message: message.src == lagging, "hold")
    director.override(lambda message: message.dst == lagging, "drop")
    run.narrate(f"{lagging} is cut off, and misses a put")
    await director.write(leader)
    await director.await_replication(leader, voters)
    if not await director.await_held([lagging], voters, director.campaign_s):
        raise NotReachedError("a replica without a leader did not campaign")
    requests = one_per_link(reversed(run.take([lagging], voters)))
    return await _require_campaign(director, leader, requests, f"the vote request of {lagging}")


async def outdated_heartbeats(director: Director, deposed: NodeId) -> Proof:
    """Followers without a leader keep getting a heartbeat of an earlier term."""
    group = director.others(deposed)
    heartbeats = await director.copy_heartbeats(deposed, group)
    leader = await _depose(director, deposed)
    await director.await_replication(leader, director.others(leader, deposed))
    old = [each for each in heartbeats if each.dst != leader]
    return await _require_campaign(director, leader, old, f"an old heartbeat of {deposed}")


async def _depose(director: Director, leader: NodeId) -> NodeId:
    """Cut off the leader, and return its successor."""
    group = director.others(leader)
    director.connect(group)
    director.run.narrate(f"{leader}, the leader, is cut off")
    successor = await director.commit(group)
    director.run.narrate(f"{successor} acts as leader")
    return successor


async def _require_campaign(director: Director, leader: NodeId, messages: Sequence[Message], what: str) -> Proof:
    """Repeat messages that must not restart an election timer. As a control, the receivers campaign without them."""
    run, group, began = director.run, [each.dst for each in messages], director.run.now

    def has_campaigned() -> bool:
        return director.last_sent(group, group) > began

    director.connect(group)
    run.narrate(f"{leader}, the leader, is cut off; {listed(group)} get {what} again and again")
    director.replay(messages)
    if await run.until(has_campaigned, director.campaign_s, "a campaign"):
        sent = [each for (src, dst), each in run.latest.items() if src in group and dst in group and each.at > began]
        if any(map(director.is_from_leader, sent)):
            raise NotReachedError("the leader changed before it was cut off")
        return Proof(f"a follower campaigned although it kept getting {what}", sent)
    if any(run.latest[link].ballot == "votes" for each in messages if (link := (each.dst, each.src)) in run.latest):
        raise NotReachedError("the followers' replies to a candidate were not recognized as refusals")
    director.stop_replay(group)
    run.narrate("the repeats end")
    ended = run.now
    if not await run.until(has_campaigned, director.campaign_s, "a campaign"):
        raise NotReachedError("the followers did not campaign when the leader was cut off")
    raise SuspectedError(
        f"{listed(group)} had no leader for {ended - began:.1f} s, and did not campaign",
        f"They got {what} every {director.heartbeat_s:.2f} s, and one of them campaigned {run.now - ended:.2f} s after "
        "the repeats had ended.",
    )


async def rejected_heartbeats(director: Director, deposed: NodeId) -> Proof:
    """A lagging follower hears a new leader, which cannot step back because the follower's replies are lost."""
    run, began = director.run, director.run.now
    lagging, leader, *voters = director.others(deposed)
    director.replay(await director.copy_heartbeats(deposed, [lagging]))  # so that it does not campaign
    director.connect(director.others(lagging))
    run.narrate(f"{lagging} misses a put")
    await director.write(deposed)
    await director.await_replication(deposed, [leader, *voters])
    await director.elect(leader, voters, awake=[lagging])
    director.stop_replay([lagging])
    run.narrate(f"{lagging} gets the messages of {leader}, and its replies are lost")
    return await _require_loyalty(director, leader, lagging, voters, began)


async def lost_election(director: Director, deposed: NodeId) -> Proof:
    """A candidate hears the rival that has won its term."""
    run = director.run
    (leader, loser), voters, requests = await two_rivals(director, deposed)
    began = run.now
    run.release(await collect_replies(director, [each for each in requests if each.src == leader]))
    if not await run.until(lambda: director.leads(leader, began), director.reply_s):
        raise NotReachedError("the first follower to campaign was not elected")
    run.narrate(f"{leader} acts as leader; {loser} gets its messages")
    return await _require_loyalty(director, leader, loser, voters, run.now)


async def _require_loyalty(
    director: Director, leader: NodeId, follower: NodeId, voters: Sequence[NodeId], since: float
) -> Proof:
    """Let a replica hear a new leader, and drop what it sends. It must not campaign."""
    run, began = director.run, director.run.now
    await run.until(lambda: director.is_from_leader(run.latest[leader, follower]), director.reply_s)
    first = run.latest[leader, follower]
    if not director.is_from_leader(first):
        raise NotReachedError("a new leader sent nothing to a follower")
    director.admit([leader, *voters])
    director.connect([leader, *voters], [leader, follower])
    director.override(lambda message: message.src == follower, "drop")
    director.override(lambda message: message.dst == follower, "copy")
    run.release([first])
    heard_at = run.now
    await director.heartbeats(0.5)
    if director.last_sent([follower], voters) > since:
        raise NotReachedError("a replica campaigned before it could hear the new leader")
    while director.last_sent([follower], voters) <= since:
        if run.now > began + _WATCHED_TIMEOUTS * director.timeout_s:
            return Proof(f"{follower} did not campaign while it heard {leader}", [first, *run.held])
        await director.keep_leading(leader, voters[0], 0.25)
    campaign_at = director.last_sent([follower], voters)
    heard = [each for each in run.held if each.at < campaign_at]
    gap_s = max(later - each for each, later in pairwise([heard_at, *(each.at for each in heard), campaign_at]))
    if gap_s > _GAP_MAX * director.timeout_s or not all(map(director.is_from_leader, heard)):
        raise NotReachedError("the leader did not keep sending heartbeats")
    run.narrate(f"{follower} campaigns", campaign_at)
    raise SuspectedError(
        f"{follower} campaigned although it heard {leader}, the leader",
        f"In the {campaign_at - heard_at:.2f} s before its campaign, {follower} got a message of {leader} at least "
        f"every {gap_s + 0.005:.2f} s.",
    )


async def repeated_request(director: Director, leader: NodeId) -> Proof:
    """Voters that have voted in the last term get each request of the next one twice, and must reply alike.

    Only a refusal that adopts the request's term counts. A voter that keeps its term may refuse because it still
    trusts its leader, and rightly grant the copy once its timer has expired.
    """
    run, old_term = director.run, director.run.cluster.replicas[leader].term
    (candidate,) = await director.await_candidates(leader, 1)
    voters, began = director.others(leader, candidate), run.now
    for _ in ("pre-vote", "vote"):
        if not await director.await_held([candidate], voters, director.reply_s):
            break
        requests = one_per_link(reversed(run.take([candidate], voters)))
        replies = await collect_replies(director, requests)
        if len({each.src for each in replies}) < len(voters):
            break  # a silent refusal cannot be told from a voter's trust in its leader
        new_terms = {each.term for each in requests} - {old_term, None}
        if refusing := {each.src for each in replies if each.ballot == "refuses" and each.term in new_terms}:
            run.narrate(f"{listed(refusing)} get the vote request of {candidate} twice")
            again = await collect_replies(director, [each for each in requests if each.dst in refusing])
            if voter := next((each.src for each in again if each.ballot == "votes" and each.term in new_terms), None):
                raise SuspectedError(
                    f"{voter} refused a candidate that it could have voted for",
                    f"{voter} refused the vote request of {candidate}, and granted a copy of it right afterwards.",
                )
        run.take([candidate], voters)
        run.release(replies)
        if await run.until(lambda: director.leads(candidate, began), director.reply_s / 2):
            return Proof(f"{candidate} was elected by voters of the term before", replies)
    director.is_sticky = not director.is_sticky
    raise NotReachedError("the first follower to campaign was not elected")


async def higher_term_in_reply(director: Director, deposed: NodeId) -> Proof:
    """A deposed leader can learn of the next term only from the replies to its heartbeats."""
    run, cut_at = director.run, director.run.now
    leader = await _depose(director, deposed)
    if run.traffic.led_at.get(deposed, 0.0) <= cut_at:
        raise NotReachedError("the leader had stepped down before it was cut off")
    group = director.others(deposed)
    await director.await_replication(leader, director.others(deposed, leader))
    follower, began = director.others(deposed, leader)[0], run.now
    director.connect(group, [deposed, follower])
    director.override(lambda message: message.src == deposed and not director.is_from_leader(message), "drop")
    run.narrate(f"{deposed} is connected to {follower} alone")
    if not await run.until(lambda: director.last_sent([follower], [deposed]) > began, 2 * director.timeout_s):
        raise RuledOutError(IGNORES_OLD_TERMS if director.leads(deposed, began) else STEPS_DOWN_ALONE)
    reply = run.latest[follower, deposed]
    await run.sleep(max(director.rounds_s, _STEP_DOWN_MIN_S))
    informed_at = run.now
    if await run.until(lambda: director.leads(deposed, informed_at), director.timeout_s):
        own = run.latest[deposed, follower].term
        terms = "" if None in {reply.term, own} else f" The reply had term {reply.term}, and its own term is {own}."
        raise SuspectedError(
            f"{deposed} still acts as leader, although {leader} has replaced it",
            f"{deposed} got a reply from {follower} {run.now - reply.at:.1f} s earlier.{terms}",
        )
    return Proof(f"{deposed} stopped leading after a reply of {follower}", [reply])
